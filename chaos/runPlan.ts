import { Prng } from '../lab/kit/prng.js';
import { clientFaultKinds, type ClientFaultKind } from '../lab/kit/runRecord.js';
import { isClientFault } from './application/clientFaults.js';
import { type Flags, UsageError } from './flags.js';
import type { Dialect } from './calls/server.js';
import {
  isRandomFault,
  linkFaults,
  processFaults,
  randomFaults,
  type RandomFault,
  generateSteps,
} from './random/plan.js';
import type { RunSettings } from './run.js';
import { scenarios } from './scenarios/index.js';
import { serversText, type Scenario, type Step } from './scenarios/scenario.js';

/** A scenario to run, and the settings that it needs. */
export interface RunPlan extends Pick<
  RunSettings,
  'scenario' | 'shows' | 'steps' | 'repeats' | 'stopsOnTime' | 'needsHooks'
> {
  /** Whether it needs servers with disks, because it kills a majority. */
  readonly needsDisk: boolean;
}

const RANDOM = 'random';
/** A run without a time limit repeats a random plan of this length. */
const REPEATED_SECONDS = 3_600;

/**
 * The scenario that was named, or random faults.
 *
 * @throws UsageError
 */
export function planFrom(flags: Flags, servers: number, seed: number, dialect: Dialect): RunPlan {
  const name = flags.scenario ?? (flags.writeEvaluation === undefined ? RANDOM : 'evaluation');
  if (flags.writeEvaluation !== undefined && name !== 'evaluation')
    throw new UsageError('--write-evaluation requires --scenario evaluation');
  if (name === RANDOM) return randomPlan(flags, servers, seed, dialect);
  if (flags.faults !== undefined || flags.atMostDown !== undefined)
    throw new UsageError('--faults and --at-most-down cannot be combined with --scenario');
  const scenario = scenarios.find((known) => known.name === name);
  if (scenario === undefined) throw new UsageError(`there is no scenario ${name}: see --list`);
  const plan = scenarioPlan(scenario, flags, servers);
  if (dialect !== 'own' && plan.steps.some(cutsLinks))
    throw new UsageError(
      `scenario ${name} cuts links, but the servers have no surfstore.makeUnreachableFrom`,
    );
  return plan;
}

/** The faults between the command of `--run` and the servers: all of them, unless `--faults` chooses. */
export function clientFaultsFrom({ faults }: Flags): readonly ClientFaultKind[] {
  return faults?.split(',').filter(isClientFault) ?? clientFaultKinds;
}

function scenarioPlan(scenario: Scenario, flags: Flags, servers: number): RunPlan {
  const {
    name,
    shows,
    serversMin,
    serversMax = Infinity,
    needs,
    needsDisk = false,
    repeats,
    steps,
  } = scenario;
  if (needs.length > 0 && flags.managed !== true)
    throw new UsageError(`scenario ${name} stops processes: it needs --managed`);
  if (servers < serversMin || servers > serversMax)
    throw new UsageError(`scenario ${name} needs ${serversText(scenario)}, but the cluster has ${servers}`);
  return {
    scenario: name,
    shows,
    steps,
    repeats,
    stopsOnTime: false,
    needsHooks: steps.some(usesHooks),
    needsDisk,
  };
}

function randomPlan(flags: Flags, servers: number, seed: number, dialect: Dialect): RunPlan {
  const named = faultsFrom(flags);
  const faults = dialect === 'own' ? named : named.filter((fault) => !linkFaults.includes(fault));
  if (faults.length === 0 && flags.run === undefined)
    throw new UsageError(
      `--faults ${named.join(',')}: the servers have no surfstore.makeUnreachableFrom, so their links cannot be cut`,
    );
  if (flags.atMostDown !== undefined && flags.atMostDown > servers)
    throw new UsageError(`--at-most-down: there are only ${servers} servers`);
  const repeats = flags.duration === Infinity;
  const enabled = [...faults, ...(flags.run === undefined ? [] : clientFaultsFrom(flags))];
  const steps = generateSteps(new Prng(seed).fork(0), {
    servers,
    seconds: repeats ? REPEATED_SECONDS : flags.duration,
    faults,
    atMostDown: flags.atMostDown,
    crashesLeaderFirst: flags.faults === undefined,
  });
  return {
    scenario: RANDOM,
    shows: `One random fault after another, generated from seed ${seed}: ${enabled.join(', ')}.`,
    steps: [...steps, { wait: repeats ? 1 : flags.duration }],
    repeats,
    stopsOnTime: true,
    needsHooks: steps.some(usesHooks),
    needsDisk: false,
  };
}

/**
 * A killed in-memory server loses its log and its vote, so without disks `kill` is used only when it is named
 * explicitly.
 */
function faultsFrom(flags: Flags): RandomFault[] {
  if (flags.faults === undefined) {
    return randomFaults.filter((fault) => {
      if (fault === 'kill') return flags.managed === true && (flags.dataDir ?? flags.run) !== undefined;
      return flags.managed === true || !processFaults.includes(fault);
    });
  }
  // Every fault is undone anyway, so `restore` is accepted beside `crash` and changes nothing.
  const names = flags.faults.split(',').filter((name) => name !== 'restore');
  const ofClients = names.find(isClientFault);
  if (ofClients !== undefined && flags.run === undefined)
    throw new UsageError(`--faults ${ofClients} affects your own program: it needs --run`);
  const known: readonly string[] = [...randomFaults, ...(flags.run === undefined ? [] : clientFaultKinds)];
  const unknown = names.find((name) => !known.includes(name));
  if (names.length === 0 || unknown !== undefined) {
    throw new UsageError(
      `--faults: give one or more of ${known.join(', ')}; got ${JSON.stringify(flags.faults)}`,
    );
  }
  const faults = names.filter(isRandomFault);
  const foreign = faults.find((fault) => processFaults.includes(fault));
  if (foreign !== undefined && flags.managed !== true)
    throw new UsageError(`--faults ${foreign} stops processes: it needs --managed`);
  return faults;
}

function usesHooks(step: Step): boolean {
  return 'crash' in step || 'restore' in step || cutsLinks(step);
}

function cutsLinks(step: Step): boolean {
  return ['partition', 'isolate', 'oneWay', 'bridge', 'heal'].some((name) => name in step);
}
