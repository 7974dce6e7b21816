import type { Clock } from '../../driver/clock.js';
import type { Command } from '../stateMachine/commandTable.js';
import { SortedSet } from '../stateMachine/sortedSet.js';
import type { Expiry } from '../stateMachine/storedValue.js';

/**
 * The size of the keys in one entry, in UTF-16 code units. Even with a maximum-length key added and every character
 * escaped, the entry fits the smallest allowed request body.
 */
const ENTRY_CHARS = 3_000;
/** The punctuation and the revision that accompany each key in the entry. */
const PAIR_CHARS = 22;
/** The entries that are proposed together, and so share their round trips and syncs. */
const ENTRIES_AT_ONCE = 256;
/** The delay after an entry was refused or lost. */
const RETRY_MS = 100;
/** A timer with a longer delay would fire at once. A lease may last longer. */
const TIMER_MS_MAX = 2 ** 31 - 1;

/** The keys that have a time to live, or the leases. */
interface Expiring {
  readonly expiring: { get(key: string): Expiry | undefined; keys(): Iterable<string> };
  onExpiryChanged: ((key?: string) => void) | undefined;
}

/** Names, each with the revision of the renewal that has run out. */
export type Due = (readonly [string, number])[];

/** When a key expires, by this server's monotonic clock. */
interface Deadline {
  readonly key: string;
  readonly ttlMs: number;
  readonly renewedAt: number;
  readonly atMs: number;
  readonly isExtended?: true;
}

/**
 * Removes keys whose time to live has passed. Every server measures that time from when it applied the write or the
 * renewal, or loaded it from a snapshot, so an election does not restart the time. Only the leader proposes removals.
 */
export class ExpiryTimer {
  private readonly deadlines = new Map<string, Deadline>();
  private readonly order = new SortedSet<Deadline>(
    (a, b) => a.atMs < b.atMs || (a.atMs === b.atMs && a.key < b.key),
  );
  private timer: { readonly atMs: number; readonly cancel: () => void } | undefined;
  private isProposing = false;
  private isClosed = false;

  constructor(
    private readonly keys: Expiring,
    private readonly node: { readonly isLeader: boolean },
    protected readonly propose: (command: Command) => Promise<unknown>,
    protected readonly clock: Clock,
  ) {
    keys.onExpiryChanged = (key) => this.changed(key);
    this.changed(undefined);
  }

  /** To be called whenever the node's role or lifecycle has changed. */
  reconsider(): void {
    this.schedule();
  }

  /** The time until a key expires, by this server's count; undefined if the key does not expire. */
  leftMsOf(key: string): number | undefined {
    const deadline = this.deadlines.get(key);
    return deadline && Math.max(0, Math.round(deadline.atMs - this.clock.now()));
  }

  /** For how long the next removal has been due, by this server's count. */
  get overdueMs(): number {
    return Math.max(0, this.clock.now() - (this.order.first?.atMs ?? Infinity));
  }

  close(): void {
    this.isClosed = true;
    this.timer?.cancel();
  }

  /** Leaves each name at least this much time, but extends a name only once for each renewal. */
  protected extend(leastMsFor: (ttlMs: number) => number): void {
    const nowMs = this.clock.now();
    for (const [key, deadline] of this.deadlines) {
      const atMs = nowMs + leastMsFor(deadline.ttlMs);
      if (deadline.isExtended === true || deadline.atMs >= atMs) continue;
      const extended = { ...deadline, atMs, isExtended: true } as const;
      this.order.delete(deadline);
      this.order.add(extended);
      this.deadlines.set(key, extended);
    }
  }

  /** Proposes the removals that are due. */
  protected proposeDue(): Promise<unknown>[] {
    return this.dueEntries().map((keys) => this.propose({ type: 'expireKeys', keys }));
  }

  private changed(key: string | undefined): void {
    const keys = key === undefined ? [...this.deadlines.keys(), ...this.keys.expiring.keys()] : [key];
    for (const each of keys) this.note(each);
    this.schedule();
  }

  /** Keeps the deadline of a key that was neither renewed nor rewritten, for example when a snapshot is installed. */
  private note(key: string): void {
    const noted = this.deadlines.get(key);
    const expiry = this.keys.expiring.get(key);
    if (noted?.renewedAt === expiry?.renewedAt) return;
    if (noted !== undefined) this.order.delete(noted);
    if (expiry === undefined) {
      this.deadlines.delete(key);
      return;
    }
    const { ttlMs, renewedAt } = expiry;
    const deadline = { key, ttlMs, renewedAt, atMs: this.clock.now() + ttlMs };
    this.deadlines.set(key, deadline);
    this.order.add(deadline);
  }

  /** Sets the timer for the first deadline, unless it is already set for that time or an earlier one. */
  private schedule(delayMsMin = 0): void {
    const { first } = this.order;
    if (first === undefined || this.isProposing || this.isClosed || !this.node.isLeader) return;
    if (this.timer !== undefined && this.timer.atMs <= first.atMs) return;
    this.timer?.cancel();
    const delayMs = Math.max(delayMsMin, Math.ceil(first.atMs - this.clock.now()));
    const cancel = this.clock.schedule(Math.min(delayMs, TIMER_MS_MAX), () => {
      this.timer = undefined;
      void this.expire();
    });
    this.timer = { atMs: first.atMs, cancel };
  }

  private async expire(): Promise<void> {
    this.isProposing = true;
    const proposals = this.node.isLeader ? this.proposeDue() : [];
    const outcomes = proposals.length === 0 ? [] : await Promise.allSettled(proposals);
    this.isProposing = false;
    // After a refusal, this server is overloaded or no longer leads. The next leader has its own deadlines.
    this.schedule(outcomes[0]?.status === 'rejected' ? RETRY_MS : 0);
  }

  /** The keys of each entry, earliest deadline first. */
  protected dueEntries(): Due[] {
    const nowMs = this.clock.now();
    const entries: Due[] = [];
    let chars = Infinity;
    for (const { key, renewedAt, atMs } of this.order.from({
      key: '',
      ttlMs: 0,
      renewedAt: 0,
      atMs: -Infinity,
    })) {
      if (atMs > nowMs) break;
      if (chars > ENTRY_CHARS) {
        if (entries.length === ENTRIES_AT_ONCE) break;
        entries.push([]);
        chars = 0;
      }
      entries.at(-1)?.push([key, renewedAt]);
      chars += key.length + PAIR_CHARS;
    }
    return entries;
  }
}
