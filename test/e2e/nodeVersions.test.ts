import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { satisfies } from 'semver';
import { root, surfstore, type Program } from '../../lab/cluster/program.js';

describe('the versions of Node.js', () => {
  const { engines } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as {
    readonly engines: { readonly node: string };
  };

  function commandOn(version: string): Program {
    const pretend = `data:text/javascript,Object.defineProperty(process, 'version', { value: '${version}' })`;
    return surfstore(['--version'], { nodeFlags: ['--import', pretend] });
  }

  it('exclude 22.7.0, which the command refuses with the reason', async () => {
    const command = commandOn('v22.7.0');
    expect(await command.closed).to.equal(1);
    expect(command.stderr).to.include('corrupts text that is not ASCII').and.include(engines.node);
    expect(satisfies('v22.7.0', engines.node)).to.equal(false);
  });

  for (const version of ['v22.6.0', 'v22.8.0'])
    it(`include ${version}`, async () => {
      expect(await commandOn(version).closed).to.equal(0);
      expect(satisfies(version, engines.node)).to.equal(true);
    });

  it('are stated alike by the manual and the scripts', () => {
    for (const path of ['README.md', 'docs/course/students.md', 'docs/teams/install.md', 'scripts/start.sh'])
      expect(readFileSync(join(root, path), 'utf8'), path).to.include(engines.node);
  });
});
