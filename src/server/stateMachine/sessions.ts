import { isRequestResult, SINGLE, type RequestResult, type RequestId } from '../../protocol/command.js';
import { CopyOnWriteMap, type FrozenView } from './copyOnWriteMap.js';
import { isChecksumPrint } from './entry/fingerprint.js';
import { SnapshotError, chained, recordsFrom, type PartLoader, type StatePart } from './statePart.js';

/**
 * How many sessions, and how many single requests, are remembered: the most recently used in log order. Must be the
 * same on every server.
 */
export const SESSIONS_MAX = 50_000;

/** The last request of a session, or a single request (one with a unique name and no session), and its result. */
interface LastRequest {
  /** 0 for a session without a request so far, and for a single request. */
  readonly sequence: number;
  readonly result: RequestResult;
  /**
   * The fingerprint of the command, so that a request id that comes with a different command is not mistaken for a
   * retry.
   */
  readonly print: number;
  /** The index of the entry that used it last, which is unique. */
  readonly usedAt: number;
}

type RecordFields = readonly [string, number, RequestResult, number, number];

/** A record of a snapshot: a session (`s`) or a single request (`n`), by its id or name. */
export type SessionRecord = { readonly s: RecordFields } | { readonly n: RecordFields };

/** One request at one log index. */
interface NumberedRequest {
  readonly request: RequestId;
  /** The fingerprint of the command in the log: see `fingerprint`. */
  readonly print: number;
  /** Computes the fingerprint of the other kind, which is the kind of `known`. */
  readonly printLike?: ((known: number) => number) | undefined;
  /** Index of the entry. */
  readonly index: number;
}

/**
 * Deduplicates retries (Raft paper, section 8; dissertation, section 6.3). Stores the last request of each session with
 * its result, and answers a retry without executing it again.
 *
 * A session is opened either by its own entry, whose index begins the session id, or by its first request. The latter
 * is for clients that choose their own name, and for servers that number their clients' writes. A session expires once
 * {@link SESSIONS_MAX} others have been used after it; log order decides this, so all servers agree. Any other request
 * of an unknown session is rejected, whatever its sequence number, because it could be a retry.
 *
 * Single requests are stored separately, so they never evict a session. An evicted single request cannot be
 * distinguished from a new one, and neither can the first request of an expired session whose client chose its name.
 */
export class Sessions implements StatePart<SessionRecord> {
  private opened: RecentlyUsed<LastRequest>;
  private singles: RecentlyUsed<LastRequest>;

  constructor(private readonly sessionsMax: number = SESSIONS_MAX) {
    this.opened = new RecentlyUsed(sessionsMax);
    this.singles = new RecentlyUsed(sessionsMax);
  }

  get size(): number {
    return this.opened.size + this.singles.size;
  }

  /** Opens a session for the entry at this index, and returns its id. */
  open(index: number, salt = ''): string {
    const sessionId = `${index}${salt}`;
    this.opened.use(sessionId, { sequence: 0, result: 'none', print: 0, usedAt: index });
    return sessionId;
  }

  /** The fingerprint of the first attempt, if this request id has been used. */
  findPrint({ clientId, sequence }: RequestId): number | undefined {
    const known = (sequence === SINGLE ? this.singles : this.opened).get(clientId);
    return known?.sequence === sequence ? known.print : undefined;
  }

  /** Executes `run` and returns its result, or returns the stored result if the request is a retry. */
  once(
    { request, print: sentPrint, printLike, index }: NumberedRequest,
    run: () => RequestResult,
  ): RequestResult {
    const { clientId, sequence } = request;
    const isSingle = sequence === SINGLE;
    const table = isSingle ? this.singles : this.opened;
    const known = table.get(clientId);
    if (known === undefined && !isSingle && !this.mayOpen(request, index)) return 'sessionExpired';
    if (known !== undefined && sequence < known.sequence) return 'stale';
    const isRetry = known?.sequence === sequence;
    const isOtherKind = isRetry && isChecksumPrint(known.print) !== isChecksumPrint(sentPrint);
    const print = isOtherKind ? (printLike?.(known.print) ?? sentPrint) : sentPrint;
    if (isRetry && known.print !== print) return 'reused';
    const result = isRetry ? known.result : run();
    table.use(clientId, { sequence, result, print, usedAt: index });
    return result;
  }

  /**
   * Whether this request may open its unknown session. A numeric `opens` is an index that precedes all entries of the
   * session. The session cannot have expired within `sessionsMax` entries of it, so the request is not a retry.
   */
  private mayOpen({ opens }: RequestId, index: number): boolean {
    if (typeof opens !== 'number') return opens === true;
    return index > opens && index - opens <= this.sessionsMax;
  }

  records(): Iterator<unknown> {
    const fieldsOf = (name: string, { sequence, result, print, usedAt }: LastRequest): RecordFields => [
      name,
      sequence,
      result,
      print,
      usedAt,
    ];
    return chained([
      recordsFrom(this.opened.freeze(), (id, session): SessionRecord[] => [{ s: fieldsOf(id, session) }]),
      recordsFrom(this.singles.freeze(), (name, single): SessionRecord[] => [{ n: fieldsOf(name, single) }]),
    ]);
  }

  load(): PartLoader<SessionRecord> {
    const opened = new Map<string, LastRequest>();
    const singles = new Map<string, LastRequest>();
    return {
      add: (record) => {
        const [table, fields] = 's' in record ? [opened, record.s] : [singles, record.n];
        const [name, remembered] = rememberedIn(fields);
        if (table.has(name)) throw new SnapshotError('a session is in the snapshot twice');
        table.set(name, remembered);
      },
      install: () => {
        this.opened = inOrder(opened, this.sessionsMax);
        this.singles = inOrder(singles, this.sessionsMax);
      },
    };
  }
}

/** Restores the LRU order. Records come in no particular order, but all servers must evict in the same order. */
function inOrder(
  remembered: ReadonlyMap<string, LastRequest>,
  sessionsMax: number,
): RecentlyUsed<LastRequest> {
  const table = new RecentlyUsed<LastRequest>(sessionsMax);
  for (const [name, each] of [...remembered].sort(([, a], [, b]) => a.usedAt - b.usedAt))
    table.use(name, each);
  return table;
}

function rememberedIn(fields: unknown): [string, LastRequest] {
  const [name, sequence, result, print, usedAt] = Array.isArray(fields) ? (fields as readonly unknown[]) : [];
  const isComplete =
    typeof name === 'string' &&
    isRequestResult(result) &&
    [sequence, print, usedAt].every(Number.isSafeInteger);
  if (!isComplete) throw new SnapshotError('a record of the snapshot is not a valid session');
  return [name, { sequence: sequence as number, result, print: print as number, usedAt: usedAt as number }];
}

/** A node of a circular doubly linked list, initially linked to itself. */
class Place {
  older: Place = this;
  newer: Place = this;

  constructor(readonly key: string) {}

  /** Unlinks this node. An evicted node must not refer to others, or V8 collects them much later. */
  leave(): void {
    this.older.newer = this.newer;
    this.newer.older = this.older;
    this.older = this.newer = this;
  }

  /** Inserts this node before `next`. */
  enterBefore(next: Place): void {
    this.newer = next;
    this.older = next.older;
    next.older.newer = this;
    next.older = this;
  }
}

/**
 * An LRU map. The order is kept in a separate linked list. Using the order of a `Map` would require deleting and
 * reinserting a key on each use, and V8 would retain the outgrown hash tables with all their contents.
 */
export class RecentlyUsed<Value> {
  private readonly entries = new CopyOnWriteMap<Value>();
  private readonly places = new Map<string, Place>();
  /** The sentinel between the newest and the oldest. */
  private readonly end = new Place('');

  constructor(private readonly max: number) {}

  get size(): number {
    return this.entries.size;
  }

  get(key: string): Value | undefined {
    return this.entries.get(key);
  }

  /** Sets the value of the key, and marks the key as most recently used. */
  use(key: string, value: Value): void {
    this.entries.set(key, value);
    const known = this.places.get(key);
    const place = known ?? new Place(key);
    if (known === undefined) this.places.set(key, place);
    else place.leave();
    place.enterBefore(this.end);
    if (this.entries.size > this.max) this.forget(this.end.newer);
  }

  freeze(): FrozenView<Value> {
    return this.entries.freeze();
  }

  private forget(place: Place): void {
    place.leave();
    this.places.delete(place.key);
    this.entries.delete(place.key);
  }
}
