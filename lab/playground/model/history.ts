import type { Action } from './actions.js';
import type { WorldSetup } from './setup.js';
import { World } from './world.js';

/** One branch of the run. A new branch begins when the user goes back in time and acts differently. */
export interface Branch {
  readonly id: number;
  /** The one that it left, and where; null for the first. */
  readonly parent: number | null;
  readonly forkAt: number;
  /** The last position that was seen in it. */
  readonly end: number;
  readonly actions: readonly PlacedAction[];
  readonly isCurrent: boolean;
}

interface BranchState {
  readonly id: number;
  readonly parent: number | null;
  readonly forkAt: number;
  end: number;
  readonly actions: PlacedAction[];
  /** The positions at which something happened that can be seen. */
  readonly marks: number[];
}

/** Beyond this number of branches, the oldest branch without children is dropped. */
const BRANCHES_MAX = 24;

/**
 * A run that can be stepped forward and backward, with its branches. An action at an earlier position starts a new
 * branch, and the previous branch is kept.
 */
export class History {
  private run: Playback;
  private branchStates: BranchState[];
  private future: BranchState;
  private count = 1;
  private readonly checkpoints: Checkpoints;

  constructor(
    readonly setup: WorldSetup,
    actions: readonly PlacedAction[] = [],
  ) {
    const sorted = [...actions].sort((a, b) => a.at - b.at);
    this.future = { id: 0, parent: null, forkAt: 0, end: 0, actions: sorted, marks: [] };
    this.branchStates = [this.future];
    this.checkpoints = new Checkpoints(setup);
    this.run = new Playback(setup);
    this.run.performDue(sorted);
  }

  get world(): World {
    return this.run.world;
  }

  get actions(): readonly PlacedAction[] {
    return this.future.actions;
  }

  /** The id of the current branch. */
  get branch(): number {
    return this.future.id;
  }

  /** The last position that was seen, in this future. */
  get end(): number {
    return this.future.end;
  }

  get branches(): readonly Branch[] {
    return this.branchStates.map(({ id, parent, forkAt, end, actions }) => ({
      id,
      parent,
      forkAt,
      end,
      actions,
      isCurrent: id === this.future.id,
    }));
  }

  /** The positions of the checkpoints. */
  get checkpointPositions(): readonly number[] {
    return this.checkpoints.positions;
  }

  /** Lets one event happen; true when it can be seen. */
  next(): boolean {
    const { future, run } = this;
    const { changes } = run.world;
    run.next(future.actions);
    const { position } = run;
    future.end = Math.max(future.end, position);
    if (run.world.changes === changes) return false;
    if (position > (future.marks.at(-1) ?? 0)) future.marks.push(position);
    return true;
  }

  seek(position: number): void {
    const nearest = this.checkpoints.nearest(this.actions, position);
    if (position < this.run.position || nearest > this.run.position) {
      const run = this.checkpoints.take(this.actions, position);
      this.checkpoints.park(this.run);
      this.run = run;
      this.run.performDue(this.actions);
    }
    while (this.run.position < position) this.next();
  }

  /** Works on the checkpoints, for `eventsMax` events at most. @returns false when there is nothing left to do */
  buildCheckpoints(eventsMax: number): boolean {
    return this.checkpoints.buildCheckpoints(this.actions, this.run.position, eventsMax);
  }

  /** Goes on until something can be seen. @returns false when nothing was within `eventsMax` events */
  step(eventsMax = 2000): boolean {
    for (let event = 0; event < eventsMax; event += 1) if (this.next()) return true;
    return false;
  }

  /** To the moment before the last thing that could be seen. */
  stepBack(): void {
    const { position } = this.run;
    this.seek(this.future.marks.findLast((mark) => mark < position) ?? 0);
  }

  /** Goes on until `holds`. @returns false when it does not within `eventsMax` events */
  until(holds: (world: World) => boolean, eventsMax = 20_000): boolean {
    for (let event = 0; event < eventsMax; event += 1) {
      if (holds(this.run.world)) return true;
      this.next();
    }
    return false;
  }

  /** Like {@link until}, but a search in vain leaves no trace: the run stays where it was, and is no longer. */
  reach(holds: (world: World) => boolean, eventsMax: number): boolean {
    const { future } = this;
    const { position } = this.run;
    const { end } = future;
    const { length } = future.marks;
    if (this.until(holds, eventsMax)) return true;
    this.seek(position);
    future.end = end;
    future.marks.length = length;
    return false;
  }

  /** Does it now. In the past it begins another future; the one that was seen is kept. */
  act(action: Action): void {
    const at = this.run.position;
    if (this.future.end > at || this.future.actions.length > this.run.performed)
      this.fork(at, this.actions.slice(0, this.run.performed));
    this.future.actions.push({ at, action });
    this.run.performDue(this.future.actions);
  }

  /** Begins another future at this position, with the first `kept` actions only; the one that was seen is kept. */
  undoFrom(position: number, kept: number): void {
    this.fork(position, this.actions.slice(0, kept));
    this.checkpoints.park(this.run);
    this.run = this.checkpoints.take(this.actions, position);
    this.run.performDue(this.actions);
    this.seek(position);
  }

  /** Goes to the last moment that was seen in another future. */
  goTo(branch: number): void {
    const future = this.branchStates.find(({ id }) => id === branch);
    if (future === undefined || future === this.future) return;
    this.checkpoints.park(this.run);
    this.future = future;
    this.run = this.checkpoints.take(future.actions, future.end);
    this.run.performDue(future.actions);
    this.seek(future.end);
  }

  private fork(at: number, actions: PlacedAction[]): void {
    const { id, marks } = this.future;
    this.future = {
      id: this.count,
      parent: id,
      forkAt: at,
      end: at,
      actions,
      marks: marks.filter((mark) => mark <= at),
    };
    this.count += 1;
    this.branchStates.push(this.future);
    if (this.branchStates.length <= BRANCHES_MAX) return;
    const parents = new Set(this.branchStates.map(({ parent }) => parent));
    const oldest = this.branchStates.find((future) => !parents.has(future.id) && future !== this.future);
    this.branchStates = this.branchStates.filter((future) => future !== oldest);
  }
}

/** An action, and the number of events before it. */
export interface PlacedAction {
  readonly at: number;
  readonly action: Action;
}

/** A simulation that is replaying a list of actions. */
class Playback {
  readonly world: World;
  private readonly done: PlacedAction[] = [];

  constructor(setup: WorldSetup) {
    this.world = new World(setup);
  }

  get position(): number {
    return this.world.position;
  }

  /** How many actions it has behind it. */
  get performed(): number {
    return this.done.length;
  }

  next(actions: readonly PlacedAction[]): void {
    this.world.next();
    this.performDue(actions);
  }

  /** The actions that are due at its position. */
  performDue(actions: readonly PlacedAction[]): void {
    for (;;) {
      const due = actions[this.done.length];
      if (due === undefined || due.at > this.position) return;
      this.done.push(due);
      this.world.perform(due.action);
    }
  }

  /** Whether replaying these actions leads through this state. */
  isOn(actions: readonly PlacedAction[]): boolean {
    const due = actions[this.done.length];
    if (due !== undefined && due.at < this.position) return false;
    return this.done.every((placed, index) => placed === actions[index]);
  }
}

/** The number of events from one checkpoint to the next, as far as there are checkpoints. */
const EVERY = 200;
/** The number of them right before the present. */
const NEAR = 8;
/** The number over the whole run, for leaps. */
const WIDE = 8;
const KEPT_MAX = 2 * (NEAR + WIDE);

/**
 * Simulations that are paused at earlier positions, so that stepping back only has to replay from the nearest one. A
 * simulation runs the production servers and cannot be copied, so using a checkpoint consumes it. It is rebuilt in idle
 * time.
 */
class Checkpoints {
  private parked: Playback[] = [];
  private making: { readonly run: Playback; readonly target: number } | undefined;

  constructor(private readonly setup: WorldSetup) {}

  get positions(): readonly number[] {
    return this.parked.map(({ position }) => position).sort((a, b) => a - b);
  }

  park(run: Playback): void {
    if (run.position > 0) this.parked.push(run);
  }

  /** Takes out the last one on this way up to `position`; a new world when there is none. */
  take(actions: readonly PlacedAction[], position: number): Playback {
    const best = this.best(actions, position);
    this.parked = this.parked.filter((run) => run !== best);
    return best ?? new Playback(this.setup);
  }

  /** The position of the one that {@link take} would take. */
  nearest(actions: readonly PlacedAction[], position: number): number {
    return this.best(actions, position)?.position ?? 0;
  }

  /**
   * Works on the checkpoints before `position`, for `eventsMax` events at most.
   *
   * @returns false when all are there
   */
  buildCheckpoints(actions: readonly PlacedAction[], position: number, eventsMax: number): boolean {
    if (this.making?.run.isOn(actions) !== true) this.making = this.begin(actions, position);
    if (this.making === undefined) return false;
    const { run, target } = this.making;
    for (let event = 0; event < eventsMax && run.position < target; event += 1) run.next(actions);
    if (run.position < target) return true;
    this.making = undefined;
    this.park(run);
    return true;
  }

  private best(actions: readonly PlacedAction[], position: number): Playback | undefined {
    return this.parked
      .filter((run) => run.position <= position && run.isOn(actions))
      .reduce<Playback | undefined>(
        (best, run) => (run.position > (best?.position ?? 0) ? run : best),
        undefined,
      );
  }

  private begin(
    actions: readonly PlacedAction[],
    position: number,
  ): { run: Playback; target: number } | undefined {
    const wanted = wantedBefore(position);
    const here = this.parked.filter((run) => run.isOn(actions));
    const there = new Set(here.map((run) => run.position));
    const target = wanted.find((place) => !there.has(place));
    this.discard(position, new Set(wanted), here);
    if (target === undefined) return undefined;
    // One that is not wanted where it is goes on.
    const spare = here
      .filter((run) => run.position < target && !wanted.includes(run.position))
      .sort((a, b) => b.position - a.position)[0];
    this.parked = this.parked.filter((run) => run !== spare);
    return { run: spare ?? this.fresh(actions), target };
  }

  private fresh(actions: readonly PlacedAction[]): Playback {
    const run = new Playback(this.setup);
    run.performDue(actions);
    return run;
  }

  /** Those of this future that are wanted stay, and of the others those that are nearest. */
  private discard(position: number, wanted: ReadonlySet<number>, here: readonly Playback[]): void {
    if (this.parked.length <= KEPT_MAX) return;
    const rank = (run: Playback): number =>
      (here.includes(run) && wanted.has(run.position) ? 0 : 1e9) + Math.abs(run.position - position);
    this.parked = this.parked.sort((a, b) => rank(a) - rank(b)).slice(0, KEPT_MAX);
  }
}

/** The positions at which there should be checkpoints, the most useful first. */
function wantedBefore(position: number): number[] {
  const last = Math.floor((position - 1) / EVERY);
  const near = Array.from({ length: NEAR }, (_, index) => (last - index) * EVERY);
  const step = Math.ceil(position / WIDE / EVERY) * EVERY;
  const wide = Array.from({ length: WIDE }, (_, index) => (index + 1) * step);
  return [...new Set([...near, ...wide])].filter((place) => place > 0 && place < position);
}
