// A backup as the source of a revert into a running cluster.
import { storedAmong } from '../client/api/contents.js';
import type { ChangeRecord } from '../protocol/allChanges.js';
import { keysIn } from '../protocol/blocks.js';
import { EMPTY_BLOCK } from '../protocol/hashLists.js';
import type { Version } from '../protocol/pagedReads.js';
import type { NamedRecord } from '../protocol/records.js';
import { isAttributesEntry } from '../protocol/treeNames.js';
import { covers, type Scope } from '../revert/plan.js';
import { type Past, RevertError, type LaterChanges } from '../revert/store.js';
import { recordOf } from '../server/stateMachine/changeFeed.js';
import { unwrapValue } from '../server/stateMachine/longValues.js';
import { valueOf } from '../server/stateMachine/storedValue.js';
import type { Store } from '../sync/remote/store.js';
import type { Backup } from './backupFile.js';
import { filesOf } from './changes/periods.js';
import { applyChange, type RecordedBackup } from './changes/replay.js';
import type { SavedBlocks } from './savedBlocks.js';

export function backupPast(
  backup: Backup | RecordedBackup,
  saved: SavedBlocks,
  cluster: Pick<Store, 'storedBlocks' | 'putBlock' | 'getBlock'>,
  scope: Scope,
): Past {
  const { header, state } = backup;
  const missing = (hash: string): never => {
    throw new RevertError(`the block ${hash} is missing or damaged in ${saved.folder}`);
  };
  const lackedByCluster = async (
    hashLists: readonly unknown[],
  ): Promise<{ hashes: string[]; epoch: number | undefined }> => {
    const hashes = [...new Set(hashLists.flatMap(keysIn))];
    const { stored, epoch } = await storedAmong(cluster, hashes);
    return { hashes: hashes.filter((hash) => !stored.has(hash)), epoch };
  };
  // Clients do not always store the empty block.
  const savedBlock = async (hash: string): Promise<Uint8Array | undefined> =>
    hash === EMPTY_BLOCK ? new Uint8Array() : saved.read(hash);
  return {
    title: 'period' in backup ? `revision ${backup.revision} of the backup` : `the backup of ${header.time}`,
    // The backup may be that of another cluster, so every current record counts as newer.
    revision: 0,
    records: listBackup(backup, scope),
    file: (name) => Promise.resolve(recordOf(state, 'files', name)),
    async *read({ hashlist }) {
      for (const hash of keysIn(hashlist))
        yield (await savedBlock(hash)) ?? (await cluster.getBlock(hash)) ?? missing(hash);
    },
    backup: {
      ...('period' in backup && { later: laterChanges(backup, scope) }),
      async incomplete(files) {
        const lost = new Set<string>();
        const { hashes } = await lackedByCluster(files.map(({ hashlist }) => hashlist));
        await saved.forEach(hashes, async (hash) => {
          if ((await savedBlock(hash)) === undefined) lost.add(hash);
        });
        return files.flatMap(({ name, hashlist }) =>
          keysIn(hashlist).some((hash) => lost.has(hash)) ? name : [],
        );
      },
      async upload(steps) {
        if (scope.of === 'keys') return undefined;
        const { hashes, epoch } = await lackedByCluster(
          steps.map((step) => ('hashlist' in step ? step.hashlist : [])),
        );
        await saved.forEach(hashes, async (hash) =>
          cluster.putBlock(hash, (await savedBlock(hash)) ?? missing(hash)),
        );
        return epoch;
      },
    },
  };
}

/** The records of the scope, as a client gets them from a server. */
export function listBackup({ state }: Pick<Backup, 'state'>, scope: Scope): Map<string, NamedRecord> {
  const records = new Map<string, NamedRecord>();
  for (const name of state[scope.of].names()) {
    if (!covers(scope, name)) continue;
    const record = recordOf(state, scope.of, name);
    records.set(name, 'encoding' in record ? { ...record, value: unwrapValue(record.value) } : record);
  }
  return records;
}

/** The recorded changes after the moment. The state of the backup changes while its keys are read. */
function laterChanges({ state, period, revision }: RecordedBackup, scope: Scope): LaterChanges {
  const entries = new Map<string, Version[]>();
  const versionOf = (change: ChangeRecord): Version => {
    if (change.of === 'keys') applyChange(state, change);
    const stored = change.appended === true ? state.keys.recordOf(change.name) : undefined;
    // Copying the list for each append would take quadratic time.
    if (stored !== undefined) Object.defineProperty(change, 'value', { get: () => valueOf(stored) });
    return change;
  };
  const isLater = (at: number): boolean => at > revision && at <= period.end.through.revision;
  return {
    revision,
    *pages() {
      for (const file of filesOf(period, revision)) {
        const changes = [...file.changes(scope.of)].filter((change) => isLater(change.revision));
        for (const change of changes.filter(({ of, name }) => of === 'files' && isAttributesEntry(name)))
          if (entries.get(change.name)?.push(change) === undefined) entries.set(change.name, [change]);
        yield changes.filter(({ name }) => covers(scope, name)).map(versionOf);
      }
    },
    versionsOfEntry: (name) => [...(entries.get(name) ?? []).toReversed(), recordOf(state, 'files', name)],
  };
}
