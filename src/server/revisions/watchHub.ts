import type { Clock, Defer } from '../../driver/clock.js';
import { bytesOfName } from '../../protocol/binaryNames.js';
import { ServiceError } from '../../protocol/errors.js';
import type { Share } from '../../util/budget.js';
import { historyOf } from '../stateMachine/history.js';
import { type KeyRange, boundsOf, isWithin } from '../stateMachine/keyRange.js';
import type { ServiceState } from '../stateMachine/serviceState.js';
import type { NameRange } from '../stateMachine/sortedKeys.js';
import {
  BATCH_BYTES,
  type EventBatch,
  eventBytesOf,
  eventOf,
  type KeyEvent,
  LargeRevision,
} from './largeRevision.js';
import { type WatchGroup, WatchIndex } from './watchIndex.js';

/** The events of a range in some whole revisions. Watchers at the same position get the same object. */
export interface EventPage {
  readonly events: readonly KeyEvent[];
  /** Instead of `events`, the events of the revision `until` if they are too large to hold. */
  readonly batches?: readonly EventBatch[];
  /** The watcher now has every event up to this revision. */
  readonly until: number;
}

/** Where the events of a watcher go. */
export interface WatchSink {
  /** While this is true, the watcher only keeps its position. It continues at {@link WatchHub.resume}. */
  readonly isFull: boolean;
  /** The page may be empty. */
  deliver(page: EventPage): void;
  /** The watcher has ended, because the next event is lost. A new watcher can begin at this revision. */
  compacted(revision: number): void;
}

export interface RangeWatcher {
  readonly group: WatchGroup<RangeWatcher>;
  readonly sink: WatchSink;
  /** No event before this revision remains to be delivered. */
  next: number;
}

const WATCHERS_MAX = 50_000;
/** The heap that a watcher with a range of its own takes, and how often it holds the bounds of that range. */
const WATCHER_BYTES = 1_700;
const BOUNDS_COPIES = 3;
/** A page ends after the revision that reaches this size. No revision in a page is larger. */
const PAGE_BYTES = BATCH_BYTES;
const CHANGES_PER_PAGE = 1_000;
/** An entry that takes more work to find its watchers wakes all of them, and they look for their events in slices. */
const WAKING_WORK_MAX = 200_000;
/** Deliveries yield to heartbeats and other calls after this long. */
const TURN_MS = 4;

/**
 * The watchers of ranges of keys on one server. A watcher is a position in the history and buffers nothing, so
 * following the newest changes is the same as catching up.
 */
export class WatchHub {
  private readonly index = new WatchIndex<RangeWatcher>();
  private readonly all = new Set<RangeWatcher>();
  private readonly due = new Set<RangeWatcher>();
  /** The idle watchers have every event up to this revision. */
  private seen = 0;
  private isScheduled = false;
  /** The page that was built last, which the next watcher probably needs too. */
  private last: { readonly bounds: NameRange; readonly next: number; readonly page: EventPage } | undefined;
  /** By the first change of each, so that they are released together. */
  private readonly large = new WeakMap<object, LargeRevision>();

  /**
   * @param onLargeRead called with the size of a large revision whenever its events are needed
   * @param memory counts the heap of all watchers
   */
  constructor(
    private readonly state: ServiceState,
    private readonly clock: Pick<Clock, 'now'>,
    private readonly defer: Defer,
    private readonly onLargeRead: (bytes: number) => void = () => undefined,
    private readonly memory?: Share,
  ) {}

  get size(): number {
    return this.all.size;
  }

  /** Never calls the sink before it has returned. @throws ServiceError if there are too many watchers */
  add(range: KeyRange, from: number, sink: WatchSink): RangeWatcher {
    if (this.all.size >= WATCHERS_MAX)
      throw new ServiceError(
        'overloaded',
        `this server has ${WATCHERS_MAX} watchers already; use another server`,
      );
    const bounds = boundsOf(range);
    if (this.memory?.addOrRefuse(estimateWatcher(bounds)) === false)
      throw new ServiceError(
        'overloaded',
        `the heap of this server has no room for more than its ${this.all.size} watchers; use another server, or give this one a larger heap`,
      );
    const { history } = this.state.keys;
    this.seen = history.lastRevision;
    const watcher = { group: this.index.join(bounds), sink, next: from };
    this.all.add(watcher);
    // Without a history no change would wake the watcher, so it is served at once, which cancels it.
    if (from > this.seen && history.isKept) watcher.group.idle.add(watcher);
    else this.resume(watcher);
    return watcher;
  }

  remove(watcher: RangeWatcher): void {
    if (!this.all.delete(watcher)) return;
    this.due.delete(watcher);
    watcher.group.idle.delete(watcher);
    this.index.leave(watcher.group);
    this.memory?.force(-estimateWatcher(watcher.group.bounds));
  }

  /** The last revision, if the watcher has every event up to it and has not asked to begin further ahead. */
  progressOf(watcher: RangeWatcher): number | undefined {
    return watcher.group.idle.has(watcher) && watcher.next - 1 <= this.seen ? this.seen : undefined;
  }

  /** Call when the watcher's sink is no longer full. */
  resume(watcher: RangeWatcher): void {
    if (watcher.group.idle.has(watcher) || !this.all.has(watcher)) return;
    this.due.add(watcher);
    this.schedule();
  }

  /** Call after each entry, and after a snapshot was installed. Only notes which watchers have events. */
  applied(): void {
    const history = historyOf(this.state.keys);
    const { seen } = this;
    if (this.all.size === 0 || history.lastRevision === seen) return;
    this.seen = history.lastRevision;
    if (history.inMemoryAfter > seen || !this.wakeAffected(seen + 1))
      for (const watcher of this.all) this.wake(watcher, seen + 1);
  }

  /** Returns false if that is too much work. */
  private wakeAffected(from: number): boolean {
    const { changes, cutAt } = historyOf(this.state.keys).retainedSlice(from, 0, 4 * CHANGES_PER_PAGE);
    if (cutAt !== undefined) return false;
    let work = 0;
    for (const { name, revision } of changes) {
      if (work > WAKING_WORK_MAX) return false;
      work += this.index.forEachIdle(bytesOfName(name), (watcher) => this.wake(watcher, revision));
    }
    return true;
  }

  private wake(watcher: RangeWatcher, revision: number): void {
    if (!watcher.group.idle.delete(watcher)) return;
    watcher.next = Math.max(watcher.next, revision);
    this.resume(watcher);
  }

  private schedule(): void {
    if (this.isScheduled) return;
    this.isScheduled = true;
    this.defer(() => {
      this.serveDue();
      this.isScheduled = false;
      if (this.due.size > 0) this.schedule();
      else this.last = undefined;
    });
  }

  private serveDue(): void {
    const endsAtMs = this.clock.now() + TURN_MS;
    for (const watcher of this.due) {
      this.due.delete(watcher);
      if (watcher.sink.isFull) continue;
      this.serve(watcher);
      if (this.clock.now() >= endsAtMs) return;
    }
  }

  private serve(watcher: RangeWatcher): void {
    const history = historyOf(this.state.keys);
    const { group, sink, next } = watcher;
    const { bounds, idle } = group;
    if (next <= history.inMemoryAfter || !history.isKept) {
      this.remove(watcher);
      sink.compacted(history.etcdStart.compactionRevision);
      return;
    }
    const { last } = this;
    // A page for a revision that did not exist yet covers nothing, and must be built again.
    const isKnown = last?.bounds === bounds && last.next === next && last.page.until >= next;
    const page = isKnown ? last.page : this.pageOf(bounds, next);
    if (page === undefined) {
      this.due.add(watcher);
      return;
    }
    this.last = { bounds, next, page };
    watcher.next = Math.max(next, page.until + 1);
    (page.until < this.seen ? this.due : idle).add(watcher);
    sink.deliver(page);
  }

  /** Undefined if it has only done a slice of the preparation, which all watchers share. */
  private pageOf(bounds: NameRange, from: number): EventPage | undefined {
    const { state } = this;
    const history = historyOf(state.keys);
    if (!history.linkSome()) return undefined;
    const [first] = history.retainedSlice(from, 0, 1).changes;
    if (first === undefined) return { events: [], until: history.lastRevision };
    const page = this.large.has(first) ? undefined : this.smallPageOf(bounds, from);
    if (page !== undefined) return page;
    const large = this.large.get(first) ?? new LargeRevision(state, first.revision, this.onLargeRead);
    this.large.set(first, large);
    if (!large.divideSome()) return undefined;
    const batches = large.batchesIn(bounds);
    const isSmall = batches.reduce((sum, { bytes }) => sum + bytes, 0) <= PAGE_BYTES;
    return isSmall
      ? { events: batches.flatMap((batch) => batch.events()), until: first.revision }
      : { events: [], batches, until: first.revision };
  }

  /** The revisions before the first large one. Undefined if there are none. */
  private smallPageOf(bounds: NameRange, from: number): EventPage | undefined {
    const history = historyOf(this.state.keys);
    const { changes, cutAt } = history.retainedSlice(from, 0, CHANGES_PER_PAGE);
    const events: KeyEvent[] = [];
    let bytes = 0;
    let current = 0;
    let isCut = false;
    /** The revisions before the current one. */
    let whole = { until: 0, count: 0, bytes: 0 };
    for (const change of changes) {
      if (change.revision > current) whole = { until: current, count: events.length, bytes };
      current = change.revision;
      if (isWithin(bounds, bytesOfName(change.name))) {
        const event = eventOf(this.state, change);
        events.push(event);
        bytes += eventBytesOf(event);
      }
      isCut = current === cutAt || whole.bytes >= PAGE_BYTES || bytes - whole.bytes > PAGE_BYTES;
      if (isCut) break;
    }
    if (!isCut) return { events, until: cutAt === undefined ? history.lastRevision : current };
    return whole.until === 0 ? undefined : { events: events.slice(0, whole.count), until: whole.until };
  }
}

function estimateWatcher({ from, end }: NameRange): number {
  return WATCHER_BYTES + BOUNDS_COPIES * (from.length + end.length);
}
