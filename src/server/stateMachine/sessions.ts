import { isChangeResult, SINGLE, type ChangeResult, type RequestId } from '../../protocol/command.js';
import { CopyOnWriteMap, type FrozenView } from './copyOnWriteMap.js';
import { SnapshotError, chained, recordsFrom, type PartLoader, type StatePart } from './stateMachine.js';

/**
 * Sessions, and single requests, that are remembered: those that are the last ones in the log. The same number on every
 * server.
 */
export const SESSIONS_MAX = 50_000;

/** The last request of a session, or a request with a name of its own, and its result. */
interface LastRequest {
  /** 0 for a session without a request so far, and for a request with a name of its own. */
  readonly sequence: number;
  readonly result: ChangeResult;
  /**
   * The fingerprint of the command, so that a request id that comes with a different command is not mistaken for a
   * retry.
   */
  readonly print: number;
  /** Index of the entry that used it last; no two have the same. */
  readonly usedAt: number;
}

type RecordFields = readonly [string, number, ChangeResult, number, number];

/** A record of a snapshot: a session (`s`) or a single request (`n`), by its id or name. */
export type SessionRecord = { readonly s: RecordFields } | { readonly n: RecordFields };

/** One request at one place of the log. */
interface NumberedRequest {
  readonly request: RequestId;
  /** The fingerprint of the command in the log: see `fingerprint`. */
  readonly print: number;
  /** Index of the entry. */
  readonly index: number;
}

/**
 * The last request of each session and its result, which make retries harmless (section 8; dissertation section 6.3): a
 * remembered request is answered without executing it again. A session is opened by an entry of its own, whose index
 * begins its id, or by its first request: that of a client that has named itself, or of a server that numbers the writes
 * of its clients. A session is forgotten once {@link SESSIONS_MAX} others have been used after it; the order of the log
 * decides this, so all servers agree. Other requests of an unknown session are refused, whatever their number: each could
 * be a retry of one that was done. Requests with a name of their own are kept apart: however many there are, no session is
 * forgotten for them. A forgotten one of these cannot be distinguished from a new one, and neither can the first request
 * of a forgotten client that has named itself.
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

  /** The result of the request: of `run`, or remembered from when it first came. */
  once({ request, print, index }: NumberedRequest, run: () => ChangeResult): ChangeResult {
    const { clientId, sequence } = request;
    const isSingle = sequence === SINGLE;
    const table = isSingle ? this.singles : this.opened;
    const known = table.get(clientId);
    if (known === undefined && !isSingle && !this.mayOpen(request, index)) return 'sessionExpired';
    if (known !== undefined && sequence < known.sequence) return 'stale';
    const isRetry = known?.sequence === sequence;
    if (isRetry && known.print !== print) return 'reused';
    const result = isRetry ? known.result : run();
    table.use(clientId, { sequence, result, print, usedAt: index });
    return result;
  }

  /**
   * Whether the first request of an unknown session opens it. Where its server says from which index on there can be
   * entries of this session, none of them can be forgotten before as many entries have come as sessions are remembered.
   */
  private mayOpen({ opens }: RequestId, index: number): boolean {
    if (typeof opens !== 'number') return opens === true;
    return index > opens && index - opens <= this.sessionsMax;
  }

  records(): Iterator<unknown> {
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

function fieldsOf(name: string, { sequence, result, print, usedAt }: LastRequest): RecordFields {
  return [name, sequence, result, print, usedAt];
}

/** Records come in no particular order; the order in which they are forgotten must be the same on all servers. */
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
    isChangeResult(result) &&
    [sequence, print, usedAt].every(Number.isSafeInteger);
  if (!isComplete) throw new SnapshotError('a record of the snapshot is no session');
  return [name, { sequence: sequence as number, result, print: print as number, usedAt: usedAt as number }];
}

/** A key in a ring; alone at first. */
class Place {
  older: Place = this;
  newer: Place = this;

  constructor(readonly key: string) {}

  /** Leaves the others; what is forgotten must not refer to them, or the engine collects them much later. */
  leave(): void {
    this.older.newer = this.newer;
    this.newer.older = this.older;
    this.older = this.newer = this;
  }

  /** Takes the place between `next` and the one before it. */
  enterBefore(next: Place): void {
    this.newer = next;
    this.older = next.older;
    next.older.newer = this;
    next.older = this;
  }
}

/**
 * A map of the most recently used keys; the least recently used one is forgotten first.
 *
 * The order is a ring of its own. In the order of a `Map`, a key would have to be deleted and set again with each use,
 * and the engine would keep the tables that the map outgrows by that, with all that was in them.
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

  /** Sets the value of the key, which is the one used last from now on. */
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
