import { spawn } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { durationText, type GradeResult } from '../../../chaos/grade/result.js';
import { Prng } from '../../../lab/kit/prng.js';
import { mistakes, ownCosts, rankingProblems, subjects } from './matrix.js';

// Grades the servers of test/chaos/grade/servers and ours. Reports whether each broken server failed an expected
// assertion, whether the correct ones got the full score, and, without --quick, whether grave faults cost more than
// minor ones. The part with network faults counts.
//
//   npm run check -- grade-matrix [--quick] [--parallel N] [--runs N] [--spin N] [--budget TIME] [--seed N]
//     [--mistakes N] [NAME...]
//
// With --quick, a broken server is checked only against the assertions that are expected to fail. --spin keeps N
// processes busy meanwhile. A machine that stalls now and then needs a larger --budget, since steps are repeated.
// --mistakes adds a sample of mistakes.py to the names. The seed picks it, and is the grader's seed in the first run.

const root = join(import.meta.dirname, '..', '..', '..');
const main = join(root, 'dist', 'chaos', 'grade', 'main.js');

interface Plan {
  readonly variant: string;
  readonly run: number;
}

interface Line extends Plan {
  readonly ok: boolean;
  readonly text: string;
  readonly seconds: number;
}

function optionOf(name: string): string | undefined {
  const place = process.argv.indexOf(name);
  return place === -1 ? undefined : process.argv[place + 1];
}

const isQuick = process.argv.includes('--quick');
const parallel = Number(optionOf('--parallel') ?? 1);
const runs = Number(optionOf('--runs') ?? 1);
const spinning = Number(optionOf('--spin') ?? 0);
const budget = optionOf('--budget') ?? '6m';
const seed = Number(optionOf('--seed') ?? 1);
const sample = new Prng(seed).shuffle(mistakes).slice(0, Number(optionOf('--mistakes') ?? 0));
const named = [...process.argv.slice(2).filter((word) => !/^(--|\d)/.test(word)), ...sample];
const variants = named.length > 0 ? named : Object.keys(subjects);
const out = mkdtempSync(join(tmpdir(), 'surfstore-matrix-'));
const rubric = join(out, 'rubric.yaml');
writeFileSync(rubric, 'version: 2\npoints: { network: 3 }\n');
const fullRuns: GradeResult[] = [];

async function grade({ variant, run }: Plan): Promise<Line> {
  const since = performance.now();
  const subject = subjects[variant];
  if (subject === undefined) throw new Error(`there is no server ${variant}`);
  const { assignment, start, expected } = subject;
  const folder = join(out, `${variant.replace(/[:/]/, '-')}-${run}`);
  const only = isQuick && expected.length > 0 ? ['--only', expected.join(',')] : [];
  const flags = ['--cwd', root, '--out', folder, '--budget', budget, '--seed', String(seed + run), ...only];
  if (assignment === 'surfstore') flags.push('--rubric', rubric);
  const args = [main, '--assignment', assignment, '--start', start, ...flags];
  const child = spawn(process.execPath, args, { stdio: ['ignore', 'ignore', 'inherit'] });
  await new Promise((resolve) => child.once('exit', resolve));
  const seconds = (performance.now() - since) / 1_000;
  if (!existsSync(join(folder, 'grade.json')))
    return { variant, run, ok: false, text: 'the grader left no result', seconds };
  const result = JSON.parse(readFileSync(join(folder, 'grade.json'), 'utf8')) as GradeResult;
  if (only.length === 0) fullRuns.push({ ...result, name: variant });
  const idsOf = (status: string): string[] =>
    result.rows.filter((row) => row.status === status).map(({ assertion }) => assertion.id);
  const failed = idsOf('fail');
  const missed = idsOf('notReached');
  const isFull = result.points >= result.pointsMax;
  const isContained = [...failed, ...missed].every((id) => ownCosts[variant]?.includes(id) ?? true);
  const ok =
    expected.length === 0 ? isFull : !isFull && isContained && expected.some((id) => failed.includes(id));
  const score = `${result.points}/${result.pointsMax}, allowance ${result.allowance}, ${durationText(result)}`;
  const unmeasured = only.length === 0 ? idsOf('notMeasured') : [];
  const text = `${score}; failed ${failed.join(' ') || '-'}; not reached ${missed.join(' ') || '-'}; not measured ${unmeasured.join(' ') || '-'}`;
  return { variant, run, ok, text, seconds };
}

const plans: Plan[] = Array.from({ length: runs }, (_, run) =>
  variants.map((variant) => ({ variant, run })),
).flat();
const lines: Line[] = [];
async function work(): Promise<void> {
  for (let plan = plans.shift(); plan !== undefined; plan = plans.shift()) {
    const line = await grade(plan);
    lines.push(line);
    const { variant, run, ok, text, seconds } = line;
    process.stdout.write(
      `${ok ? 'ok ' : 'NOT'} ${variant} (run ${run + 1}, ${seconds.toFixed(0)} s): ${text}\n`,
    );
  }
}
// Each on its own processor, if there are enough.
const spinners = Array.from({ length: spinning }, () =>
  spawn(process.execPath, ['-e', 'for (;;);'], { stdio: 'ignore' }),
);
process.once('exit', () => spinners.forEach((spinner) => spinner.kill('SIGKILL')));
process.stdout.write(`seed ${seed}; results in ${out}\n`);
await Promise.all(Array.from({ length: parallel }, work));
for (const spinner of spinners) spinner.kill('SIGKILL');
writeFileSync(join(out, 'matrix.json'), `${JSON.stringify(lines, null, 2)}\n`);
process.stdout.write(
  `${lines.filter(({ ok }) => ok).length} of ${lines.length} as expected; results in ${out}\n`,
);
const problems = rankingProblems(fullRuns);
for (const problem of problems) process.stdout.write(`NOT ranked as expected: ${problem}\n`);
// Some mistakes show only if a race goes the grader's way, so one in ten may be missed. No other server may surprise.
const isMistake = ({ variant }: Plan): boolean => mistakes.includes(variant);
const surprises = lines.filter(({ ok }) => !ok);
const missesMax = Math.ceil(lines.filter(isMistake).length / 10);
process.exitCode =
  problems.length === 0 && surprises.every(isMistake) && surprises.length <= missesMax ? 0 : 1;
