import type { Clock } from '../../node/clock.js';
import type { RaftNode } from '../../node/raftNode.js';
import type { CommandResult } from '../../protocol/command.js';
import { encodeCommand } from '../stateMachine/commandText.js';
import type { KeyValue } from '../stateMachine/keyValue.js';
import { SortedSet } from '../stateMachine/sortedSet.js';

/**
 * The size of the keys in one entry, in UTF-16 code units. Even with a maximum-length key added and every character
 * escaped, the entry fits the smallest allowed request body.
 */
const ENTRY_CHARS = 3_000;
/** The punctuation and the revision that accompany each key in the entry. */
const PAIR_CHARS = 22;
/** The delay after an entry was refused or lost. */
const RETRY_MS = 100;

/** When a key expires, by this server's monotonic clock. */
interface Deadline {
  readonly key: string;
  readonly renewedAt: number;
  readonly atMs: number;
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
    private readonly keys: Pick<KeyValue, 'expiring' | 'onExpiryChanged'>,
    private readonly node: Pick<RaftNode<CommandResult>, 'isLeader' | 'propose'>,
    private readonly clock: Clock,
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

  close(): void {
    this.isClosed = true;
    this.timer?.cancel();
  }

  private changed(key: string | undefined): void {
    const keys = key === undefined ? [...this.deadlines.keys(), ...this.keys.expiring.keys()] : [key];
    for (const each of keys) this.note(each);
    this.schedule();
  }

  /** Keeps the deadline of a key that was neither renewed nor rewritten, for example when a snapshot is installed. */
  private note(key: string): void {
    const [noted, expiry] = [this.deadlines.get(key), this.keys.expiring.get(key)];
    if (noted?.renewedAt === expiry?.renewedAt) return;
    if (noted !== undefined) this.order.delete(noted);
    if (expiry === undefined) {
      this.deadlines.delete(key);
      return;
    }
    const deadline = { key, renewedAt: expiry.renewedAt, atMs: this.clock.now() + expiry.ttlMs };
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
    const cancel = this.clock.schedule(delayMs, () => {
      this.timer = undefined;
      void this.expire();
    });
    this.timer = { atMs: first.atMs, cancel };
  }

  private async expire(): Promise<void> {
    const keys = this.node.isLeader ? this.dueKeys() : [];
    let delayMs = 0;
    if (keys.length > 0) {
      this.isProposing = true;
      try {
        await this.node.propose(encodeCommand({ type: 'expireKeys', keys }), 'commit').promise;
      } catch {
        // This server is overloaded or no longer leads. The next leader has its own deadlines.
        delayMs = RETRY_MS;
      }
      this.isProposing = false;
    }
    this.schedule(delayMs);
  }

  /** The keys for one entry, earliest deadline first. */
  private dueKeys(): (readonly [string, number])[] {
    const nowMs = this.clock.now();
    const due: (readonly [string, number])[] = [];
    let chars = 0;
    for (const { key, renewedAt, atMs } of this.order.from({ key: '', renewedAt: 0, atMs: -Infinity })) {
      if (atMs > nowMs || chars > ENTRY_CHARS) break;
      due.push([key, renewedAt]);
      chars += key.length + PAIR_CHARS;
    }
    return due;
  }
}
