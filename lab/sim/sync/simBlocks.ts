import { BlocksHttp } from '../../../src/server/api/http/blocksHttp.js';
import { CollectionHttp } from '../../../src/server/api/http/collectionHttp.js';
import type { Route } from '../../../src/server/api/apis.js';
import {
  type AsideBlocks,
  type BlockStore,
  type BlockUsage,
  type StoredBlock,
  type PutResult,
  MemoryBlockStore,
} from '../../../src/server/blocks/blockStore.js';
import { keyOf } from '../../../src/protocol/blocks.js';
import { Backfill } from '../../../src/server/blocks/backfill.js';
import {
  ClusterBlocks,
  PeerUnavailableError,
  type BlockPeer,
} from '../../../src/server/blocks/clusterBlocks.js';
import { CollectedStore } from '../../../src/server/blocks/collectedStore.js';
import { hashListsOf } from '../../../src/server/blocks/referencedBlocks.js';
import { BlockService } from '../../../src/server/service/blockService.js';
import { GarbageCollectionService } from '../../../src/server/service/garbageCollectionService.js';
import type { Prng } from '../../kit/prng.js';
import type { SimCluster } from '../simCluster.js';
import type { SimHost, VirtualTime } from '../simHost.js';
import { simLogOf } from '../simLog.js';
import type { SimProcess } from '../simServer.js';
import type { FileView } from '../../../src/server/stateMachine/fileMetadata.js';
import { SharedMemory } from './sharedMemory.js';
import { serveHttp, type SimAnswer, type SimRequest } from './servedHttp.js';

/** The behaviour of the block stores. */
export interface BlocksBehaviour {
  /** The longest time that a disk operation takes. */
  readonly diskMaxMs: number;
  /** The share of blocks that are corrupted in transit. */
  readonly corruption: number;
  /** Whether all servers share one store. */
  readonly isShared: boolean;
}

/** How long a server waits for a peer's answer. */
const PEER_MS = 2_000;
/** The resolution of a block's age, as for a file whose time is not renewed on every use. */
const AGE_MS = 60_000;
/** A server looks for missing blocks again after this long to twice as long. */
const BACKFILL_MS = 10_000;
const HOURS_MS = 2 * 60 * 60 * 1000;

/**
 * The block stores of all servers: persistent disks, and the services that each incarnation of a server runs on them.
 */
export class SimBlocks {
  /** The disk of each server, or the one that all share; they survive the server's process. */
  readonly disks: readonly MemoryBlockStore[];
  /** Called for every block that a collection has removed from a disk. */
  onRemoved: (hash: string, server: number) => void = () => undefined;
  /** Called for a block that is stored under the name of another one. */
  onMisnamed: (hash: string, server: number) => void = () => undefined;
  readonly counts = { copied: 0, repaired: 0, removed: 0, lostCopies: 0 };
  private readonly canCorrupt: boolean;
  private readonly shared: SharedMemory | undefined;
  private marking = 0;
  /** How far the clock of collections is ahead. */
  private aheadMs = 0;
  /** The servers on whose disks a block is, and since when. */
  private readonly holders = new Map<string, Map<number, number>>();
  private readonly served = new WeakMap<SimProcess, readonly Route[]>();

  constructor(
    private readonly cluster: SimCluster,
    private readonly time: VirtualTime,
    private readonly random: Prng,
    private behaviour: BlocksBehaviour,
  ) {
    const age = (): number => Math.floor(time.nowMs / AGE_MS) * AGE_MS;
    this.canCorrupt = behaviour.corruption > 0;
    this.shared = behaviour.isShared ? new SharedMemory(() => time.nowMs) : undefined;
    this.disks = cluster.servers.map(() => this.shared ?? new MemoryBlockStore({}, age));
  }

  /**
   * Whether a server is iterating over the file map. It yields to the real event loop, so virtual time must not
   * advance.
   */
  get isMarking(): boolean {
    return this.marking > 0;
  }

  /** Blocks that a collection of the shared store has set aside, and neither removed nor given back. */
  get aside(): number {
    return this.shared?.asideBlocks ?? 0;
  }

  isStored(hash: string): boolean {
    return (this.holders.get(hash)?.size ?? 0) > 0 || this.shared?.isAside(hash) === true;
  }

  /** Whether an honest cluster must have found the block since then: some disk has had it all the time. */
  mustBeFound(hash: string, sinceMs: number): boolean {
    // A corrupt block counts as missing.
    if (this.canCorrupt) return false;
    return [...(this.holders.get(hash)?.values() ?? [])].some((storedAt) => storedAt < sinceMs);
  }

  /** A disk loses a block that another one has, too. */
  async loseCopy(): Promise<void> {
    const doubled = [...this.holders].filter(([, servers]) => servers.size > 1);
    if (doubled.length === 0) return;
    const [hash, servers] = this.random.pick(doubled);
    const server = this.random.pick([...servers.keys()]);
    servers.delete(server);
    this.counts.lostCopies += 1;
    await this.disks[server]?.remove([hash], () => false);
  }

  /** From now on no block is corrupted in transit. */
  heal(): void {
    this.behaviour = { ...this.behaviour, corruption: 0 };
  }

  /** From now on collections that were interrupted before count as long past. */
  passHours(): void {
    this.aheadMs += HOURS_MS;
  }

  /** Has one incarnation of a server answer a block request. */
  serve(server: number, process: SimProcess, request: SimRequest): ReturnType<typeof serveHttp> {
    let routes = this.served.get(process);
    if (routes === undefined) this.served.set(process, (routes = this.routesOf(server, process)));
    return serveHttp(routes, request);
  }

  /** Corrupts bytes in transit now and then. */
  carried(body: Buffer): Buffer {
    if (body.length === 0 || !this.random.chance(this.behaviour.corruption)) return body;
    const spoilt = Buffer.from(body);
    const at = this.random.between(0, body.length - 1);
    spoilt[at] = (spoilt[at] ?? 0) ^ 1;
    return spoilt;
  }

  private routesOf(server: number, process: SimProcess): Route[] {
    const { host, node, router, state } = process;
    const disk = this.disks[server];
    if (disk === undefined) throw new Error(`there is no server ${server}`);
    const holder = this.shared === undefined ? server : 0;
    const localStore = new CollectedStore(
      new DiskOfProcess(disk, host, this.random, this.behaviour.diskMaxMs, {
        stored: (hash, block) => {
          if (block !== undefined && keyOf(block) !== hash) this.onMisnamed(hash, server);
          const holders = this.holdersOf(hash);
          if (!holders.has(holder)) holders.set(holder, this.time.nowMs);
        },
        removed: (hash) => {
          this.holdersOf(hash).delete(holder);
          if (this.shared !== undefined && this.isStored(hash)) return;
          this.counts.removed += 1;
          this.onRemoved(hash, server);
        },
      }),
      () => this.time.nowMs + this.aheadMs,
    );
    const peers = this.cluster.servers
      .filter(({ id }) => id !== server)
      .map(({ id }) => new SimPeer(id, (request) => this.askPeer(server, id, host, request)));
    const blocks = new ClusterBlocks(server, localStore, peers, {
      stored: () => undefined,
      read: () => undefined,
      repaired: () => (this.counts.repaired += 1),
    });
    const listed = (from?: number): FileView => this.marked(state.files.viewWithHistory(from));
    const backfill = new Backfill({
      ...{ localStore, blocks },
      needed: async () => {
        await router.read(BACKFILL_MS).promise;
        return hashListsOf(listed());
      },
      copied: (count) => (this.counts.copied += count),
    });
    const look = (): void => {
      host.after(BACKFILL_MS * (1 + this.random.next()), () => void backfill.look().then(look, look));
    };
    if (!localStore.isShared) look();
    return [
      new CollectionHttp(
        new GarbageCollectionService(
          {
            node,
            log: simLogOf(router),
            state: {
              files: {
                viewWithHistory: listed,
                recordOf: (name) => state.files.recordOf(name),
                bytes: 0,
                get history() {
                  return state.files.history;
                },
              },
              revisions: state.revisions,
              epoch: state.epoch,
            },
          },
          localStore,
          backfill,
          () => undefined,
        ),
      ),
      new BlocksHttp(new BlockService({ node, state }, blocks, localStore), node.cutLinks),
    ];
  }

  /** A list that notices when it is iterated. */
  private *marked(files: FileView): FileView {
    this.marking += 1;
    yield* files;
    this.marking -= 1;
  }

  private holdersOf(hash: string): Map<number, number> {
    const known = this.holders.get(hash) ?? new Map<number, number>();
    this.holders.set(hash, known);
    return known;
  }

  /** Undefined: no answer came in time. */
  private askPeer(
    from: number,
    to: number,
    host: SimHost,
    request: SimRequest,
  ): Promise<SimAnswer | undefined> {
    const { network, servers } = this.cluster;
    return new Promise((resolve) => {
      host.after(PEER_MS, () => resolve(undefined));
      const bytes = request.body?.length ?? 0;
      network.pass(from, to, this.random, bytes, () => {
        const process = servers[to]?.process;
        process?.host.perform(() => {
          void this.serve(to, process, request).promise.then(({ status, body }) => {
            const answer = { status, body: request.method === 'GET' ? this.carried(body) : body };
            network.pass(to, from, this.random, body.length, () => host.perform(() => resolve(answer)));
          });
        });
      });
    });
  }
}

/** Another server's own store, as the one of HTTP does it. */
class SimPeer implements BlockPeer {
  constructor(
    readonly id: number,
    private readonly ask: (request: SimRequest) => Promise<SimAnswer | undefined>,
  ) {}

  async put(block: Uint8Array, hash: string): Promise<{ readonly isNew: boolean }> {
    const { status } = await this.answered({ method: 'PUT', url: `/blocks/${hash}?local=1`, body: block });
    if (status !== 201 && status !== 204) throw this.refusal(status);
    return { isNew: status === 201 };
  }

  async get(hash: string): Promise<Uint8Array | undefined> {
    const { status, body } = await this.answered({ method: 'GET', url: `/blocks/${hash}?local=1` });
    if (status === 404) return undefined;
    if (status !== 200) throw this.refusal(status);
    return body;
  }

  async has(hashes: readonly string[]): Promise<string[]> {
    const question = Buffer.from(JSON.stringify({ hashes }));
    const { status, body } = await this.answered({
      method: 'POST',
      url: '/blocks/stored?local=1',
      body: question,
    });
    if (status !== 200) throw this.refusal(status);
    return (JSON.parse(body.toString()) as { stored: string[] }).stored;
  }

  private async answered(request: SimRequest): Promise<SimAnswer> {
    const answer = await this.ask(request);
    if (answer === undefined) throw new PeerUnavailableError(`server ${this.id} does not answer`);
    return answer;
  }

  private refusal(status: number): PeerUnavailableError {
    return new PeerUnavailableError(`server ${this.id} refuses: ${status}`);
  }
}

/** A disk as one process uses it: every operation takes a while, and nothing more happens once the process has ended. */
class DiskOfProcess implements BlockStore {
  readonly aside?: AsideBlocks;

  constructor(
    private readonly disk: BlockStore,
    private readonly host: SimHost,
    private readonly random: Prng,
    private readonly maxMs: number,
    private readonly events: {
      /** @param block undefined: it is restored after being set aside */
      stored(hash: string, block?: Uint8Array): void;
      removed(hash: string): void;
    },
  ) {
    if (disk.aside !== undefined) this.aside = this.slowly(disk.aside);
  }

  async put(block: Uint8Array, hash?: string): Promise<PutResult> {
    await this.access();
    const stored = await this.disk.put(block, hash);
    this.events.stored(stored.hash, block);
    return stored;
  }

  async get(hash: string): Promise<Uint8Array | undefined> {
    await this.access();
    return this.disk.get(hash);
  }

  async has(hashes: readonly string[]): Promise<string[]> {
    await this.access();
    return this.disk.has(hashes);
  }

  async *list(): AsyncIterable<StoredBlock> {
    for await (const block of this.disk.list()) {
      await this.access();
      yield block;
    }
  }

  async remove(hashes: readonly string[], isKept: (hash: string) => boolean): Promise<string[]> {
    await this.access();
    const removed = await this.disk.remove(hashes, isKept);
    for (const hash of removed) this.events.removed(hash);
    return removed;
  }

  usage(): Promise<BlockUsage> {
    return this.disk.usage();
  }

  private slowly(aside: AsideBlocks): AsideBlocks {
    return {
      copyOut: async (hash, collection) => {
        await this.access();
        return aside.copyOut(hash, collection);
      },
      copyBack: async (block) => {
        await this.access();
        await aside.copyBack(block);
        this.events.stored(block.hash);
      },
      remove: async (block) => {
        await this.access();
        await aside.remove(block);
        if (!(await this.disk.has([block.hash])).includes(block.hash)) this.events.removed(block.hash);
      },
      list: () => aside.list(),
    };
  }

  private access(): Promise<void> {
    return new Promise((resolve) => this.host.after(this.maxMs * this.random.next(), resolve));
  }
}
