// The program behind `surfstore sim --open LINK`.
import { CommandError, EXIT } from '../src/cli/shared/command.js';
import { messageOf } from '../src/util/errors.js';
import { History } from './playground/model/history.js';
import { readLink } from './playground/model/permalink.js';
import { properties } from './playground/model/reasons.js';
import { checkClientHistory } from './sim/historyCheck.js';
import { runPlan } from './sim/run.js';
import { readRunLink, RUN_PREFIX } from './sim/runLink.js';

try {
  process.exitCode = await open(process.argv.slice(2));
} catch (error) {
  process.stderr.write(`surfstore: ${messageOf(error)}\n`);
  process.exitCode = error instanceof CommandError ? error.exitCode : EXIT.failure;
}

/** Plays what a link holds, as the page does, and prints the result. */
async function open([link, ...more]: readonly string[]): Promise<number> {
  if (link === undefined || more.length > 0)
    throw new CommandError(
      'sim --open needs one link: the address of the page, or its part from # on',
      EXIT.usage,
    );
  const at = link.indexOf('#');
  const hash = link.slice(Math.max(0, at));
  return hash.startsWith(RUN_PREFIX) ? openRun(hash) : openMoment(hash);
}

/** Plays a run of the simulator once more. */
async function openRun(hash: string): Promise<number> {
  const { plan, bug } = await readRunLink(hash).catch(refuse);
  const { violation, traceHash, simulatedMs } = await runPlan(plan, {
    checkHistory: checkClientHistory,
    bug,
  });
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
