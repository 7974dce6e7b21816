import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { utf8Text } from '../../../src/util/utf8.js';
import { createFolder } from '../../output/files.js';
import { UsageError } from '../../flags.js';
import { MachineError } from '../../prerequisites.js';
import type { GradingListener, GradingOptions } from '../gradingRun.js';
import { gradeOne, ungraded } from '../gradeOne.js';
import { doubtOf, isFull, startFailureOf, wasGraded, type GradeResult } from '../result.js';
import type { Build } from '../subject/build.js';
import { requireNoListener } from '../subject/ports.js';
import { SubmissionFolder } from '../subject/submissionFolder.js';
import type { Submission } from '../subject/template.js';
import { nameText, neverStartedText, scoreText, warningsText } from './courseText.js';
import { overviewPage } from './overview.js';
import { overviewCsv, spreadsheetCsv } from './overviewCsv.js';
import { areSameRules } from './rules.js';
import { titleOf } from './students.js';
import type { Course, CourseFolder } from './submissions.js';

interface CourseOptions extends Course, Omit<Submission, 'cwd'> {
  /** The start lines of the submissions for which `start` does not work, by name. */
  readonly startLines: ReadonlyMap<string, string>;
  readonly build: Build | undefined;
  readonly out: string;
  readonly bestOf: number;
  /** Whether submissions that already have a result are graded again. */
  readonly again: boolean;
  /** The command without the flags that may be added to resume a course. */
  readonly rulesCommand: string;
  readonly hasRubricFile: boolean;
  /** What confined servers cannot reach; it is repeated below the submissions that never started. */
  readonly setupWarning: string;
}

type SharedOptions = Omit<GradingOptions, 'submission' | 'out'>;

/** When a whole course is graded, individual assertions are not reported as they are checked. */
const quiet: GradingListener = {
  onMachine: () => undefined,
  onRun: () => undefined,
  onEnclosed: () => undefined,
  onStep: () => undefined,
  onRepeat: () => undefined,
  onScenario: () => undefined,
  onAssertion: () => undefined,
};

/**
 * Grades one folder after another, and keeps an overview of all of them. A folder that has a result is skipped, so that
 * an interrupted run resumes where it stopped, unless its contents or its start line have changed since, or it never started. Results that
 * cannot be trusted get a second try at the end.
 *
 * @returns whether all have a full score
 * @throws UsageError
 * @throws MachineError when one of the fixed ports is taken
 */
export async function gradeCourse(
  course: CourseOptions,
  options: SharedOptions,
  write: (text: string) => void,
): Promise<boolean> {
  const { submissions, archives, out } = course;
  createFolder(out);
  requireSameRules(course, options);
  const results: GradeResult[] = [];
  // The signal may come at any time.
  const isInterrupted = (): boolean => options.interrupted.aborted;
  for (const [place, entry] of submissions.entries()) {
    if (isInterrupted()) break;
    write(nameText(`${String(place + 1).padStart(3)} of ${submissions.length}`, titleOf(entry)));
    const { result, isKept } = await firstTry(course, options, entry);
    // A submission whose grading was interrupted is graded again next time.
    if (isInterrupted() && !isKept) rmSync(resultFile(join(out, entry.name)), { force: true });
    else results.push(result);
    write(`${scoreText(result)}${isKept ? '  (graded before)' : ''}\n`);
    writeOverview(course, results);
  }
  for (const [place, entry] of submissions.entries()) {
    const first = results[place];
    if (isInterrupted() || first === undefined || !wasGraded(first) || doubtOf(first) === undefined) continue;
    write(nameText('second try'.padEnd(`123 of ${submissions.length}`.length), titleOf(entry)));
    const second = await secondTry(course, options, entry, first);
    write(second === undefined ? 'the first try counts\n' : `${scoreText(second)}\n`);
    results[place] = second ?? first;
    writeOverview(course, results);
  }
  const neverStarted = neverStartedText(results);
  if (neverStarted !== '') write(neverStarted + course.setupWarning);
  write(`\n${[join(out, 'index.html'), join(out, 'overview.csv')].join('\n')}\n`);
  write(warningsText(results, submissions.length, archives));
  return results.length === submissions.length && results.every(isFull);
}

/** Whatever goes wrong with one submission affects only that submission's grade. */
async function firstTry(
  course: CourseOptions,
  options: SharedOptions,
  entry: CourseFolder,
): Promise<{ readonly result: GradeResult; readonly isKept: boolean }> {
  const out = join(course.out, entry.name);
  const start = startOf(course, entry);
  try {
    mkdirSync(out, { recursive: true });
    const known = course.again ? undefined : resultIn(out, options);
    // The cause of a failed start may lie outside the submission, in a shared script or a missing library.
    if (known?.start === start && startFailureOf(known) === undefined && isOfSameContents(known, entry))
      return { result: known, isKept: true };
    return { result: await gradeFolder(course, options, entry, out), isKept: false };
  } catch (error) {
    // A mistake in the command would affect all submissions.
    if (error instanceof UsageError) throw error;
    // So would a port that is still taken, now that the servers of this submission have ended.
    if (error instanceof MachineError) await Promise.all((course.ports ?? []).map(requireNoListener));
    return { result: ungraded(entry.name, start, options, error), isKept: false };
  }
}

/** The result of a second try, if it counts: it can be trusted, or it has more points. Its files replace those of the first. */
async function secondTry(
  course: CourseOptions,
  options: SharedOptions,
  entry: CourseFolder,
  first: GradeResult,
): Promise<GradeResult | undefined> {
  const scratch = mkdtempSync(join(course.out, '.second-try-'));
  try {
    const second = await gradeFolder(course, options, entry, scratch).catch(() => first);
    const isBetter = doubtOf(second) === undefined || second.points > first.points;
    if (!isBetter || options.interrupted.aborted) return undefined;
    cpSync(scratch, join(course.out, entry.name), { recursive: true });
    return second;
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
}

/** A submission may write into its folder, so it gets a copy. */
async function gradeFolder(
  course: CourseOptions,
  options: SharedOptions,
  entry: CourseFolder,
  out: string,
): Promise<GradeResult> {
  const { ports, confinement, bestOf, build } = course;
  const submission = { start: startOf(course, entry), ports, confinement, cwd: entry.folder.toString() };
  const how = { gradescope: undefined, bestOf, build, copyOf: entry.folder };
  return (await gradeOne(entry.name, { ...options, submission, out }, how, quiet)).result;
}

function startOf({ start, startLines }: CourseOptions, { name }: CourseFolder): string {
  return startLines.get(name) ?? start;
}

/**
 * Points given under different rules are not comparable, and hours of grading are not thrown away without asking.
 *
 * @throws UsageError when the results in the folder were graded by another command or rubric
 */
function requireSameRules(
  { out, again, submissions, rulesCommand: command, hasRubricFile }: CourseOptions,
  { rubric }: SharedOptions,
): void {
  const file = join(out, 'course.json');
  const rules = `${JSON.stringify({ command, rubric }, null, 2)}\n`;
  const known = existsSync(file) ? utf8Text(readFileSync(file), file) : rules;
  if (!areSameRules(known, command, hasRubricFile ? rubric : undefined)) {
    if (!again)
      throw new UsageError(
        `the results in ${out} were graded with another command or rubric: give another --out, or --again to regrade everything`,
      );
    for (const { name } of submissions) rmSync(resultFile(join(out, name)), { force: true });
  }
  writeFileSync(file, rules);
}

/** Results of earlier versions have no digest: they are valid as long as nothing was touched. */
function isOfSameContents(result: GradeResult, { folder }: CourseFolder): boolean {
  if (!wasGraded(result)) return false;
  try {
    const contents = new SubmissionFolder(folder);
    if (result.digest !== undefined) return contents.digest() === result.digest;
    return !contents.wasTouchedAfter(Date.parse(result.startedAt));
  } catch {
    // Grading will hit the same error, and write a report about it.
    return false;
  }
}

function resultFile(folder: string): string {
  return join(folder, 'grade.json');
}

/** @throws Error when the file exists but is not a result */
function resultIn(folder: string, { rubric }: SharedOptions): GradeResult | undefined {
  const file = resultFile(folder);
  const assignment = rubric.assignment.name;
  if (!existsSync(file)) return undefined;
  try {
    const result = JSON.parse(utf8Text(readFileSync(file), file)) as Partial<GradeResult>;
    if (result.format === 2 && result.assignment === assignment && Array.isArray(result.rows))
      return result as GradeResult;
  } catch {
    // Reported below.
  }
  throw new Error(
    `${file} is not a result of this program for --assignment ${assignment}: remove it, or give --again`,
  );
}

function writeOverview({ out, submissions }: CourseOptions, graded: readonly GradeResult[]): void {
  const results = graded.map((result) => ({
    ...result,
    students: submissions.find(({ name }) => name === result.name)?.students,
  }));
  writeFileSync(join(out, 'index.html'), overviewPage(results));
  writeFileSync(join(out, 'overview.csv'), overviewCsv(results));
  writeFileSync(join(out, 'overview-excel.csv'), spreadsheetCsv(results));
}
