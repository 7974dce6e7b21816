import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { seconds } from '../../format.js';
import { MachineError, requireShell } from '../../prerequisites.js';
import { giveToUser, killAllOf } from './confinement.js';
import { KEPT_BYTES_MAX, ServerLog } from './serverLog.js';
import { MemoryWatch, SubjectProcess } from './subjectProcess.js';
import { removeFolder } from './submissionFolder.js';
import { wordsOf, type Submission } from './template.js';

const POLL_MS = 50;
const EXCERPT_LINES = 30;
/** An error of GCC, Clang, the linker, javac, Maven, Rust or Go; not `-Werror`, or a warning about `runtime_error`. */
const ERROR_LINE =
  /(?:^|: |^\[)(?:fatal )?error[:[\]]|undefined reference|multiple definition|\/ld:(?!.*(?:warning|in function))|^\S+\.go:\d+:/i;
/** GCC and Clang quote a line of the source in this way. */
const QUOTED_SOURCE = /^\s*\d*\s*\|/;
const SOURCE_LOCATION = /^[^:]+\.\w+:\d+:/;
/** How a shell reports a missing program. Permission is denied if PATH has a folder that its user cannot read. */
const NOT_FOUND = /: ([\w.+-]+): (?:(?:command )?not found|Permission denied)$/;
/** How a shell or make reports a missing compiler, which a Makefile or a script may have called. */
const NO_COMPILER =
  /: (cc|gcc|[cg]\+\+|clang(?:\+\+)?|javac|go|cargo|c?make): (?:(?:[Cc]ommand )?not found|No such file or directory|Permission denied)$/;

/** What may precede the name of a program in a shell line. */
const SHELL_WORD = /^(?:if|then|else|do|exec|\w+=.*)$/;

/** How a submission is compiled. */
export interface Build {
  /** A line for the shell, such as `make`. */
  readonly command: string;
  readonly limitMs: number;
}

interface BuildOptions extends Build, Pick<Submission, 'cwd' | 'confinement'> {
  /** The part of the time limit that was used in an enclosing folder. */
  readonly usedMs: number;
  /** Receives stdout and stderr; earlier contents are removed. */
  readonly logFile: string;
  readonly interrupted: AbortSignal;
}

export interface BuildFailure {
  /** How the build ended, and its first error. */
  readonly summary: string;
  /** The output from the first error on, or else its end. */
  readonly details: readonly string[];
  /** False if the build has found source files, or was ended by the grader. */
  readonly mayBeWrongFolder: boolean;
}

/**
 * Runs the build command within the limits of a server, and leaves none of its processes behind.
 *
 * @returns undefined if it succeeded
 * @throws MachineError when the machine lacks a compiler, or a program that the command names without a path
 */
export async function runBuild(options: BuildOptions): Promise<BuildFailure | undefined> {
  const { command, cwd, confinement, logFile } = options;
  const { memoryMb } = confinement;
  const log = new ServerLog(logFile);
  mkdirSync(dirname(logFile), { recursive: true });
  rmSync(logFile, { force: true });
  // Compilers need a place for temporary files and caches.
  const home = mkdtempSync(join(tmpdir(), 'surfstore-build-'));
  giveToUser(home, confinement);
  const build = SubjectProcess.start(command, { cwd, home, confinement, logFile });
  const memoryWatch = memoryMb === undefined ? undefined : new MemoryWatch(() => [build], memoryMb);
  try {
    if (!build.wasSpawned) throw new MachineError(`the system could not start the build in ${cwd}`);
    await enforceLimits(build, log, options);
  } finally {
    memoryWatch?.end();
    build.killNow();
    killAllOf(confinement);
    removeFolder(home);
  }
  log.shorten();
  const status = await build.ended;
  if (status === 0) return undefined;
  const isError = (line: string): boolean => ERROR_LINE.test(line) && !QUOTED_SOURCE.test(line);
  const head = log.head();
  // Warnings may fill the beginning.
  const lines = head.some(isError) ? head : log.tail(Infinity);
  requirePrograms(command, lines);
  const first = lines.findIndex(isError);
  // The line before an error often names its function.
  const details = first === -1 ? log.tail(EXCERPT_LINES) : lines.slice(Math.max(0, first - 1));
  const firstError = first === -1 ? '' : ` Its first error: ${lines[first] ?? ''}`;
  return {
    summary: `The build failed (${build.deathCause ?? status}).${firstError}`,
    details: details.slice(0, EXCERPT_LINES),
    mayBeWrongFolder: typeof status === 'number' && !lines.some((line) => SOURCE_LOCATION.test(line)),
  };
}

/** Waits until the build has ended. */
async function enforceLimits(
  build: SubjectProcess,
  log: ServerLog,
  { limitMs, usedMs, interrupted }: BuildOptions,
): Promise<void> {
  const deadline = performance.now() + limitMs - usedMs;
  while (build.isRunning) {
    if (interrupted.aborted) build.endFor('interrupted');
    else if (performance.now() > deadline)
      build.endFor(`ended by the grader: it took longer than the ${seconds(limitMs)} of --build-limit`);
    else if (log.size > KEPT_BYTES_MAX) build.endFor('ended by the grader: it printed more than 16 MiB');
    await sleep(POLL_MS);
  }
}

/** @throws MachineError if the output reports a missing program that the machine should have, and really lacks */
function requirePrograms(command: string, lines: readonly string[]): void {
  // An argument, such as the name of a source file, is no program.
  const words = command
    .split(/[;&|(\n]/)
    .map((part) => wordsOf(part.trim()).find((word) => !SHELL_WORD.test(word)));
  const named = lines
    .flatMap((line) => NOT_FOUND.exec(line)?.[1] ?? [])
    .filter((name) => words.includes(name));
  const compilers = lines.flatMap((line) => NO_COMPILER.exec(line)?.[1] ?? []);
  requireShell('the build', ...new Set([...named, ...compilers]));
}
