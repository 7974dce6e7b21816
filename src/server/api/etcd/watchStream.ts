import { ServiceError } from '../../../protocol/errors.js';
import { InputError } from '../../../protocol/inputError.js';
import type { EventBatch, KeyEvent } from '../../revisions/largeRevision.js';
import type { EventPage, RangeWatcher, WatchSink } from '../../revisions/watchHub.js';
import { type RequestContext, detached } from '../../service/context.js';
import { PermissionError } from '../../service/permissions.js';
import { boundsOf, type KeyRange } from '../../stateMachine/keyRange.js';
import { etcdError } from './errors.js';
import { rangeIn, type RangeFields } from './kvRequests.js';
import {
  type Batch,
  type Int64,
  type Inlet,
  type EtcdParts,
  type Outlet,
  keyField,
  keyValueMessage,
  LongList,
} from './method.js';

interface CreateRequest extends RangeFields {
  readonly start_revision: Int64;
  readonly progress_notify: boolean;
  readonly filters: readonly number[];
  readonly prev_kv: boolean;
  readonly watch_id: Int64;
  readonly fragment: boolean;
}

interface WatchRequest {
  readonly create_request: CreateRequest | null;
  readonly cancel_request: { readonly watch_id: Int64 } | null;
  readonly progress_request: object | null;
}

/** Copied from the request, whose bytes would keep the whole buffer of its connection in memory. */
interface WatchOptions {
  readonly id: number | Int64;
  readonly omitsPuts: boolean;
  readonly omitsDeletes: boolean;
  readonly withPrevious: boolean;
  readonly mayFragment: boolean;
  readonly wantsProgress: boolean;
  /** The last revision that may have an event which the client has received, on this stream or an earlier one. */
  readonly received: { revision: number };
}

/** The numbers of the two types of event, and of the filters that omit them. */
const PUT = 0;
const DELETE = 1;
/** The id in a response that is for the whole stream, or for a watcher that was not created. */
const NO_ID = -1;
const PROGRESS_MS = 5_000;
const FRAGMENT_BYTES = 1.5 * 1024 * 1024;

/** One call of Watch, with any number of watchers. Progress is sent behind the events that it covers. */
export class WatchStream implements Inlet<WatchRequest> {
  private readonly watchers = new Map<string, WatchOptions & { readonly watcher: RangeWatcher }>();
  private readonly timer = setInterval(() => this.notifyProgress(), PROGRESS_MS).unref();
  private nextId = 0;
  private owesProgress = false;
  private isCheckQueued = false;
  private hasLastRequest = false;
  private isClosed = false;

  constructor(
    private readonly parts: EtcdParts,
    private readonly outlet: Outlet,
    private readonly context: RequestContext,
  ) {
    context.caller.onHangUp(() => {
      this.isClosed = true;
      clearInterval(this.timer);
      for (const { watcher } of this.watchers.values()) parts.watches.hub.remove(watcher);
      this.watchers.clear();
    });
  }

  async receive({
    create_request: create,
    cancel_request: cancel,
    progress_request: progress,
  }: WatchRequest): Promise<void> {
    if (cancel) {
      if (this.watchers.has(cancel.watch_id.toString())) this.cancel(cancel.watch_id);
      return;
    }
    await this.parts.ranges.readOwnWrites(detached(this.context));
    if (create) {
      const start = await this.startOf(create);
      if (!this.isClosed) this.create(create, start);
    }
    if (progress) this.owesProgress = true;
    this.answerProgress();
  }

  end(): void {
    this.hasLastRequest = true;
    this.endIfUnused();
  }

  drained(): void {
    for (const { watcher } of this.watchers.values()) this.parts.watches.hub.resume(watcher);
  }

  /** 0 for the next revision. An invalid request is refused later. */
  private async startOf(request: CreateRequest): Promise<number> {
    const start = request.start_revision.toNumber();
    try {
      return await this.parts.watches.startFor(watchedIn(request), start, this.context);
    } catch (error) {
      reasonOf(error);
      return start;
    }
  }

  private create(request: CreateRequest, first: number): void {
    const { outlet, watchers } = this;
    const { watches } = this.parts;
    const header = this.parts.header(watches.revision);
    while (watchers.has(String(this.nextId))) this.nextId += 1;
    const options = optionsIn(request, this.nextId);
    const { id } = options;
    try {
      const range = watchedIn(request);
      const { from, end } = boundsOf(range);
      if (from >= end) throw new InputError('mvcc: watcher range is empty');
      if (watchers.has(id.toString()))
        throw new InputError('mvcc: duplicate watch ID provided on the WatchStream');
      const start = first || watches.revision + 1;
      const watcher = watches.watch(range, start, this.sinkFor(options), this.context);
      if (id === this.nextId) this.nextId += 1;
      if (typeof watcher !== 'number') watchers.set(id.toString(), { ...options, watcher });
      outlet.send({ header, watch_id: id, created: true });
      if (typeof watcher === 'number') this.cancel(id, watcher);
    } catch (error) {
      outlet.send({ header, watch_id: NO_ID, created: true, canceled: true, cancel_reason: reasonOf(error) });
    }
  }

  private sinkFor(options: WatchOptions): WatchSink {
    const { outlet } = this;
    return {
      get isFull() {
        return outlet.isFull;
      },
      deliver: (page) => {
        this.deliver(page, options);
        this.answerProgress();
      },
      compacted: (revision) => this.cancel(options.id, revision),
    };
  }

  private deliver({ events, batches, until }: EventPage, options: WatchOptions): void {
    const { id, received } = options;
    // Some clients resume after the header's revision, so that revision must not be ahead of the events.
    const header = this.parts.header(until);
    if (batches !== undefined) {
      const fragments = fragmentsOf(batches, options);
      if (fragments.length > 0) received.revision = until;
      for (const [at, list] of fragments.entries())
        this.outlet.send({
          header,
          watch_id: id,
          events: list,
          fragment: at < fragments.length - 1 || undefined,
        });
      return;
    }
    const wanted = wantedOf(events, options);
    if (wanted.length === 0) return;
    received.revision = wanted.at(-1)?.revision ?? 0;
    this.outlet.send({ header, watch_id: id, events: wanted.map((event) => sharedMessage(event, options)) });
  }

  private cancel(id: number | Int64, compacted?: number): void {
    const { watches, header } = this.parts;
    const found = this.watchers.get(id.toString());
    if (found !== undefined) watches.hub.remove(found.watcher);
    this.watchers.delete(id.toString());
    // A client must not mistake the revision of this header for progress.
    this.outlet.send({
      header: header(compacted === undefined ? watches.revision : 0),
      watch_id: id,
      canceled: true,
      compact_revision: compacted,
    });
    this.answerProgress();
    this.endIfUnused();
  }

  /** Patroni ignores `canceled`, and notices only the end of the gateway's response. */
  private endIfUnused(): void {
    if (this.hasLastRequest && this.watchers.size === 0) this.outlet.end();
  }

  /** The check visits every watcher, so the deliveries of one turn share it. */
  private answerProgress(): void {
    if (!this.owesProgress || this.isCheckQueued) return;
    this.isCheckQueued = true;
    queueMicrotask(() => this.checkProgress());
  }

  private checkProgress(): void {
    this.isCheckQueued = false;
    const { watches, header } = this.parts;
    for (const { watcher } of this.watchers.values())
      if (watches.hub.progressOf(watcher) === undefined) return;
    this.owesProgress = false;
    this.outlet.send({ header: header(watches.revision), watch_id: NO_ID });
  }

  private notifyProgress(): void {
    const { watches, header } = this.parts;
    this.answerProgress();
    for (const { id, watcher, wantsProgress, received } of this.watchers.values()) {
      const revision = wantsProgress && !this.outlet.isFull ? watches.hub.progressOf(watcher) : undefined;
      // The Go client of etcd 3.4 resumes at the revision of a progress notification, and would get its events again.
      if (revision !== undefined && revision > received.revision)
        this.outlet.send({ header: header(revision), watch_id: id });
    }
  }
}

function watchedIn(request: CreateRequest): KeyRange {
  return rangeIn(request.key.length === 0 ? { key: Buffer.of(0), range_end: request.range_end } : request);
}

function optionsIn(request: CreateRequest, freeId: number): WatchOptions {
  return {
    id: request.watch_id.isZero() ? freeId : request.watch_id,
    omitsPuts: request.filters.includes(PUT),
    omitsDeletes: request.filters.includes(DELETE),
    withPrevious: request.prev_kv,
    mayFragment: request.fragment,
    wantsProgress: request.progress_notify,
    received: { revision: request.start_revision.toNumber() - 1 },
  };
}

/** Why a watcher was not created. Rethrows an internal error. */
function reasonOf(error: unknown): string {
  if (error instanceof PermissionError)
    return `rpc error: code = PermissionDenied desc = ${etcdError('permissionDenied').message}`;
  if (error instanceof InputError || error instanceof ServiceError) return error.message;
  throw error;
}

type EventOptions = Pick<WatchOptions, 'omitsPuts' | 'omitsDeletes' | 'withPrevious'>;

function wantedOf(events: readonly KeyEvent[], { omitsPuts, omitsDeletes }: EventOptions): KeyEvent[] {
  return events.filter(({ written }) => !(written === undefined ? omitsDeletes : omitsPuts));
}

/** The events of a large revision, as one list unless the client accepts fragments. */
function fragmentsOf(batches: readonly EventBatch[], options: WatchOptions): LongList[] {
  const { omitsPuts, omitsDeletes, mayFragment } = options;
  const fragments: Batch[][] = [];
  let bytes = 0;
  for (const batch of batches) {
    if (!(batch.hasPuts && !omitsPuts) && !(batch.hasDeletions && !omitsDeletes)) continue;
    if (fragments.length === 0 || (mayFragment && bytes + batch.bytes > FRAGMENT_BYTES)) {
      fragments.push([]);
      bytes = 0;
    }
    fragments.at(-1)?.push(sharedBatch(batch, options));
    bytes += batch.bytes;
  }
  return fragments.map((fragment) => new LongList(fragment));
}

/** For each batch of events, one batch of messages for each combination of options. */
const batchesByOptions = new WeakMap<EventBatch, Batch[]>();

function sharedBatch(batch: EventBatch, { omitsPuts, omitsDeletes, withPrevious }: EventOptions): Batch {
  const known = batchesByOptions.get(batch) ?? [];
  batchesByOptions.set(batch, known);
  return (known[4 * Number(omitsPuts) + 2 * Number(omitsDeletes) + Number(withPrevious)] ??= () =>
    wantedOf(batch.events(), { omitsPuts, omitsDeletes, withPrevious }).map((event) =>
      eventMessage(event, withPrevious),
    ));
}

/** The watchers of an event share its message. */
const messages = { plain: new WeakMap<KeyEvent, object>(), withPrevious: new WeakMap<KeyEvent, object>() };

function sharedMessage(event: KeyEvent, { withPrevious }: EventOptions): object {
  const known = withPrevious ? messages.withPrevious : messages.plain;
  const message = known.get(event) ?? eventMessage(event, withPrevious);
  known.set(event, message);
  return message;
}

function eventMessage({ name, revision, written, previous }: KeyEvent, withPrevious: boolean): object {
  return {
    type: written === undefined ? DELETE : PUT,
    kv: written === undefined ? { key: keyField(name), mod_revision: revision } : keyValueMessage(written),
    prev_kv: withPrevious ? previous && keyValueMessage(previous) : undefined,
  };
}
