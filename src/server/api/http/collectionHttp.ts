import { InputError } from '../../../protocol/inputError.js';
import type { SweepResult } from '../../blocks/blockStore.js';
import type { Backfill } from '../../blocks/backfill.js';
import { type CollectedStore, GRACE_MS, UnknownCollectionError } from '../../blocks/collectedStore.js';
import type { HttpCall } from '../../../wire/http/httpCall.js';
import type { LeaderRouter } from '../../../node/leaderRouter.js';
import { waitFor } from '../../../node/pendingRequests.js';
import type { CommandResult } from '../../../protocol/command.js';
import { referencedBlocks } from '../../blocks/referencedBlocks.js';
import { encodeRaiseEpoch } from '../../stateMachine/commandText.js';
import type { FileMetadata } from '../../stateMachine/fileMetadata.js';
import { readJson, sendJson, answerError, jsonObjectIn } from './jsonCall.js';
import { TIMEOUT_MS } from '../../service/commands.js';
import type { Route } from '../apis.js';

const USAGE = '/blocks';
const COLLECTION = '/blocks/collection';
const BODY_BYTES_MAX = 64 * 1024;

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
class OutOfStepError extends Error {
  override readonly name = 'OutOfStepError';
}

/**
 * The server side of block garbage collection, which `surfstore blocks gc` coordinates. `GET /blocks` returns the
 * store's usage, and `POST /blocks/collection` runs one step. The server itself determines which blocks are
 * unreferenced, after a linearizable read, so no client can make it delete a block that a file needs.
 */
export class Collections implements Route {
  readonly needs = { 'GET /blocks': 'read', 'POST /blocks/collection': 'operate' } as const;

  /** @param onCollected receives the number of blocks that a sweep has removed, and their size */
  constructor(
    private readonly replica: CollectingReplica,
    private readonly own: CollectedStore,
    private readonly backfill: Pick<Backfill, 'missing'>,
    private readonly onCollected: (blocks: number, bytes: number) => void,
  ) {}

  matches(path: string): boolean {
    return path === USAGE || path === COLLECTION;
  }

  handle(call: HttpCall): void {
    const fail = (error: unknown): void => {
      if (error instanceof OutOfStepError || error instanceof UnknownCollectionError)
        call.text(409, error.message);
      else answerError(call, error);
    };
    const { path } = call;
    call.begin('blocks', path === USAGE ? 'usage' : 'collection');
    if (path === USAGE && call.isRead) this.usage(call).catch(fail);
    else if (path === COLLECTION && call.request.method === 'POST')
      readJson(call, BODY_BYTES_MAX, (text) => void this.step(call, text).catch(fail));
    else {
      const allowed = path === USAGE ? 'GET, HEAD' : 'POST';
      call.text(405, `Method not allowed; use ${allowed}.`, { Allow: allowed });
    }
  }

  private async usage(call: HttpCall): Promise<void> {
    const { own, backfill } = this;
    const { node, state } = this.replica;
    node.requireRunning();
    const { blocks, bytes, damaged } = await own.count();
    const { missing = null } = backfill;
    const epoch = state.epoch.current;
    sendJson(call, 200, { blocks, bytes, damaged, missing, shared: own.isShared, epoch });
  }

  private async step(call: HttpCall, text: string): Promise<void> {
    const { own } = this;
    const { node, state } = this.replica;
    node.requireRunning();
    const fields = jsonObjectIn(text);
    switch (fields['step']) {
      case 'begin':
        // A server that was just restarted may not know the last epoch yet.
        await waitFor(this.replica.router.read(TIMEOUT_MS), call);
        node.requireRunning();
        if (!own.isShared) own.begin(nameIn(fields));
        sendJson(call, 200, { epoch: state.epoch.current, shared: own.isShared });
        return;
      case 'raise':
        await this.raise(call, numberIn(fields, 'epoch'));
        sendJson(call, 200, { epoch: state.epoch.current });
        return;
      case 'sweep':
        await (own.isShared ? this.sweepShared(call, fields) : this.sweep(call, fields));
        return;
      case 'end':
        own.end(nameIn(fields));
        sendJson(call, 200, { epoch: state.epoch.current });
        return;
      default:
        throw new InputError('step must be "begin", "raise", "sweep" or "end"');
    }
  }

  /** Of several concurrent collections, only one can raise the epoch to a given number, and only that one continues. */
  private async raise(call: HttpCall, epoch: number): Promise<void> {
    const { result, repeated } = await waitFor(
      this.replica.router.propose(encodeRaiseEpoch(epoch), TIMEOUT_MS),
      call,
    );
    if (result !== 'applied')
      throw new OutOfStepError(
        repeated
          ? 'the epoch may have been raised, but a leader was lost meanwhile: start again'
          : `another collection has raised the epoch to ${epoch} already: start again`,
      );
  }

  private async sweep(call: HttpCall, fields: Readonly<Record<string, unknown>>): Promise<void> {
    const { own } = this;
    const { state } = this.replica;
    const { isDry, graceMs, isAbandoned } = sweepIn(call, fields);
    const collection = isDry ? undefined : nameIn(fields);
    const referenced = await this.neededBlocks(call, () => {
      const { current } = state.epoch;
      if (!isDry && current !== numberIn(fields, 'epoch'))
        throw new OutOfStepError(`the epoch is ${current}: raise it first, or start again`);
    });
    const isReferenced = (hash: string): boolean => referenced.has(hash);
    this.swept(call, isDry, await own.sweep({ collection, isReferenced, graceMs, isAbandoned }));
  }

  /** With a shared store, one server runs the whole collection. */
  private async sweepShared(call: HttpCall, fields: Readonly<Record<string, unknown>>): Promise<void> {
    const { own } = this;
    const { state } = this.replica;
    const sweep = sweepIn(call, fields);
    const result = await own.sweepShared({
      ...sweep,
      id: sweep.isDry ? '' : nameIn(fields),
      needed: () => this.neededBlocks(call),
      raiseEpoch: () => this.raise(call, state.epoch.current + 1),
    });
    this.swept(call, sweep.isDry, result);
  }

  /**
   * The referenced blocks after a linearizable read, which includes every accepted update from an earlier epoch.
   * @param check validates the state first
   */
  private async neededBlocks(call: HttpCall, check?: () => void): Promise<ReadonlySet<string>> {
    const { router, state } = this.replica;
    await waitFor(router.read(TIMEOUT_MS), call);
    check?.();
    return referencedBlocks(state.files.view());
  }

  private swept(call: HttpCall, isDry: boolean, result: SweepResult): void {
    const { own, onCollected } = this;
    this.replica.node.requireRunning();
    if (!isDry) onCollected(result.removed, result.removedBytes);
    sendJson(call, 200, { ...result, shared: own.isShared });
  }
}

/** @throws InputError */
function sweepIn(
  call: HttpCall,
  fields: Readonly<Record<string, unknown>>,
): { readonly isDry: boolean; readonly graceMs: number; readonly isAbandoned: () => boolean } {
  let isGone = false;
  call.onHangUp(() => (isGone = true));
  return {
    isDry: fields['dry_run'] === true,
    graceMs: fields['grace_ms'] === undefined ? GRACE_MS : numberIn(fields, 'grace_ms'),
    isAbandoned: () => isGone,
  };
}

/** @throws InputError */
function nameIn(fields: Readonly<Record<string, unknown>>): string {
  const { collection } = fields;
  if (typeof collection !== 'string' || !/^[\w-]{8,64}$/.test(collection))
    throw new InputError('collection must be a name of 8 to 64 letters, digits, "-" and "_"');
  return collection;
}

/** @throws InputError */
function numberIn(fields: Readonly<Record<string, unknown>>, name: string): number {
  const value = fields[name];
  if (!Number.isSafeInteger(value) || (value as number) < 0)
    throw new InputError(`${name} must be a whole number from 0 on`);
  return value as number;
}
