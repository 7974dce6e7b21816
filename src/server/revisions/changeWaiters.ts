import type { Clock } from '../../driver/clock.js';
import type { PendingCall } from '../../driver/pendingRequests.js';
import { ServiceError } from '../../protocol/errors.js';
import type { NameSpace } from '../../protocol/records.js';
import { errorOf } from '../../util/errors.js';
import type { ChangeIndex } from '../stateMachine/changeIndex.js';

/** Limit on concurrently waiting clients. */
const WAITING_MAX = 1_000;

/**
 * After this many changes, all waiters of a name space are woken whatever their prefix. They then advance their
 * cursors, which would otherwise fall below the horizon while other prefixes are busy.
 */
const UNRELATED_CHANGES_MAX = 1_000;

interface WaiterParts {
  readonly changes: Readonly<Record<NameSpace, Pick<ChangeIndex, 'onChange' | 'revision'>>>;
  readonly clock: Clock;
  /** Runs a callback after the entries that are being applied. */
  readonly defer: (callback: () => void) => void;
  /** @throws ServiceError when this server is down */
  readonly requireRunning: () => void;
}

/** Ends a wait: with an error if the server has gone down. */
type Waiter = (error?: Error) => void;

/** The calls that wait for a change of files or keys. While there are none, changes cost nothing extra. */
export class ChangeWaiters {
  private readonly byPrefix = {
    files: new Map<string, Set<Waiter>>(),
    keys: new Map<string, Set<Waiter>>(),
  };
  private readonly byName = {
    files: new Map<string, Set<Waiter>>(),
    keys: new Map<string, Set<Waiter>>(),
  };
  private readonly changeCounts = { files: 0, keys: 0 };
  private readonly all = new Set<Waiter>();
  /** The groups to wake, each with the last revision that cannot have changed its names. */
  private readonly due = new Map<Set<Waiter>, number>();

  constructor(private readonly parts: WaiterParts) {}

  /** The number of waiting calls. */
  get size(): number {
    return this.all.size;
  }

  /**
   * Resolves when a name with this prefix may have changed, or after `timeoutMs`. The caller must check which.
   * The result is a revision up to which no such name has changed during the wait, or 0 if that is not known.
   * @param isExact waits only for the name `prefix` itself
   * @throws ServiceError at once if too many calls wait; as a rejection when this server goes down
   */
  wait(of: NameSpace, prefix: string, timeoutMs: number, isExact = false): PendingCall<number> {
    const { changes, clock, requireRunning } = this.parts;
    requireRunning();
    if (this.size >= WAITING_MAX)
      throw new ServiceError(
        'overloaded',
        `${WAITING_MAX} clients wait for a change already; try again later`,
      );
    const prefixes = (isExact ? this.byName : this.byPrefix)[of];
    const group = prefixes.get(prefix) ?? new Set();
    prefixes.set(prefix, group);
    changes[of].onChange ??= (name) => this.changed(of, name);
    let cancel = (): void => undefined;
    const promise = new Promise<number>((resolve, reject) => {
      const waiter: Waiter = (error) => {
        cancel();
        if (error === undefined) resolve(this.due.get(group) ?? changes[of].revision ?? 0);
        else reject(error);
      };
      const cancelTimer = clock.schedule(timeoutMs, () => waiter());
      cancel = () => {
        cancelTimer();
        this.all.delete(waiter);
        group.delete(waiter);
        if (group.size === 0 && prefixes.get(prefix) === group) prefixes.delete(prefix);
        if (this.byPrefix[of].size + this.byName[of].size === 0) changes[of].onChange = undefined;
      };
      this.all.add(waiter);
      group.add(waiter);
    });
    return { promise, cancel };
  }

  /** Call on every lifecycle change. Fails all waiting calls if this server is down. */
  reconsider(): void {
    try {
      this.parts.requireRunning();
    } catch (error) {
      for (const waiter of [...this.all]) waiter(errorOf(error));
    }
  }

  /** Ends all waits, although nothing has changed. */
  wakeAll(): void {
    for (const waiter of [...this.all]) waiter();
  }

  private changed(of: NameSpace, name: string | undefined): void {
    this.changeCounts[of] = (this.changeCounts[of] + 1) % UNRELATED_CHANGES_MAX;
    const wakesAll = name === undefined || this.changeCounts[of] === 0;
    const before = name === undefined ? 0 : (this.parts.changes[of].revision ?? 1) - 1;
    for (const prefix of this.byPrefix[of].keys())
      if (wakesAll || name.startsWith(prefix)) this.makeDue(this.byPrefix[of], prefix, before);
    for (const each of wakesAll ? this.byName[of].keys() : [name])
      this.makeDue(this.byName[of], each, before);
  }

  private makeDue(groups: Map<string, Set<Waiter>>, name: string, unchangedUntil: number): void {
    const group = groups.get(name);
    groups.delete(name);
    if (group !== undefined && this.due.set(group, unchangedUntil).size === 1)
      this.parts.defer(() => this.wakeDue());
  }

  private wakeDue(): void {
    for (const group of this.due.keys()) for (const waiter of [...group]) waiter();
    this.due.clear();
  }
}
