import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { createFolder } from '../output/files.js';
import { failedBuildOutcome } from './failedBuild.js';
import { runGrading, type GradingOutcome } from './runGrading.js';
import type { GradingListener, GradingOptions } from './gradingRun.js';
import { gradescopeResults } from './output/gradescope.js';
import { gradeJunit } from './output/junit.js';
import { gradeMarkdown } from './output/markdown.js';
import { gradePage } from './output/page.js';
import { isFull, resultOf, startFailureOf, type GradeResult } from './result.js';
import { Scorecard } from './scorecard.js';
import { scriptFileOf, scriptText } from './script/script.js';
import { runBuild, type Build } from './subject/build.js';
import { explainThreadLimit, killAllAtExit, killAllOf, type Confinement } from './subject/confinement.js';
import { fixScript } from './subject/scripts.js';
import {
  enclosedFolder,
  removeFolder,
  SubmissionError,
  SubmissionFolder,
} from './subject/submissionFolder.js';
import { wordsOf } from './subject/template.js';

interface GradeOutput {
  readonly result: GradeResult;
  /** The files that were written; the human-readable report first. */
  readonly files: readonly string[];
}

interface GradeOneOptions {
  /** A file for Gradescope's results, besides the one in the folder of the results. */
  readonly gradescope: string | undefined;
  /** The most runs, each with its own seed. The best one counts. */
  readonly bestOf: number;
  /** Instead, runs are repeated until one does not pass, and only that one counts. */
  readonly untilFailure?: boolean;
  /** Runs before the first of them. */
  readonly build: Build | undefined;
  /** The servers run in a copy of this folder, into which they may write; undefined: in the submission's own. */
  readonly copyOf: Buffer | undefined;
}

/**
 * Grades one submission and writes the result. One that cannot be copied gets a result that says so.
 *
 * @throws UsageError when the results cannot be written
 * @throws MachineError when the machine keeps the servers from running; no result is written
 */
export async function gradeOne(
  name: string,
  options: GradingOptions,
  how: GradeOneOptions,
  listener: GradingListener,
): Promise<GradeOutput> {
  const { gradescope, copyOf } = how;
  createFolder(options.out);
  const { confinement, cwd, start } = options.submission;
  const about = aboutOf(name, start, options);
  const copy = copyOf === undefined ? undefined : mkdtempSync(join(tmpdir(), 'surfstore-submission-'));
  const watchdog = killAllAtExit(confinement);
  const onExit = (): void => {
    killAllOf(confinement);
    watchdog?.dismiss();
    if (copy !== undefined) removeFolder(copy);
  };
  process.once('exit', onExit);
  let result: GradeResult;
  try {
    const digest =
      copy === undefined || copyOf === undefined ? undefined : copySubmission(copy, copyOf, confinement);
    const submission = { ...options.submission, cwd: copy ?? cwd };
    const { best, seed, seeds } = await runWhereItStarts({ ...options, submission }, how, listener);
    const logs = best.logs.map((file) => relative(options.out, file));
    const limitNote = explainThreadLimit(confinement, best.logs);
    result = resultOf(best, {
      ...about,
      seed,
      seeds,
      logs,
      ...(limitNote === undefined ? {} : { limitNote }),
      ...(digest === undefined ? {} : { digest }),
    });
  } catch (error) {
    if (!(error instanceof SubmissionError)) throw error;
    result = ungraded(name, start, options, error);
  } finally {
    process.removeListener('exit', onExit);
    onExit();
  }
  return { result, files: writeGrade(options, result, gradescope) };
}

/** The result of a submission that was never run, because of this error. */
export function ungraded(name: string, start: string, options: Rules, error: unknown): GradeResult {
  const endedEarly = `Not graded: ${error instanceof Error ? error.message : String(error)}.`;
  const card = new Scorecard(options.rubric, () => undefined);
  card.close(endedEarly);
  const outcome = { score: card.score(), allowance: 1, durationMs: 0, endedEarly };
  return resultOf(
    { ...outcome, oneClientMs: undefined, concurrent: undefined },
    { ...aboutOf(name, start, options), seed: options.seed, seeds: [] },
  );
}

type Rules = Pick<GradingOptions, 'command' | 'rubric' | 'seed'>;

function aboutOf(name: string, start: string, { command, rubric }: Rules) {
  return { name, assignment: rubric.assignment.name, command, start, startedAt: new Date().toISOString() };
}

/**
 * @returns the digest of the original
 * @throws SubmissionError
 */
function copySubmission(copy: string, original: Buffer, confinement: Confinement): string {
  const folder = new SubmissionFolder(original);
  folder.copyTo(copy, confinement).forEach(fixScript);
  return folder.digest();
}

/**
 * Zip files often wrap a project in one folder. In a copy, the grader descends into it, unless the build and the start
 * line work outside it or name it.
 *
 * @param buildUsedMs the time that the build has taken in the enclosing folders
 */
async function runWhereItStarts(
  options: GradingOptions,
  how: GradeOneOptions,
  listener: GradingListener,
  buildUsedMs = 0,
): Promise<BestRun> {
  const { submission, budgetMs, seed, interrupted } = options;
  const { build, bestOf, copyOf } = how;
  // Check this before the build and the servers write beside it.
  const enclosed = copyOf === undefined ? undefined : enclosedFolder(submission.cwd);
  const logFile = join(options.out, 'logs', 'build.log');
  const buildSince = performance.now();
  if (build !== undefined) listener.onStep(`The submission is built: ${build.command}`);
  const failure =
    build && (await runBuild({ ...submission, ...build, usedMs: buildUsedMs, logFile, interrupted }));
  const since = performance.now();
  const buildMs = buildUsedMs + since - buildSince;
  const run =
    failure === undefined
      ? await (how.untilFailure === true
          ? firstFailingRun(options, listener)
          : bestRun(options, bestOf, listener))
      : {
          best: failedBuildOutcome(failure, { logFile, durationMs: buildMs }, options, listener),
          seed,
          seeds: [{ seed, points: 0 }],
        };
  const hasFailedToStart = startFailureOf(run.best.score) !== undefined && run.best.endedEarly === undefined;
  if (!hasFailedToStart || enclosed === undefined || failure?.mayBeWrongFolder === false) return run;
  if (isNamedIn(`${submission.start} ${build?.command ?? ''}`, enclosed)) return run;
  listener.onEnclosed(enclosed);
  const inner = { ...submission, cwd: join(submission.cwd, enclosed) };
  const leftMs = budgetMs - (performance.now() - since);
  return runWhereItStarts({ ...options, submission: inner, budgetMs: leftMs }, how, listener, buildMs);
}

function isNamedIn(line: string, folder: string): boolean {
  return line.includes(`${folder}/`) || wordsOf(line).includes(folder);
}

interface BestRun {
  readonly best: GradingOutcome;
  readonly seed: number;
  /** The seeds of all runs, in order. */
  readonly seeds: GradeResult['seeds'];
}

/** Runs until the score is full, the number of runs is reached, or the budget is too short for another one. */
async function bestRun(options: GradingOptions, bestOf: number, listener: GradingListener): Promise<BestRun> {
  const since = performance.now();
  const runs: Omit<BestRun, 'seeds'>[] = [];
  let longestMs = 0;
  let extraMs = 0;
  for (let number = 0; number < bestOf; number += 1) {
    const budgetMs = options.budgetMs + extraMs - (performance.now() - since);
    if (number > 0 && budgetMs < longestMs) break;
    if (bestOf > 1) listener.onRun(number + 1, bestOf);
    const seed = options.seed + number;
    const out = number === 0 ? options.out : join(options.out, `run${number + 1}`);
    const extraMsMax = options.extraMsMax - extraMs;
    const laterRuns = bestOf - 1 - number;
    const outcome = await runGrading({ ...options, seed, budgetMs, extraMsMax, out, laterRuns }, listener);
    extraMs += outcome.extraMs;
    const { durationMs, steering, score } = outcome;
    // Another run needs time for steering only if it has to refute a failure.
    const optionalMs = steering?.hasProvedFailure === false ? steering.durationMs : 0;
    longestMs = Math.max(longestMs, durationMs - optionalMs);
    runs.push({ best: outcome, seed });
    if (isFull(score) || options.interrupted.aborted) break;
  }
  return { ...chooseBest(runs), seeds: runs.map(({ best, seed }) => summarizeRun(best, seed)) };
}

/** Each run replaces the logs of the one before. A failure ends the runs even if it costs no points. */
async function firstFailingRun(options: GradingOptions, listener: GradingListener): Promise<BestRun> {
  for (let seed = options.seed; ; seed += 1) {
    listener.onRun(seed - options.seed + 1, Infinity);
    const run = await bestRun({ ...options, seed }, 1, listener);
    const { score, endedEarly } = run.best;
    if (endedEarly !== undefined || !isFull(score) || score.rows.some(({ status }) => status === 'fail'))
      return run;
  }
}

/** A run that lacked the time for steering must not outscore one in which steering has proved a failure. */
export function chooseBest<Run extends Pick<BestRun, 'best'>>(runs: readonly Run[]): Run {
  const isProved = ({ best }: Run): boolean => best.steering?.hasProvedFailure === true;
  const isExcluded = (run: Run): boolean =>
    runs.some(isProved) && !isProved(run) && run.best.steering?.isOutOfTime !== false;
  return runs
    .filter((run) => !isExcluded(run))
    .reduce((found, run) => (run.best.score.points > found.best.score.points ? run : found));
}

function summarizeRun({ score }: GradingOutcome, seed: number): GradeResult['seeds'][number] {
  const loss = score.rows.find(
    ({ assertion, provedBy }) => assertion.id === 'nothing-lost' && provedBy !== undefined,
  );
  return { seed, points: score.points, ...(loss && { loss: [loss.summary, ...loss.details] }) };
}

function writeGrade(options: GradingOptions, result: GradeResult, gradescope: string | undefined): string[] {
  const { out: folder, rubric } = options;
  const results = `${JSON.stringify(gradescopeResults(result, rubric.afterDueDate), null, 2)}\n`;
  const contents: readonly (readonly [path: string, text: string])[] = [
    [join(folder, 'report.html'), gradePage(result)],
    [join(folder, 'report.md'), gradeMarkdown(result)],
    [join(folder, 'junit.xml'), gradeJunit(result)],
    [join(folder, 'results.json'), results],
    ...(gradescope === undefined ? [] : [[gradescope, results] as const]),
    // Written last: this file marks a folder as done.
    [join(folder, 'grade.json'), `${JSON.stringify(result, null, 2)}\n`],
  ];
  const scripts = writeScripts(folder, result);
  for (const [path, text] of contents) writeFileSync(path, text);
  return [...contents.map(([path]) => path), ...scripts];
}

/** Writes the script of each failure, and removes those of an earlier run. */
function writeScripts(folder: string, { rows, start }: GradeResult): string[] {
  return rows.flatMap(({ assertion: { id }, summary, script }) => {
    const path = join(folder, scriptFileOf(id));
    rmSync(path, { force: true });
    if (script === undefined || 'obstacle' in script) return [];
    writeFileSync(path, scriptText(script, { id, summary, start }));
    return [path];
  });
}
