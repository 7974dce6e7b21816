import { type ErrorKind, ServiceError } from '../../protocol/errors.js';
import { messageOf } from '../../util/errors.js';
import { BlockStoreFullError } from './blockStore.js';
import { isKey, keyOf } from '../../protocol/blocks.js';
import type { CollectedStore } from './collectedStore.js';
import { Semaphore } from '../../util/semaphore.js';
import { copiesIn, homesOf, placementOf, type Placement } from '../../protocol/placement.js';
import { storeCopies } from './storeCopies.js';

/** The maximum number of hashes in one request. */
export const HASHES_MAX = 1_000;

/** Limit on concurrent read repairs. Further repairs are left to a later read. */
const REPAIRS_MAX = 8;
/** Limit on concurrent uploads to each newcomer. Its backfill fetches the blocks that are left out. */
const OFFERS_MAX = 8;
/** Limit on the blocks that wait to be read, and on those that wait to be stored. One request may hold thousands. */
const WAITING_MAX = 10_000;

/** The block store of another server, which answers from its own blocks only. */
export interface BlockPeer {
  readonly id: number;
  /** Whether it has just failed to answer a ping. */
  isSilent?(): boolean;
  /**
   * @param onSilent called whenever the peer fails to answer a ping during the upload, which continues
   * @throws BlockStoreFullError, PeerUnavailableError
   */
  put(block: Uint8Array, hash: string, onSilent?: () => void): Promise<{ readonly isNew: boolean }>;
  /**
   * @returns the bytes, not verified; undefined when it does not have the block
   * @throws PeerUnavailableError
   */
  get(hash: string): Promise<Uint8Array | undefined>;
  /** @throws PeerUnavailableError */
  has(hashes: readonly string[]): Promise<readonly string[]>;
}

/** A peer did not answer, or rejected the request for a reason other than a full store. */
export class PeerUnavailableError extends Error {
  override readonly name = 'PeerUnavailableError';
}

/** A block cannot be read or stored now, because a server or store that might hold or accept it does not answer. */
export class BlocksUnavailableError extends Error {
  override readonly name = 'BlocksUnavailableError';
}

/** No server that answers has the block, but not all have answered. */
export class PeersSilentError extends BlocksUnavailableError {
  /** @param silent why servers did not answer */
  constructor(silent: readonly string[]) {
    super(`no server that answers has the block; another one may have it: ${silent.join('; ')}`);
  }
}

/** This server's contact with its cluster. */
export interface Contact {
  readonly hasLeader: boolean;
  /** The fewest copies with which a block counts as stored. */
  readonly copiesMin: number;
  /**
   * Resolves once the placement is known to be current. A server that was removed without learning of it must not tell
   * a client that a block is stored, because no member would ever look for the block there.
   * @param reachesMajority whether a majority of the holders has just answered
   * @throws BlocksUnavailableError
   */
  confirmMembers(reachesMajority: boolean): Promise<void>;
}

const fixedMembers: Contact = { hasLeader: true, copiesMin: 1, confirmMembers: () => Promise.resolve() };

/** Receives the events of blocks, for metrics and the log; must not throw. */
export interface BlockEvents {
  /** A client's block is stored on `copies` servers. */
  stored(bytes: number, copies: number): void;
  /** A client read a block, which was found on this server, on a peer, or nowhere. */
  read(source: 'own' | 'peer' | 'none'): void;
  /** A read repair has restored a missing copy of the block. */
  repaired(hash: string, server: number): void;
}

/** Ignores all events. */
export const noBlockEvents: BlockEvents = {
  stored: () => undefined,
  read: () => undefined,
  repaired: () => undefined,
};

/** The numbers of blocks that are being read and stored for clients. */
export interface BlockBudgets {
  readonly blockReads: Semaphore;
  readonly blockWrites: Semaphore;
}

/** The result of storing a client's block in the cluster. */
interface ClusterPutResult {
  readonly hash: string;
  readonly isNew: boolean;
  /** The number of servers that now have it. */
  readonly copies: number;
}

/**
 * The blocks of the whole cluster, accessed through any one server. Each block is stored on its home servers (see
 * {@link homesOf}) or, while those are down, on the next servers in its placement order. Blocks that this server lacks
 * are fetched from peers, and read repair restores the copy on any home server that reports it missing.
 */
export class ClusterBlocks {
  private peers: ReadonlyMap<number, BlockPeer> = new Map();
  private placement: Placement = { holders: [], newcomers: [] };
  /** The number of uploads in flight to each newcomer. */
  private readonly offers = new Map<number, number>();
  private readonly repairs = new Set<string>();

  constructor(
    private readonly self: number,
    private readonly localStore: CollectedStore,
    peers: readonly BlockPeer[],
    private readonly events: BlockEvents = noBlockEvents,
    private readonly clusterContact: Contact = fixedMembers,
    private readonly budgets: BlockBudgets = {
      blockReads: new Semaphore(Infinity),
      blockWrites: new Semaphore(Infinity),
    },
  ) {
    this.follow({ holders: [self, ...peers.map(({ id }) => id)], newcomers: [] }, peers);
  }

  /**
   * Follows a change of the members or their addresses. Reads ask all holders, so a block on its former home servers
   * stays readable.
   * @param peers the stores of the other members whose address is known
   */
  follow(placement: Placement, peers: readonly BlockPeer[]): void {
    // A store that all servers share is asked once.
    this.placement = this.localStore.isShared ? { holders: [this.self], newcomers: [] } : placement;
    this.peers = new Map(peers.map((peer) => [peer.id, peer]));
  }

  /**
   * Stores a block on a majority of the servers, or on as many as accept it. Success needs {@link Contact.copiesMin}.
   *
   * @throws BlockTooLargeError, BlockStoreFullError, BlocksUnavailableError, ServiceError
   */
  put(block: Uint8Array, hash = keyOf(block)): Promise<ClusterPutResult> {
    return inTurn(this.budgets.blockWrites, () => this.place(block, hash));
  }

  /**
   * @returns the block, verified; undefined when every server answered that it does not have it
   * @throws BlocksUnavailableError when a server that did not answer may have it; ServiceError
   */
  async get(hash: string): Promise<Uint8Array | undefined> {
    return isKey(hash) ? this.reading(() => this.find(hash)) : undefined;
  }

  /** Runs a read of a block in turn with the others. */
  reading<Result>(read: () => Promise<Result>): Promise<Result> {
    return inTurn(this.budgets.blockReads, read);
  }

  /**
   * The hashes whose block has as many copies as {@link put} requires, in the order given. A client skips their upload.
   * @param isOneEnough for a client that will download them
   * @throws BlocksUnavailableError
   */
  async has(hashes: readonly string[], isOneEnough = false): Promise<string[]> {
    const keys = hashes.filter(isKey);
    if (keys.length === 0) return [];
    const held = await this.heldBy(keys);
    const answering = [...held.keys()].filter((server) => held.get(server) !== undefined);
    if (answering.every((server) => held.get(server)?.length === 0)) return [];
    const stores = (await this.membersAmong(answering)).map((server) => new Set(held.get(server)));
    const copiesMin = isOneEnough ? 1 : this.copiesMin;
    return keys.filter((hash) => stores.filter((store) => store.has(hash)).length >= copiesMin);
  }

  /**
   * Asks all holders which of these blocks they have. This also marks every copy as used, which protects it from
   * garbage collection.
   * @param keys hashes in key form
   * @returns the blocks of each server; undefined for one that does not answer. A shared store counts as this server's.
   * @throws the error of this server's store when no other server answers
   */
  async heldBy(keys: readonly string[]): Promise<ReadonlyMap<number, readonly string[] | undefined>> {
    const { self, otherHolders, placement } = this;
    const [localResult, ...others] = await Promise.allSettled([
      this.localStore.has(keys),
      ...otherHolders.map(async (server) => this.peerOf(server).has(keys)),
    ]);
    if (localResult.status === 'rejected' && others.every(({ status }) => status === 'rejected'))
      throw localResult.reason;
    const held = [localResult, ...others].map((each) =>
      each.status === 'fulfilled' ? each.value : undefined,
    );
    const byServer = new Map([self, ...otherHolders].map((server, at) => [server, held[at]]));
    if (!placement.holders.includes(self)) byServer.delete(self);
    return byServer;
  }

  /** Whether the block is assigned to this server. */
  isHome(hash: string): boolean {
    return this.homesOf(hash).includes(this.self);
  }

  /**
   * Copies a block from another server to this one; false when no server has it.
   *
   * @throws BlockStoreFullError, BlocksUnavailableError, PeersSilentError
   */
  async copyHere(hash: string): Promise<boolean> {
    const { block, silent } = await this.askPeers(hash);
    if (block !== undefined) await this.localStore.put(block, hash);
    else if (silent.length > 0) throw new PeersSilentError(silent);
    return block !== undefined;
  }

  /** Whether all servers keep their blocks in one store. */
  get isShared(): boolean {
    return this.localStore.isShared;
  }

  private get copiesMin(): number {
    return this.isShared ? 1 : this.clusterContact.copiesMin;
  }

  private get otherHolders(): number[] {
    return this.placement.holders.filter((server) => server !== this.self);
  }

  /** The home servers now, and those that will be once the newcomers are promoted. */
  private homesOf(hash: string): number[] {
    const { holders, newcomers } = this.placement;
    const homes = homesOf(hash, holders);
    return newcomers.length === 0 ? homes : [...homes, ...homesOf(hash, [...holders, ...newcomers])];
  }

  private async place(block: Uint8Array, hash: string): Promise<ClusterPutResult> {
    const { holders, newcomers } = this.placement;
    for (const server of newcomers) if (this.homesOf(hash).includes(server)) this.offer(server, block, hash);
    const order = placementOf(hash, holders);
    const silent = order.filter((server) => this.peers.get(server)?.isSilent?.() === true);
    const { stored, errors, isNew } = await storeCopies({
      servers: [...order.filter((server) => !silent.includes(server)), ...silent],
      copies: copiesIn(holders.length),
      put: (server, onSilent) => this.putOn(server, block, hash, onSilent),
      isCutOff: () => !this.clusterContact.hasLeader,
    });
    const copies = stored.length === 0 ? 0 : (await this.membersAmong(stored)).length;
    if (copies < this.copiesMin)
      throw copies < stored.length
        ? new BlocksUnavailableError('servers that took the block were removed; send it again')
        : whyNotStored(errors, copies, this.copiesMin);
    this.events.stored(block.byteLength, copies);
    return { hash, isNew, copies };
  }

  /** @throws BlocksUnavailableError */
  private async membersAmong(servers: readonly number[]): Promise<number[]> {
    if (!this.isShared)
      await this.clusterContact.confirmMembers(servers.length >= copiesIn(this.placement.holders.length));
    return servers.filter((server) => this.placement.holders.includes(server));
  }

  private async find(hash: string): Promise<Uint8Array | undefined> {
    const [localResult] = await Promise.allSettled([this.localStore.get(hash)]);
    if (localResult.status === 'fulfilled' && localResult.value !== undefined) {
      this.events.read('own');
      return localResult.value;
    }
    const { block, lacking, silent } = await this.askPeers(hash);
    // This server may have the only copy.
    if (block === undefined && localResult.status === 'rejected') throw localResult.reason;
    this.events.read(block === undefined ? 'none' : 'peer');
    if (block !== undefined) {
      const homes = this.homesOf(hash);
      this.repair(
        block,
        hash,
        [this.self, ...lacking].filter((each) => homes.includes(each)),
      );
    } else if (silent.length > 0) throw new PeersSilentError(silent);
    return block;
  }

  /**
   * Asks the other servers, in the order of the placement, until one has the block.
   *
   * @returns the block, verified; the servers that answered without it; why others did not answer
   */
  private async askPeers(
    hash: string,
  ): Promise<{ block: Uint8Array | undefined; lacking: readonly number[]; silent: readonly string[] }> {
    const lacking: number[] = [];
    const silent: string[] = [];
    for (const server of placementOf(hash, this.otherHolders)) {
      try {
        const block = await this.peerOf(server).get(hash);
        if (block !== undefined && keyOf(block) === hash) return { block, lacking, silent };
        if (block !== undefined) silent.push(`the answer of server ${server} is not the block`);
        lacking.push(server);
      } catch (error) {
        silent.push(messageOf(error));
      }
    }
    return { block: undefined, lacking, silent };
  }

  private async putOn(
    server: number,
    block: Uint8Array,
    hash: string,
    onSilent?: () => void,
  ): Promise<{ readonly isNew: boolean }> {
    return server === this.self
      ? this.localStore.put(block, hash)
      : this.peerOf(server).put(block, hash, onSilent);
  }

  private peerOf(server: number): BlockPeer {
    const peer = this.peers.get(server);
    if (peer === undefined) throw new PeerUnavailableError(`the address of server ${server} is not known`);
    return peer;
  }

  /** Sends a block to a newcomer in the background. */
  private offer(server: number, block: Uint8Array, hash: string): void {
    const { offers } = this;
    const count = (by: number): void => void offers.set(server, (offers.get(server) ?? 0) + by);
    if ((offers.get(server) ?? 0) >= OFFERS_MAX) return;
    count(1);
    void Promise.allSettled([this.putOn(server, block, hash)]).then(() => count(-1));
  }

  /** Read repair. It runs in the background, because the reader already has its block. */
  private repair(block: Uint8Array, hash: string, servers: readonly number[]): void {
    if (servers.length === 0 || this.repairs.size >= REPAIRS_MAX || this.repairs.has(hash)) return;
    this.repairs.add(hash);
    void Promise.allSettled(
      servers.map(async (server) => {
        await this.putOn(server, block, hash);
        this.events.repaired(hash, server);
      }),
    ).then(() => this.repairs.delete(hash));
  }
}

async function inTurn<Result>(budget: Semaphore, work: () => Promise<Result>): Promise<Result> {
  if (budget.waiting >= WAITING_MAX)
    throw new ServiceError(
      'overloaded',
      `${budget.waiting} calls wait for their turn to store or read a block; try again later`,
    );
  return budget.run(work);
}

/** A full store is the reason only if no other server might have taken the block. */
function whyNotStored(errors: readonly unknown[], copies: number, copiesMin: number): unknown {
  const reason = errors.find((error) => !(error instanceof BlockStoreFullError)) ?? errors[0];
  if (reason !== undefined && !(reason instanceof PeerUnavailableError)) return reason;
  const shortfall =
    copies === 0
      ? 'no server could store the block'
      : `the block needs ${copiesMin} copies, and has ${copies}; start the servers that are down, or make room on those that are full`;
  return new BlocksUnavailableError(
    `${shortfall}: ${errors.map(messageOf).join('; ') || 'the others are silent'}`,
  );
}

/** Maps a block store error to its kind in the error table. */
export function blockErrorOf(
  error: unknown,
): Extract<ErrorKind, 'blockStoreFull' | 'blockUnavailable'> | undefined {
  if (error instanceof BlockStoreFullError) return 'blockStoreFull';
  return error instanceof BlocksUnavailableError ? 'blockUnavailable' : undefined;
}
