import type { Command } from 'commander';
import { spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { graderProgram, monkeyProgram, raftPage, simulatorProgram } from '../config/builtFiles.js';
import { exitCodeOf, onStopSignal } from '../server/process/signals.js';
import { messageOf } from '../util/errors.js';
import { CommandError, EXIT } from './command.js';

export function chaosCommand(program: Command): void {
  const what = 'crash, cut off and kill servers while clients work, and judge what they saw (chaos --help)';
  passOn(
    program.command('chaos').description(what),
    'cluster file and flags of the chaos monkey',
    monkeyProgram,
  );
}

export function gradeCommand(program: Command): void {
  const what = "grade anybody's server of the assignment, or those of a whole course (grade --help)";
  passOn(
    program.command('grade').description(what),
    'how a server is started, and flags of the grader',
    graderProgram,
  );
}

/** Passes all arguments, `--help` among them, to another program, and ends with its exit code. */
function passOn(command: Command, args: string, main: string): void {
  command
    .argument('[args...]', args)
    .helpOption(false)
    .allowUnknownOption()
    .passThroughOptions()
    .action(async (given: string[]) => {
      process.exitCode = await runChild(main, given);
    });
}

/** Prints the location of the page in which Raft runs. */
export function learnCommand(program: Command): void {
  program
    .command('learn')
    .description('print where to find the page that runs Raft in a browser, with stories and bugs to try')
    .action(() => {
      if (!existsSync(raftPage)) throw new CommandError('the page is not built: run npm run build');
      process.stdout.write(`${raftPage.href}\n`);
    });
}

/** The simulator, or with `--open` the run in a link of the page in which Raft runs. */
export function simCommand(program: Command): void {
  program
    .command('sim')
    .description(
      'run simulated clusters under faults (sim --help), or play a link of raft.html (sim --open LINK)',
    )
    .argument('[args...]', 'flags of the simulator, or --open and a link')
    .helpOption(false)
    .allowUnknownOption()
    .passThroughOptions()
    .action(async (args: string[]) => {
      process.exitCode =
        args[0] === '--open' ? await open(args.slice(1)) : await runChild(simulatorProgram, args);
    });
}

/**
 * Resolves to the program's exit code. The program gets every signal that asks this one to stop, and takes its time to
 * undo what it did. A Ctrl-C reaches it twice, which it counts as one.
 */
function runChild(main: string, args: readonly string[]): Promise<number> {
  const child = spawn(process.execPath, [main, ...args], { stdio: 'inherit' });
  onStopSignal((signal) => child.kill(signal));
  return new Promise((resolve, reject) => {
    child.once('error', reject);
    child.once('exit', (code, signal) =>
      resolve(code ?? (signal === null ? EXIT.failure : exitCodeOf(signal))),
    );
  });
}

/** Plays what a link holds, as the page does, and prints the result. */
async function open([link, ...more]: readonly string[]): Promise<number> {
  if (link === undefined || more.length > 0)
    throw new CommandError(
      'sim --open needs one link: the address of the page, or its part from # on',
      EXIT.usage,
    );
  // Most commands need none of the simulator.
  const { RUN_PREFIX } = await import('../../lab/sim/runLink.js');
  const at = link.indexOf('#');
  const hash = link.slice(Math.max(0, at));
  return hash.startsWith(RUN_PREFIX) ? openRun(hash) : openMoment(hash);
}

/** Plays a run of the simulator once more. */
async function openRun(hash: string): Promise<number> {
  const { judgeHistory } = await import('../../lab/sim/judge.js');
  const { runPlan } = await import('../../lab/sim/run.js');
  const { readRunLink } = await import('../../lab/sim/runLink.js');
  const { plan, bug } = await readRunLink(hash).catch(refuse);
  const { violation, traceHash, simulatedMs } = await runPlan(plan, { judge: judgeHistory, bug });
  const lines = [
    `a run of the simulator: seed ${plan.seed}, ${plan.servers} servers, ${plan.faults.length} faults, ${plan.clients.length} clients`,
    ...(bug === undefined ? [] : [`a bug in every server: ${bug}`]),
    `ended after ${(simulatedMs / 1000).toFixed(3)} s`,
    `state ${traceHash}`,
    violation === null ? 'nothing is broken' : `BROKEN ${violation.message}`,
  ];
  process.stdout.write(`${lines.join('\n')}\n`);
  return violation === null ? EXIT.ok : EXIT.failure;
}

function refuse(error: unknown): never {
  throw new CommandError(messageOf(error), EXIT.usage);
}

async function openMoment(hash: string): Promise<number> {
  const { History } = await import('../../lab/playground/history.js');
  const { readLink } = await import('../../lab/playground/permalink.js');
  const { properties } = await import('../../lab/playground/reasons.js');
  const moment = await readLink(hash).catch(refuse);
  const { actions, mode, bug } = moment;
  const history = new History(moment, actions);
  history.seek(moment.position);
  const { world } = history;
  const lines = [
    `seed ${moment.seed}, ${moment.servers} servers, rules ${mode === 'paper' ? 'as in the paper' : 'as shipped'}`,
    ...(bug === undefined ? [] : [`a bug in every server: ${bug}`]),
    `position ${world.position}, ${(world.nowMs / 1000).toFixed(3)} s, ${actions.length} actions`,
    `state ${world.hash}`,
    ...properties.map(({ id, name }) => `${world.violation?.property === id ? 'BROKEN' : 'holds '} ${name}`),
    ...(world.violation === undefined ? [] : [world.violation.text]),
  ];
  process.stdout.write(`${lines.join('\n')}\n`);
  return world.violation === undefined ? EXIT.ok : EXIT.failure;
}
