import type { ReceivedChunk } from '../raft/output.js';
import type { Snapshot } from '../raft/types.js';
import { errorOf } from '../util/errors.js';
import type { Sliced } from '../util/slices/sliced.js';
import { type Defer, inPieces } from './clock.js';
import { advance, ReencodedChunks } from './snapshotChunks.js';
import type { SnapshotLoader, StateMachine } from './stateMachine.js';
import { SnapshotAbandoned, type Storage } from './storage.js';

/** The chunks that may wait for the storage, in UTF-16 units. */
const BACKLOG_CHARS_MAX = 8 * 1024 * 1024;

interface ReceiverParts {
  readonly stateMachine: Pick<StateMachine<unknown>, 'load' | 'drop'>;
  readonly storage: Pick<Storage, 'stage' | 'stageStream'>;
  readonly defer: Defer;
  readonly lacksRoomForSnapshot?: () => boolean;
}

/** The outcomes of a snapshot's preparation and installation. */
interface ReceiverEvents {
  /** The snapshot is durable, and ready to be installed. */
  ready(snapshot: Snapshot, needsLoading: boolean): void;
  /** The state machine cannot decode the snapshot. */
  unusable(error: Error): void;
  dropped(snapshot: Snapshot): void;
  installed(snapshot: Snapshot, wasDropped: boolean): void;
  /** The node cannot recover from this. */
  failed(error: Error): void;
}

/**
 * Stages a leader's snapshot while its chunks arrive, and then loads it alongside the state machine's contents. If memory
 * runs short, the remaining chunks are only verified. They are loaded after the core has installed the snapshot, because
 * the old contents may be dropped only when a restart would no longer need them either.
 */
export class SnapshotReceiver {
  /** Whether the state machine has dropped its contents, and is loading the remaining chunks. */
  isLoading = false;
  private incoming: ChunkQueue | ReencodedChunks | undefined;
  private loading: SnapshotLoading | undefined;
  private ready: Snapshot | undefined;
  /** Results of the staging of an earlier snapshot are discarded. */
  private epoch = 0;

  constructor(
    private readonly parts: ReceiverParts,
    private readonly events: ReceiverEvents,
  ) {}

  get isStreaming(): boolean {
    return this.incoming instanceof ChunkQueue;
  }

  get isDecoding(): boolean {
    return this.loading !== undefined;
  }

  get isBacklogged(): boolean {
    return this.incoming instanceof ChunkQueue && this.incoming.chars > BACKLOG_CHARS_MAX;
  }

  add({ snapshot, number, isLast, data }: ReceivedChunk): void {
    if (number === 0) this.begin(snapshot);
    const { incoming } = this;
    if (incoming instanceof ChunkQueue) incoming.push(data, isLast);
    else if (incoming !== undefined) {
      incoming.add(data.length, outsideHeap(data));
      if (!isLast) return;
      this.incoming = undefined;
      this.parts.storage.stage({ ...snapshot, chunks: incoming }, this.whenStaged());
    }
  }

  /** Discards the chunks of a snapshot that the core no longer receives. */
  abandon(): void {
    if (this.incoming instanceof ChunkQueue) this.incoming.abandon();
    this.incoming = undefined;
  }

  /** Replaces the contents of the state machine by the prepared snapshot, now or when the rest of it is loaded. */
  install(snapshot: Snapshot): void {
    const { loading, events } = this;
    if (loading === undefined || this.ready !== snapshot)
      throw new Error(`no snapshot up to entry ${snapshot.last.index} is ready`);
    const finish = (): void => {
      const wasDropped = this.isLoading;
      this.cancel();
      loading.install();
      events.installed(snapshot, wasDropped);
    };
    if (loading.isComplete) {
      finish();
      return;
    }
    this.isLoading = true;
    this.parts.stateMachine.drop?.();
    events.dropped(snapshot);
    loading.load((error) => events.failed(error), finish);
  }

  /** Discards this snapshot, unless it is being installed. Any other snapshot is kept. */
  forget(snapshot: Snapshot): void {
    if (this.ready === snapshot && !this.isLoading) this.cancel();
  }

  /** Discards the current snapshot, whether in progress or ready. */
  cancel(): void {
    this.epoch += 1;
    this.abandon();
    this.loading?.cancel();
    this.loading = undefined;
    this.ready = undefined;
    this.isLoading = false;
  }

  private begin(snapshot: ReceivedChunk['snapshot']): void {
    const { storage } = this.parts;
    this.cancel();
    const chunks = (this.incoming =
      storage.stageStream === undefined ? new ReencodedChunks() : new ChunkQueue());
    if (chunks instanceof ChunkQueue) storage.stageStream?.({ ...snapshot, chunks }, this.whenStaged());
  }

  private whenStaged(): (error: Error | null, staged: Snapshot) => void {
    const { epoch } = this;
    return (error, staged) => {
      if (error !== null) this.events.failed(error);
      else if (epoch === this.epoch) this.prepare(staged);
    };
  }

  private prepare(snapshot: Snapshot): void {
    const { stateMachine, defer, lacksRoomForSnapshot } = this.parts;
    const loading = (this.loading = new SnapshotLoading(snapshot, stateMachine.load(), defer));
    const unusable = (error: Error): void => {
      this.cancel();
      this.events.unusable(error);
    };
    const ready = (): void => {
      this.ready = snapshot;
      this.events.ready(snapshot, !loading.isComplete);
    };
    loading.load(
      unusable,
      () => (loading.isComplete ? ready() : loading.verifyRest(unusable, ready)),
      lacksRoomForSnapshot,
    );
  }
}

/** An in-memory server keeps a received snapshot until it takes one of its own, and needs its heap for the state. */
function outsideHeap(chunk: string): () => string {
  return chunk.isWellFormed() ? decoding(new TextEncoder().encode(chunk)) : () => chunk;
}

function decoding(bytes: Uint8Array): () => string {
  return () => new TextDecoder('utf-8', { ignoreBOM: true }).decode(bytes);
}

/** The chunks that have arrived, until the storage takes them. */
class ChunkQueue implements AsyncIterable<string> {
  chars = 0;
  private readonly chunks: string[] = [];
  private end: 'complete' | 'abandoned' | undefined;
  private wake: (() => void) | undefined;

  push(chunk: string, isLast: boolean): void {
    this.chunks.push(chunk);
    this.chars += chunk.length;
    if (isLast) this.end = 'complete';
    this.wake?.();
  }

  abandon(): void {
    this.end ??= 'abandoned';
    this.wake?.();
  }

  async *[Symbol.asyncIterator](): AsyncIterator<string> {
    while (this.end !== 'abandoned') {
      const chunk = this.chunks.shift();
      if (chunk !== undefined) {
        this.chars -= chunk.length;
        yield chunk;
      } else if (this.end === 'complete') return;
      else await new Promise<void>((resolve) => (this.wake = resolve));
    }
    throw new SnapshotAbandoned();
  }
}

/** Decodes a snapshot chunk by chunk. The state machine does not change before `install`. */
export class SnapshotLoading {
  /** Stops the work in progress. */
  cancel: () => void = () => undefined;
  private loaded = 0;

  constructor(
    private readonly snapshot: Snapshot,
    private readonly loader: SnapshotLoader,
    private readonly defer: Defer,
  ) {}

  get isComplete(): boolean {
    return this.loaded === this.snapshot.chunks.length;
  }

  /** Loads the remaining chunks, or those before which `mustStop` is false. */
  load(failed: (error: Error) => void, done: () => void, mustStop: () => boolean = () => false): void {
    const { loader } = this;
    const next = (): Sliced<void> | undefined =>
      this.isComplete || mustStop() ? undefined : addChunk(loader, this.chunkAt((this.loaded += 1) - 1));
    this.run(next, failed, done);
  }

  /** Reads the remaining chunks from the storage, and checks them without keeping them. */
  verifyRest(failed: (error: Error) => void, done: () => void): void {
    let number = this.loaded;
    const next = (): Sliced<void> | undefined =>
      number === this.snapshot.chunks.length
        ? undefined
        : checkChunk(this.loader, this.chunkAt((number += 1) - 1));
    this.run(next, failed, done);
  }

  install(): void {
    this.loader.install(this.snapshot.last.index);
  }

  private chunkAt(number: number): string {
    return this.snapshot.chunks.at(number) ?? '';
  }

  /** @param next begins the work on one chunk; undefined at the end */
  private run(next: () => Sliced<void> | undefined, failed: (error: Error) => void, done: () => void): void {
    let work: Sliced<void> | undefined;
    this.cancel = inPieces(this.defer, () => {
      try {
        work ??= next();
        if (work !== undefined) {
          if (advance(work).done === true) work = undefined;
          return true;
        }
      } catch (error) {
        failed(errorOf(error));
        return false;
      }
      done();
      return false;
    });
  }
}

function* addChunk(loader: SnapshotLoader, chunk: string): Sliced<void> {
  if (loader.addInSlices === undefined) loader.add(chunk);
  else yield* loader.addInSlices(chunk);
}

function* checkChunk(loader: SnapshotLoader, chunk: string): Sliced<void> {
  if (loader.check !== undefined) yield* loader.check(chunk);
}
