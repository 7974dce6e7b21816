import { expect } from 'chai';
import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { GradeResult } from '../../../chaos/grade/result.js';
import { stopEverything } from '../../../lab/cluster/cluster.js';
import { Program, root } from '../../../lab/cluster/program.js';
import { until } from '../../../lab/cluster/waiting.js';
import { folderWith } from './support/folders.js';

const main = join(root, 'dist', 'chaos', 'grade', 'main.js');
/** With `--assignment messages`, a server counts as started once it answers a message. */
const server = `import socketserver, sys
class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        for _ in self.rfile:
            self.wfile.write(b'{"code": "fail", "payload": {"message": "no"}}\\n')
socketserver.ThreadingTCPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
`;
const makefile = 'server.py: source.py\n\tcp source.py server.py\n';
/** Forty warnings that mention an error, and then forty errors. */
const wrongSource = ['#warning runtime_error // "rpc: error: timeout"\n', 'int n@ = missing@;\n']
  .flatMap((line) => Array.from({ length: 40 }, (_, number) => line.replaceAll('@', String(number))))
  .join('');
/** Prints the id of a child process that outlives the shell. */
const CHILD = 'sleep 300 & echo $!';

/** Starts the grader in a folder; the results go to `out` in it. */
function startGrader(cwd: string, ...flags: readonly string[]): Program {
  const common = ['--assignment', 'messages', '--only', 'starts', '--out', 'out'];
  return new Program([process.execPath, main, ...common, '--start', 'python3 server.py {port}', ...flags], {
    cwd,
  });
}

async function grade(cwd: string, ...flags: readonly string[]): Promise<Program> {
  const grader = startGrader(cwd, ...flags);
  await grader.closed;
  return grader;
}

const read = (cwd: string, path: string): string => readFileSync(join(cwd, 'out', path), 'utf8');
const resultIn = (cwd: string, name = '.'): GradeResult =>
  JSON.parse(read(cwd, `${name}/grade.json`)) as GradeResult;

async function untilChildHasEnded(cwd: string): Promise<void> {
  const stat = `/proc/${Number.parseInt(read(cwd, 'logs/build.log'))}/stat`;
  await until('the child of the build has ended', () => {
    try {
      return readFileSync(stat, 'utf8').includes(') Z ');
    } catch {
      return true;
    }
  });
}

describe('grade --build', function () {
  this.timeout(120_000);
  after(stopEverything);

  it('runs once for all runs of --best-of, outside the budget, and leaves no process behind', async () => {
    const cwd = folderWith({ 'source.py': server });
    const build = `${CHILD}; echo built >>builds; sleep 11; cp source.py server.py`;
    const { stdout } = await grade(cwd, '--build', build, '--budget', '10s');
    expect(resultIn(cwd), stdout).to.include({ points: resultIn(cwd).pointsMax, endedEarly: null });
    await untilChildHasEnded(cwd);
    await grade(cwd, '--build', 'echo built >>builds; rm server.py', '--best-of', '2');
    expect(resultIn(cwd).seeds).to.have.length(2);
    expect(readFileSync(join(cwd, 'builds'), 'utf8')).to.equal('built\nbuilt\n');
  });

  it('runs in the copy, with the user and the limits of the servers', async () => {
    const probe = 'echo $(id -u) $(ulimit -t) $PWD';
    const cwd = folderWith({ 'one/source.py': server });
    await grade(
      cwd,
      '--confine',
      '--cwd',
      'one',
      '--build',
      `${probe}; touch made`,
      '--start',
      `${probe}; exit {port}`,
    );
    // If the machine stalls, the grader starts the failed server again, which prints its line again.
    const lines = new Set(read(cwd, 'logs/one-client/server0.log').split(/^/m));
    expect([...lines]).to.deep.equal([read(cwd, 'logs/build.log')]);
    expect(existsSync(join(cwd, 'one', 'made'))).to.equal(false);
  });

  it('gives no points for a compiler error, and shows the first errors in every report', async () => {
    const cwd = folderWith({ 'server.cc': wrongSource, 'server.py': server });
    const grader = await grade(cwd, '--build', 'g++ server.cc');
    expect(await grader.closed).to.equal(1);
    expect(resultIn(cwd)).to.deep.include({ points: 0, endedEarly: null, logs: ['logs/build.log'] });
    const reports = ['report.html', 'report.md', 'results.json', 'junit.xml'].map((path) => read(cwd, path));
    for (const text of [grader.stdout, ...reports])
      expect(text).to.contain('server.cc:41:10: error').and.contain('missing1').and.not.contain('missing39');
    expect(read(cwd, 'logs/build.log')).to.contain('missing39');
  });

  it('takes the message of the linker for the first error, and not its exit status', async () => {
    const cwd = folderWith({ 'server.cc': 'int main() {}\n' });
    await grade(cwd, '--build', 'g++ server.cc -lno-such-library');
    expect(resultIn(cwd).rows[0]?.summary).to.contain('cannot find -lno-such-library');
  });

  for (const { limit, command, flags, reason } of [
    { limit: 'time', command: 'wait', flags: ['--build-limit', '5s'], reason: 'longer than the 5 s' },
    { limit: 'output', command: 'yes', flags: [], reason: 'printed more than 16 MiB' },
    {
      limit: 'memory',
      command: `python3 -c 'import time; data = b"x" * 10**8; time.sleep(300)'`,
      flags: ['--memory-mb', '50'],
      reason: 'and 50 are allowed',
    },
  ])
    it(`ends all processes of a build at the limit of its ${limit}`, async () => {
      const cwd = folderWith({});
      await grade(cwd, '--build', `${CHILD}; ${command}`, ...flags);
      expect(resultIn(cwd)).to.include({ points: 0, endedEarly: null });
      expect(resultIn(cwd).rows[0]?.summary).to.contain(reason);
      expect(statSync(join(cwd, 'out', 'logs', 'build.log')).size).to.be.below(3_000_000);
      await untilChildHasEnded(cwd);
    });

  it('ends all processes of the build at Ctrl-C, and fails no assertion', async () => {
    const cwd = folderWith({});
    const grader = startGrader(cwd, '--build', `${CHILD}; touch running; wait`);
    await until('the build runs', () => existsSync(join(cwd, 'running')));
    grader.signal('SIGINT');
    await grader.closed;
    expect(resultIn(cwd).endedEarly).to.equal('The run was interrupted.');
    expect(resultIn(cwd).rows.map(({ status }) => status)).not.to.contain('fail');
    await untilChildHasEnded(cwd);
  });

  for (const { command, missing } of [
    { command: 'no-such-compiler server.cc', missing: 'no-such-compiler' },
    { command: 'make', missing: 'g++' },
  ])
    it(`gives no score if the machine lacks ${missing} for ${command}`, async () => {
      const cwd = folderWith({ Makefile: 'all:\n\tg++ server.cc\n' });
      const make = await new Program(['/bin/sh', '-c', 'command -v make']).output();
      const flags = ['--start', './server {config} {id}', '--build', command.replace(/^make/, make)];
      const grader = new Program([process.execPath, main, ...flags, '--out', 'out'], {
        cwd,
        env: { PATH: cwd },
      });
      expect(await grader.closed, grader.stdout).to.equal(3);
      expect(grader.stderr).to.contain(`the build needs ${missing}: install it`);
      expect(existsSync(join(cwd, 'out', 'grade.json'))).to.equal(false);
    });

  for (const { flags, complaint } of [
    { flags: ['--build', ' '], complaint: 'Give one command for all servers' },
    { flags: ['--build', 'make {id}'], complaint: 'without {config} or {id}' },
    { flags: ['--build-limit', '1m'], complaint: '--build-limit requires --build' },
  ])
    it(`refuses ${flags.join(' ')}`, async () => {
      const grader = await grade(folderWith({}), ...flags);
      expect(await grader.closed).to.equal(2);
      expect(grader.stderr).to.contain(complaint);
    });

  it('builds each submission of a course, also inside an enclosing folder, and resumes', async () => {
    const cwd = folderWith({
      ...{ 'subs/plain/source.py': server, 'subs/plain/Makefile': makefile },
      ...{ 'subs/wrapped/lab 3/source.py': server, 'subs/wrapped/lab 3/Makefile': makefile },
      ...{ 'subs/other/source.py': server, 'subs/other/Makefile': makefile.replaceAll('server', 'main') },
      ...{ 'subs/wrong/lab/server.cc': wrongSource, 'subs/wrong/lab/Makefile': 'all:\n\tg++ server.cc\n' },
    });
    const gradeCourse = (...flags: readonly string[]): Promise<Program> =>
      grade(cwd, '--submissions', 'subs', '--build', ...flags);
    const started = (): string[] =>
      ['other', 'plain', 'wrapped', 'wrong'].filter((name) => resultIn(cwd, name).points > 0);
    const first = await gradeCourse('make');
    expect(started(), first.stdout).to.deep.equal(['plain', 'wrapped']);
    for (const text of [first.stdout, read(cwd, 'index.html')]) expect(text).to.contain('server.cc:41:10:');

    writeFileSync(join(cwd, 'starts.txt'), 'other: python3 main.py {port}\n');
    const second = await gradeCourse('make', '--start-lines', 'starts.txt');
    expect(started()).to.deep.equal(['other', 'plain', 'wrapped']);
    expect(second.stdout.match(/[a-z]+(?= .*\(graded before\))/g))
      .to.include.members(['plain', 'wrapped'])
      .and.not.include('wrong');

    const conditional = 'if [ -f Makefile ]; then make; fi';
    expect((await gradeCourse(conditional)).stderr).to.contain('--again to regrade everything');
    expect((await gradeCourse(conditional, '--again')).stdout).not.to.contain('graded before');
    expect(started()).to.deep.equal(['plain', 'wrapped']);
  });

  it('stays outside an enclosing folder in which the compiler has found the sources', async () => {
    const cwd = folderWith({ 'one/src/server.cc': wrongSource });
    await grade(cwd, '--confine', '--cwd', 'one', '--build', 'g++ */*.cc');
    expect(resultIn(cwd).rows[0]?.summary).to.contain('src/server.cc:41:10: error');
  });
});
