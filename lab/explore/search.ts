import { getHeapStatistics } from 'node:v8';
import { choicesIn, take, type SearchEdge } from './actions.js';
import { ClusterState, type MoveObserver } from './cluster.js';
import type { Goal } from './goals.js';
import { heal, LIVENESS } from './healing.js';
import { IntList } from './intList.js';
import { budgetOf, type Budget, type ClusterModel } from './model.js';
import { wordOf } from './notation.js';
import type { Packet } from './packets.js';
import { RuleBroken, StateSpace, type HostStep, type Probe } from './space.js';
import { startOf } from './starts.js';
import { VisitedSet } from './visited.js';

/** A search, as plain data. */
export interface SearchPlan {
  readonly model: ClusterModel;
  readonly goal?: Goal | undefined;
  readonly depthMax: number;
  /** The processor time of the whole process at which it stops. */
  readonly cpuSecondsMax: number;
  readonly memoryBytesMax: number;
  /** A limit of memory that is the same on every machine. @default Infinity */
  readonly statesMax?: number;
  /** Healing is tried from the end states, and from one in this many of the others; 0: from none at all. */
  readonly healEvery: number;
}

/** A trace from the initial state to a violation, or to the goal. */
export interface Finding {
  readonly words: readonly string[];
  /** Undefined for the goal. */
  readonly rule: string | undefined;
  /** The number of actions until the rule was broken, or until the state from which healing broke it. */
  readonly depth: number;
}

/** The counts of one thread so far, and the end of its last level. */
export interface LevelReport {
  readonly states: number;
  readonly transitions: number;
  readonly healed: number;
  readonly hostStates: number;
  readonly hostSteps: number;
  /** The number of states of the next level. */
  readonly open: number;
  readonly finding?: Finding;
  readonly limit?: 'time' | 'memory';
}

/** Sees every step that a search takes. */
export interface StepObserver {
  readonly probe: Probe;
  /** @param way returns the shortest trace through this step */
  visit(step: HostStep, way: () => readonly string[]): void;
}

/** The limits are looked at after this many states. */
const LIMITS_EVERY = 256;
const HEAP_SHARE_MAX = 0.8;

export function cpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1e6;
}

interface OpenState {
  readonly number: number;
  readonly cluster: ClusterState;
  readonly budget: Budget;
  /** The places, as bits, whose moves are left out here. */
  readonly asleep: number;
}

/**
 * Breadth-first search, one level at a time. A state is kept as numbers while it waits in the queue, and after that only
 * as its fingerprint, its parent, and the choice that led to it.
 */
export class Search {
  private readonly space: StateSpace;
  private readonly start: ClusterState;
  private readonly termMax: number;
  private readonly usesSleep: boolean;
  private queue = new IntList();
  private readonly trail = new IntList();
  private depth = 0;
  private counts = { states: 0, transitions: 0, healed: 0, open: 0 };

  /** @throws RuleBroken when the moves that lead to the start break a rule */
  constructor(
    private readonly plan: SearchPlan,
    private visited = new VisitedSet(),
    private readonly stepObserver?: StepObserver,
  ) {
    const { model } = plan;
    this.space = new StateSpace(model, plan.goal, stepObserver?.probe);
    this.start = startOf(this.space);
    this.termMax = model.terms + Math.max(...this.start.hosts.map((host) => host?.term ?? 0));
    this.usesSleep =
      model.reduction &&
      model.grain === 'message' &&
      model.inFlight === 0 &&
      !(model.forgetful && model.wipes > 0);
    this.discover(this.start, budgetOf(model), 0, -1, 0);
  }

  /** Keeps one in `threads` of the open states. All threads have made the same search so far, which the first one counts. */
  share(thread: number, threads: number, visited: VisitedSet): void {
    const { open, states, transitions, healed } = this.counts;
    const all = this.takeLevel();
    this.visited = visited;
    this.counts =
      thread === 0
        ? { states, transitions, healed, open: 0 }
        : { states: 0, transitions: 0, healed: 0, open: 0 };
    for (let position = 0; position < open; position += 1) {
      const state = all();
      if (position % threads === thread) this.enqueue(state);
    }
  }

  /** @param capacity the number of states that this thread may add to a shared table */
  expandLevel(capacity = Infinity): LevelReport {
    const { open, states } = this.counts;
    const next = this.takeLevel();
    for (let done = 0; done < open; done += 1) {
      const limit = done % LIMITS_EVERY === 0 ? this.limitReached(states + capacity) : undefined;
      if (limit !== undefined) return { ...this.report, limit };
      const finding = this.expand(next());
      if (finding !== undefined) return { ...this.report, finding };
    }
    this.depth += 1;
    return this.report;
  }

  private get report(): LevelReport {
    return { ...this.counts, hostStates: this.space.hosts.size, hostSteps: this.space.computed };
  }

  /**
   * Sleep sets. Moves of different hosts commute, unless one sends the other a packet or the checks depend on their
   * order. So after a move of one place, the moves of the lower places are asleep: the same two moves in the other
   * order lead through a state that was found earlier, and is expanded earlier. No state is lost, and none is found
   * later.
   */
  private expand(state: OpenState): Finding | undefined {
    const { number, cluster, budget, asleep } = state;
    if (this.depth >= this.plan.depthMax) return this.tryHealing(state, true);
    const { inFlight } = this.plan.model;
    const { states } = this.counts;
    const choices = choicesIn(cluster, budget, this.termMax);
    for (let ordinal = 0; ordinal < choices.length; ordinal += 1) {
      const choice = choices[ordinal];
      if (choice === undefined || (asleep & (1 << choice.move.place)) !== 0) continue;
      const next = cluster.copy();
      if (this.stepObserver !== undefined)
        next.observer = this.observerFor(this.stepObserver, number, ordinal);
      this.counts.transitions += 1;
      const rule = ruleBrokenBy(next, choice);
      if (rule !== undefined || next.reachedGoal)
        return { words: this.traceTo(number, ordinal), rule, depth: this.depth + 1 };
      if (inFlight > 0 && next.packets.length > inFlight) continue;
      const sleepers = this.usesSleep ? ((1 << choice.move.place) - 1) & ~next.affected : 0;
      this.discover(next, budget - choice.cost, sleepers, number, ordinal);
    }
    return this.tryHealing(state, this.counts.states === states && cluster.isQuiet);
  }

  /** @param isEnd whether runs end here: at the greatest depth, or with nothing in flight and nothing new to reach */
  private tryHealing({ number, cluster }: OpenState, isEnd: boolean): Finding | undefined {
    const { healEvery } = this.plan;
    if (healEvery === 0 || !(isEnd || number % healEvery === 0)) return undefined;
    this.counts.healed += 1;
    const rule = ruleBrokenBy(cluster.copy(), 'healing');
    if (rule === undefined) return undefined;
    const words = this.traceTo(number);
    if (rule !== LIVENESS)
      ruleBrokenBy(Object.assign(cluster.copy(), { observer: writingTo(words) }), 'healing');
    return { words, rule, depth: this.depth };
  }

  private discover(
    cluster: ClusterState,
    budget: Budget,
    asleep: number,
    parent: number,
    ordinal: number,
  ): void {
    if (!this.visited.add(cluster, budget)) return;
    this.enqueue({ number: this.trail.length / 2, cluster, budget, asleep });
    this.trail.push(parent);
    this.trail.push(ordinal);
    this.counts.states += 1;
  }

  private enqueue({ number, cluster, budget, asleep }: OpenState): void {
    const { queue } = this;
    queue.push(number);
    queue.push(budget);
    queue.push((asleep << 16) | cluster.packets.length);
    queue.push(cluster.history.id);
    for (const host of cluster.hosts) queue.push(host === undefined ? -1 : host.id);
    for (const packet of cluster.packets) queue.push(packet.id);
    this.counts.open += 1;
  }

  /** Begins a new queue, and returns a function that reads the next state of the old one. */
  private takeLevel(): () => OpenState {
    const { queue, space } = this;
    this.queue = new IntList();
    this.counts.open = 0;
    let position = 0;
    const word = (): number => queue.at(position++);
    return () => {
      queue.releaseBefore(position);
      const number = word();
      const budget = word();
      const sizes = word();
      const history = space.checks.histories.at(word());
      const hosts = this.start.hosts.map(() => {
        const id = word();
        return id < 0 ? undefined : space.hosts.at(id);
      });
      const packets: Packet[] = [];
      while (packets.length < (sizes & 0xffff)) packets.push(space.packets.all.at(word()));
      return {
        number,
        budget,
        asleep: sizes >>> 16,
        cluster: new ClusterState(space, hosts, packets, history),
      };
    };
  }

  /** The moves from the start to a state, and through one more choice there. */
  private traceTo(state: number, ...last: readonly number[]): string[] {
    const ordinals = [...last];
    for (let at = state; at > 0; at = this.trail.at(2 * at)) ordinals.unshift(this.trail.at(2 * at + 1));
    const words: string[] = [];
    const cluster = Object.assign(this.start.copy(), { observer: writingTo(words) });
    let budget = budgetOf(this.plan.model);
    for (const ordinal of ordinals) {
      const choice = choicesIn(cluster, budget, this.termMax)[ordinal];
      if (choice === undefined) throw new Error('the trace to a state cannot be replayed');
      budget -= choice.cost;
      ruleBrokenBy(cluster, choice);
    }
    return words;
  }

  private observerFor(stepObserver: StepObserver, state: number, ordinal: number): MoveObserver {
    return { stepped: (step) => stepObserver.visit(step, () => this.traceTo(state, ordinal)) };
  }

  private limitReached(statesMax: number): LevelReport['limit'] {
    if (cpuSeconds() > this.plan.cpuSecondsMax) return 'time';
    const { used_heap_size: used, heap_size_limit: heap } = getHeapStatistics();
    const margin = 64 * LIMITS_EVERY;
    const needed = process.memoryUsage.rss() + this.visited.bytesToGrow(margin);
    const isFull =
      needed > this.plan.memoryBytesMax ||
      this.counts.states > (this.plan.statesMax ?? Infinity) ||
      used > HEAP_SHARE_MAX * heap ||
      this.counts.states + margin > statesMax;
    return isFull ? 'memory' : undefined;
  }
}

export function writingTo(words: string[]): MoveObserver {
  return { moves: (cluster, move) => words.push(wordOf(cluster, move)) };
}

function ruleBrokenBy(cluster: ClusterState, action: SearchEdge | 'healing'): string | undefined {
  try {
    if (action === 'healing') heal(cluster);
    else take(cluster, action);
    return undefined;
  } catch (error) {
    if (error instanceof RuleBroken) return error.rule;
    throw error;
  }
}
