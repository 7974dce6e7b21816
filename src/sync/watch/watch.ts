import { setTimeout as sleep } from 'node:timers/promises';
import { Client } from '../../client/api/connect.js';
import type { Connection } from '../../client/cluster/connection.js';
import { isServerErrorStatus } from '../../client/cluster/failures.js';
import { HttpError } from '../../wire/http/client.js';
import { membersOf, questionTo } from '../../wire/http/idleTimeoutRequest.js';
import type { HttpResponse } from '../../wire/http/message.js';
import type { MapCache } from '../remote/mapCache.js';

/** When a watched folder is synced again; times in milliseconds. */
export interface WatchTimes {
  /** The folder must have been quiet for this long after a change: programs write a file in several steps. */
  readonly quietMs: number;
  /** A folder that is never quiet is synced anyway this long after a change. */
  readonly quietMaxMs: number;
}

export const WATCH_TIMES: WatchTimes = { quietMs: 2_000, quietMaxMs: 30_000 };

/** The functions of the host that a schedule needs. */
interface WatchClock {
  nowMs(): number;
  /** Calls back once; the returned function cancels it. */
  after(delayMs: number, run: () => void): () => void;
}

/** Decides when a folder is synced again. Events during a sync count towards the next one. */
export class SyncSchedule {
  /** When the folder was first changed since the last sync began. */
  private changedMs: number | undefined;
  private dueMs = Infinity;
  private answer: ((isTime: boolean) => void) | undefined;
  private cancel = (): void => undefined;
  private isStopped = false;

  constructor(
    private readonly times: WatchTimes,
    private readonly clock: WatchClock,
  ) {}

  changedHere(): void {
    const nowMs = this.clock.nowMs();
    this.changedMs ??= nowMs;
    this.dueMs = Math.min(nowMs + this.times.quietMs, this.changedMs + this.times.quietMaxMs);
    this.arm();
  }

  changedThere(): void {
    this.dueMs = this.clock.nowMs();
    this.arm();
  }

  /** Resolves to true when it is time for a sync, and to false once the schedule has been stopped. */
  next(): Promise<boolean> {
    if (this.isStopped) return Promise.resolve(false);
    return new Promise((resolve) => {
      this.answer = resolve;
      this.arm();
    });
  }

  stop(): void {
    this.isStopped = true;
    this.end(false);
  }

  private arm(): void {
    if (this.answer === undefined || this.dueMs === Infinity) return;
    this.cancel();
    const delayMs = Math.max(0, this.dueMs - this.clock.nowMs());
    this.cancel = this.clock.after(delayMs, () => this.end(true));
  }

  private end(isTime: boolean): void {
    const { answer } = this;
    this.cancel();
    this.answer = undefined;
    this.changedMs = undefined;
    this.dueMs = Infinity;
    answer?.(isTime);
  }
}

/** The polling interval for servers and file systems that do not report changes. */
export const POLL_MS = 30_000;

/** A server holds a long poll for 30 s. If a poll stays unanswered for this long, the client tries the next server. */
const QUESTION_MS = 40_000;
/** The pause between two polls that are answered immediately. */
const PAUSE_MS = 1_000;

/** How long a server holds a long poll of the change feed. */
const FEED_WAIT_MS = 30_000;

/**
 * Calls back after each change in the store, until the signal is aborted. Any server reports changes. The watch follows
 * the change feed from where a sync has last read it, and polls `/changes` while no sync has left a usable cursor.
 */
export async function watchStore(
  connection: Connection,
  onChanged: () => void,
  signal: AbortSignal,
  cache?: Pick<MapCache, 'prefix' | 'lastRead'>,
): Promise<void> {
  const isOver = (): boolean => signal.aborted;
  const rotation = connection.rotation();
  let since = 0;
  let followed: string | undefined;
  while (!isOver()) {
    if (cache?.lastRead !== undefined && cache.lastRead !== followed) {
      followed = cache.lastRead;
      await followFeed(connection, { prefix: cache.prefix, cursor: followed }, onChanged, signal);
      // A refusal may hide changes, and only a sync can get a new cursor.
      if (isOver()) return;
      onChanged();
    }
    const server = rotation.preferred;
    if (server === undefined) return;
    const question = questionTo(server, `/changes?since=${since}`);
    const news = readNews(await connection.pool.request(question, { silenceMs: QUESTION_MS, signal }));
    if (isOver()) return;
    if (typeof news === 'object') {
      since = news.index;
      if (!news.changed) continue;
      onChanged();
      await sleep(PAUSE_MS, undefined, { signal }).catch(() => undefined);
      continue;
    }
    rotation.skip();
    // A token that is limited to a prefix may not poll `/changes`, so the pause ends as soon as there is a cursor.
    for (let leftMs = news === 'silent' ? PAUSE_MS : POLL_MS; leftMs > 0; leftMs -= PAUSE_MS) {
      await sleep(PAUSE_MS, undefined, { signal }).catch(() => undefined);
      if (cache?.lastRead !== followed) break;
    }
    if (news === 'unknown') onChanged();
  }
}

/** Calls back after each page with changes. Returns when the signal is aborted, or the servers refuse the call. */
async function followFeed(
  connection: Connection,
  { prefix, cursor }: { readonly prefix: string; readonly cursor: string },
  onChanged: () => void,
  signal: AbortSignal,
): Promise<void> {
  const client = new Client(connection);
  const limits = { deadlineMs: Number.POSITIVE_INFINITY, signal };
  // The sync may have read changes after it had made its last plan.
  onChanged();
  try {
    for (;;) {
      const page = await client.records.getChanges(
        { of: 'files', prefix, cursor, waitMs: FEED_WAIT_MS },
        limits,
      );
      ({ cursor } = page);
      if (page.records.length === 0) continue;
      onChanged();
      if (!page.more) await sleep(PAUSE_MS, undefined, { signal });
    }
  } catch {
    // The next sync meets the same error, and reports it.
  }
}

/** `silent`: the server does not answer, or cannot right now; `unknown`: it does not support or permit this request. */
function readNews(
  answer: HttpResponse | HttpError,
): { readonly index: number; readonly changed: boolean } | 'silent' | 'unknown' {
  if (answer instanceof HttpError || (isServerErrorStatus(answer.status) && answer.status !== 501))
    return 'silent';
  const { index, changed } = membersOf(answer);
  return typeof index === 'number' && typeof changed === 'boolean' ? { index, changed } : 'unknown';
}
