import { lstatSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect } from 'chai';
import { stopEverything, temporaryFolder } from '../../lab/cluster/cluster.js';
import { Program, root } from '../../lab/cluster/program.js';

async function succeeds(...command: string[]): Promise<string> {
  const program = new Program(command, { cwd: temporaryFolder() });
  expect(await program.closed, program.stderr).to.equal(0);
  return program.stdout.trim();
}

describe('a global installation of the last commit from git', function () {
  this.timeout(600_000);
  after(stopEverything);

  it('builds the package, and leaves a command that finds its dependencies', async () => {
    const prefix = temporaryFolder();
    const url = `git+${pathToFileURL(root).href}#${await succeeds('git', '-C', root, 'rev-parse', 'HEAD')}`;
    await succeeds(
      'npm',
      'install',
      '-g',
      '--prefix',
      prefix,
      '--prefer-offline',
      '--no-update-notifier',
      `--allow-scripts=${url}`,
      url,
    );
    expect(lstatSync(join(prefix, 'lib', 'node_modules', 'surfstore')).isDirectory()).to.equal(true);
    await succeeds('npm', 'ls', '-g', '--all', '--prefix', prefix);
    // Unlike the server, the monkey loads its packages from node_modules.
    expect(await succeeds(join(prefix, 'bin', 'surfstore'), 'chaos', '--list')).to.include('evaluation');
  });
});
