// `npm run explore`: a bounded model checker that runs the production Raft core.
import { randomInt } from 'node:crypto';
import { raftPage } from '../../src/config/builtFiles.js';
import { shellWord } from '../../src/util/shellWord.js';
import { exitOnBadUsage } from '../kit/flagValues.js';
import { randomModel } from './randomModel.js';
import { BranchCoverage } from './coverage.js';
import { renamingsOf } from './digest.js';
import { explore, type Exploration } from './explore.js';
import { exploreCommand, readFlags } from './flags.js';
import { flagsOf, type ClusterModel } from './model.js';
import { linkedTraceOf } from './linkedTrace.js';
import { cpuSeconds, type LevelReport } from './search.js';
import { starts } from './starts.js';
import {
  ImpossibleMove,
  replayTrace,
  shorten,
  traceScript,
  traceReport,
  type ReplayedTrace,
} from './trace.js';
import { linkToTrace } from './traceLink.js';
import { collisionChance } from './visited.js';

const MEGABYTE = 2 ** 20;
const SELF = 'npm run explore --';

const flags = readFlags(exploreCommand().exitOverride(exitOnBadUsage), process.argv.slice(2));
const cpuSecondsMax = cpuSeconds() + (flags.seconds ?? Infinity) * flags.workers;

if (flags.replay !== undefined) process.exitCode = await replay(flags.replay);
else if (flags.corner !== undefined) process.exitCode = await searchRandomModels(flags.corner);
else process.exitCode = await search(flags.model);

async function replay(moves: string): Promise<number> {
  try {
    const words = moves.split(',').filter((word) => word !== '');
    const played = replayTrace(flags.model, words, flags.healEvery > 0);
    await printTrace(played);
    return played.broken === undefined ? 0 : 1;
  } catch (error) {
    if (!(error instanceof ImpossibleMove)) throw error;
    console.error(error.message);
    return 2;
  }
}

async function searchRandomModels(first: number | true): Promise<number> {
  let seed = first === true ? randomInt(2 ** 31) : first;
  do {
    console.log(`random model (--corner ${seed})`);
    if ((await search(randomModel(seed))) !== 0) return 1;
    seed += 1;
  } while (cpuSeconds() < cpuSecondsMax);
  return 0;
}

/** @returns 1 when a rule is broken, or the goal is not reached */
async function search(model: ClusterModel): Promise<number> {
  const { toward: goal, depth: depthMax = Infinity, healEvery, workers } = flags;
  if (flags.script === undefined) console.log(`${SELF} ${flagsOf(model).join(' ')}`);
  const stepObserver = flags.coverage === undefined ? undefined : new BranchCoverage();
  const plan = { model, goal, depthMax, cpuSecondsMax, memoryBytesMax: flags.memory * MEGABYTE, healEvery };
  const result = await explore(plan, { workers, stepObserver, onLevel: printLevel });
  const { finding } = result;
  if (flags.script === undefined || finding === undefined) console.log(summaryOf(result, model));
  if (stepObserver !== undefined) printCoverage(stepObserver, model);
  if (finding === undefined) return goal === undefined ? 0 : 1;
  await printTrace(
    replayTrace(finding.model, shorten(finding.model, finding, goal), finding.rule !== undefined),
  );
  return finding.rule === undefined ? 0 : 1;
}

function printLevel(depth: number, { states, open }: LevelReport): void {
  if (flags.levels === true)
    console.log(`depth ${depth}: ${figure(open)} new states, ${figure(states)} in all`);
}

function summaryOf(result: Exploration, model: ClusterModel): string {
  const { depth, states, transitions, healed, hostStates, hostSteps, cpuSeconds: seconds, finding } = result;
  const nothing = flags.toward === undefined ? 'no violation' : 'no violation, and the goal is not reached';
  const verdict = {
    exhausted: `exhausted at depth ${depth}: ${nothing}`,
    depth: `not exhausted, stopped at depth ${depth} as requested: ${nothing}`,
    time: `not exhausted, out of time after depth ${depth}: ${nothing}`,
    memory: `not exhausted, out of memory after depth ${depth}: ${nothing}`,
    found: `${finding?.rule === undefined ? 'goal reached' : 'violation found'} at depth ${finding?.depth ?? 0}`,
  }[result.end];
  const chance = collisionChance(states + hostStates, model.symmetry ? renamingsOf(model.servers).length : 1);
  const megabytes = process.resourceUsage().maxRSS / 1024;
  return [
    verdict,
    `${figure(states)} states, ${figure(transitions)} transitions, liveness checked from ${figure(healed)} states`,
    `${figure(hostStates)} states of single servers, ${figure(hostSteps)} steps of the production code`,
    `${seconds.toFixed(1)} s of CPU time, ${figure(states / Math.max(seconds, 0.001))} states per second, ${figure(megabytes)} MB`,
    `probability of a fingerprint collision: below ${chance.toExponential(0)}`,
  ].join('\n');
}

function printCoverage(coverage: BranchCoverage, model: ClusterModel): void {
  const branches = coverage.branches();
  const taken = branches.filter(({ count }) => count > 0);
  console.log(
    `\n${taken.length} of the ${branches.length} branches in the functions that ran were taken. The rarest, with their number of transitions:`,
  );
  const byWay = new Map<string, string[]>();
  for (const { name, count, words = [] } of taken.slice(0, flags.coverage)) {
    const command = replayCommand(model, words);
    byWay.set(command, [...(byWay.get(command) ?? []), `${figure(count).padStart(8)}  ${name}`]);
  }
  for (const [command, lines] of byWay) console.log(`${lines.join('\n')}\n          ${command}`);
  console.log('Never taken:');
  for (const { name } of branches.filter(({ count }) => count === 0)) console.log(`          ${name}`);
}

async function printTrace(played: ReplayedTrace): Promise<void> {
  if (flags.script !== undefined) {
    process.stdout.write(traceScript(flags.script, played));
    return;
  }
  const { start, lines, broken } = played;
  const { model } = start.space;
  console.log(`\nInitial state: ${starts[model.start].text}.\n${traceReport(played)}\n`);
  if (broken !== undefined)
    console.log(`VIOLATION of "${broken.rule}": ${broken.message.replace(`${broken.rule}: `, '')}`);
  console.log(
    `reproduce with: ${replayCommand(
      model,
      lines.map(({ word }) => word),
    )}`,
  );
  console.log(`or view it in a browser: ${raftPage.href}${await linkToTrace(linkedTraceOf(played))}`);
}

function replayCommand(model: ClusterModel, words: readonly string[]): string {
  return `${SELF} ${flagsOf(model).join(' ')} --replay ${shellWord(words.join())}`;
}

function figure(value: number): string {
  return Math.round(value).toLocaleString('en-US');
}
