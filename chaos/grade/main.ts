#!/usr/bin/env node
import { Command, CommanderError } from 'commander';
import { randomInt } from 'node:crypto';
import { statSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { dateText } from '../format.js';
import { expandHomePaths } from '../../src/config/homePaths.js';
import { counted } from '../../src/util/format.js';
import { shellWord } from '../../src/util/shellWord.js';
import { UsageError } from '../flags.js';
import { createFolder } from '../output/files.js';
import { MachineError, requireShell } from '../prerequisites.js';
import { disableDebuggerSignal } from '../../src/process/signals.js';
import { gradeCourse } from './course/course.js';
import { parseStartLines } from './course/startLines.js';
import { courseIn } from './course/submissions.js';
import { addGradeFlags, BUILD_LIMIT_MS, checkIds, idsOfPart, type GradeFlags } from './flags.js';
import { gradeOne } from './gradeOne.js';
import { readInputFile } from './inputFile.js';
import { Terminal } from './output/terminal.js';
import { isFull } from './result.js';
import { assignments } from './assertions/assignments.js';
import { defaultRubric, omittedCapsText, readRubric, rubricText } from './rubric.js';
import { rerunOffline } from './offline.js';
import type { GradingOptions } from './gradingRun.js';
import { confinementHere, confinementText, unconfined } from './subject/confinement.js';
import { unreachableText } from './subject/confinementCheck.js';
import { checkTemplate } from './subject/template.js';

/** Full score; less than that; wrong usage; nothing could be checked. */
const EXIT = { full: 0, less: 1, usage: 2, nothing: 3 } as const;

const SEED_MAX = 1_000_000;
const CONFINED_MB = 2_048;
const EXTRA_MS_MAX = 480_000;
/** `timeout` may deliver its one signal twice. */
const SAME_SIGNAL_MS = 1_000;

const words = process.argv.slice(2);
const calledAs = process.env['SURFSTORE_CALLED_AS'] ?? 'surfstore grade';

function createProgram(): Command {
  const program = new Command('grade')
    .description(
      'Grade a server for the assignment, written in any language: start a cluster, crash its servers, ' +
        'call it from many clients at once, and report which assertions pass, which fail, and why.',
    )
    .configureHelp({ helpWidth: 80, commandUsage: () => `${calledAs} --start LINE [options]` })
    .configureOutput({
      outputError: (text, write) => write(`grade: ${text.trim().replace(/^error: /, '')} (see --help)\n`),
    })
    .exitOverride();
  return expandHomePaths(addGradeFlags(program)).action((flags: GradeFlags) => {
    // An explicit budget is relied on, and Gradescope kills a container that takes longer.
    const isBudgetFixed =
      program.getOptionValueSource('budget') !== 'default' || flags.gradescope !== undefined;
    return perform(flags, isBudgetFixed ? 0 : EXTRA_MS_MAX);
  });
}

async function perform(flags: GradeFlags, extraMsMax: number): Promise<void> {
  const assignment = assignments[flags.assignment];
  const rubric =
    flags.rubric === undefined ? defaultRubric(assignment) : readRubric(flags.rubric, assignment);
  const { start, ports, bestOf, gradescope, untilFailure = false } = flags;
  if (start !== undefined) checkTemplate(start, assignment.name, ports);
  checkIds(flags.only, assignment);
  const partIds = idsOfPart(flags.part, assignment);
  if (flags.startLines !== undefined && flags.submissions === undefined)
    throw new UsageError('--start-lines requires --submissions');
  if (flags.buildLimit !== undefined && flags.build === undefined)
    throw new UsageError('--build-limit requires --build');
  if (flags.printRubric === true) return void process.stdout.write(rubricText(rubric));
  if (start === undefined)
    throw new UsageError(
      `--start is required: give the command that starts one server, as in --start 'python3 server.py {config} {id}'`,
    );
  if (assignment.name === 'surfstore' && ports !== undefined)
    throw new UsageError(
      '--ports requires --assignment keys or messages: for surfstore, the config file names the ports',
    );
  if (assignment.name !== 'messages' && flags.wire !== undefined)
    throw new UsageError('--wire requires --assignment messages');
  const cwd = resolve(flags.cwd ?? '.');
  if (!isFolder(cwd)) throw new UsageError(`--cwd: there is no folder ${cwd}`);
  const folder = flags.submissions === undefined ? undefined : resolve(flags.submissions);
  if (folder !== undefined) {
    if (flags.cwd !== undefined || gradescope !== undefined)
      throw new UsageError('--cwd and --gradescope cannot be combined with --submissions');
    if (!isFolder(folder)) throw new UsageError(`--submissions: there is no folder ${folder}`);
  }
  requireShell('the grader');
  const isConfined = flags.confine ?? folder !== undefined;
  if (isConfined) {
    const code = await rerunOffline();
    if (code !== undefined) return void (process.exitCode = code);
  }
  const confinement = isConfined
    ? confinementHere(flags.memoryMb ?? CONFINED_MB, flags.budget)
    : { ...unconfined, memoryMb: flags.memoryMb };
  const options: Omit<GradingOptions, 'submission' | 'out'> = {
    rubric,
    budgetMs: flags.budget,
    extraMsMax,
    seed: flags.seed ?? randomInt(SEED_MAX),
    limits: { rpcsPerSecond: flags.idleRpcsMax },
    consistency: flags.consistency ?? assignment.consistency,
    wire: flags.wire,
    only: flags.only ?? partIds,
    command: commandOf(words),
    interrupted: interruption(),
  };
  const build =
    flags.build === undefined
      ? undefined
      : { command: flags.build, limitMs: flags.buildLimit ?? BUILD_LIMIT_MS };
  const commands = [start, flags.build ?? ''];
  const out = resolve(flags.out ?? join('grade-results', dateText(new Date())));
  const write = (text: string): void => void process.stdout.write(text);
  if (isConfined) write(`${confinementText(confinement)}\n`);
  write(omittedCapsText(rubric));
  if (folder !== undefined) {
    const { submissions, archives } = courseIn(folder, out);
    const startLines = startLinesOf(
      flags,
      submissions.map(({ name }) => name),
    );
    const setupWarning = unreachableText([...commands, ...startLines.values()], confinement);
    write(setupWarning);
    const course = {
      ...{ submissions, archives, start, startLines, build, ports, confinement, out, bestOf, setupWarning },
      ...{ again: flags.again === true, rulesCommand: commandOf(words.filter(isOfRules)) },
      hasRubricFile: flags.rubric !== undefined,
    };
    process.exitCode = (await gradeCourse(course, options, write)) ? EXIT.full : EXIT.less;
    return;
  }
  if (gradescope !== undefined) createFolder(dirname(gradescope));
  write(unreachableText(commands, confinement));
  const terminal = new Terminal(write);
  write(`surfstore grade: ${start}\n`);
  const submission = { start, cwd, confinement, ports };
  const { result, files } = await gradeOne(
    basename(cwd),
    { ...options, submission, out },
    { gradescope, bestOf, untilFailure, build, copyOf: isConfined ? Buffer.from(cwd) : undefined },
    terminal,
  );
  const passedRuns = result.seed - options.seed;
  if (untilFailure && options.interrupted.aborted && result.rows.every(({ status }) => status !== 'fail')) {
    write(`\nStopped after ${counted(passedRuns, 'complete run')} without a failure.\n`);
    return void (process.exitCode = passedRuns > 0 ? EXIT.full : EXIT.nothing);
  }
  terminal.onResult(result, files);
  if (untilFailure) write(`\nRun ${passedRuns + 1} did not pass. It had --seed ${result.seed}.\n`);
  // A run that ends during the steered scenarios has all its points, but has not earned them yet.
  const hasPassed = isFull(result) && result.endedEarly === null && !untilFailure;
  if (result.rows.every(({ status }) => status === 'notReached')) process.exitCode = EXIT.nothing;
  else process.exitCode = hasPassed ? EXIT.full : EXIT.less;
}

function commandOf(given: readonly string[]): string {
  return [calledAs, ...given.map(shellWord)].join(' ');
}

/** Whether a word of the command affects the points of all submissions. */
function isOfRules(word: string, place: number): boolean {
  return !/^--(?:again$|start-lines(?:=|$))/.test(word) && words[place - 1] !== '--start-lines';
}

function startLinesOf(
  { startLines: file, assignment, ports }: GradeFlags,
  names: readonly string[],
): ReadonlyMap<string, string> {
  if (file === undefined) return new Map();
  const check = (line: string, where: string): void => checkTemplate(line, assignment, ports, where);
  return parseStartLines(readInputFile(file, 'the start lines'), file, { names, check });
}

/** The first signal ends the run, which leaves a result behind; a later one ends everything immediately. */
function interruption(): AbortSignal {
  const controller = new AbortController();
  let firstAt = 0;
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
    process.on(signal, () => {
      if (!controller.signal.aborted) {
        firstAt = performance.now();
        process.stderr.write('\ngrade: stopping; the result covers what has been checked so far\n');
        controller.abort();
      } else if (performance.now() - firstAt >= SAME_SIGNAL_MS) process.exit(EXIT.nothing);
    });
  }
  return controller.signal;
}

function isFolder(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false })?.isDirectory() === true;
}

/** Prints one line about an error on stderr, and returns its exit code. */
function report(error: unknown): number {
  if (error instanceof CommanderError) return error.exitCode === 0 ? EXIT.full : EXIT.usage;
  process.stderr.write(`grade: ${error instanceof Error ? error.message : String(error)}\n`);
  if (error instanceof UsageError) return EXIT.usage;
  if (error instanceof MachineError) return EXIT.nothing;
  if (error instanceof Error && error.stack !== undefined) process.stderr.write(`${error.stack}\n`);
  return EXIT.nothing;
}

// A run whose output pipe has closed still stops its servers and writes its results to files.
for (const output of [process.stdout, process.stderr]) output.on('error', () => undefined);
disableDebuggerSignal();

try {
  const program = createProgram();
  if (words.length === 0) {
    program.outputHelp({ error: true });
    process.exitCode = EXIT.usage;
  } else await program.parseAsync(words, { from: 'user' });
} catch (error) {
  process.exitCode = report(error);
}
// A call that is still waiting for a dead server must not keep the process alive.
process.exit();
