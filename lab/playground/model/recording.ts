import type { Replay } from '../../kit/runRecord.js';
import type { NodeId } from '../../../src/raft/types.js';
import type { LinkedRun } from '../../sim/runLink.js';
import type { WorldSetup } from './setup.js';
import type { BrokenRule, CallPicture, ClientView, Flight, RunEvent, Scene, ServerPicture } from './view.js';

/** All that is drawn of a run at one moment; what did not change since the one before is shared with it. */
export interface Frame {
  readonly atMs: number;
  readonly servers: readonly ServerPicture[];
  readonly flights: readonly Flight[];
  readonly delivered: number;
  /** The links that are cut, and those that are slow, each as `from to`. */
  readonly cut: ReadonlySet<string>;
  readonly slow: ReadonlySet<string>;
  /** The numbers of events so far, and of calls that had begun; those before `firstCall` are no longer drawn. */
  readonly events: number;
  readonly calls: number;
  readonly firstCall: number;
  /** Whether something happened that can be seen: clocks tick without it. */
  readonly isSeen: boolean;
  readonly hash: string;
}

/**
 * A run of the simulator, which the page has executed itself; a run of real servers, which the chaos monkey has
 * recorded; or a trace of the model checker, which is contained in its link.
 */
type Origin =
  | { readonly run: LinkedRun }
  | { readonly replay: Replay }
  | { readonly link: string; readonly servers: number };

/** Everything that was seen of a run. */
interface RecordedRun {
  readonly origin: Origin;
  readonly clients: readonly ClientView[];
  /** There is at least one. */
  readonly frames: readonly Frame[];
  readonly events: readonly RunEvent[];
  /** The calls as they ended. */
  readonly calls: readonly CallPicture[];
  /** It ended the run; undefined: everything held. */
  readonly violation: BrokenRule | undefined;
}

/** A finished run that can be stepped forward and backward, but not modified. A position is the number of a frame. */
export class Recording {
  readonly setup: WorldSetup;
  private position: number;

  constructor(private readonly recorded: RecordedRun) {
    this.setup = setupOf(recorded.origin);
    this.position = this.end;
  }

  /** The run of the simulator; undefined for one of real servers. */
  get run(): LinkedRun | undefined {
    const { origin } = this.recorded;
    return 'run' in origin ? origin.run : undefined;
  }

  /** The run of real servers; undefined for one of the simulator. */
  get replay(): Replay | undefined {
    const { origin } = this.recorded;
    return 'replay' in origin ? origin.replay : undefined;
  }

  /** The link of a trace of the model checker. */
  get link(): string | undefined {
    const { origin } = this.recorded;
    return 'link' in origin ? origin.link : undefined;
  }

  get frames(): readonly Frame[] {
    return this.recorded.frames;
  }

  get world(): Scene {
    return new RecordedMoment(this.recorded, this.position);
  }

  get end(): number {
    return this.recorded.frames.length - 1;
  }

  /** Lets what follows happen. @returns whether it can be seen */
  next(): boolean {
    if (this.position === this.end) return false;
    this.position += 1;
    return this.recorded.frames[this.position]?.isSeen === true;
  }

  seek(position: number): void {
    this.position = Math.min(position, this.end);
  }

  /** The last picture that was taken by then. */
  positionAt(ms: number): number {
    return Math.max(
      0,
      this.recorded.frames.findLastIndex(({ atMs }) => atMs <= ms),
    );
  }

  /** Goes on until something can be seen. @returns false at the end */
  step(): boolean {
    while (this.position < this.end) if (this.next()) return true;
    return false;
  }

  /** To the moment before the last thing that could be seen. */
  stepBack(): void {
    const { frames } = this.recorded;
    this.position = Math.max(
      0,
      frames.slice(0, this.position).findLastIndex(({ isSeen }) => isSeen),
    );
  }

  /** Goes on until `holds`. @returns false, and stays, when it does not within `framesMax` frames or before the end */
  reach(holds: (scene: Scene) => boolean, framesMax: number): boolean {
    const { position } = this;
    for (; this.position <= Math.min(this.end, position + framesMax); this.position += 1)
      if (holds(this.world)) return true;
    this.position = position;
    return false;
  }
}

function setupOf(origin: Origin): WorldSetup {
  if ('link' in origin) return { seed: 1, servers: origin.servers, mode: 'shipped' };
  if ('replay' in origin)
    return { seed: origin.replay.seed, servers: origin.replay.servers.length, mode: 'shipped' };
  const { plan, bug } = origin.run;
  const { seed, servers } = plan;
  return { seed, servers, mode: 'shipped', ...(bug === undefined ? {} : { bug }) };
}

/** One moment of a run that is over. */
class RecordedMoment implements Scene {
  private readonly frame: Frame;

  constructor(
    private readonly recorded: RecordedRun,
    readonly position: number,
  ) {
    const frame = recorded.frames[position];
    if (frame === undefined) throw new Error(`there is no frame ${position}`);
    this.frame = frame;
  }

  get nowMs(): number {
    return this.frame.atMs;
  }

  get flights(): readonly Flight[] {
    return this.frame.flights;
  }

  get delivered(): number {
    return this.frame.delivered;
  }

  get hash(): string {
    return this.frame.hash;
  }

  get events(): readonly RunEvent[] {
    return this.recorded.events.slice(0, this.frame.events);
  }

  get violation(): BrokenRule | undefined {
    return this.position === this.recorded.frames.length - 1 ? this.recorded.violation : undefined;
  }

  get calls(): Scene['calls'] {
    const { calls, clients } = this.recorded;
    const { firstCall, calls: end } = this.frame;
    return { all: calls.slice(firstCall, end).map((call) => this.asOfNow(call)), clients };
  }

  views(): readonly ServerPicture[] {
    return this.frame.servers;
  }

  isCut(from: NodeId, to: NodeId): boolean {
    return this.frame.cut.has(`${from} ${to}`);
  }

  isSlow(from: NodeId, to: NodeId): boolean {
    return this.frame.slow.has(`${from} ${to}`);
  }

  /** The simulator loses messages on all links alike, and the loss on real ones is unknown. */
  isLossy(): boolean {
    return false;
  }

  private asOfNow(call: CallPicture): CallPicture {
    if (call.endMs === null || call.endMs <= this.nowMs) return call;
    return { ...call, endMs: null, outcome: 'waiting', text: 'waits' };
  }
}
