import { expect } from 'chai';
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';

const main = join(import.meta.dirname, '..', '..', '..', 'dist', 'lab', 'explore', 'main.js');

function run(
  line: string,
  ...more: readonly string[]
): { status: number | null; stdout: string; stderr: string } {
  return spawnSync(process.execPath, [main, ...line.split(' '), ...more], { encoding: 'utf8' });
}

function statesIn(stdout: string): number {
  return Number(/^([\d,]+) states, /m.exec(stdout)?.[1]?.replaceAll(',', ''));
}

describe('npm run explore', () => {
  it('visits the same states of an election and a write with two workers as with one', () => {
    const [one = '', two = ''] = ['1', '2'].map((workers) => {
      const { status, stdout } = run('--terms 1 --entries 1 --memory 1024 --workers', workers);
      expect(status).to.equal(0);
      expect(stdout)
        .to.match(/^exhausted at depth \d+: no violation$/m)
        .and.contain('fingerprint collision: below');
      return stdout;
    });
    // Two threads that meet one state at the same moment may both count it.
    expect(statesIn(two)).to.be.within(statesIn(one), 2 * statesIn(one) - 1);
  });

  it('exhausts a write, a read and a kill in the node', () => {
    expect(run('--driver node --start leader --terms 0 --reads 1 --kills 1').stdout).to.contain(
      '\nexhausted at depth',
    );
  });

  it('prints the trace to a goal, and a command that replays the same trace', () => {
    const found = run(
      '--start contested --grain exchange --disks instant --heartbeats 1 --toward',
      'commit of an earlier term',
    );
    expect(found).to.include({ status: 0 });
    expect(found.stdout)
      .to.contain('goal reached')
      .and.contain('elected in term 3')
      .and.contain('raft.html#x1.');
    const again = run(/^reproduce with: npm run explore -- (.*)$/m.exec(found.stdout)?.[1] ?? '');
    expect(again).to.include({ status: 0 });
    expect(again.stdout).to.contain('elected in term 3');
    expect(found.stdout).to.contain(again.stdout);
  });

  it('exits with 1 when the goal is not reached, and with 2 for an impossible move', () => {
    expect(run('--terms 0 --toward election')).to.include({ status: 1 });
    const { status, stderr } = run('--replay propose:0');
    expect(status).to.equal(2);
    expect(stderr).to.contain('"propose:0" is not possible').and.contain('timeout:0');
  });

  it('names the rarest branches with a trace to each, and those never taken', () => {
    const { stdout } = run('--start leader --terms 0 --entries 1 --disks instant --coverage 3');
    const [taken = '', never = ''] = stdout.split('Never taken:');
    expect(taken.match(/^ +\d+ {2}\w+, /gm)).to.have.length(3);
    expect(taken).to.contain('--replay propose:0');
    expect(never)
      .to.match(/case .diskStuck/)
      .and.not.match(/case .propose/);
  });

  it('prints the seed of a random model, and the equivalent flags', () => {
    const { status, stdout } = run('--corner 5 --seconds 1');
    expect(status).to.equal(0);
    expect(stdout).to.match(/^random model \(--corner 5\)\nnpm run explore -- --servers /);
  });
});
