import { keyOf } from '../../protocol/blocks.js';
import { ServiceError } from '../../protocol/errors.js';
import { InputError } from '../../protocol/inputError.js';
import type { Right } from '../../util/grants.js';
import { FREE_REPLY_BYTES } from '../../wire/replyMemory.js';
import type { ClusterBlocks } from '../blocks/clusterBlocks.js';
import type { CollectedStore } from '../blocks/collectedStore.js';
import type { RequestContext } from './context.js';
import { requireAnyPrefix } from './permissions.js';

/** The part of a replica that the operations on blocks use. */
interface BlockReplica {
  readonly node: { requireRunning(): void };
  readonly state: { readonly epoch: { readonly current: number } };
}

/** Whether an operation covers the blocks of the whole cluster, or only the store of this server. */
export type BlockScope = 'cluster' | 'local';

/** Stores and reads blocks, on any server that is running. */
export class BlockService {
  constructor(
    private readonly replica: BlockReplica,
    private readonly blocks: Pick<ClusterBlocks, 'put' | 'get' | 'has' | 'reading'>,
    private readonly localStore: Pick<CollectedStore, 'put' | 'get' | 'has'>,
  ) {}

  /**
   * The check that begins every operation. A transport may also make it early, before it receives a block.
   * @throws ServiceError
   */
  admit(right: Right, context: RequestContext): void {
    // Blocks have no names, so any prefix of files permits all of them.
    requireAnyPrefix(context, right, 'files');
    this.replica.node.requireRunning();
  }

  /**
   * @param hash the hash that the client expects, if it has named one
   * @throws InputError when the bytes do not match the hash
   */
  async put(
    block: Uint8Array,
    hash: string | undefined,
    scope: BlockScope,
    context: RequestContext,
  ): Promise<{ readonly isNew: boolean; readonly copies: number }> {
    this.admit('write', context);
    const actual = keyOf(block);
    if (hash !== undefined && actual !== hash)
      throw new InputError(`the SHA-256 of the ${block.byteLength} bytes that arrived is ${actual}`);
    const { localStore, blocks } = this;
    return scope === 'local'
      ? { ...(await localStore.put(block, actual)), copies: 1 }
      : blocks.put(block, actual);
  }

  /**
   * Undefined if the block is not stored. The block counts as the caller's reply. Its size is unknown until it has been
   * read, so a block that does not fit is dropped, and read again when there is room.
   */
  async get(hash: string, scope: BlockScope, context: RequestContext): Promise<Uint8Array | undefined> {
    const { ticket } = context.caller;
    const keep = (block: Uint8Array | undefined): Uint8Array | number | undefined =>
      block !== undefined && block.length > FREE_REPLY_BYTES && ticket?.reply.tryKeep(block) === false
        ? block.length
        : block;
    for (;;) {
      const blockOrSize = await this.read(hash, scope, context).then(keep);
      if (typeof blockOrSize !== 'number') return blockOrSize;
      await ticket?.reply.awaitRoom(blockOrSize);
    }
  }

  /** The hashes whose blocks are stored, and the garbage collection epoch in which that was true. */
  async stored(
    hashes: readonly string[],
    scope: BlockScope,
    context: RequestContext,
    isOneCopyEnough = false,
  ): Promise<{ readonly epoch: number; readonly stored: readonly string[] }> {
    this.admit('read', context);
    // Read the epoch before querying the stores, so that a collection that begins meanwhile invalidates the answer.
    const epoch = this.replica.state.epoch.current;
    const stored = scope === 'local' ? this.localStore.has(hashes) : this.blocks.has(hashes, isOneCopyEnough);
    return { epoch, stored: await stored };
  }

  /** As {@link get}, but the block does not count. */
  read(hash: string, scope: BlockScope, context: RequestContext): Promise<Uint8Array | undefined> {
    this.admit('read', context);
    // A peer holds one of its own reads meanwhile, so two servers would wait for each other.
    if (scope === 'local' && context.caller.ticket?.isPeer !== false) return this.localStore.get(hash);
    return scope === 'local' ? this.blocks.reading(() => this.localStore.get(hash)) : this.blocks.get(hash);
  }
}

export function blockNotFound(scope: BlockScope): ServiceError {
  return new ServiceError(
    'blockNotFound',
    `${scope === 'local' ? 'this server stores no' : 'no server stores a'} block with this hash`,
  );
}
