import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';

const root = join(import.meta.dirname, '..', '..');
const script = join(root, 'scripts', 'check.sh');

function check(...args: string[]): { status: number | null; stdout: string; stderr: string } {
  return spawnSync('bash', [script, ...args], { encoding: 'utf8' });
}

describe('npm run check', () => {
  it('lists the checks', () => {
    const { status, stdout } = check();
    expect(status).to.equal(0);
    expect(stdout.match(/(?<=^ {2})[\w-]+/gm)).to.include.members(['scenarios', 'robustness', 'etcd']);
  });

  it('names programs that exist', () => {
    const sources = (readFileSync(script, 'utf8').match(/\b(?:dist|test|lab)\/\S+\.[jt]s\b/g) ?? []).map(
      (file) => file.replace(/^dist\/(.*)\.js$/, '$1.ts'),
    );
    expect(sources).not.to.be.empty;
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
