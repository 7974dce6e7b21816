import { expect } from 'chai';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { gradescopeResults } from '../../../chaos/grade/output/gradescope.js';
import type { GradeResult } from '../../../chaos/grade/result.js';
import { stopEverything } from '../../../lab/cluster/cluster.js';
import { Program, root } from '../../../lab/cluster/program.js';
import { until } from '../../../lab/cluster/waiting.js';
import { folderWith } from './support/folders.js';

const main = join(root, 'dist', 'chaos', 'grade', 'main.js');
const servers = join(root, 'test', 'chaos', 'grade', 'servers');
const honest = `exec python3 -B '${servers}/honest.py' "$@"`;

/** Grades a folder with these files, whose `run.sh` starts a server. */
function grade(files: Readonly<Record<string, string>>, ...flags: readonly string[]) {
  const cwd = folderWith(files);
  const args = ['--start', 'sh run.sh {config} {id}', '--out', 'out', ...flags];
  const read = (path: string): string => readFileSync(join(cwd, path), 'utf8');
  const result = (): GradeResult => JSON.parse(read('out/grade.json')) as GradeResult;
  return { program: new Program([process.execPath, main, ...args], { cwd }), read, result };
}

describe('grade: --until-failure', function () {
  this.timeout(150_000);
  after(stopEverything);

  const flags = ['--until-failure', '--only', 'one-of-one'];

  it('builds once, repeats with new seeds, and keeps the first run that fails', async () => {
    // Server 0 of the cluster of five starts once in each run.
    const script = `if [ "$2" = 0 ] && grep -q metadata4 "$1"; then echo run >>runs; fi
      if [ "$(wc -l <runs)" -ge 2 ]; then echo broken; exit 1; fi
      ${honest}`;
    const more = ['--seed', '40', '--build', 'echo built >>builds; touch runs'];
    const { program, read, result } = grade(
      { 'run.sh': script },
      '--until-failure',
      '--only',
      'starts',
      ...more,
    );
    expect(await program.closed, program.stdout + program.stderr).to.equal(1);
    expect(program.stdout).to.contain('Run 2 did not pass. It had --seed 41.').and.not.contain('best of');
    expect(result().seed).to.equal(41);
    expect(read('out/report.md')).to.contain('server 0 wrote: broken');
    expect(read('builds')).to.equal('built\n');
  });

  for (const { run, text, code } of [
    { run: 1, text: '0 complete runs', code: 3 },
    { run: 2, text: '1 complete run', code: 0 },
  ])
    it(`exits with ${code} after Ctrl-C in run ${run}`, async () => {
      const { program } = grade({ 'run.sh': honest }, ...flags);
      await until(`run ${run} begins`, () => program.stdout.includes(`Run ${run}`), 120_000);
      program.signalGroup('SIGINT');
      expect(await program.closed, program.stdout + program.stderr).to.equal(code);
      expect(program.stdout).to.contain(`Stopped after ${text} without a failure.`);
    });

  for (const { flag, value } of [
    { flag: '--best-of', value: '2' },
    { flag: '--submissions', value: '.' },
    { flag: '--gradescope', value: 'results.json' },
  ])
    it(`cannot be combined with ${flag}`, async () => {
      const { program } = grade({}, ...flags, flag, value);
      expect(await program.closed).to.equal(2);
      expect(program.stderr).to.contain(`'--until-failure' cannot be used with option '${flag}`);
    });
});

describe('grade: a whole run', function () {
  this.timeout(150_000);
  after(stopEverything);

  it("hides the rubric's afterDueDate from Gradescope", async () => {
    const files = { 'run.sh': 'exit 1', 'rubric.yaml': 'version: 2\nafterDueDate: [replication]' };
    const { program, read } = grade(files, '--rubric', 'rubric.yaml', '--gradescope', 'results.json');
    expect(await program.closed, program.stderr).to.equal(1);
    const { tests } = JSON.parse(read('results.json')) as ReturnType<typeof gradescopeResults>;
    const parts = tests.filter(({ visibility }) => visibility === 'visible').map(({ tags }) => tags[0]);
    expect(parts).to.include('election').and.not.include('replication');
  });

  it('passes a server whose messages are JSON text with ports as names', async () => {
    const script = `exec python3 -B '${servers}/json_messages.py' "$@"`;
    const { program } = grade({ 'run.sh': script }, '--only', 'third-elects,first-update');
    expect(await program.closed, program.stdout).to.equal(0);
  });

  it('does not end a proof with an error that was logged long before', async () => {
    const script = `echo 'Error: no saved state' && exec python3 -B '${servers}/variants.py' no-version-check "$@"`;
    const { program, read } = grade({ 'run.sh': script }, '--only', 'versions-checked');
    expect(await program.closed, program.stdout).to.equal(1);
    expect(read('out/logs/five/server0.log')).to.contain('no saved state');
    expect(program.stdout + read('out/report.md')).not.to.contain('no saved state');
  });
});
