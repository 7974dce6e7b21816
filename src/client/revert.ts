import type { Moment } from '../protocol/history.js';
import type { NameSpace } from '../protocol/records.js';
import { isAttributesEntry } from '../protocol/treeNames.js';
import { Reverter } from '../revert/reverter.js';
import { RevertError } from '../revert/store.js';
import type { ClientBlocks } from './clientBlocks.js';
import { withLimits } from './collection.js';
import { ClientError } from './errors.js';
import type { MetadataClient } from './metadataClient.js';
import type { OperationOptions } from './operation.js';
import { revertStore } from './revertStore.js';
import { requireOptions } from './strictOptions.js';

/** The options of {@link Client.revert}, which correspond to the flags of `surfstore revert`. */
export interface RevertOptions extends OperationOptions {
  readonly of: NameSpace;
  /** Reverts one name. Give either `name` or `prefix`. */
  readonly name?: string;
  /** Reverts all names that begin with this text. */
  readonly prefix?: string;
  readonly to: Moment;
  /** Also deletes the names that did not exist then. */
  readonly deleteNewer?: boolean;
  /** Also restores permanent keys that have since got a lease or a time to live. */
  readonly overwriteExpiring?: boolean;
  /** Restores what is left, if the history no longer reaches the revision. */
  readonly partial?: boolean;
  /** Returns the plan, and changes nothing. */
  readonly dryRun?: boolean;
}

/** What a revert has done, or would do. */
export interface RevertResult {
  /** The revision before the revert. A revert to this revision, with `deleteNewer`, undoes the revert. */
  readonly from: number;
  /** False if a name has `failed`, or if the revert was partial. */
  readonly isComplete: boolean;
  readonly names: readonly {
    readonly name: string;
    readonly action: 'restore' | 'delete' | 'attributes' | 'keep' | 'skip' | 'failed';
    readonly reason: string | undefined;
  }[];
  readonly warnings: readonly string[];
}

/** @internal */
export async function revert(
  client: MetadataClient,
  blocks: ClientBlocks,
  options: RevertOptions,
): Promise<RevertResult> {
  const limits = requireOptions(options, [
    'of',
    'name',
    'prefix',
    'to',
    'deleteNewer',
    'overwriteExpiring',
    'partial',
    'dryRun',
  ]);
  const {
    of,
    prefix,
    name = prefix,
    to,
    deleteNewer = false,
    overwriteExpiring = false,
    partial = false,
    dryRun = false,
  } = options;
  if (
    !['files', 'keys'].includes(of) ||
    typeof name !== 'string' ||
    (prefix ?? name) !== name ||
    !['number', 'string'].includes(typeof to)
  )
    throw new TypeError(
      "a revert needs of, to, and either name or prefix, as in { of: 'keys', prefix: 'app/', to: 120 }",
    );
  if (of === 'files' && isAttributesEntry(name))
    throw new TypeError('sync keeps attributes in this entry; revert the files or their folder instead');
  const names: RevertResult['names'][number][] = [];
  const warnings: string[] = [];
  let from: number | undefined;
  const reverter = new Reverter(
    revertStore(withLimits(client, limits), blocks.with(limits)),
    {
      of,
      name,
      isPrefix: prefix !== undefined,
      deletesNewer: deleteNewer,
      overwritesExpiring: overwriteExpiring,
      allowsPartial: partial,
      isDryRun: dryRun,
    },
    {
      planned: (plan) => void ({ from } = plan),
      action: (action, each, reason) => void names.push({ name: each, action, reason }),
      failure: (each, reason) => void names.push({ name: each, action: 'failed', reason }),
      warning: (text) => void warnings.push(text),
    },
  );
  await reverter.revert(to).catch((error: unknown) => {
    if (!(error instanceof RevertError || error instanceof ClientError)) throw error;
    const outcome = from === undefined || dryRun ? 'notDone' : 'unknown';
    throw new ClientError('code' in error ? error.code : 'refused', error.message, outcome, error);
  });
  const { failures, isPartial } = reverter.report;
  return { from: from ?? 0, isComplete: failures === 0 && !isPartial, names, warnings };
}
