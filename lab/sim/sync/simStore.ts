import { isDeepStrictEqual } from 'node:util';
import { StoreRefusal, type StoredBlocks } from '../../../src/client/cluster/httpBlocks.js';
import { ClientError, type ChangePage, type RecordOf } from '../../../src/client/index.js';
import { SINGLE } from '../../../src/protocol/command.js';
import { hashListOf } from '../../../src/protocol/hashLists.js';
import {
  type Records,
  type Step,
  type TransactionOutcome,
  transactionOutcomeOf,
} from '../../../src/protocol/records.js';
import { changePage, recordOf } from '../../../src/server/stateMachine/changeFeed.js';
import type { MapCache } from '../../../src/sync/remote/mapCache.js';
import { encodeCommand } from '../../../src/server/stateMachine/entry/encode.js';
import { encodeAppend, encodeUpdateFile } from '../commandTexts.js';
import type { PendingCall } from '../../../src/driver/pendingRequests.js';
import type { Prng } from '../../kit/prng.js';
import type { VirtualTime } from '../simHost.js';
import type { SimProcess } from '../simServer.js';
import {
  remoteMapOf,
  type FileUpdate,
  type RemoteMap,
  type Store,
  type UpdateResult,
} from '../../../src/sync/remote/store.js';
import type { ClientProcess } from './clientProcess.js';
import type { Ledger } from './ledger.js';
import type { SimAnswer, SimRequest } from './servedHttp.js';
import type { SimBlocks } from './simBlocks.js';
import type { Wire } from './wire.js';

/** The surroundings of all clients. */
export interface StoreWorld {
  readonly wire: Wire;
  readonly blocks: SimBlocks;
  readonly ledger: Ledger;
  readonly time: VirtualTime;
  readonly servers: number;
}

const PAUSE_MIN_MS = 50;
const PAUSE_MAX_MS = 1_000;
const CLUSTER_KEY = 'surfstore/cluster';

/**
 * The cluster as a client process sees it. Like the production client, it follows leader hints and retries a call until
 * it gets an answer. An update keeps its request id across retries.
 */
export class SimStore implements Store {
  private leader: number;
  private blockServer: number;

  constructor(
    private readonly clientProcess: ClientProcess,
    private readonly world: StoreWorld,
    private readonly random: Prng,
    private readonly cache: MapCache,
  ) {
    this.leader = random.between(0, world.servers - 1);
    this.blockServer = random.between(0, world.servers - 1);
  }

  async readMap(): Promise<RemoteMap> {
    const { cache, world } = this;
    const now = await this.onLeader('readMap', ({ node, state }) =>
      then(node.read(), () => (state.revisions.isEnabled ? undefined : state.files.list())),
    );
    if (now !== undefined) return remoteMapOf(now);
    let truth: RemoteMap | undefined;
    const map = await cache.read({
      page: async (cursor) => {
        const { page, list } = await this.readPage(cursor);
        truth = remoteMapOf(list.filter(([name]) => name.startsWith(cache.prefix)));
        return page;
      },
      whole: () => Promise.resolve(undefined),
    });
    if (!isDeepStrictEqual([map.files, map.foreign], [truth?.files, truth?.foreign]))
      world.ledger.fail(
        'the cached map equals the store',
        JSON.stringify([[...map.files], [...(truth?.files ?? [])]]),
      );
    return map;
  }

  /** A short page, and all files at the same moment. A server may refuse any cursor, as it does after a long absence. */
  private async readPage(
    cursor: string | undefined,
  ): Promise<{ page: ChangePage<RecordOf<'files'>>; list: Ledger['files'] }> {
    const { random, cache, clientProcess } = this;
    if (cursor !== undefined && random.chance(0.02))
      throw new ClientError('refused', 'cursorRefused: by chance', 'notDone');
    const query = { of: 'files', prefix: cache.prefix, cursor, limit: random.pick([1, 3, 1_000]) } as const;
    for (;;) {
      const { page, list } = await this.onLeader(
        `page ${cursor === undefined ? 'first' : 'next'}`,
        ({ node, state }) =>
          then(node.read(), () => ({ page: changePage(state, query), list: state.files.list() })),
      );
      if (page !== undefined) return { page: page as ChangePage<RecordOf<'files'>>, list };
      const command = encodeCommand({ type: 'beginTimeline', id: clientProcess.newId() });
      await this.onLeader('begin timeline', ({ gate }) => gate.propose(command));
    }
  }

  async update({ name, version, content, request, epoch }: FileUpdate): Promise<UpdateResult> {
    const id = { clientId: request, sequence: SINGLE };
    const command = encodeUpdateFile(name, version, hashListOf(content), id, epoch);
    // After a kill, the user edits the file that this step names.
    const step = `update ${name.slice(this.cache.prefix.length)} ${version}`;
    const result = await this.onLeader(step, ({ gate }) => gate.propose(command));
    this.world.ledger.told(request, result);
    if (result === 'applied' || result === 'refused' || result === 'epochMoved') return result;
    throw new Error(`an update is answered with "${result}"`);
  }

  /** Undefined while the feature level is too low for revisions. */
  getFiles(names: readonly string[]): Promise<Records['files'] | undefined> {
    return this.onLeader('read files', ({ node, state }) =>
      then(node.read(), () =>
        state.revisions.isEnabled
          ? (names.map((name) => recordOf(state, 'files', name)) as Records['files'])
          : undefined,
      ),
    );
  }

  async transact(steps: readonly Step[], epoch: number | undefined): Promise<TransactionOutcome> {
    const request = { clientId: this.clientProcess.newId(), sequence: SINGLE };
    const command = encodeCommand({ type: 'transact', steps, epoch, request });
    const result = await this.onLeader('transact', ({ gate }) => gate.propose(command));
    const outcome = transactionOutcomeOf(result);
    if (outcome === undefined) throw new ClientError('refused', `${result}: nothing was changed`, 'notDone');
    return outcome;
  }

  async storedBlocks(hashes: readonly string[]): Promise<StoredBlocks> {
    const body = Buffer.from(JSON.stringify({ hashes }));
    const answer = await this.onAny({ method: 'POST', url: '/blocks/stored', body });
    const { stored, epoch } = JSON.parse(answer.body.toString()) as { stored: string[]; epoch: number };
    return { stored: new Set(stored), epoch };
  }

  async putBlock(hash: string, block: Uint8Array): Promise<void> {
    await this.onAny({ method: 'PUT', url: `/blocks/${hash}`, body: block });
  }

  async getBlock(hash: string): Promise<Uint8Array | undefined> {
    const { status, body } = await this.onAny({ method: 'GET', url: `/blocks/${hash}` }, (askedAt) => {
      if (this.world.blocks.mustBeFound(hash, askedAt))
        this.world.ledger.fail('a block that is stored is found', hash);
    });
    return status === 404 ? undefined : this.world.blocks.carried(body);
  }

  async clusterId(mayName: boolean): Promise<string | undefined> {
    const read = async (): Promise<string | undefined> => {
      const list = await this.onLeader('read cluster', ({ node, state }) =>
        then(node.read(), () => state.keys.get(CLUSTER_KEY)),
      );
      const first: unknown = Array.isArray(list) ? list[0] : undefined;
      return typeof first === 'string' ? first : undefined;
    };
    const known = await read();
    if (known !== undefined || !mayName) return known;
    const name = this.clientProcess.newId();
    const command = encodeAppend(CLUSTER_KEY, [name], { clientId: name, sequence: SINGLE });
    await this.onLeader('append cluster', ({ gate }) => gate.propose(command));
    return read();
  }

  private async onLeader<T>(what: string, serve: (process: SimProcess) => PendingCall<T>): Promise<T> {
    await this.clientProcess.step(what);
    for (let attempt = 0; ; attempt += 1) {
      const answer = await this.world.wire.ask(this.clientProcess.host, this.leader, serve);
      if (answer !== undefined && 'value' in answer) return answer.value;
      this.leader = answer?.error.leader ?? (this.leader + 1) % this.world.servers;
      await this.pause(attempt);
    }
  }

  /** The first answer that settles the matter. @throws StoreRefusal */
  private async onAny(
    request: SimRequest,
    onNotFound: (askedAt: number) => void = () => undefined,
  ): Promise<SimAnswer> {
    await this.clientProcess.step(`${request.method} ${request.url}`);
    for (let attempt = 0; ; attempt += 1) {
      const { blockServer } = this;
      const askedAt = this.world.time.nowMs;
      const answer = await this.world.wire.ask(this.clientProcess.host, blockServer, (process) =>
        this.world.blocks.serve(blockServer, process, request),
      );
      if (answer !== undefined && 'value' in answer) {
        const { status, body } = answer.value;
        if (status === 404) onNotFound(askedAt);
        if (status < 300 || status === 404) return answer.value;
        if (status < 500 || status === 507) throw new StoreRefusal(body.toString());
      }
      this.blockServer = (blockServer + 1) % this.world.servers;
      await this.pause(attempt);
    }
  }

  private pause(attempt: number): Promise<void> {
    const ms = Math.min(PAUSE_MAX_MS, PAUSE_MIN_MS * 2 ** Math.min(attempt, 10));
    return new Promise((resolve) => this.clientProcess.host.after(ms * this.random.next(), resolve));
  }
}

function then<T, U>({ promise, cancel }: PendingCall<T>, next: (value: T) => U): PendingCall<U> {
  return { promise: promise.then(next), cancel };
}
