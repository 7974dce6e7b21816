import type { Clock, Defer } from '../../node/clock.js';
import { bytesOfName } from '../../protocol/binaryNames.js';
import { ServiceError } from '../../protocol/errors.js';
import type { NamedChange } from '../../protocol/records.js';
import { type KeyRange, boundsOf, isWithin } from '../stateMachine/keyRange.js';
import type { ServiceState } from '../stateMachine/serviceState.js';
import type { NameRange } from '../stateMachine/sortedKeys.js';
import { type KeyVersion, keyVersionOf, answerBytesOf } from './keyView.js';
import { type WatchGroup, WatchIndex } from './watchIndex.js';

export interface KeyEvent extends NamedChange {
  /** Undefined for a deletion. */
  readonly written: KeyVersion | undefined;
  readonly previous: KeyVersion | undefined;
}

/** The events of a range in some whole revisions. Watchers at the same position get the same object. */
export interface EventPage {
  readonly events: readonly KeyEvent[];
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
const PAGE_BYTES = 128 * 1024;
const CHANGES_PER_PAGE = 1_000;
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

  constructor(
    private readonly state: ServiceState,
    private readonly clock: Pick<Clock, 'now'>,
    private readonly defer: Defer,
  ) {}

  /** Never calls the sink before it has returned. @throws ServiceError if there are too many watchers */
  add(range: KeyRange, from: number, sink: WatchSink): RangeWatcher {
    if (this.all.size >= WATCHERS_MAX)
      throw new ServiceError(
        'overloaded',
        `this server has ${WATCHERS_MAX} watchers already; use another server`,
      );
    this.seen = this.state.keys.history.lastRevision;
    const watcher = { group: this.index.join(boundsOf(range)), sink, next: from };
    this.all.add(watcher);
    if (from > this.seen) watcher.group.idle.add(watcher);
    else this.resume(watcher);
    return watcher;
  }

  remove(watcher: RangeWatcher): void {
    if (!this.all.delete(watcher)) return;
    this.due.delete(watcher);
    watcher.group.idle.delete(watcher);
    this.index.leave(watcher.group);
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
    const { history } = this.state.keys;
    const { seen } = this;
    if (this.all.size === 0 || history.lastRevision === seen) return;
    this.seen = history.lastRevision;
    if (history.retainedAfter > seen) for (const watcher of this.all) this.wake(watcher, seen + 1);
    else
      for (const { name, revision } of history.retainedSlice(seen + 1, Infinity).changes)
        this.index.forEachIdle(bytesOfName(name), (watcher) => this.wake(watcher, revision));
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
    const { history } = this.state.keys;
    const endsAtMs = this.clock.now() + TURN_MS;
    for (const watcher of this.due) {
      const {
        group: { bounds, idle },
        sink,
        next,
      } = watcher;
      this.due.delete(watcher);
      if (sink.isFull) continue;
      if (next <= history.retainedAfter || !history.isKept) {
        this.remove(watcher);
        sink.compacted(history.retention.compacted);
        continue;
      }
      // A page for a revision that did not exist yet covers nothing, and must be built again.
      if (this.last?.bounds !== bounds || this.last.next !== next || this.last.page.until < next)
        this.last = { bounds, next, page: this.pageOf(bounds, next) };
      const { page } = this.last;
      watcher.next = Math.max(next, page.until + 1);
      (page.until < this.seen ? this.due : idle).add(watcher);
      sink.deliver(page);
      if (this.clock.now() >= endsAtMs) return;
    }
  }

  private pageOf(bounds: NameRange, from: number): EventPage {
    const { state } = this;
    const { history } = state.keys;
    const { changes, until } = history.retainedSlice(from, CHANGES_PER_PAGE);
    const events: KeyEvent[] = [];
    let [bytes, lastRevision] = [0, 0];
    for (const change of changes) {
      const { name, revision } = change;
      if (bytes >= PAGE_BYTES && revision > lastRevision) return { events, until: lastRevision };
      if (!isWithin(bounds, bytesOfName(name))) continue;
      const [written, previous] = [history.writtenBy(change), change.previous].map(
        (stored) => stored && keyVersionOf(state, name, stored),
      );
      const event = { name, revision, written, previous };
      events.push(event);
      bytes += eventBytesOf(event, true);
      lastRevision = revision;
    }
    return { events, until };
  }
}

/** The approximate memory that an event takes in an answer. */
export function eventBytesOf({ written, previous }: KeyEvent, withPrevious: boolean): number {
  return (
    (written === undefined ? 0 : answerBytesOf(written)) +
    (previous === undefined ? 0 : answerBytesOf(previous, withPrevious))
  );
}
