// Finds the moments of a period whose files lack blocks. A moment is complete when its own files have their blocks.
import { join } from 'node:path';
import { completeOf, type MomentRange, type Timestamp } from '../../protocol/allChanges.js';
import { BackupError } from '../../protocol/backupFormat.js';
import { EMPTY_BLOCK } from '../../protocol/hashLists.js';
import { blocksOf } from '../../server/blocks/referencedBlocks.js';
import { readFiles, summarizeBackup } from '../backupSummary.js';
import type { BlockFault } from '../savedBlocks.js';
import { blocksOfChange, type ChangeFile } from './changeFile.js';
import { filesOf, type Period } from './periods.js';

/** A version of a file, and the blocks that the directory lacks for it. */
export interface Lack {
  readonly name: string;
  /** The version was current from this revision on. */
  readonly revision: number;
  /** The last moment before it; undefined if the version is that of a base. */
  readonly before?: Timestamp;
  /** The first moment after it; undefined if the version was not replaced within the period. */
  replacedBy?: Timestamp;
  /** The blocks that the backup should have. */
  readonly missing: Set<string>;
  /** The blocks whose files exist, but do not hold them. */
  readonly corrupt: readonly string[];
  /** The blocks that the cluster could not provide. They keep no moment from being restored. */
  readonly absent: Set<string>;
}

export interface Contents {
  /** The period without its damaged bases. */
  readonly period: Period;
  /** In the order of their revisions. */
  readonly lacks: readonly Lack[];
  /** A sentence for each base or file of changes that is damaged. */
  readonly problems: readonly string[];
}

/** Returns those of the blocks that the directory lacks. */
type FindLacking = (hashes: readonly string[]) => Promise<ReadonlyMap<string, BlockFault>>;

/** Reads the bases of a period, and its changes of files after the first intact base. */
export async function readContents(listed: Period, findLacking: FindLacking): Promise<Contents> {
  const lacks: Lack[] = [];
  const problems: string[] = [];
  const period: Period = { ...listed, bases: [] };
  const noteDamage = (error: unknown): void => {
    if (!(error instanceof BackupError)) throw error;
    problems.push(error.problem);
  };
  for (const base of listed.bases)
    await addBase(lacks, join(period.directory, base.file), base.revision, findLacking)
      .then(() => period.bases.push(base))
      .catch(noteDamage);
  const [first] = period.bases;
  if (first !== undefined) await addChanges(lacks, period, first, findLacking).catch(noteDamage);
  return { period, lacks: lacks.sort((a, b) => a.revision - b.revision), problems };
}

async function addBase(lacks: Lack[], path: string, revision: number, find: FindLacking): Promise<void> {
  const { referenced, absent } = await summarizeBackup(path);
  const lacking = await find([...referenced]);
  if (lacking.size === 0) return;
  for await (const files of readFiles(path))
    for (const [name, { hashList }] of files) {
      const lack = lackOf(name, revision, blocksOf(hashList), lacking);
      if (lack !== undefined) lacks.push(excuse(lack, absent));
    }
}

async function addChanges(lacks: Lack[], period: Period, first: Timestamp, find: FindLacking): Promise<void> {
  /** By name: the versions that have not been replaced yet, including those of later bases. */
  const open = new Map<string, Lack[]>();
  for (const lack of lacks) open.set(lack.name, [...(open.get(lack.name) ?? []), lack]);
  /** The versions whose blocks the follower was still fetching when it began the file. */
  let pending: Lack[] = [];
  for (const file of filesOf(period, first.revision)) {
    const { header, checkpoint } = file;
    if (header === undefined || checkpoint === undefined) continue;
    const isInPeriod = (revision: number): boolean =>
      revision > first.revision && revision <= period.end.through.revision;
    const changes = [...file.changes('files')].filter(({ revision }) => isInPeriod(revision));
    const lacking = await find([...new Set(changes.flatMap(blocksOfChange))]);
    const timeOf = timesIn(file, header.through, checkpoint.through);
    pending = pending.filter(({ revision }) => revision > completeOf(header).revision);
    for (const change of changes) {
      const { name, revision } = change;
      const versions = open.get(name) ?? [];
      for (const each of versions)
        if (each.revision < revision) each.replacedBy = { revision, time: timeOf(revision).by };
      const lack = lacking.size === 0 ? undefined : lackOf(name, revision, blocksOfChange(change), lacking);
      const current = lack && { ...lack, before: { revision: revision - 1, time: timeOf(revision).after } };
      if (current !== undefined) for (const list of [lacks, pending, versions]) list.push(current);
      if (versions.length > 0)
        open.set(
          name,
          versions.filter(({ replacedBy }) => replacedBy === undefined),
        );
    }
    const absent = new Set(file.absent());
    for (const lack of pending) excuse(lack, absent);
  }
}

/** Returns a function that gives the timestamps on both sides of a revision. Its arguments must not decrease. */
function timesIn(
  file: ChangeFile,
  start: Timestamp,
  end: Timestamp,
): (revision: number) => { readonly after: string; readonly by: string } {
  let marks: Timestamp[] | undefined = undefined;
  let at = 0;
  return (revision) => {
    marks ??= file.timestamps();
    while ((marks[at]?.revision ?? Infinity) < revision) at += 1;
    return { after: (marks[at - 1] ?? start).time, by: (marks[at] ?? end).time };
  };
}

function lackOf(
  name: string,
  revision: number,
  hashes: string[],
  lacking: ReadonlyMap<string, BlockFault>,
): Lack | undefined {
  const missing = new Set(hashes.filter((hash) => lacking.has(hash)));
  const corrupt = [...missing].filter((hash) => lacking.get(hash) === 'corrupt');
  return missing.size === 0 ? undefined : { name, revision, missing, corrupt, absent: new Set() };
}

/** Clients do not always store the empty block, and no command needs it. */
function excuse(lack: Lack, absent: ReadonlySet<string>): Lack {
  for (const hash of lack.missing)
    if (absent.has(hash) && lack.missing.delete(hash) && hash !== EMPTY_BLOCK) lack.absent.add(hash);
  return lack;
}

/** The moments that can be restored, oldest first. */
export function completeRanges({ period: { bases, end }, lacks }: Contents): MomentRange[] {
  const ranges: MomentRange[] = [];
  let from: Timestamp | undefined = bases[0];
  for (const { revision, before, replacedBy } of lacks.filter(({ missing }) => missing.size > 0)) {
    if (from === undefined) break;
    if (revision > from.revision) ranges.push([from, before ?? { ...from, revision: revision - 1 }]);
    if (replacedBy === undefined || replacedBy.revision > from.revision) from = replacedBy;
  }
  return from === undefined ? ranges : [...ranges, [from, end.through]];
}

/**
 * The lacks of the versions whose blocks the follower has saved once, so that the directory has lost them. A checkpoint
 * names only some of those versions. A corrupt block was saved whatever the checkpoint says, because a block gets its
 * name only when it is complete; the fetcher and the choice of a moment both rely on that.
 */
export function lostAmong({ period: { end }, lacks }: Contents): Lack[] {
  const [from, to] = end.recent ?? [];
  const isRecent = ({ revision, replacedBy }: Lack): boolean =>
    revision <= (to?.revision ?? 0) && (replacedBy?.revision ?? Infinity) > (from?.revision ?? 0);
  const isCorrupt = ({ corrupt, missing }: Lack): boolean => corrupt.some((hash) => missing.has(hash));
  return lacks.filter(
    (lack) =>
      lack.missing.size > 0 &&
      (lack.before === undefined ||
        lack.revision <= completeOf(end).revision ||
        isRecent(lack) ||
        isCorrupt(lack)),
  );
}
