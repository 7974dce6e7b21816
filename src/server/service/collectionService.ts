import type { LeaderRouter } from '../../node/leaderRouter.js';
import { waitFor } from '../../node/pendingRequests.js';
import { type CommandResult, TIMEOUT_MS } from '../../protocol/command.js';
import type { Backfill } from '../blocks/backfill.js';
import type { BlockUsage, SweepResult } from '../blocks/blockStore.js';
import type { CollectedStore } from '../blocks/collectedStore.js';
import { referencedBlocks } from '../blocks/referencedBlocks.js';
import { encodeRaiseEpoch } from '../stateMachine/commandText.js';
import type { FileMetadata } from '../stateMachine/fileMetadata.js';
import type { RequestContext } from './context.js';
import { requireLevel } from './permissions.js';

/** The part of a replica that a garbage collection uses. */
interface CollectingReplica {
  readonly node: { requireRunning(): void };
  readonly router: Pick<LeaderRouter<CommandResult>, 'propose' | 'read'>;
  readonly state: {
    readonly files: Pick<FileMetadata, 'view'>;
    readonly epoch: { readonly current: number };
  };
}

/** A garbage collection step came too early, too late, or conflicted with another collection. Nothing was done. */
export class OutOfStepError extends Error {
  override readonly name = 'OutOfStepError';
}

interface Sweep {
  /** The name of the collection; undefined for a dry run. */
  readonly collection: string | undefined;
  readonly graceMs: number;
  /** The epoch to which this collection has raised the cluster. A dry run and a shared store need none. */
  readonly epoch: number | undefined;
}

interface StoreUsage extends BlockUsage {
  readonly missing: number | null;
  readonly shared: boolean;
  readonly epoch: number;
}

/**
 * The steps of block garbage collection, which `surfstore blocks gc` coordinates. The server itself determines which
 * blocks are unreferenced, after a linearizable read, so no client can make it delete a block that a file needs.
 */
export class CollectionService {
  /** @param onCollected receives the number of blocks that a sweep has removed, and their size */
  constructor(
    private readonly replica: CollectingReplica,
    private readonly own: CollectedStore,
    private readonly backfill: Pick<Backfill, 'missing'>,
    private readonly onCollected: (blocks: number, bytes: number) => void,
  ) {}

  /** With a shared store, one server runs the whole collection in {@link sweep}. */
  get isShared(): boolean {
    return this.own.isShared;
  }

  /** @throws ServiceError when this server is down */
  requireRunning(): void {
    this.replica.node.requireRunning();
  }

  async usage(context: RequestContext): Promise<StoreUsage> {
    requireLevel(context, 'read');
    this.requireRunning();
    const { blocks, bytes, damaged } = await this.own.count();
    const { missing = null } = this.backfill;
    return {
      blocks,
      bytes,
      damaged,
      missing,
      shared: this.isShared,
      epoch: this.replica.state.epoch.current,
    };
  }

  /** Returns the current epoch, as `raise` and `end` do. A shared store ignores the name. */
  async begin(collection: string, context: RequestContext): Promise<number> {
    requireLevel(context, 'operate');
    // A server that was just restarted may not know the last epoch yet.
    await waitFor(this.replica.router.read(TIMEOUT_MS), context.caller);
    this.requireRunning();
    if (!this.isShared) this.own.begin(collection);
    return this.replica.state.epoch.current;
  }

  /** Of several concurrent collections, only one can raise the epoch to a given number, and only that one continues. */
  async raise(epoch: number, context: RequestContext): Promise<number> {
    requireLevel(context, 'operate');
    const { result, repeated } = await waitFor(
      this.replica.router.propose(encodeRaiseEpoch(epoch), TIMEOUT_MS),
      context.caller,
    );
    if (result !== 'applied')
      throw new OutOfStepError(
        repeated
          ? 'the epoch may have been raised, but a leader was lost meanwhile: start again'
          : `another collection has raised the epoch to ${epoch} already: start again`,
      );
    return this.replica.state.epoch.current;
  }

  async sweep(sweep: Sweep, context: RequestContext): Promise<SweepResult> {
    requireLevel(context, 'operate');
    let isGone = false;
    context.caller.onHangUp(() => (isGone = true));
    const isAbandoned = (): boolean => isGone;
    const result = await (this.isShared
      ? this.sweepShared(sweep, isAbandoned, context)
      : this.sweepOwn(sweep, isAbandoned, context));
    this.requireRunning();
    if (sweep.collection !== undefined) this.onCollected(result.removed, result.removedBytes);
    return result;
  }

  end(collection: string, context: RequestContext): number {
    requireLevel(context, 'operate');
    this.own.end(collection);
    return this.replica.state.epoch.current;
  }

  private async sweepOwn(
    { collection, graceMs, epoch }: Sweep,
    isAbandoned: () => boolean,
    context: RequestContext,
  ): Promise<SweepResult> {
    const referenced = await this.neededBlocks(context, () => {
      const { current } = this.replica.state.epoch;
      if (collection !== undefined && current !== epoch)
        throw new OutOfStepError(`the epoch is ${current}: raise it first, or start again`);
    });
    return this.own.sweep({ collection, isReferenced: (hash) => referenced.has(hash), graceMs, isAbandoned });
  }

  private sweepShared(
    { collection, graceMs }: Sweep,
    isAbandoned: () => boolean,
    context: RequestContext,
  ): Promise<SweepResult> {
    return this.own.sweepShared({
      isDry: collection === undefined,
      id: collection ?? '',
      graceMs,
      isAbandoned,
      needed: () => this.neededBlocks(context),
      raiseEpoch: async () => {
        await this.raise(this.replica.state.epoch.current + 1, context);
      },
    });
  }

  /**
   * The referenced blocks after a linearizable read, which includes every accepted update from an earlier epoch.
   * @param check validates the state first
   */
  private async neededBlocks({ caller }: RequestContext, check?: () => void): Promise<ReadonlySet<string>> {
    const { router, state } = this.replica;
    await waitFor(router.read(TIMEOUT_MS), caller);
    check?.();
    return referencedBlocks(state.files.view());
  }
}
