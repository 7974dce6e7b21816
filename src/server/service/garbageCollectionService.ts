import type { Budget } from '../../util/budget.js';
import { BYTES_PER_MEMBER } from '../../util/compactSet.js';
import type { Backfill } from '../blocks/backfill.js';
import type { BlockUsage } from '../blocks/blockStore.js';
import {
  NO_RETENTION,
  type SweepResult,
  type HistoryOutcome,
  type ReplacedVersions,
} from '../../protocol/blockCollection.js';
import { InputError } from '../../protocol/inputError.js';
import type { CollectedStore, Marks } from '../blocks/collectedStore.js';
import { markBlocks } from '../blocks/referencedBlocks.js';
import { versionsBefore, versionsReplacedAfter } from '../revisions/store.js';
import type { FileMetadata } from '../stateMachine/fileMetadata.js';
import type { Revisions } from '../stateMachine/revisions.js';
import type { RequestContext } from './context.js';
import { requireLevel } from './permissions.js';
import type { ReplicatedLog } from './replicatedLog.js';

/** The least that a hash in hex takes of the state. */
const HASH_BYTES_MIN = 64;

/** The part of a replica that a garbage collection uses. */
interface CollectingReplica {
  readonly node: { requireRunning(): void };
  /** The memory for the marks of all sweeps that run at the same time. */
  readonly scans?: Budget;
  readonly log: Pick<ReplicatedLog, 'proposeIdempotent' | 'linearizableRead'>;
  readonly state: {
    readonly files: Pick<FileMetadata, 'viewWithHistory' | 'history' | 'recordOf' | 'bytes'>;
    readonly revisions: Pick<Revisions, 'current' | 'of'>;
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
  /** Consent to discard all old versions of files if they have no retention time. */
  readonly discardsVersions?: boolean;
}

/** A dry run ignores the changes before `keptFrom`, which a real run has discarded by then. */
type MarkedSweep = Sweep & { readonly keptFrom: number };

interface StoreUsage extends BlockUsage {
  readonly missing: number | null;
  readonly shared: boolean;
  readonly epoch: number;
}

/**
 * The steps of block garbage collection, which `surfstore blocks gc` coordinates. The server itself determines which
 * blocks are unreferenced, after a linearizable read, so no client can make it delete a block that a file needs.
 */
export class GarbageCollectionService {
  /** @param onCollected receives the number of blocks that a sweep has removed, and their size */
  constructor(
    private readonly replica: CollectingReplica,
    private readonly localStore: CollectedStore,
    private readonly backfill: Pick<Backfill, 'missing'>,
    private readonly onCollected: (blocks: number, bytes: number) => void,
    private readonly earliestNowMs = (): number => Date.now(),
  ) {}

  /** With a shared store, one server runs the whole collection in {@link sweep}. */
  get isShared(): boolean {
    return this.localStore.isShared;
  }

  /** @throws ServiceError when this server is down */
  requireRunning(): void {
    this.replica.node.requireRunning();
  }

  async usage(context: RequestContext): Promise<StoreUsage> {
    requireLevel(context, 'read');
    this.requireRunning();
    const { blocks, bytes, damaged } = await this.localStore.count();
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
    await this.replica.log.linearizableRead(context);
    this.requireRunning();
    if (!this.isShared) this.localStore.begin(collection);
    return this.replica.state.epoch.current;
  }

  /** Of several concurrent collections, only one can raise the epoch to a given number, and only that one continues. */
  async raise(epoch: number, context: RequestContext): Promise<number> {
    requireLevel(context, 'operate');
    const { result, repeated } = await this.replica.log.proposeIdempotent(
      { type: 'raiseEpoch', epoch },
      context,
    );
    if (result !== 'applied')
      throw new OutOfStepError(
        repeated
          ? 'the epoch may have been raised, but a leader was lost meanwhile: start again'
          : `another collection has raised the epoch to ${epoch} already: start again`,
      );
    return this.replica.state.epoch.current;
  }

  /** First discards the versions of files that are past the retention time. */
  async sweep(asked: Sweep, context: RequestContext): Promise<SweepResult & HistoryOutcome> {
    requireLevel(context, 'operate');
    let isGone = false;
    context.caller.onHangUp(() => (isGone = true));
    const isAbandoned = (): boolean => isGone;
    const { keptFrom, droppedVersions } = await this.compact(asked, context);
    const sweep = { ...asked, keptFrom };
    const result = await this.withMemoryForMarks(context, () =>
      this.isShared
        ? this.sweepShared(sweep, isAbandoned, context)
        : this.sweepLocal(sweep, isAbandoned, context),
    );
    this.requireRunning();
    if (sweep.collection !== undefined) this.onCollected(result.removed, result.removedBytes);
    const { hold } = this.replica.state.files.history.retention;
    return {
      ...result,
      ...(droppedVersions > 0 && { droppedVersions }),
      ...(hold !== null && { heldUntilMs: hold.untilMs }),
    };
  }

  end(collection: string, context: RequestContext): number {
    requireLevel(context, 'operate');
    this.localStore.end(collection);
    return this.replica.state.epoch.current;
  }

  /** A page of the versions that changes after this revision have replaced, for the verification of their blocks. */
  async replacedVersions(after: number, context: RequestContext): Promise<ReplacedVersions> {
    requireLevel(context, 'read');
    const { log, state } = this.replica;
    await log.linearizableRead(context);
    return versionsReplacedAfter(state.files, state.revisions, after);
  }

  /** A sweep may take minutes, so the next one waits for as long as its client does. */
  private withMemoryForMarks(
    { caller: { ticket } }: RequestContext,
    sweep: () => Promise<SweepResult>,
  ): Promise<SweepResult> {
    const { scans, state } = this.replica;
    if (scans === undefined || ticket === undefined) return sweep();
    const hashes = (state.files.bytes + state.files.history.footprint.bytes) / HASH_BYTES_MIN;
    return ticket.during(scans, Math.ceil(hashes * BYTES_PER_MEMBER), sweep, () => false);
  }

  private async compact(
    { collection, epoch, discardsVersions = false }: Sweep,
    context: RequestContext,
  ): Promise<{ readonly keptFrom: number; readonly droppedVersions: number }> {
    const { log, state } = this.replica;
    if (!state.files.history.isKept) return { keptFrom: 0, droppedVersions: 0 };
    await log.linearizableRead(context);
    this.requireEpoch(epoch);
    const revision = Math.min(
      state.revisions.current + 1,
      state.files.history.expiredBefore(this.earliestNowMs()),
    );
    const droppedVersions = versionsBefore(state.files, revision);
    if (collection === undefined) return { keptFrom: revision, droppedVersions };
    if (droppedVersions > 0) {
      if (state.files.history.retention.forMs === 0 && !discardsVersions) throw new InputError(NO_RETENTION);
      await log.proposeIdempotent({ type: 'compact', of: 'files', revision }, context);
    }
    // The mark relies only on what the history really holds.
    return { keptFrom: 0, droppedVersions };
  }

  private requireEpoch(epoch: number | undefined): void {
    const { current } = this.replica.state.epoch;
    if (epoch !== undefined && current !== epoch)
      throw new OutOfStepError(`the epoch is ${current}: raise it first, or start again`);
  }

  private async sweepLocal(
    { collection, graceMs, epoch, keptFrom }: MarkedSweep,
    isAbandoned: () => boolean,
    context: RequestContext,
  ): Promise<SweepResult> {
    const referenced = await this.neededBlocks(context, keptFrom, () => this.requireEpoch(epoch));
    return this.localStore.sweep({
      collection,
      isReferenced: (hash) => referenced.has(hash),
      graceMs,
      isAbandoned,
    });
  }

  private sweepShared(
    { collection, graceMs, keptFrom }: MarkedSweep,
    isAbandoned: () => boolean,
    context: RequestContext,
  ): Promise<SweepResult> {
    return this.localStore.sweepShared({
      isDry: collection === undefined,
      id: collection ?? '',
      graceMs,
      isAbandoned,
      needed: () => this.neededBlocks(context, keptFrom),
      raiseEpoch: async () => {
        await this.raise(this.replica.state.epoch.current + 1, context);
      },
    });
  }

  /**
   * The referenced blocks after a linearizable read, which includes every accepted update from an earlier epoch.
   * @param check validates the state first
   */
  private async neededBlocks(context: RequestContext, keptFrom: number, check?: () => void): Promise<Marks> {
    const { log, state } = this.replica;
    await log.linearizableRead(context);
    check?.();
    return markBlocks(state.files.viewWithHistory(keptFrom));
  }
}
