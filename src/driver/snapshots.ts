import { entryBytes } from '../raft/log.js';
import type { Output } from '../raft/output.js';
import type { Entry, Snapshot, EntryId, SnapshotChunks } from '../raft/types.js';
import type { Sliced } from '../util/slices/sliced.js';
import type { StateMachine, SnapshotReader } from './stateMachine.js';
import type { Storage, StoredState, StreamedSnapshot } from './storage.js';
import { type Defer, inPieces } from './clock.js';
import type { NodeListener } from './listener.js';
import { advance, ReencodedChunks, SLICES_PER_TURN } from './snapshotChunks.js';
import { SnapshotLoading, SnapshotReceiver } from './snapshotReceiver.js';

/** The parts of a node that snapshots use. */
interface SnapshotParts {
  readonly policy: SnapshotPolicy;
  readonly stateMachine: StateMachine<unknown>;
  readonly storage: Storage;
  readonly defer: Defer;
  readonly listener: NodeListener;
  readonly lacksRoomForSnapshot?: () => boolean;
}

/** Events for the core. */
interface SnapshotEvents {
  staged(snapshot: Snapshot, needsLoading?: boolean): void;
  loaded(): void;
  unusable(): void;
  failed(error: Error): void;
}

/** A node's snapshots: those it takes, those it receives, and the one that it starts from. */
export class Snapshots {
  private readonly taker: SnapshotTaker;
  private readonly receiver: SnapshotReceiver;
  private recovery: SnapshotLoading | undefined;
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
      (last) => listener.snapshotPostponed?.(last),
    );
    this.receiver = new SnapshotReceiver(parts, {
      ready: (snapshot, needsLoading) => events.staged(snapshot, needsLoading),
      dropped: ({ last }) => listener.stateDropped?.(last),
      installed: ({ last, chunks }, wasDropped) => {
        listener.snapshotInstalled?.(last, chunks.length);
        if (wasDropped) events.loaded();
      },
      unusable: (error) => {
        listener.snapshotUnusable?.(error);
        events.unusable();
      },
      failed: (error) => events.failed(error),
    });
  }

  /** Whether the state machine has dropped its contents, and is loading a leader's snapshot. */
  get isLoading(): boolean {
    return this.receiver.isLoading;
  }

  get isDecoding(): boolean {
    return this.receiver.isDecoding;
  }

  /** Whether the storage has to write the chunks that were received before it can take another. */
  get isBacklogged(): boolean {
    return this.receiver.isBacklogged;
  }

  /**
   * Loads the stored snapshot if the state machine is behind it, as it is in a new process.
   *
   * @param done may be called before this returns
   */
  recover({ snapshot, released, entries }: StoredState, done: (error: Error | null) => void): void {
    const { stateMachine, defer } = this.parts;
    const isBehind = snapshot !== null && snapshot.last.index > stateMachine.lastApplied;
    const ready = (): void => {
      const covered = snapshot?.last.index ?? 0;
      const isApplied = ({ index }: Entry): boolean => index > covered && index <= stateMachine.lastApplied;
      this.taker.reset(snapshot, [...(released?.membershipEntries ?? []), ...entries].filter(isApplied));
      if (released !== undefined && stateMachine.lastApplied > covered) this.taker.noteBytes(released.bytes);
      done(null);
    };
    if (!isBehind) {
      ready();
      return;
    }
    const loading = (this.recovery = new SnapshotLoading(snapshot, stateMachine.load(), defer));
    loading.load(done, () => {
      // The loader refers to the state that it has built, which a later snapshot must be able to free.
      this.recovery = undefined;
      loading.install();
      ready();
    });
  }

  /** Handles the snapshots in a step's output, before its entries are applied. */
  onOutput({ received, installed, batch }: Output, isReceiving: boolean): void {
    const { listener } = this.parts;
    // The received snapshot is newer than any that could be taken locally in the meantime.
    if (received?.isLast === true) this.taker.cancel();
    if (received !== null) this.receiver.add(received);
    else if (!isReceiving) this.receiver.abandon();
    if (installed !== null) {
      this.taker.reset(installed, []);
      this.receiver.install(installed);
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
    // A snapshot that waited for the storage would keep the old state in memory while the leader's is loaded.
    if (!this.receiver.isStreaming) this.taker.takeIfDue(last);
  }

  /** The size of the entries that were applied since the last snapshot began. */
  get bytesSinceLast(): number {
    return this.taker.bytes;
  }

  get isTaking(): boolean {
    return this.taker.isTaking;
  }

  /** Returns false if a snapshot is in progress, or nothing was applied since the last. */
  takeEarly(): boolean {
    return !this.receiver.isStreaming && this.taker.takeEarly(this.parts.stateMachine.lastApplied);
  }

  /** Cancels all snapshot work in progress. */
  cancel(): void {
    this.epoch += 1;
    this.taker.cancel();
    this.receiver.cancel();
    this.recovery?.cancel();
    this.recovery = undefined;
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
  bytes = 0;
  private entries = 0;
  private lastSize = 0;
  /** The last applied entry, unless a snapshot covers it. */
  private uncovered: EntryId | undefined;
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
    /** The storage had no space for a streamed snapshot. {@link takeEarly} can try again. */
    private readonly onPostponed?: (last: EntryId) => void,
  ) {}

  get isTaking(): boolean {
    return this.giveUp !== undefined;
  }

  /** Restarts the counters from a stored or installed snapshot and the entries that were applied after it. */
  reset(snapshot: Snapshot | null, applied: readonly Entry[]): void {
    this.cancel();
    this.entries = 0;
    this.bytes = 0;
    this.uncovered = undefined;
    this.lastSize = snapshot === null ? 0 : sizeOf(snapshot.chunks);
    this.configuration = snapshot?.configuration;
    applied.forEach((entry) => this.note(entry));
  }

  /** Counts an applied entry towards the next snapshot. */
  note(entry: Entry): void {
    this.entries += 1;
    this.noteBytes(entryBytes(entry));
    this.uncovered = entry;
    if (entry.kind === 'configuration') this.configuration = entry;
  }

  noteBytes(bytes: number): void {
    this.bytes += bytes;
  }

  /** Starts a snapshot up to `last`, the last applied entry, if one is due and none is in progress. */
  takeIfDue(last: EntryId): void {
    const { entriesMax, bytesMax } = this.policy;
    if (this.isTaking || this.bytes < this.lastSize) return;
    if (this.entries < entriesMax && this.bytes < bytesMax) return;
    this.take(last);
  }

  takeEarly(lastApplied: number): boolean {
    if (this.isTaking || this.uncovered?.index !== lastApplied) return false;
    this.take(this.uncovered);
    return true;
  }

  cancel(): void {
    this.giveUp?.();
    this.giveUp = undefined;
  }

  private take(last: EntryId): void {
    this.entries = 0;
    this.bytes = 0;
    this.uncovered = undefined;
    const reader: SnapshotReader = this.stateMachine.snapshot(this.policy.chunkChars);
    const { configuration } = this;
    const head = { last: { term: last.term, index: last.index }, ...(configuration && { configuration }) };
    if (this.stream === undefined) {
      this.collect(head, reader);
      return;
    }
    // A canceled snapshot is still completed, like any that is being staged: a truncated one must never be stored.
    const giveUp = (this.giveUp = (): void => undefined);
    const onNoSpace = (): void => {
      reader.return?.();
      if (this.giveUp !== giveUp) return;
      this.giveUp = undefined;
      this.uncovered ??= last;
      this.onPostponed?.(head.last);
    };
    this.stream({ ...head, chunks: chunksOf(reader, this.defer), onNoSpace }, ({ chunks }) => {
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

function* nextChunk(reader: SnapshotReader): Sliced<string | undefined> {
  return reader.nextInSlices === undefined ? reader.next().value : yield* reader.nextInSlices();
}

/** Pauses only for chunks that take long to encode, because the storage pauses for each of its writes. */
async function* chunksOf(reader: SnapshotReader, defer: Defer): AsyncIterable<string> {
  for (let reading = nextChunk(reader), slices = 0; ;) {
    const step = reading.next();
    if (step.done !== true) {
      slices += 1;
      if (slices % SLICES_PER_TURN === 0) await new Promise<void>((resolve) => defer(resolve));
    } else if (step.value === undefined) return;
    else {
      yield step.value;
      reading = nextChunk(reader);
    }
  }
}

function sizeOf(chunks: SnapshotChunks): number {
  if (chunks.chars !== undefined) return chunks.chars;
  let size = 0;
  for (const chunk of chunks) size += chunk.length;
  return size;
}
