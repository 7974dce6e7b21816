// When it starts, a follower fetches the blocks that its directory lacks, as far as the cluster has them.
import type { BlockStore } from '../../server/blocks/blockStore.js';
import { counted } from '../../util/format.js';
import type { BackupSource } from '../backupSource.js';
import { PruneFence } from '../pruneFence.js';
import { partsOf } from '../save.js';
import { namesText, type SavedBlocks } from '../savedBlocks.js';
import { type Lack, lostAmong, readContents } from './contents.js';
import type { Period } from './periods.js';
import type { Output } from './reporter.js';

export interface Damage {
  /** The versions whose blocks the directory has lost, or the cluster could not provide. */
  readonly lacks: readonly Lack[];
  /** The names of the bases that are damaged. */
  readonly bases: readonly string[];
}

/** Reads every block that the periods need. */
export async function findDamage(
  periods: readonly Period[],
  saved: SavedBlocks,
  signal: AbortSignal,
): Promise<Damage> {
  const verify = saved.verifier(signal);
  const lacks = [] as Lack[];
  const damaged = [] as string[];
  for (const period of periods) {
    // The bases in between need no block that the first base and the changes do not name.
    const bases = period.bases.filter((_base, at, all) => at === 0 || at === all.length - 1);
    const contents = await readContents({ ...period, bases }, verify);
    const lost = new Set(lostAmong(contents));
    for (const lack of contents.lacks) if (lost.has(lack) || lack.absent.size > 0) lacks.push(lack);
    for (const base of bases) if (!contents.period.bases.includes(base)) damaged.push(base.file);
  }
  return { lacks, bases: damaged };
}

/** May be repeated after a failure. @throws BackupError, or an error of the block store */
export async function refetch(
  lacks: readonly Lack[],
  source: Pick<BackupSource, 'stored' | 'block'>,
  { store, saved }: { readonly store: BlockStore; readonly saved: SavedBlocks },
  { print, warn }: Output,
): Promise<void> {
  const hashes = new Set(lacks.flatMap(({ missing, absent }) => [...missing, ...absent]));
  const fetched = new Set<string>();
  if (hashes.size > 0) await PruneFence.revokeAll(saved.folder);
  for (const part of partsOf([...hashes])) {
    const stored = await source.stored(part);
    await saved.forEach(
      part.filter((hash) => stored.has(hash)),
      async (hash) => {
        const block = (await saved.read(hash)) ?? (await source.block(hash));
        if (block !== undefined) await store.put(block, hash).then(() => fetched.add(hash));
      },
    );
  }
  if (fetched.size > 0) print(`fetched ${counted(fetched.size, 'block')} that the backup lacked`);
  const names = lacks.flatMap(({ name, missing }) =>
    [...missing].every((hash) => fetched.has(hash)) ? [] : name,
  );
  if (names.length > 0)
    warn(
      `warning: ${saved.folder} has lost blocks of ${namesText(names)}, and the cluster cannot provide them; copy them back`,
    );
}
