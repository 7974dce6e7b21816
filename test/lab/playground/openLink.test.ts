import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect } from 'chai';
import { linkTo } from '../../../lab/playground/model/permalink.js';
import { filmOf } from '../../../lab/playground/model/film.js';
import { simulateBug } from './failingRuns.js';

const root = join(import.meta.dirname, '..', '..', '..');

/** The output and exit code of `surfstore sim --open`. */
async function open(...args: readonly string[]): Promise<{ code: number; stdout: string; stderr: string }> {
  const line = [join(root, 'dist', 'src', 'cli', 'main.js'), 'sim', '--open', ...args];
  try {
    return { code: 0, ...(await promisify(execFile)(process.execPath, line, { cwd: root })) };
  } catch (error) {
    return error as { code: number; stdout: string; stderr: string };
  }
}

describe('a link that is opened on the command line', () => {
  it('leads to the same state, and says which property is broken', async () => {
    const { world, setup, actions } = filmOf('forgets-sessions', true).history;
    const link = await linkTo({ ...setup, actions, position: world.position });
    const { code, stdout } = await open(`file:///raft.html${link}`);
    expect(stdout).to.contain(`position ${world.position}`).and.to.contain(`state ${world.hash}`);
    expect(stdout).to.contain('BROKEN Linearizable').and.to.contain('holds  Log Matching');
    expect(code).to.equal(1);
  });

  it('is printed by the simulator for a failing seed, and leads to the same violation', async () => {
    const found = await simulateBug('vote-before-disk');
    expect(found.code).to.equal(1);
    const violation = /^VIOLATION of ".*": (.*)$/m.exec(found.stdout)?.[1] ?? 'none';
    expect(violation).to.contain('a vote is durable before it leaves');
    const { code, stdout } = await open(found.link);
    expect(stdout)
      .to.contain(`BROKEN ${violation}`)
      .and.to.contain('a bug in every server: vote-before-disk');
    expect(code).to.equal(1);
  });

  it('is rejected with a one-line message when it is corrupt', async () => {
    const { code, stderr } = await open('#v1.nonsense');
    expect(code).to.equal(2);
    expect(stderr.trim().split('\n')).to.deep.equal([
      'surfstore: this link is damaged: a part of it may be missing',
    ]);
  });
});
