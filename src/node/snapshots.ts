import { entryBytes } from '../raft/log.js';
import type { Output } from '../raft/output.js';
import type { Entry, Snapshot, EntryId, SnapshotChunks } from '../raft/types.js';
import type { Sliced } from '../wire/slices/sliced.js';
import type { StateMachine, SnapshotReader, SnapshotLoader } from './stateMachine.js';
import type { Storage, StoredState, StreamedSnapshot } from './storage.js';
import { type Defer, inPieces } from './clock.js';
import { errorOf } from '../util/errors.js';
import type { NodeListener } from './listener.js';

/** The parts of a node that snapshots use. */
interface SnapshotParts {
  readonly policy: SnapshotPolicy;
  readonly stateMachine: StateMachine<unknown>;
  readonly storage: Storage;
  readonly defer: Defer;
  readonly listener: NodeListener;
}

/** Events for the core. */
interface SnapshotEvents {
  staged(snapshot: Snapshot): void;
  unusable(): void;
  failed(error: Error): void;
}

/** A node's snapshots: those it takes, those it receives, and the one that it starts from. */
export class Snapshots {
  private readonly taker: SnapshotTaker;
  private readonly receiver: SnapshotReceiver;
  private cancelRecovery: () => void = () => undefined;
  /** Results of work begun in an earlier epoch are discarded. */
  private epoch = 0;

  constructor(
    private readonly parts: SnapshotParts,
    private readonly events: SnapshotEvents,
  ) {
    const { policy, stateMachine, storage, defer, listener } = parts;
    this.taker = new SnapshotTaker(
      policy,
      stateMachine,
      defer,
      (snapshot) => storage.stage(snapshot, this.whenStaged()),
      storage.stageStream && ((snapshot, done) => storage.stageStream?.(snapshot, this.whenStaged(done))),
    );
    this.receiver = new SnapshotReceiver(stateMachine, storage, defer, {
      ready: (snapshot) => events.staged(snapshot),
      unusable: (error) => {
        listener.snapshotUnusable?.(error);
        events.unusable();
      },
      failed: (error) => events.failed(error),
    });
  }

  /**
   * Loads the stored snapshot if the state machine is behind it, as it is in a new process.
   *
   * @param done may be called before this returns
   */
  recover({ snapshot, entries }: StoredState, done: (error: Error | null) => void): void {
    const { stateMachine, defer } = this.parts;
    const isBehind = snapshot !== null && snapshot.last.index > stateMachine.lastApplied;
    const ready = (): void => {
      const covered = snapshot?.last.index ?? 0;
      const isApplied = ({ index }: Entry): boolean => index > covered && index <= stateMachine.lastApplied;
      this.taker.reset(snapshot, entries.filter(isApplied));
      done(null);
    };
    if (!isBehind) {
      ready();
      return;
    }
    this.cancelRecovery = loadSnapshot(snapshot, stateMachine, defer, (error, loader) => {
      if (error !== null) {
        done(error);
        return;
      }
      loader.install(snapshot.last.index);
      ready();
    });
  }

  /** Handles the snapshots in a step's output, before its entries are applied. */
  onOutput({ received, installed, batch }: Output): void {
    const { listener } = this.parts;
    if (received !== null) {
      // The received snapshot is newer than any that could be taken locally in the meantime.
      this.taker.cancel();
      this.receiver.begin(received);
    }
    if (installed !== null) {
      this.receiver.install(installed);
      this.taker.reset(installed, []);
      listener.snapshotInstalled?.(installed.last, installed.chunks.length);
    } else if (batch !== null && batch.snapshot !== null) {
      listener.snapshotTaken?.(batch.snapshot);
    }
  }

  /** Called after the core has handled `snapshotStaged`. If the core needed the snapshot, it is installed by now. */
  settled(snapshot: Snapshot): void {
    this.receiver.forget(snapshot);
  }

  /** Counts applied entries, and starts a snapshot if one is due. */
  applied(entries: readonly Entry[]): void {
    const last = entries.at(-1);
    if (last === undefined) return;
    for (const entry of entries) this.taker.note(entry);
    this.taker.takeIfDue(last);
  }

  /** Cancels all snapshot work in progress. */
  cancel(): void {
    this.epoch += 1;
    this.taker.cancel();
    this.receiver.cancel();
    this.cancelRecovery();
  }

  private whenStaged(done?: (staged: Snapshot) => void): (error: Error | null, staged: Snapshot) => void {
    const { epoch } = this;
    return (error, staged) => {
      done?.(staged);
      if (error !== null) this.events.failed(error);
      else if (epoch === this.epoch) this.events.staged(staged);
    };
  }
}

/** When snapshots are taken, and how large their chunks are. */
export interface SnapshotPolicy {
  /** A snapshot is due after this many entries, or after `bytesMax` bytes of them, whichever comes first. */
  readonly entriesMax: number;
  readonly bytesMax: number;
  /** Length of a chunk in UTF-16 units; a single record that is longer makes a chunk of its own. */
  readonly chunkChars: number;
}

/**
 * Takes snapshots of the local state machine incrementally, interleaved with other work. A snapshot is taken only once
 * the log has grown by at least the size of the previous one, which bounds write amplification.
 */
export class SnapshotTaker {
  private entries = 0;
  private bytes = 0;
  private lastSize = 0;
  /** The last configuration entry that was applied. */
  private configuration: Entry | undefined;
  private giveUp: (() => void) | undefined;

  constructor(
    private readonly policy: SnapshotPolicy,
    private readonly stateMachine: Pick<StateMachine<unknown>, 'snapshot'>,
    private readonly defer: Defer,
    private readonly onTaken: (snapshot: Snapshot) => void,
    /** If given, it gets each snapshot while the snapshot is being taken, and `onTaken` is not called. */
    private readonly stream?: (snapshot: StreamedSnapshot, done: (staged: Snapshot) => void) => void,
  ) {}

  /** Restarts the counters from a stored or installed snapshot and the entries that were applied after it. */
  reset(snapshot: Snapshot | null, applied: readonly Entry[]): void {
    this.cancel();
    this.entries = 0;
    this.bytes = 0;
    this.lastSize = snapshot === null ? 0 : sizeOf(snapshot.chunks);
    this.configuration = snapshot?.configuration;
    applied.forEach((entry) => this.note(entry));
  }

  /** Counts an applied entry towards the next snapshot. */
  note(entry: Entry): void {
    this.entries += 1;
    this.bytes += entryBytes(entry);
    if (entry.kind === 'configuration') this.configuration = entry;
  }

  /** Starts a snapshot up to `last`, the last applied entry, if one is due and none is in progress. */
  takeIfDue(last: EntryId): void {
    const { entriesMax, bytesMax } = this.policy;
    if (this.giveUp !== undefined || this.bytes < this.lastSize) return;
    if (this.entries < entriesMax && this.bytes < bytesMax) return;
    this.entries = 0;
    this.bytes = 0;
    this.take(last);
  }

  cancel(): void {
    this.giveUp?.();
    this.giveUp = undefined;
  }

  private take(last: EntryId): void {
    const reader: SnapshotReader = this.stateMachine.snapshot(this.policy.chunkChars);
    const { configuration } = this;
    const head = { last: { term: last.term, index: last.index }, ...(configuration && { configuration }) };
    if (this.stream === undefined) {
      this.collect(head, reader);
      return;
    }
    // A canceled snapshot is still completed, like any that is being staged: a truncated one must never be stored.
    const giveUp = (this.giveUp = (): void => undefined);
    this.stream({ ...head, chunks: chunksOf(reader, this.defer) }, ({ chunks }) => {
      reader.return?.();
      if (this.giveUp !== giveUp) return;
      this.giveUp = undefined;
      this.lastSize = sizeOf(chunks);
    });
  }

  private collect(head: Omit<Snapshot, 'chunks'>, reader: SnapshotReader): void {
    const chunks = new ReencodedChunks();
    let reading: Sliced<string | undefined> | undefined;
    const stop = inPieces(this.defer, () => {
      reading ??= nextChunk(reader);
      const step = advance(reading);
      if (step.done !== true) return true;
      reading = undefined;
      const { value } = step;
      if (value !== undefined) {
        const remake = value.length > REMADE_CHARS_MAX ? undefined : reader.remake?.();
        chunks.add(value.length, remake ?? (() => value));
        return true;
      }
      this.giveUp = undefined;
      this.lastSize = chunks.chars;
      this.onTaken({ ...head, chunks });
      return false;
    });
    this.giveUp = () => {
      stop();
      reader.return?.();
    };
  }
}

/** Longer chunks stay in memory: they are requested inside a step, where re-encoding would delay heartbeats. */
const REMADE_CHARS_MAX = 1024 * 1024;

/** The number of slices of a long chunk that are processed per event-loop iteration: a few milliseconds of work. */
const SLICES_PER_TURN = 4;

function advance<Result>(work: Sliced<Result>): IteratorResult<undefined, Result> {
  let slice = work.next();
  for (let done = 1; done < SLICES_PER_TURN && slice.done !== true; done += 1) slice = work.next();
  return slice;
}

function* nextChunk(reader: SnapshotReader): Sliced<string | undefined> {
  return reader.nextInSlices === undefined ? reader.next().value : yield* reader.nextInSlices();
}

/** Pauses only within long chunks, because the storage pauses for each of its writes. */
async function* chunksOf(reader: SnapshotReader, defer: Defer): AsyncIterable<string> {
  for (let reading = nextChunk(reader); ;) {
    const step = advance(reading);
    if (step.done !== true) await new Promise<void>((resolve) => defer(resolve));
    else if (step.value === undefined) return;
    else {
      yield step.value;
      reading = nextChunk(reader);
    }
  }
}

function* addChunk(loader: SnapshotLoader, chunk: string): Sliced<void> {
  if (loader.addInSlices === undefined) loader.add(chunk);
  else yield* loader.addInSlices(chunk);
}

/**
 * Chunks that are re-encoded on every access. They share values with the state, so an in-memory snapshot needs little
 * extra memory until those values are overwritten.
 */
class ReencodedChunks implements SnapshotChunks {
  chars = 0;
  private readonly makers: (() => string)[] = [];

  get length(): number {
    return this.makers.length;
  }

  add(chars: number, make: () => string): void {
    this.chars += chars;
    this.makers.push(make);
  }

  at(index: number): string | undefined {
    return this.makers.at(index)?.();
  }

  *[Symbol.iterator](): IterableIterator<string> {
    for (const make of this.makers) yield make();
  }
}

function sizeOf(chunks: SnapshotChunks): number {
  if (chunks.chars !== undefined) return chunks.chars;
  let size = 0;
  for (const chunk of chunks) size += chunk.length;
  return size;
}

/** The outcomes of a snapshot's preparation. */
interface ReceiverEvents {
  /** The snapshot is durable, and ready to be installed. */
  ready(snapshot: Snapshot): void;
  /** The state machine cannot decode the snapshot. */
  unusable(error: Error): void;
  /** The storage failed; the node cannot recover from that. */
  failed(error: Error): void;
}

/** Prepares a leader's snapshot for installation by staging it in the storage and decoding it, concurrently. */
export class SnapshotReceiver {
  private giveUp: (() => void) | undefined;
  private loader: SnapshotLoader | undefined;
  private current: Snapshot | undefined;

  constructor(
    private readonly stateMachine: Pick<StateMachine<unknown>, 'load'>,
    private readonly storage: Pick<Storage, 'stage'>,
    private readonly defer: Defer,
    private readonly events: ReceiverEvents,
  ) {}

  begin(snapshot: Snapshot): void {
    this.cancel();
    this.current = snapshot;
    let isGivenUp = false;
    let stored: Snapshot | null = null;
    const readyIfBoth = (): void => {
      if (stored !== null && this.loader !== undefined) this.events.ready(stored);
    };
    const stopLoading = loadSnapshot(snapshot, this.stateMachine, this.defer, (error, loader) => {
      if (error !== null) {
        this.cancel();
        this.events.unusable(error);
        return;
      }
      this.loader = loader;
      readyIfBoth();
    });
    this.giveUp = () => {
      isGivenUp = true;
      stopLoading();
    };
    this.storage.stage(snapshot, (error, staged) => {
      if (error !== null) this.events.failed(error);
      else if (!isGivenUp) {
        stored = staged;
        this.current = staged;
        readyIfBoth();
      }
    });
  }

  /** Replaces the contents of the state machine by the prepared snapshot. */
  install({ last }: Snapshot): void {
    const { loader } = this;
    if (loader === undefined) throw new Error(`no snapshot up to entry ${last.index} is ready`);
    this.cancel();
    loader.install(last.index);
  }

  /** Discards this snapshot, whether in progress or ready. Any other snapshot is kept. */
  forget(snapshot: Snapshot): void {
    if (this.current === snapshot) this.cancel();
  }

  /** Discards the current snapshot, whether in progress or ready. */
  cancel(): void {
    this.giveUp?.();
    this.giveUp = undefined;
    this.loader = undefined;
    this.current = undefined;
  }
}

/**
 * Decodes a snapshot chunk by chunk, without changing the state machine.
 * @param done receives the loader when it is ready to be installed, or the error in the snapshot
 * @returns a function that cancels the loading
 */
function loadSnapshot(
  snapshot: Snapshot,
  stateMachine: Pick<StateMachine<unknown>, 'load'>,
  defer: Defer,
  done: (error: Error | null, loader: SnapshotLoader) => void,
): () => void {
  const loader = stateMachine.load();
  let next = 0;
  let adding: Sliced<void> | undefined;
  return inPieces(defer, () => {
    if (adding === undefined) {
      const chunk = snapshot.chunks.at(next);
      next += 1;
      if (chunk === undefined) {
        done(null, loader);
        return false;
      }
      adding = addChunk(loader, chunk);
    }
    try {
      if (advance(adding).done === true) adding = undefined;
      return true;
    } catch (error) {
      done(errorOf(error), loader);
      return false;
    }
  });
}
