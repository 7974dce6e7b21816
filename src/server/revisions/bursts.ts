// Summarizes changes as bursts, so that a user who knows neither a name nor a revision can find a mistake.
import { type Activity, type Burst, type BurstKind, PAUSE_MS } from '../../protocol/activity.js';
import { SiblingCheck } from '../../protocol/prefixes.js';
import { type Attribution, type AuthorFilter, matcherOf } from '../../protocol/authors.js';
import type { Moment } from '../../protocol/history.js';
import type { NamedChange, NameSpace } from '../../protocol/records.js';
import { isAttributesEntry, folderOf } from '../../protocol/treeNames.js';
import type { Life } from '../stateMachine/change.js';
import type { SharedAuthor } from '../stateMachine/historyAuthors.js';

/** A name changes frequently if it has this many further changes within the time. A longer pause ends such a burst. */
const FREQUENT = { changes: 4, withinMs: 60_000 };
const NAMES_SHOWN = 5;
/** Bounds the memory for noticing that a name changes twice in one burst. */
const NAMES_MAX = 100_000;

export interface ActivityQuery extends AuthorFilter {
  readonly of: NameSpace;
  readonly prefix: string;
  /** Only the bursts that end after this moment. */
  readonly since: Moment | undefined;
  readonly limit: number;
  /** Replaces the filter. */
  readonly matches?: (change: Attribution) => boolean;
}

/** A change, with the adjacent changes of the same name. */
export interface LinkedChange extends NamedChange {
  readonly by?: Pick<SharedAuthor, 'text' | 'attribution'> | undefined;
  earlier?: LinkedChange | undefined;
  readonly later?: LinkedChange | undefined;
}

/**
 * Takes changes from the newest backwards. A burst that has been begun is followed to its first change even beyond `since`
 * and `limit`, because a revert to the middle of a burst would leave a part of the damage.
 */
export class BurstFinder {
  private readonly bursts: OpenBurst[] = [];
  /** By kind and author. */
  private readonly open = new Map<string, OpenBurst>();
  private readonly matches;
  private readonly siblings;
  private readonly nowMs = Date.now();
  private more = false;
  private lastMs = Number.NaN;

  /**
   * @param dateOf undefined for a change that has no timestamp yet
   * @param prefixes the parts of the query's prefix that the caller may read
   */
  constructor(
    private readonly query: ActivityQuery,
    private readonly dateOf: (revision: number) => number | undefined,
    private readonly prefixes: readonly string[] = [query.prefix],
  ) {
    this.matches = query.matches ?? matcherOf(query);
    this.siblings = new SiblingCheck(query.prefix);
  }

  get warning(): string | undefined {
    return this.siblings.warning;
  }

  /**
   * @param isRecent whether the change is after `since`
   * @returns false if neither this change nor an earlier one is needed
   */
  add(change: LinkedChange, isRecent: boolean, lives: () => readonly [before: Life, after: Life]): boolean {
    const { open, bursts } = this;
    const { name, revision, by } = change;
    const dateMs = this.dateOf(revision);
    const atMs = dateMs ?? this.nowMs;
    if (atMs !== this.lastMs) for (const [key, burst] of open) if (burst.beginsAfter(atMs)) open.delete(key);
    this.lastMs = atMs;
    if (open.size === 0 && (this.more || !isRecent)) return false;
    if (!this.prefixes.some((each) => name.startsWith(each)) || !this.matches(by?.attribution ?? {}))
      return true;
    this.siblings.add(name);
    const kind = this.kindOf(change, ...lives());
    const key = kind + (by?.text ?? '');
    if (open.get(key)?.extend(change, dateMs) === true) return true;
    open.delete(key);
    if (!isRecent) return true;
    this.more ||= bursts.length === this.query.limit;
    if (this.more) return true;
    const burst = new OpenBurst(kind, change, dateMs, this.nowMs);
    bursts.push(burst);
    open.set(key, burst);
    return true;
  }

  /** Called where changes are missing, because a burst must not span them. */
  endBursts(): void {
    this.open.clear();
  }

  /** @param oldest the oldest revision that can be read */
  result(oldest: number): Pick<Activity, 'bursts' | 'more'> {
    const bursts = this.bursts.map((burst) => burst.summary(oldest));
    return { bursts: bursts.sort((a, b) => b.before - a.before), more: this.more };
  }

  private kindOf(change: LinkedChange, before: Life, after: Life): BurstKind {
    if (this.query.of === 'files' && isAttributesEntry(change.name))
      return this.isFrequent(change) ? 'frequent' : 'attributes';
    const lives = [before, after];
    if (lives.includes('expiring') && !lives.includes('permanent')) return 'expiring';
    // A name that is still missing is what a user looks for, however often it has changed before.
    if (after === 'deleted' && change.later === undefined) return 'deleted';
    if (this.isFrequent(change)) return 'frequent';
    if (after === 'deleted') return 'deleted';
    return before === 'deleted' ? 'created' : 'overwritten';
  }

  private isFrequent(change: LinkedChange): boolean {
    const timeOf = (revision: number): number => this.dateOf(revision) ?? this.nowMs;
    const atMs = timeOf(change.revision);
    let count = 0;
    for (const side of ['earlier', 'later'] as const)
      for (let each = change[side]; each !== undefined && count < FREQUENT.changes; each = each[side]) {
        if (Math.abs(timeOf(each.revision) - atMs) > FREQUENT.withinMs) break;
        count += 1;
      }
    return count === FREQUENT.changes;
  }
}

/** A burst that grows towards the past. */
class OpenBurst {
  private readonly isRoutine: boolean;
  private readonly names: Set<string>;
  private readonly last: number;
  private first: number;
  private firstMs: number | undefined;
  private folder: string;
  private changes = 1;
  private replaced: number;
  private readonly attribution: Attribution | undefined;

  constructor(
    private readonly kind: BurstKind,
    { name, revision, earlier, by }: LinkedChange,
    private readonly lastMs: number | undefined,
    private readonly nowMs: number,
  ) {
    this.isRoutine = kind === 'frequent' || kind === 'expiring';
    this.names = new Set([name]);
    this.first = this.last = revision;
    this.firstMs = lastMs;
    this.folder = folderOf(name);
    this.replaced = earlier?.revision ?? 0;
    this.attribution = by?.attribution;
  }

  beginsAfter(atMs: number): boolean {
    return Math.abs((this.firstMs ?? this.nowMs) - atMs) > (this.isRoutine ? FREQUENT.withinMs : PAUSE_MS);
  }

  /** False for a second change of a name, because the version in between may be the last good one. */
  extend({ name, revision, earlier }: LinkedChange, atMs: number | undefined): boolean {
    if (!this.isRoutine && this.names.has(name)) return false;
    if (this.names.size < (this.isRoutine ? NAMES_SHOWN : NAMES_MAX)) this.names.add(name);
    while (!name.startsWith(this.folder)) this.folder = folderOf(this.folder.slice(0, -1));
    this.first = revision;
    this.firstMs = atMs;
    this.changes += 1;
    this.replaced = Math.max(this.replaced, earlier?.revision ?? 0);
    return true;
  }

  summary(oldest: number): Burst {
    const { kind, first, last, firstMs, lastMs, changes, folder, attribution, replaced } = this;
    return {
      kind,
      before: first - 1,
      revision: last,
      ...(firstMs !== undefined && { first_time: new Date(firstMs).toISOString() }),
      ...(lastMs !== undefined && { last_time: new Date(lastMs).toISOString() }),
      changes,
      folder,
      names: [...this.names].slice(-NAMES_SHOWN).reverse(),
      ...(attribution !== undefined && { ...attribution, replaced: replaced < oldest ? 0 : replaced }),
    };
  }
}
