import { setMaxListeners } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { Client } from '../../client/api/connect.js';
import { HttpBlocks, type StoredBlocks } from '../../client/cluster/httpBlocks.js';
import { hashListOf } from '../../protocol/hashLists.js';
import { Batches } from '../../util/batches.js';
import { codeOf } from '../../util/errors.js';
import { CLUSTER_KEY } from '../../protocol/records.js';
import { parseServerAddress, parseServerAddresses } from '../../client/cluster/addresses.js';
import type { Connection } from '../../client/cluster/connection.js';
import type { Deadline } from '../../client/cluster/deadline.js';
import { discoverServers } from '../../client/cluster/discovery.js';
import { isEpochMoved } from '../../client/cluster/errors.js';
import { ClientError, type ForgottenNames, type NamedUpdate, type ServerInfo } from '../../client/index.js';
import { onAbort, withDeadline } from '../../client/cluster/operation.js';
import { addressOf } from '../../wire/net/connections.js';
import { type BlockTransport, CourseBlocks, type Limiter } from './blockTransport.js';
import type { Content } from '../plan/plan.js';
import type { MapCache } from './mapCache.js';
import { isSame } from '../plan/plan.js';
import { type FileUpdate, type RemoteMap, type Store, type UpdateResult, remoteMapOf } from './store.js';
import { askWhyWaiting } from './waiting.js';

interface ClusterStoreOptions {
  readonly connection: Connection;
  /** Aborted when the deadline passes or the user stops waiting. */
  readonly signal: AbortSignal;
  readonly limiter: Limiter;
  /** Used while the cluster has a change feed. The map may then lack the files outside the cache's prefix. */
  readonly cache?: MapCache;
  /** Called with the reason when a call takes a long time, and with undefined when the wait is over. */
  readonly onWaiting: (reason: string | undefined) => void;
  readonly newId: () => string;
}

/** The delay after which the user is told why a call is waiting. */
const LONG_MS = 2_000;
const REPORT_EVERY_MS = 1_000;
/** The initial deadline for a server's status. It doubles while no server meets it: the link may be slow. */
const STATUS_MS = 900;
const STATUS_MAX_MS = 15_000;
const UNKNOWN_OUTCOME_ATTEMPTS_MAX = 20;

/** The limits of a call with many updates. */
const updateBatches = {
  atOnce: 2,
  itemsMax: 500,
  bytesMax: 512 * 1024,
  bytesOf: ({ hashList }: ListedUpdate) => 400 + 100 * hashList.length,
};

type ListedUpdate = NamedUpdate & { readonly hashList: readonly string[] };

/**
 * The `Store` of a real cluster. Calls are retried through elections and quorum loss until the signal is aborted. A call
 * that gets a deadline reports its progress to it, and leaves it to the caller to abort the signal.
 */
export class ClusterStore implements Store {
  /** Whether the last listing came from the change feed. */
  hasFeed = false;
  private readonly ended = new AbortController();
  private readonly stopListening: () => void;
  private readonly limits = { deadlineMs: Number.POSITIVE_INFINITY, signal: this.ended.signal };
  private readonly client: Client;
  /** The purge counter after the last listing, which is also a counter from before the next one. */
  private lastForgotten: ForgottenNames | undefined;
  private blocks: BlockTransport | undefined;
  /** Whether the servers run this implementation, which deduplicates requests by their ids. */
  private hasRequestIds: boolean | undefined;
  /** The calls in flight, oldest first. */
  private readonly calls = new Set<{ readonly startedAt: number }>();
  private reportTimer: NodeJS.Timeout | undefined;
  /** The current deadline for a server's status. */
  private statusMs = STATUS_MS;
  /** The number of block transfers in flight. On a slow link, a status request may queue behind them. */
  private transfers = 0;
  /** Whether each update was applied; undefined when it must be sent individually. */
  private readonly updates = new Batches<ListedUpdate, boolean | undefined>(updateBatches, (updates) =>
    this.updateTogether(updates),
  );

  constructor(private readonly options: ClusterStoreOptions) {
    const { connection, signal } = options;
    this.client = new Client(connection);
    setMaxListeners(0, this.ended.signal);
    this.stopListening = onAbort(signal, () => this.ended.abort(signal.reason));
  }

  /** Ends the calls of this store. The connection stays open. */
  close(): void {
    this.stopListening();
    this.ended.abort();
  }

  async readMap(): Promise<RemoteMap> {
    for (let before = this.lastForgotten ?? (await this.forgotten()); ;) {
      const map = await this.list();
      const forgotten = (this.lastForgotten = await this.forgotten());
      // If the cluster purged tombstones during the listing, it is unknown whether the listing still has those names.
      if (forgotten?.names === before?.names) return { ...map, forgotten };
      before = forgotten;
    }
  }

  /** The content of one file, whatever the prefix of the cache is. Null if there is none, or the token cannot read it. */
  async contentIfPermitted(name: string): Promise<Content | null> {
    const map = await this.listOne(name).catch(undefinedIf(hasCode('denied')));
    return map?.files.get(name)?.content ?? null;
  }

  /** Other implementations have only the whole map, and a proxy may refuse the path of the records. */
  private async listOne(name: string): Promise<RemoteMap> {
    if (!(await this.supportsRequestIds())) return this.readWhole();
    const records = await this.reportingWaits(() =>
      this.client.call('getRecords', { files: [name] }, this.limits),
    ).catch(undefinedIf(hasCode('refused')));
    if (records === undefined) return this.readWhole();
    return remoteMapOf(
      records.files.flatMap((file) =>
        'removed' in file ? [] : [[name, { version: file.version, hashList: file.hashlist }] as const],
      ),
    );
  }

  private async list(): Promise<RemoteMap> {
    const map = (await this.supportsRequestIds()) ? await this.readFeed() : undefined;
    return map ?? this.readWhole();
  }

  private async readWhole(): Promise<RemoteMap> {
    return remoteMapOf(await this.reportingWaits(() => this.client.fileMap.getFileInfoMap(this.limits)));
  }

  /** Undefined if the cluster refuses the change feed, or a proxy refuses its path. */
  private async readFeed(): Promise<RemoteMap | undefined> {
    const { cache } = this.options;
    if (cache === undefined) return undefined;
    const query = { of: 'files', prefix: cache.prefix } as const;
    const map = await cache
      .read({
        page: (cursor) =>
          this.reportingWaits(() => this.client.records.getChanges({ ...query, cursor }, this.limits)),
        whole: () => this.readWhole().catch(undefinedIf(isTooLarge)),
      })
      .catch(undefinedIf(hasCode('refused')));
    this.hasFeed = map !== undefined;
    return map;
  }

  /** The cluster's tombstone purge counter. Undefined for other implementations. */
  private async forgotten(): Promise<ForgottenNames | undefined> {
    if (!(await this.supportsRequestIds())) return undefined;
    return this.reportingWaits(() => this.client.fileMap.getForgotten(this.limits));
  }

  async update(update: FileUpdate, deadline?: Deadline): Promise<UpdateResult> {
    const { name, version, content, request, epoch } = update;
    if (!(await this.supportsRequestIds())) return this.updateOnce(update);
    try {
      const hashList = hashListOf(content);
      const limits = withDeadline(this.limits, deadline && { ...deadline, remainingMs: () => Infinity });
      const isApplied = await this.reportingWaits(
        async () =>
          (await this.updates.add({ request, name, version, hashList, epoch })) ??
          (await this.client.fileMap.updateFileNamed(request, name, version, hashList, { ...limits, epoch })),
      );
      return isApplied ? 'applied' : 'refused';
    } catch (error) {
      return refusalOf(error);
    }
  }

  async storedBlocks(hashes: readonly string[], deadline?: Deadline): Promise<StoredBlocks> {
    const blocks = await this.transport();
    return this.reportingWaits(() => blocks.stored(hashes, this.ended.signal, deadline));
  }

  async putBlock(hash: string, block: Uint8Array, deadline?: Deadline): Promise<void> {
    const blocks = await this.transport();
    await this.transfer(() => blocks.put(hash, block, this.ended.signal, deadline));
  }

  async getBlock(hash: string, deadline?: Deadline): Promise<Uint8Array | undefined> {
    const blocks = await this.transport();
    return this.transfer(() => blocks.get(hash, this.ended.signal, deadline));
  }

  async clusterId(mayName: boolean): Promise<string | undefined> {
    if (!(await this.supportsRequestIds())) return undefined;
    const read = async (): Promise<string | undefined> => {
      const list = await this.reportingWaits(() => this.client.jsonKeys.get(CLUSTER_KEY, this.limits));
      const first: unknown = Array.isArray(list) ? list[0] : undefined;
      return typeof first === 'string' ? first : undefined;
    };
    const known = await read();
    if (known !== undefined || !mayName) return known;
    // A client that may only read leaves the naming to the first client that may write.
    await this.reportingWaits(() =>
      this.client.jsonKeys.write('append', CLUSTER_KEY, this.options.newId(), this.limits),
    ).catch(undefinedIf(hasCode('denied')));
    return read();
  }

  private async updateTogether(updates: readonly ListedUpdate[]): Promise<readonly (boolean | undefined)[]> {
    try {
      if (updates.length > 1) return await this.client.fileMap.updateFilesNamed(updates, this.limits);
    } catch (error) {
      if (!(error instanceof ClientError) || error.code === 'aborted') throw error;
      // Sending them one by one shows which is refused, and why. Each has its own request id, so it takes effect once.
    }
    return updates.map(() => undefined);
  }

  /** Other implementations accept no request id, so the outcome of an unanswered update is read from the file map. */
  private async updateOnce({ name, version, content }: FileUpdate): Promise<UpdateResult> {
    for (let attempt = 1; ; attempt += 1) {
      try {
        const hashes = hashListOf(content);
        const isApplied = await this.reportingWaits(() =>
          this.client.fileMap.updateFile(name, version, hashes, this.limits),
        );
        return isApplied ? 'applied' : 'refused';
      } catch (error) {
        const isUnknown = error instanceof ClientError && error.outcome === 'unknown';
        if (!isUnknown) return refusalOf(error);
        if (error.code === 'aborted' || attempt === UNKNOWN_OUTCOME_ATTEMPTS_MAX) throw error;
      }
      const now = (await this.readMap()).files.get(name);
      if (now !== undefined && now.version >= version)
        return now.version === version && isSame(now.content, content) ? 'applied' : 'refused';
    }
  }

  private async supportsRequestIds(): Promise<boolean> {
    this.hasRequestIds ??= await this.reportingWaits(() => this.askForStatus());
    return this.hasRequestIds;
  }

  private async transport(): Promise<BlockTransport> {
    if (this.blocks instanceof HttpBlocks && this.transfers === 0) await this.blocks.preferReady();
    if (this.blocks !== undefined) return this.blocks;
    const { connection, limiter } = this.options;
    const { signal } = this.ended;
    const http = new HttpBlocks(connection, limiter);
    const chooseServer = async (): Promise<undefined> => {
      if (this.hasRequestIds !== false) await http.preferReady();
    };
    const isOffered = await this.reportingWaits(async () => {
      await chooseServer();
      return http.isOffered(signal, () => sleep(STATUS_MS, undefined, { signal }).then(chooseServer));
    });
    this.blocks ??= isOffered
      ? http
      : new CourseBlocks(this.client.fileMap, connection.servers, signal, limiter);
    return this.blocks;
  }

  /** Whether the first server that responds at all has a status, as only those of this implementation do. */
  private askForStatus(): Promise<boolean> {
    const { connection } = this.options;
    const { signal } = this.ended;
    let startedAt = performance.now();
    return connection.rotation().until(
      async ({ id }, { denials }) => {
        try {
          await this.client.cluster.status(id, { deadlineMs: this.statusMs, signal });
          return true;
        } catch (error) {
          if (error instanceof TypeError) return false;
          if (!(error instanceof ClientError) || error.code === 'aborted') throw error;
          // A server that has just been removed from the list is refused too.
          if (error.code === 'refused' && connection.servers.some((server) => server.id === id)) return false;
          if (error.code === 'denied') denials.add(error);
          return undefined;
        }
      },
      signal,
      async () => {
        if (performance.now() - startedAt > this.statusMs / 2)
          this.statusMs = Math.min(2 * this.statusMs, STATUS_MAX_MS);
        await sleep(STATUS_MS, undefined, { signal });
        startedAt = performance.now();
        return undefined;
      },
    );
  }

  private async transfer<T>(action: () => Promise<T>): Promise<T> {
    this.transfers += 1;
    try {
      return await this.reportingWaits(action);
    } finally {
      this.transfers -= 1;
    }
  }

  /** Tells the user why calls are waiting, when one of them takes a long time. */
  private async reportingWaits<T>(action: () => Promise<T>): Promise<T> {
    const call = { startedAt: performance.now() };
    this.calls.add(call);
    this.reportTimer ??= setTimeout(() => void this.reportWait(), LONG_MS);
    try {
      return await action();
    } finally {
      this.calls.delete(call);
      // Keep the last reason: it explains why the deadline was missed.
      if (!this.options.signal.aborted) this.options.onWaiting(undefined);
      if (this.calls.size === 0) {
        clearTimeout(this.reportTimer);
        this.reportTimer = undefined;
      }
    }
  }

  /** Only the oldest of possibly hundreds of calls is reported: all are waiting for the same thing. */
  private async reportWait(): Promise<void> {
    const { reportTimer } = this;
    const [oldest] = this.calls;
    if (oldest === undefined) return;
    const waitedMs = (): number => performance.now() - oldest.startedAt;
    if (waitedMs() >= LONG_MS) {
      const reason = await this.reasonToWait();
      if (this.calls.has(oldest))
        this.options.onWaiting(reason && `${reason} for ${Math.round(waitedMs() / 1_000)} s`);
    }
    // Schedule the next report, unless all calls have ended in the meantime and new calls have started their own timer.
    if (this.reportTimer === reportTimer)
      this.reportTimer = setTimeout(() => void this.reportWait(), REPORT_EVERY_MS);
  }

  /** Undefined when there is a leader and blocks are available: then the cluster is merely slow. */
  private async reasonToWait(): Promise<string | undefined> {
    const deadlineMs = this.transfers > 0 ? STATUS_MAX_MS : this.statusMs;
    return (
      (await askWhyWaiting(this.client, [...this.options.connection.servers], deadlineMs)) ??
      this.blocks?.trouble
    );
  }
}

/** Whether an answer exceeded the client's limit. */
function isTooLarge(error: unknown): error is ClientError {
  return (
    error instanceof ClientError && error.cause instanceof Error && codeOf(error.cause.cause) === 'EMSGSIZE'
  );
}

function hasCode(code: ClientError['code']): (error: unknown) => boolean {
  return (error) => error instanceof ClientError && error.code === code;
}

/** A rejection handler that rethrows all other errors. */
function undefinedIf(isExpected: (error: unknown) => boolean): (error: unknown) => undefined {
  return (error) => {
    if (!isExpected(error)) throw error;
    return undefined;
  };
}

/** The result of an update that was definitely not applied, and would be refused again. Rethrows any other error. */
function refusalOf(error: unknown): UpdateResult {
  if (!(error instanceof ClientError) || error.code !== 'refused' || error.outcome !== 'notDone') throw error;
  if (isEpochMoved(error)) return 'epochMoved';
  return { reason: `the store refuses it: ${error.message}` };
}

/**
 * All servers of the cluster that one of these addresses belongs to, as reported by that server. A server of another
 * implementation counts as a cluster of one. Waits until one answers or the signal is aborted.
 *
 * @param remembered addresses from an earlier sync, tried when the given ones do not answer
 */
export async function findServers(
  given: string,
  remembered: readonly string[],
  signal: AbortSignal,
  onWaiting: (reason: string | undefined) => void,
): Promise<readonly ServerInfo[]> {
  const startedAt = performance.now();
  const servers = await discoverServers(parseServerAddresses(given) ?? [], {
    deadlineMs: Number.POSITIVE_INFINITY,
    signal,
    pauseMs: STATUS_MS,
    fallbacks: remembered.flatMap((address) => parseServerAddress(address) ?? []),
    onFailure: (reason) => {
      const seconds = Math.round((performance.now() - startedAt) / 1_000);
      if (!signal.aborted) onWaiting(`no server has answered for ${seconds} s (${reason})`);
    },
  });
  onWaiting(undefined);
  return servers;
}

/** The addresses in the form in which the folder's state records them. */
export function addressesOf(servers: readonly ServerInfo[]): string[] {
  return servers.map((server) => addressOf(server));
}
