import type { Command } from 'commander';
import { spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import {
  graderProgram,
  historyCheckerProgram,
  linkPlayerProgram,
  monkeyProgram,
  raftPage,
  simulatorProgram,
} from '../../config/builtFiles.js';
import { exitCodeOf, onStopSignal } from '../../process/signals.js';
import { Watchdog } from '../../process/watchdog.js';
import { CommandError, EXIT } from '../shared/command.js';

export function chaosCommand(program: Command): void {
  const what =
    'crash, cut off and kill servers while clients work, and check the client history (chaos --help)';
  delegate(
    program.command('chaos').description(what),
    'cluster file and flags of the chaos monkey',
    monkeyProgram,
  );
  delegate(
    program.command('check-history').description('check whether a recorded history is linearizable'),
    'the history, and flags of the checker',
    historyCheckerProgram,
  );
}

export function gradeCommand(program: Command): void {
  const what =
    "grade any implementation of the assignment's server, or the submissions of a whole course (grade --help)";
  delegate(
    program.command('grade').description(what),
    'how a server is started, and flags of the grader',
    graderProgram,
  );
}

/** Passes all arguments, `--help` among them, to another program, and ends with its exit code. */
function delegate(command: Command, args: string, main: string): void {
  command
    .argument('[args...]', args)
    .helpOption(false)
    .allowUnknownOption()
    .passThroughOptions()
    .action(async (given: string[]) => {
      process.exitCode = await runChild(main, given);
    });
}

/** Prints the location of the interactive Raft page. */
export function learnCommand(program: Command): void {
  program
    .command('learn')
    .description('print where to find the page that runs Raft in a browser, with lessons and bug demos')
    .action(() => {
      if (!existsSync(raftPage)) throw new CommandError('the page is not built: run npm run build');
      process.stdout.write(`${raftPage.href}\n`);
    });
}

/** Runs the simulator. With `--open`, it replays the run that a link of the Raft page describes. */
export function simCommand(program: Command): void {
  program
    .command('sim')
    .description(
      'run simulated clusters under faults (sim --help), or replay a scenario from a raft.html link (sim --open LINK)',
    )
    .argument('[args...]', 'flags of the simulator, or --open and a link')
    .helpOption(false)
    .allowUnknownOption()
    .passThroughOptions()
    .action(async (args: string[]) => {
      process.exitCode =
        args[0] === '--open'
          ? await runChild(linkPlayerProgram, args.slice(1))
          : await runChild(simulatorProgram, args);
    });
}

/**
 * Runs a program and resolves to its exit code. Every signal that asks this process to stop is forwarded to the
 * program, which may take time to clean up. Ctrl-C reaches the program twice, and it counts that as one request.
 */
function runChild(main: string, args: readonly string[]): Promise<number> {
  const child = spawn(process.execPath, [main, ...args], { stdio: 'inherit' });
  onStopSignal((signal) => child.kill(signal));
  // SIGKILL cannot be forwarded.
  const watchdog = child.pid === undefined ? undefined : new Watchdog(['kill', String(child.pid)]);
  child.once('exit', () => watchdog?.dismiss());
  return new Promise((resolve, reject) => {
    child.once('error', reject);
    child.once('exit', (code, signal) =>
      resolve(code ?? (signal === null ? EXIT.failure : exitCodeOf(signal))),
    );
  });
}
