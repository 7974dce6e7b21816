import { expect } from 'chai';
import { execFileSync } from 'node:child_process';
import { chmodSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { GradeResult } from '../../../chaos/grade/result.js';
import type { Rubric } from '../../../chaos/grade/rubric.js';
import { stopEverything, temporaryFolder } from '../../../lab/cluster/cluster.js';
import { Program, root } from '../../../lab/cluster/program.js';
import { folderWith } from './support/folders.js';

const main = join(root, 'dist', 'chaos', 'grade', 'main.js');

/** A server of the assignment with JSON messages, where a server counts as started once it answers one. */
const server = `import socketserver, sys
class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        for _ in self.rfile:
            self.wfile.write(b'{"code": "fail", "payload": {"message": "no"}}\\n')
socketserver.ThreadingTCPServer.allow_reuse_address = True
socketserver.ThreadingTCPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
`;
const script = '#!/bin/sh\nexec python3 server.py "$1"\n';

/** Runs in a home directory that holds the submissions, and gets the results. */
async function gradeCourse(home: string, ...more: readonly string[]) {
  const flags = ['--submissions=~/subs', '--out=~/out', '--assignment', 'messages', '--only', 'starts'];
  const command = [process.execPath, main, ...flags, '--start', './run.sh {port}', ...more];
  const program = new Program(command, { env: { HOME: home }, cwd: temporaryFolder() });
  const status = await program.closed;
  const read = (path: string): string => readFileSync(join(home, 'out', path), 'utf8');
  const [head = '', ...lines] = read('overview.csv').trimEnd().split('\n');
  const column = head.split(',').indexOf('starts');
  // A run with --only has no points, so a grade is the result of that assertion, and any other doubt.
  const grades = Object.fromEntries(
    lines.map((line) => {
      const cells = line.replace(/,"1 of \d+ assertions checked: .*"$/, ',').split(',');
      return [cells[0] ?? '', `${cells[column] ?? ''} ${cells.at(-1) ?? ''}`.trim()];
    }),
  );
  return { status, stdout: program.stdout, stderr: program.stderr, grades, read };
}

describe('grade: a course with untidy submissions', function () {
  this.timeout(150_000);
  after(stopEverything);

  it('grades what it can, reports why the other submissions failed, and resumes with --start-lines', async () => {
    const home = folderWith({
      ...{ 'subs/odd/server.py': server, 'subs/odd/run.sh': script },
      'subs/other/main.py': server,
      ...{ 'subs/zip/lab 3/server.py': server, 'subs/zip/__MACOSX/lab 3/._server.py': '' },
      'subs/zip/lab 3/run.sh': script.replaceAll('\n', '\r\n'),
    });
    execFileSync('mkfifo', [join(home, 'subs', 'odd', 'pipe')]);
    symlinkSync('no/such', join(home, 'subs', 'lost'));
    const first = await gradeCourse(home);
    expect(first.status, first.stderr).to.equal(1);
    const lost = 'not reached Not graded: its folder cannot be read: no such file or directory.';
    expect(first.grades, first.stdout).to.deep.equal({ lost, odd: 'pass', other: 'FAIL', zip: 'pass' });
    expect(first.stdout).to.match(/1 submission never started[^]*│ other +│ \.\/run\.sh {port} +│/);
    expect(first.stdout).to.match(/\n1 of 4 rows cannot be trusted: lost\. .*\n$/);

    writeFileSync(join(home, 'starts.csv'), '\uFEFFname;start\r\nother;python3 main.py {port}\r\n');
    chmodSync(join(home, 'subs', 'odd', 'server.py'), 0o755);
    const second = await gradeCourse(home, '--start-lines', '~/starts.csv');
    expect(second.grades, second.stderr).to.deep.equal({ lost, odd: 'pass', other: 'pass', zip: 'pass' });
    expect(second.stdout.match(/\w+(?= .*\(graded before\))/g))
      .to.include.members(['odd', 'zip'])
      .and.not.include('other');
    expect(second.read('other/logs/one-client/server0.log'), 'nothing of the run before').to.equal('');
  });

  it('retries at the end when the budget was used up, and keeps the report of the attempt that counts', async () => {
    const marker = join(temporaryFolder(), 'asked');
    const home = folderWith({
      'subs/late/run.sh': `#!/bin/sh\nif [ -e '${marker}' ]; then echo second; exit 1; fi\nsleep 2; touch '${marker}'; exec sleep 100\n`,
    });
    const { stdout, grades, read } = await gradeCourse(home, '--no-confine', '--budget', '12s');
    expect(stdout)
      .to.match(/late .*\? The budget of 12 s was used up\.\nsecond try +late /)
      .and.not.contain('trusted');
    expect(grades).to.deep.equal({ late: 'FAIL' });
    expect(read('late/report.html')).to.contain('wrote: second').and.not.contain('budget of');
    expect(readdirSync(join(home, 'out'))).to.have.members([
      'course.json',
      'index.html',
      'late',
      'overview.csv',
      'overview-excel.csv',
    ]);
  });

  it('resumes on the results of another release with a warning, but not after a change of the rubric', async () => {
    const home = folderWith({
      'subs/one/server.py': server,
      'subs/one/run.sh': script,
      'rubric.yml': 'version: 2',
    });
    const flags = ['--no-confine', '--rubric', '~/rubric.yml'];
    const { read, stdout: fresh } = await gradeCourse(home, ...flags);
    expect(fresh).not.to.contain('another release');
    const { command, rubric } = JSON.parse(read('course.json')) as { command: string; rubric: Rubric };
    const weights = { starts: rubric.weights['starts'], 'since-removed': 1 };
    const older = {
      ...rubric,
      weights,
      assignment: { name: 'messages', consistency: 'other' },
    };
    writeFileSync(join(home, 'out', 'course.json'), JSON.stringify({ command, rubric: older }));
    const result = { ...(JSON.parse(read('one/grade.json')) as GradeResult), release: undefined };
    writeFileSync(join(home, 'out', 'one', 'grade.json'), JSON.stringify(result));
    for (const time of ['first', 'second']) {
      const { status, stdout, stderr } = await gradeCourse(home, ...flags);
      expect(status, `${time} time: ${stderr}`).to.equal(0);
      expect(stdout).to.contain('(graded before)').and.contain('1 of 1 result came from another release');
    }
    writeFileSync(join(home, 'rubric.yml'), 'version: 2\nweights: { starts: 7 }');
    expect(await gradeCourse(home, ...flags)).to.include({ status: 2 });
  });

  it('regrades a submission that never started, and one that did start only after it has changed', async () => {
    const home = folderWith({ 'subs/one/server.py': server, 'shared.sh': 'exec pyhton3 server.py "$1"\n' });
    const flags = ['--no-confine', '--start', `sh '${home}/shared.sh' {port}`];
    expect((await gradeCourse(home, ...flags)).grades).to.deep.equal({ one: 'FAIL' });
    writeFileSync(join(home, 'shared.sh'), script);
    const { status, stdout } = await gradeCourse(home, ...flags);
    expect(status, stdout).to.equal(0);
    expect(stdout).not.to.contain('pyhton3');
    expect((await gradeCourse(home, ...flags)).stdout).to.contain('(graded before)');
    writeFileSync(join(home, 'subs/one/server.py'), `${server}# changed\n`);
    expect((await gradeCourse(home, ...flags)).stdout)
      .to.contain('1 of 1')
      .and.not.contain('(graded before)');
  });
});
