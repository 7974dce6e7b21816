import { statfs } from 'node:fs/promises';
import { basename, relative, resolve, sep } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { watch } from 'chokidar';
import { credentialsOf } from '../client/credentials.js';
import { MetadataClient, type ServerInfo } from '../client/index.js';
import { MemberTracker } from '../client/memberTracker.js';
import { HttpClient, HttpError } from '../wire/http/client.js';
import { membersOf, questionTo, requestWithIdleTimeout } from '../wire/http/idleTimeoutRequest.js';
import { messageOf } from '../util/errors.js';
import type { MapCache } from './mapCache.js';
import { INDEX_FILE, isTemporary, OWN_FOLDER } from './names.js';

/** When a watched folder is synced again; times in milliseconds. */
export interface WatchTimes {
  /** The folder must have been quiet for this long after a change: programs write a file in several steps. */
  readonly quietMs: number;
  /** A folder that is never quiet is synced anyway this long after a change. */
  readonly quietMaxMs: number;
  /** The interval between syncs when there are no events: systems can lose them. */
  readonly rescanMs: number;
}

export const WATCH_TIMES: WatchTimes = { quietMs: 2_000, quietMaxMs: 30_000, rescanMs: 3_600_000 };

/** The functions of the host that a schedule needs. */
interface WatchClock {
  nowMs(): number;
  /** Calls back once; the returned function cancels it. */
  after(delayMs: number, run: () => void): () => void;
}

/**
 * Decides when a folder is synced again. Events only signal that it is time to look; a sync finds out by itself what
 * has changed. Events during a sync count towards the next one.
 */
export class SyncSchedule {
  /** When the folder was first changed since the last sync began. */
  private changedMs: number | undefined;
  private dueMs = Infinity;
  private rescanMs = Infinity;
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
    this.rescanMs = this.clock.nowMs() + this.times.rescanMs;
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
    if (this.answer === undefined) return;
    this.cancel();
    const delayMs = Math.max(0, Math.min(this.dueMs, this.rescanMs) - this.clock.nowMs());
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
const POLL_MS = 30_000;

/** File systems on which other machines make changes without any event here, by their type in Linux's statfs(2). */
const SHARED_FILE_SYSTEMS: ReadonlyMap<number, string> = new Map([
  [0x6969, 'NFS'],
  [0x517b, 'SMB'],
  [0xfe534d42, 'SMB'],
  [0xff534d42, 'SMB'],
  [0x65735546, 'FUSE'],
  [0x01021997, '9P'],
  [0x786f4256, 'a shared folder of VirtualBox'],
  [0x00c36400, 'CephFS'],
  [0x5346414f, 'AFS'],
  [0x6b414653, 'AFS'],
  [0x0bd00bd0, 'Lustre'],
  [0x47504653, 'GPFS'],
  [0x01161970, 'GFS2'],
  [0x7461636f, 'OCFS2'],
]);

/** The functions of the host that a watch needs. */
interface WatchHost {
  fileSystemOf(path: string): Promise<{ readonly type: number }>;
  readonly pollMs: number;
}

/**
 * Calls back after each change in a folder, except for the client's own files in it. Where events cannot be relied on,
 * it also calls back at short intervals.
 *
 * @param isDeep include all subfolders
 * @param onPolling called once, with a message for the user, when polling begins
 * @returns a function that ends the watch
 */
export function watchFolder(
  folder: string,
  isDeep: boolean,
  onChanged: () => void,
  onPolling: (note: { readonly message: string }) => void,
  host: WatchHost = { fileSystemOf: statfs, pollMs: POLL_MS },
): () => Promise<void> {
  const own = new Set([OWN_FOLDER, INDEX_FILE]);
  const isOwn = (path: string): boolean =>
    own.has(relative(folder, path).split(sep, 1)[0] ?? '') || isTemporary(basename(path));
  const watcher = watch(folder, {
    ignoreInitial: true,
    followSymlinks: false,
    // The sync itself reports what it cannot read.
    ignorePermissionErrors: true,
    ignored: isOwn,
    ...(isDeep ? {} : { depth: 0 }),
  });
  let polling: NodeJS.Timeout | undefined;
  const poll = (why: string): void => {
    if (polling !== undefined || watcher.closed) return;
    polling = setInterval(onChanged, host.pollMs);
    onPolling({ message: `the folder is scanned every ${host.pollMs / 1_000} s: ${why}` });
  };
  const inspect = async (paths: readonly string[]): Promise<void> => {
    for (const path of paths) {
      if (polling !== undefined || watcher.closed) return;
      const found = await host.fileSystemOf(path).catch(() => undefined);
      // On 32-bit systems the larger numbers are negative.
      const name = found && SHARED_FILE_SYSTEMS.get(found.type >>> 0);
      if (name !== undefined) poll(`${path} is on ${name}, where changes by other machines cause no events`);
    }
  };
  watcher.on('all', onChanged);
  // The library drops the event of an edit that restores the modification time.
  watcher.on('raw', (_event, path: string | null, details) => {
    const { watchedPath = folder } = details as { readonly watchedPath?: string };
    if (!isOwn(resolve(watchedPath, path ?? ''))) onChanged();
  });
  watcher.on('error', (error) => poll(`it cannot be watched: ${messageOf(error)}`));
  void inspect([folder]);
  if (isDeep) {
    // Any subfolder may be a mount. The watcher also lists the parent of the folder.
    const isInside = (path: string): boolean => relative(folder, path).split(sep, 1)[0] !== '..';
    watcher.on('ready', () => void inspect(Object.keys(watcher.getWatched()).filter(isInside)));
    watcher.on('addDir', (path) => void inspect([path]));
  }
  return () => {
    clearInterval(polling);
    return watcher.close();
  };
}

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
  given: readonly ServerInfo[],
  onChanged: () => void,
  signal: AbortSignal,
  cache?: Pick<MapCache, 'prefix' | 'lastRead'>,
): Promise<void> {
  const isOver = (): boolean => signal.aborted;
  if (isOver()) return;
  const credentials = credentialsOf();
  const members = MemberTracker.of(given, credentials);
  const { servers, onResponse } = members;
  const client = new HttpClient({ credentials, onResponse });
  const close = (): void => {
    client.close();
    members.close();
  };
  signal.addEventListener('abort', close, { once: true });
  let since = 0;
  let followed: string | undefined;
  for (let at = 0; !isOver();) {
    if (cache?.lastRead !== undefined && cache.lastRead !== followed) {
      followed = cache.lastRead;
      await followFeed(servers, { prefix: cache.prefix, cursor: followed }, onChanged, signal);
      // A refusal may hide changes, and only a sync can get a new cursor.
      if (isOver()) return;
      onChanged();
    }
    const server = servers[at % servers.length];
    if (server === undefined) return;
    const news = await askForChanges(client, server, since);
    if (isOver()) return;
    if (typeof news === 'object') {
      since = news.index;
      if (!news.changed) continue;
      onChanged();
      await sleep(PAUSE_MS, undefined, { signal }).catch(() => undefined);
      continue;
    }
    at += 1;
    members.suspect();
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
  servers: readonly ServerInfo[],
  { prefix, cursor }: { readonly prefix: string; readonly cursor: string },
  onChanged: () => void,
  signal: AbortSignal,
): Promise<void> {
  const client = new MetadataClient({ servers, deadlineMs: Number.POSITIVE_INFINITY });
  // The sync may have read changes after it had made its last plan.
  onChanged();
  try {
    for (;;) {
      const page = await client.getChanges({ of: 'files', prefix, cursor, waitMs: FEED_WAIT_MS }, { signal });
      ({ cursor } = page);
      if (page.records.length === 0) continue;
      onChanged();
      if (!page.more) await sleep(PAUSE_MS, undefined, { signal });
    }
  } catch {
    // The next sync meets the same error, and reports it.
  } finally {
    client.close();
  }
}

/** `silent`: the server does not answer, or cannot right now; `unknown`: it does not support or permit this request. */
async function askForChanges(
  client: HttpClient,
  server: ServerInfo,
  since: number,
): Promise<{ readonly index: number; readonly changed: boolean } | 'silent' | 'unknown'> {
  const question = questionTo(server, `/changes?since=${since}`);
  const answer = await requestWithIdleTimeout(client, question, { silenceMs: QUESTION_MS });
  if (answer instanceof HttpError || (answer.status >= 500 && answer.status !== 501)) return 'silent';
  const { index, changed } = membersOf(answer);
  return typeof index === 'number' && typeof changed === 'boolean' ? { index, changed } : 'unknown';
}
