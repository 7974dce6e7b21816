import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';

const root = join(import.meta.dirname, '..', '..');
const script = join(root, 'scripts', 'check.sh');

/** These were scripts of package.json in a released version. */
const releasedNames = [
  ...['scenarios', 'mutations', 'kills', 'field', 'soak', 'large-writes', 'grade-matrix', 'browser-runs'],
  ...['sync-plans', 'sync-sim', 'sync-folders', 'sync-speed'],
];

function check(...args: string[]): { status: number | null; stdout: string; stderr: string } {
  return spawnSync('bash', [script, ...args], { encoding: 'utf8' });
}

describe('npm run check', function () {
  this.timeout(120_000);

  it('lists the checks, and those that were scripts of their own still are', () => {
    const { status, stdout } = check();
    expect(status).to.equal(0);
    expect(stdout.match(/(?<=^ {2})[\w-]+/gm)).to.include.members(releasedNames);
    const { scripts } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as {
      readonly scripts: Readonly<Record<string, string>>;
    };
    expect(scripts['check']).to.equal('bash scripts/check.sh');
    for (const name of releasedNames) expect(scripts[name]).to.equal(`bash scripts/check.sh ${name}`);
  });

  it('names programs that exist', () => {
    const sources = (readFileSync(script, 'utf8').match(/\b(?:dist|test|lab)\/\S+\.[jt]s\b/g) ?? []).map(
      (file) => file.replace(/^dist\/(.*)\.js$/, '$1.ts'),
    );
    expect(sources).to.have.length.of.at.least(releasedNames.length);
    expect(sources.filter((file) => !existsSync(join(root, file)))).to.deep.equal([]);
  });

  it('refuses an unknown name, and lists the known ones', () => {
    for (const name of ['kill', '']) {
      const { status, stdout, stderr } = check(name);
      expect([status, stdout]).to.deep.equal([2, '']);
      expect(stderr).to.equal(`surfstore: there is no check "${name}"\n${check().stdout}`);
    }
  });

  it('forwards flags unchanged, and exits with the status of the check', () => {
    const { status, stderr } = check('sync-plans', '--two words');
    expect(stderr).to.contain("unknown option '--two words'");
    expect(status).to.equal(2);
  });
});
