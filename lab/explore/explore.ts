import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import { hasDuplicateProcess, type ClusterModel } from './model.js';
import {
  cpuSeconds,
  Search,
  writingTo,
  type Finding,
  type LevelReport,
  type SearchPlan,
  type StepObserver,
} from './search.js';
import { RuleBroken, StateSpace } from './space.js';
import { startOf } from './starts.js';
import { SLOT_BYTES, VisitedSet } from './visited.js';
import type { WorkerOrder, WorkerSetup } from './worker.js';

/** The end of a search. */
export interface Exploration extends Omit<LevelReport, 'open' | 'limit' | 'finding'> {
  /** `depth`: all states up to the greatest depth of the plan were visited. */
  readonly end: 'exhausted' | 'found' | 'depth' | 'time' | 'memory';
  /** The number of actions up to which all runs were explored. */
  readonly depth: number;
  /** Includes the model in which the trace must be replayed. */
  readonly finding?: Finding & { readonly model: ClusterModel };
  readonly cpuSeconds: number;
}

interface ExploreOptions {
  /** @default 1, without a thread of its own */
  readonly workers?: number;
  /** Needs a search without workers. */
  readonly stepObserver?: StepObserver | undefined;
  readonly onLevel?: (depth: number, report: LevelReport) => void;
}

/** The threads of one search. */
interface SearchThreads {
  expandLevel(): Promise<LevelReport>;
  stop(): Promise<unknown>;
}

/** Visits all states of the model, the nearest first, until a rule is broken, the goal is reached, or a limit. */
export async function explore(plan: SearchPlan, options: ExploreOptions = {}): Promise<Exploration> {
  const { workers = 1, stepObserver, onLevel } = options;
  const startedAt = cpuSeconds();
  const early = brokenStart(plan.model);
  if (early !== undefined) {
    const counts = { states: 0, transitions: 0, healed: 0, hostStates: 0, hostSteps: 0 };
    return { ...counts, end: 'found', depth: 0, finding: early, cpuSeconds: cpuSeconds() - startedAt };
  }
  const searchThreads =
    workers > 1 ? inWorkers(plan, workers) : inThisThread(new Search(plan, new VisitedSet(), stepObserver));
  try {
    for (let depth = 0; ; depth += 1) {
      const report = await searchThreads.expandLevel();
      const { open, limit, finding, ...counts } = report;
      const result = { ...counts, depth, cpuSeconds: cpuSeconds() - startedAt };
      if (finding !== undefined)
        return { ...result, end: 'found', finding: { ...finding, model: plan.model } };
      if (limit !== undefined) return { ...result, end: limit };
      if (open === 0) return { ...result, end: depth < plan.depthMax ? 'exhausted' : 'depth' };
      onLevel?.(depth + 1, report);
    }
  } finally {
    await searchThreads.stop();
  }
}

/** A bug in the core can cause a violation before the initial state is reached. */
function brokenStart(model: ClusterModel): Exploration['finding'] {
  const words: string[] = [];
  try {
    startOf(new StateSpace(model), writingTo(words));
    return undefined;
  } catch (error) {
    if (!(error instanceof RuleBroken)) throw error;
    return {
      words,
      rule: error.rule,
      depth: 0,
      model: { ...model, start: 'empty', twin: hasDuplicateProcess(model) },
    };
  }
}

function inThisThread(search: Search): SearchThreads {
  return { expandLevel: () => Promise.resolve(search.expandLevel()), stop: () => Promise.resolve() };
}

/** Threads divide a level among them once it has this many states. */
const SHARED_FROM = 500;
/** The rest of the memory is for queues, trails and the states of hosts. */
const TABLE_SHARE = 0.4;
const TABLE_BYTES_MAX = 2 ** 32;

/**
 * Host and packet numbers are local to a thread, so no state moves between threads. All threads run the same search for
 * the first levels, and then each continues from its share of a level. They share the fingerprint table, and wait for
 * each other after every level, so that the first counterexample is still a shortest one.
 */
function inWorkers(plan: SearchPlan, threads: number): SearchThreads {
  const slots =
    2 ** Math.floor(Math.log2(Math.min(TABLE_BYTES_MAX, TABLE_SHARE * plan.memoryBytesMax) / SLOT_BYTES));
  const table = new SharedArrayBuffer(slots * SLOT_BYTES);
  const workers = Array.from({ length: threads }, (_, thread) => {
    const workerData: WorkerSetup = { plan, table, thread, threads };
    return new Worker(new URL('./worker.js', import.meta.url), { workerData });
  });
  let isShared = false;
  let last = { open: 0, states: 0 };
  return {
    async expandLevel() {
      const shares = !isShared && last.open >= SHARED_FROM;
      const order: WorkerOrder = { shares, capacity: (VisitedSet.capacityOf(table) - last.states) / threads };
      isShared ||= shares;
      const reports = await Promise.all(
        workers.map(async (worker) => {
          const answered = once(worker, 'message');
          worker.postMessage(order);
          return ((await answered) as [LevelReport])[0];
        }),
      );
      const report = reports.reduce(isShared ? together : (first, other) => ({ ...other, ...first }));
      last = report;
      return report;
    },
    stop: () => Promise.all(workers.map((worker) => worker.terminate())),
  };
}

function together(one: LevelReport, other: LevelReport): LevelReport {
  return {
    ...other,
    ...one,
    states: one.states + other.states,
    transitions: one.transitions + other.transitions,
    healed: one.healed + other.healed,
    hostStates: one.hostStates + other.hostStates,
    hostSteps: one.hostSteps + other.hostSteps,
    open: one.open + other.open,
  };
}
