// Which backups and files of changes a prune may delete. Names decide the expiry, and the catalog what is still needed.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { Base, Timestamp } from '../protocol/allChanges.js';
import { timeOf } from './backupDirectory.js';
import type { Catalog } from './catalog.js';
import { type Chain, type ListedFile, namedBases } from './changes/periods.js';
import { type LastBackup, lastBackups } from './lastBackups.js';
import type { ListedBackup } from './listedBackups.js';

/** A backup dated further ahead than this was saved with a wrong clock, and must not displace the latest ones. */
const CLOCK_SKEW_MS = 24 * 60 * 60 * 1000;

/** A backup is kept if either rule keeps it. The latest state of each cluster is always kept. */
export interface RetentionRules {
  readonly keepLast?: number;
  /** An age in milliseconds. Every moment of this age or younger stays restorable. */
  readonly keepWithin?: number;
}

/** An expired backup that stays because it is the last of its cluster. */
export type SparedBackup = Omit<LastBackup, 'time'>;

interface Expired {
  /** The names of backups, oldest first. */
  readonly backups: readonly string[];
  /** The numbers of files of changes, in order. */
  readonly changes: readonly number[];
  readonly spared: readonly SparedBackup[];
}

export async function findExpired(catalog: Catalog, rules: RetentionRules): Promise<Expired> {
  const { directory, backups, chains } = catalog;
  const names = backups.flatMap(({ name, isRenamed }) => (isRenamed ? [] : name));
  // A link to a missing file can expire, but must not displace a backup.
  const present = new Set(names.filter((name) => existsSync(join(directory, name))));
  const dispensable = new Set(expiredAmong(present, rules));
  const expired = new Set(
    expiredAmong(names, rules).filter((name) => dispensable.has(name) || !present.has(name)),
  );
  // A base that was renamed or lost keeps its changes for as long as it would have under its own name.
  const isNameKept = (name: string): boolean =>
    present.has(name) ? !expired.has(name) : !expiredAmong([...present, name], rules).includes(name);
  /** The times of the backups that must stay. A base that is missing counts too, because it may be copied back. */
  const needed = new Set(
    chains
      .flatMap((chain) => basesToKeep(chain, chain === chains.at(-1), isNameKept, rules))
      .map(({ time }) => time),
  );
  const unexpired = new Set(
    backups.flatMap(({ name, time, hasBothEnds }) => (hasBothEnds && !expired.has(name) ? time : [])),
  );
  const spared: SparedBackup[] = [];
  for (const { name, time, reason } of await lastBackups(catalog)) {
    if (!unexpired.has(time) && !needed.has(time)) spared.push({ name, reason });
    needed.add(time);
  }
  const oldestKeptMs = timeOf(names.find((name) => !expired.has(name)) ?? '') ?? Infinity;
  const isKept = ({ end }: ListedFile): boolean =>
    end !== undefined && (isRecent(end.through, rules) || Date.parse(end.through.time) >= oldestKeptMs);
  const changes = chains.flatMap((chain) => {
    const bases = basesOf(chain);
    // Without a base the files restore nothing, but the file that names their base may be still to come.
    if (bases.length === 0) return chain === chains.at(-1) || chain.some(isKept) ? [] : chain;
    const from = bases.findIndex(([{ time }]) => needed.has(time));
    const [base, number = 0] = bases[from] ?? [];
    if (base === undefined) return chain;
    for (const [{ time }] of bases.slice(from)) needed.add(time);
    // The header of the first file says why the chain has begun, which the catalog needs beside the earlier chains.
    if (from === 0) return [];
    // The first file that stays has the changes after that base, or names the base.
    const first = chain.findLastIndex(
      (file) => file.number <= number && (file.header?.through.revision ?? Infinity) <= base.revision,
    );
    return chain.slice(0, Math.max(0, first));
  });
  // A copy expires if the backup stays under another name.
  const baseNames = new Set(chains.flatMap(basesOf).map(([{ file }]) => file));
  const isNeeded = ({ name, time }: ListedBackup): boolean =>
    needed.has(time) && (baseNames.has(name) || !unexpired.has(time));
  return {
    backups: backups.flatMap((backup) => (expired.has(backup.name) && !isNeeded(backup) ? backup.name : [])),
    changes: changes.map(({ number }) => number),
    spared,
  };
}

/** The bases from which the rules want the changes of this chain. */
function basesToKeep(
  chain: Chain,
  isLast: boolean,
  isNameKept: (name: string) => boolean,
  rules: RetentionRules,
): Base[] {
  const named = basesOf(chain).map(([base]) => base);
  const wanted = chain.filter(({ header, end }) =>
    [header, end].some((each) => each && isRecent(each.through, rules)),
  );
  // A follower may be writing to the last file.
  const last = chain.findLast(({ header }) => header !== undefined);
  if (isLast && last !== undefined) wanted.push(last);
  const byMoment = wanted.flatMap(({ header, period }) => {
    const bases = period?.bases ?? [];
    const start = header?.through.revision ?? 0;
    const existing = bases.findLast(({ revision }) => revision <= start) ?? bases[0];
    return [header?.base ?? named[0], existing].filter((base) => base !== undefined);
  });
  return [...named.filter(({ file }) => isNameKept(file)), ...byMoment];
}

function basesOf(chain: Chain): ReturnType<typeof namedBases> {
  return namedBases(chain.flatMap(({ header }) => header ?? []));
}

function isRecent({ time }: Timestamp, { keepWithin = 0 }: RetentionRules): boolean {
  return keepWithin > 0 && Date.parse(time) >= Date.now() - keepWithin;
}

function expiredAmong(names: Iterable<string>, { keepLast = 1, keepWithin = 0 }: RetentionRules): string[] {
  const now = Date.now();
  const ageOf = (name: string): number => now - (timeOf(name) ?? now);
  return [...names]
    .filter((name) => ageOf(name) > -CLOCK_SKEW_MS)
    .sort()
    .slice(0, -keepLast)
    .filter((name) => keepWithin === 0 || ageOf(name) > keepWithin);
}
