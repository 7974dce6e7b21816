import { expect } from 'chai';
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { assignments } from '../../../chaos/grade/assertions/assignments.js';
import { offlineCommand } from '../../../chaos/grade/subject/confinement.js';
import type { GradeResult } from '../../../chaos/grade/result.js';
import { scenarios } from '../../../chaos/grade/steering/scenarios.js';
import { stopEverything, temporaryFolder } from '../../../lab/cluster/cluster.js';
import { Program, root } from '../../../lab/cluster/program.js';
import { until } from '../../../lab/cluster/waiting.js';
import { listServers, subjects } from './matrix.js';

const main = join(root, 'dist', 'chaos', 'grade', 'main.js');
const servers = join(root, 'test', 'chaos', 'grade', 'servers');

function grader(...args: readonly string[]): Program {
  return new Program([process.execPath, main, ...args]);
}

interface GraderRun {
  readonly program: Program;
  readonly out: string;
  /** How long it took from its first output to its end: the start-up time of Node.js does not count. */
  readonly ms: Promise<number>;
}

function grade(start: string, cwd: string, ...args: readonly string[]): GraderRun {
  const out = join(temporaryFolder(), 'out');
  const program = grader('--start', start, '--cwd', cwd, '--out', out, ...args);
  const begun = until('the grader says something', () => program.stdout !== '', 60_000);
  const ms = begun.then(async () => {
    const since = performance.now();
    await program.closed;
    return performance.now() - since;
  });
  return { program, out, ms };
}

function gradeVariant(variant: string, ...args: readonly string[]): GraderRun {
  const file = variant === 'honest' ? 'honest.py' : `variants.py ${variant}`;
  return grade(`python3 ${file} {config} {id}`, servers, ...args);
}

function resultIn(folder: string): GradeResult {
  return JSON.parse(readFileSync(join(folder, 'grade.json'), 'utf8')) as GradeResult;
}

function idsWith(status: string, { rows }: GradeResult): string[] {
  return rows.filter((row) => row.status === status).map(({ assertion }) => assertion.id);
}

/** The processes that the grader started and left behind. */
function left(pattern: string): string {
  try {
    return execFileSync('pgrep', ['-f', '--', pattern], { encoding: 'utf8' });
  } catch {
    return '';
  }
}

describe('grade: the grader', function () {
  this.timeout(150_000);

  let gradescope: string;
  // They wait most of the time, and do so at the same time. More of them would make each other slow.
  const start = () => ({
    honest: gradeVariant('honest', '--only', 'first-update,versions-checked', '--best-of', '2'),
    unchecked: gradeVariant('no-version-check', '--only', 'first-update,versions-checked'),
    notStarting: gradeVariant('does-not-start', '--confine', '--gradescope', gradescope),
  });
  let graded: ReturnType<typeof start>;
  before(() => {
    gradescope = join(temporaryFolder(), 'results.json');
    graded = start();
  });
  after(stopEverything);

  it('has an expected failing assertion for each broken server', () => {
    const names = [
      ...['variants.py', 'hurried.py', 'mistakes.py'].flatMap(listServers),
      // The server that only shares a file gets no score at all.
      ...listServers('network.py').filter((name) => name !== 'shared-file'),
      ...listServers('keys_variants.py').map((name) => `keys:${name}`),
    ];
    const broken = Object.entries(subjects).filter(([, { expected }]) => expected.length > 0);
    expect(names).to.have.members(broken.map(([name]) => name));
    for (const [name, { assignment, expected }] of broken)
      for (const id of expected)
        expect(
          assignments[assignment].assertions.some((assertion) => assertion.id === id),
          name,
        ).to.equal(true);
  });

  it('passes a correct server', async () => {
    const { program, out } = graded.honest;
    expect(await program.closed, program.stdout + program.stderr).to.equal(0);
    const result = resultIn(out);
    expect(idsWith('pass', result)).to.have.members(['first-update', 'versions-checked']);
    expect(result.seeds, 'runs after one with full score').to.have.length(1);
  });

  it('fails a server that checks no versions, and shows the calls', async () => {
    const { program, out } = graded.unchecked;
    expect(await program.closed, program.stdout + program.stderr).to.equal(1);
    const result = resultIn(out);
    expect(idsWith('fail', result)).to.deep.equal(['versions-checked']);
    const row = result.rows.find(({ assertion }) => assertion.id === 'versions-checked');
    expect(row?.details.join('\n')).to.contain('updatefile("file1.txt"').and.contain('-> True');
    expect(program.stdout).to.contain('✗ must hold: only the version that is exactly one higher is applied');
    for (const file of ['report.html', 'report.md', 'junit.xml', 'results.json'])
      expect(existsSync(join(out, file)), file).to.equal(true);
  });

  it('fails a server that stores the hash list of a refused update, and a cluster of five leaders', async () => {
    const stores = gradeVariant('stores-refused-hashes', '--only', 'versions-checked');
    const allLead = gradeVariant('all-lead', '--only', 'first-update');
    const summaryOf = async ({ program, out }: GraderRun, id: string): Promise<string | undefined> => {
      await program.closed;
      return resultIn(out).rows.find(({ assertion }) => assertion.id === id)?.summary;
    };
    expect(await summaryOf(stores, 'versions-checked')).to.contain(
      'changed the hash list from ["c3"] to ["wrong"]',
    );
    expect(await summaryOf(allLead, 'first-update')).to.contain(
      'servers 0, 1, 2, 3 and 4 claim to be the leader at the same time',
    );
  });

  it('passes no assertion whose situation never arose, and charges early answers to replication alone', async () => {
    const noLog = (ids: string): GraderRun =>
      grade('python3 hurried.py no-log {config} {id}', servers, '--only', ids);
    const five = noLog('others-served,old-terms');
    const fewer = noLog('even-number,even-update-waits,one-of-one');
    await Promise.all([five.program.closed, fewer.program.closed]);
    expect(idsWith('notReached', resultIn(five.out))).to.include('others-served');
    // A steered scenario may go on to fail old-terms.
    expect(five.program.stdout).to.match(
      /· a version that a server has shown.*\n +This needs an uncommitted/,
    );
    expect(idsWith('pass', resultIn(five.out))).to.deep.equal([]);
    expect(idsWith('pass', resultIn(fewer.out))).to.deep.equal(['even-number', 'one-of-one']);
    expect(idsWith('fail', resultIn(fewer.out))).to.deep.equal(['even-update-waits']);
    expect(fewer.program.stdout).to.match(
      /Four servers[^]*✓ with four[^]*A single server[^]*✓ a single server/,
    );
  });

  it('proves by a steered election that a server votes without comparing logs', async () => {
    const start = 'python3 mistakes.py honest/votes-without-comparing-logs {config} {id}';
    const { program, out } = grade(start, servers, '--only', 'nothing-lost');
    expect(await program.closed, program.stdout + program.stderr).to.equal(1);
    expect(idsWith('fail', resultIn(out))).to.deep.equal(['nothing-lost']);
    expect(readFileSync(join(out, 'results.json'), 'utf8'))
      .to.match(/server \d to server \d: surfstore\.requestVote\(.*?\) -> \[\d+, True\]/)
      .and.not.contain('General advice');
  });

  it('passes servers that replay their log after a crash, or find the files of an earlier cluster', async () => {
    const ids = ['survives-leader', 'even-update-waits', 'one-of-one-updates'];
    const runs = ['replays-log', 'stores-files'].map((design) =>
      grade(
        `python3 -B '${servers}/designs.py' ${design} {config} {id}`,
        temporaryFolder(),
        '--only',
        ids.join(),
      ),
    );
    for (const { program, out } of runs) {
      expect(await program.closed, program.stdout + program.stderr).to.equal(0);
      expect(idsWith('pass', resultIn(out))).to.have.members(ids);
    }
  });

  it('exits with 1 when it is interrupted during the steered scenarios, although nothing has failed', async () => {
    const { program, out } = gradeVariant('honest', '--only', 'old-terms,first-update');
    await until('steering begins', () => program.stdout.includes(scenarios[3][0]?.title ?? ''), 120_000);
    process.kill(program.pid, 'SIGINT');
    expect(await program.closed, program.stdout + program.stderr).to.equal(1);
    const { points, pointsMax, endedEarly } = resultIn(out);
    expect({ points, endedEarly }).to.deep.equal({
      points: pointsMax,
      endedEarly: 'The run was interrupted.',
    });
  });

  it('has sequences of calls that show a mistake without the grader', () => {
    const args = ['-B', join(servers, 'sequences.py'), 'honest/crashed-leader-answers'];
    expect(execFileSync('python3', args, { encoding: 'utf8' })).to.match(/^ok .* returned True, and is gone/);
  });

  it('shows and links the log when no leader is elected', async () => {
    const { program, out } = gradeVariant('timer-dies', '--only', 'one-of-one');
    expect(await program.closed, program.stderr).to.equal(1);
    expect(program.stdout).to.contain(
      "server 0 wrote: AttributeError: 'Timer' object has no attribute 'isAlive'",
    );
    expect(readFileSync(join(out, 'report.html'), 'utf8')).to.contain('href="logs/of-1/server0.log"');
  });

  it('shows the traceback of a server that does not start, confined as far as the system allows', async () => {
    const { program } = graded.notStarting;
    expect(await program.closed, program.stderr).to.equal(1);
    expect(program.stdout).to.contain("ImportError: No module named 'raft_helpers'");
    expect(program.stdout).to.contain('ended with exit code 1 before it listened on its port');
    expect((JSON.parse(readFileSync(gradescope, 'utf8')) as { score: number }).score).to.equal(0);
    const isOffline = program.stdout.includes('; no network but loopback');
    expect(isOffline, program.stdout).to.equal(offlineCommand() !== undefined);
  });

  it('counts the best of several runs, wherever it is among them', async () => {
    const folder = temporaryFolder();
    // It starts in the second run only, and refuses every call then.
    const script = [
      '[ "$2" != 0 ] || echo >>runs',
      '[ "$(wc -l <runs)" -eq 2 ] || exit 1',
      `exec python3 '${servers}/variants.py' refuses-everything "$1" "$2"`,
    ];
    writeFileSync(join(folder, 'server.sh'), `${script.join('\n')}\n`);
    const flags = ['--best-of', '3', '--seed', '7', '--only', 'starts,alone'];
    const { program, out } = grade('sh server.sh {config} {id}', folder, ...flags);
    expect(await program.closed, program.stderr).to.equal(1);
    const result = resultIn(out);
    expect(idsWith('pass', result)).to.deep.equal(['starts']);
    expect(result.seed).to.equal(8);
    expect(result.seeds).to.deep.equal(
      [7, 8, 9].map((seed) => ({ seed, points: seed === 8 ? result.points : 0 })),
    );
    expect(program.stdout).to.contain(`The best of 3 runs counts: 0, ${result.points}, 0 points.`);
  });

  it('stays within its budget when servers never answer, and leaves no process behind', async () => {
    const { program, out, ms } = gradeVariant('hangs', '--budget', '6s', '--best-of', '3');
    // Where the machine is so busy that nothing could be checked by then, the code is 3.
    expect(await program.closed, program.stderr).to.be.oneOf([1, 3]);
    expect(await ms).to.be.below(6_000 + 5_000);
    const result = resultIn(out);
    expect(result.durationMs).to.be.below(7_000);
    expect(result.endedEarly).to.equal('The budget of 6 s was used up.');
    expect(result.seeds, 'runs within one budget').to.have.length(1);
    expect(idsWith('pass', result)).to.have.length.below(2);
    expect(result.points).to.be.below(1);
    expect(left('variants.py hangs')).to.equal('');
  });

  it('writes a result when it is interrupted, and treats two signals within a second as one', async () => {
    const { program, out } = gradeVariant('honest');
    await until('the first assertion is checked', () => program.stdout.includes('✓'), 30_000);
    process.kill(program.pid, 'SIGTERM');
    process.kill(program.pid, 'SIGTERM');
    expect(await program.closed, program.stderr).to.equal(1);
    expect(resultIn(out).endedEarly).to.equal('The run was interrupted.');
    expect(idsWith('pass', resultIn(out))).to.include('starts');
  });

  it('passes a correct key/value service over HTTP, and our own server with JSON messages', async () => {
    const ours = 'node dist/src/cli/main.js server {config} {id}';
    for (const [{ program, out }, ids] of [
      [
        grade('python3 keys.py {config} {id}', servers, '--assignment', 'keys', '--only', 'put,append'),
        ['put', 'append'],
      ],
      [grade(ours, root, '--assignment', 'messages', '--only', 'put,get'), ['put', 'get']],
    ] as const) {
      expect(await program.closed, program.stdout + program.stderr).to.equal(0);
      expect(idsWith('pass', resultIn(out))).to.have.members(ids);
    }
  });

  it('grades a folder of submissions, shows them on one page, and resumes only under the same rules', async () => {
    const folder = temporaryFolder();
    const out = join(temporaryFolder(), 'out');
    for (const [name, text] of [
      ['alpha', 'raise SystemExit("no server here")\n'],
      ['beta', 'import no_such_module\n'],
    ] as const) {
      mkdirSync(join(folder, name));
      writeFileSync(join(folder, name, 'server.py'), text);
    }
    const start = 'python3 server.py {config} {id}';
    const first = grader('--submissions', folder, '--start', start, '--out', out);
    expect(await first.closed, first.stderr).to.equal(1);
    const page = readFileSync(join(out, 'index.html'), 'utf8');
    expect(page).to.contain('2 submissions').and.contain('href="beta/report.html"');
    expect(readFileSync(join(out, 'overview.csv'), 'utf8').split('\n')[2]).to.match(/^beta,0,15,/);
    expect(readFileSync(join(out, 'beta', 'report.html'), 'utf8')).to.contain('no_such_module');
    const graded = async (...more: readonly string[]): Promise<number> => {
      const later = grader('--submissions', folder, '--start', start, '--out', out, ...more);
      await later.closed;
      expect(later.stdout).to.contain('1 of 2').and.contain('2 of 2');
      return 2 - (later.stdout.match(/\(graded before\)/g) ?? []).length;
    };
    expect(await graded(), 'neither has started').to.equal(2);
    const other = grader('--submissions', folder, '--start', start, '--out', out, '--only', 'third-elects');
    expect(await other.closed, 'the command has changed').to.equal(2);
    expect(other.stderr).to.match(
      /^grade: the results in .* were graded with another command or rubric: .*\n$/,
    );
    expect(await graded('--only', 'third-elects', '--again')).to.equal(2);
  });

  const wrong = [
    [[], '--start is required'],
    [['--start', 'python3 server.py {id}'], '--start has no {config}'],
    [['--start', 'x {config} {id}', '--cwd', 'no/such/folder'], '--cwd: there is no folder'],
    [['--start', 'x {config} {id}', '--rubric', 'no.yaml'], 'the rubric cannot be read'],
    [['--start', 'x {config} {id}', '--budget', '10'], 'Give a time of at least 5 s'],
    [['--start', 'x {config} {id}', '--only', 'everything'], 'There is no assertion everything'],
    [['--assignment', 'keys', '--start', 'x {id}'], '--ports does not say on which ports'],
    [['--start', 'x {config} {id}', '--start-lines', 'a'], '--start-lines requires --submissions'],
    [['--start', 'x {config} {id}', '--wire', 'lines'], '--wire requires --assignment messages'],
    [['--start', 'x {config} {id}', '--submissions', 'no/such'], '--submissions: there is no folder'],
  ] as const;
  it('begins its help with the command that starts it', async () => {
    const program = grader('--help');
    expect(await program.firstLine()).to.equal('Usage: surfstore grade --start LINE [options]');
  });

  it('rejects invalid arguments with one line and exit code 2', async () => {
    const programs = wrong.map(([args]) => grader('--seed', '1', ...args));
    for (const [place, [args, complaint]] of wrong.entries()) {
      const program = programs[place];
      expect(await program?.closed, args.join(' ')).to.equal(2);
      expect(program?.stderr).to.contain(complaint);
      expect(program?.stderr.trim().split('\n')).to.have.length(1);
    }
  });
});
