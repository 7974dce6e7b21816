// What a directory of backups holds. Every command that reads such a directory asks this module.
import { momentText, type Timestamp } from '../protocol/allChanges.js';
import { pushAll } from '../util/arrays.js';
import {
  backupOf,
  type Chain,
  findBases,
  namedBases,
  type Period,
  type Problem,
  readPeriods,
} from './changes/periods.js';
import { type ListedBackup, listBackups } from './listedBackups.js';

/** The id of a cluster. Null stands for all clusters without data directories. */
export type ClusterId = string | null;

/** The states of one log. A backup names its log index, which is lower than its revision by the offset. */
interface Lineage {
  offset: number;
  /** Present if all data directories were rolled back, so that the cluster has kept its id and repeats its revisions. */
  readonly rollback?: { readonly time: string; readonly from: Lineage };
}

/** A backup or a period, with the last state that it holds. */
export interface CatalogEntry extends Timestamp {
  readonly backup?: ListedBackup;
  readonly period?: Period;
  /** Undefined if no readable backup tells. */
  readonly cluster: ClusterId | undefined;
  /** Equal for the entries whose revisions can be compared. */
  readonly lineage: Lineage;
}

export interface Catalog {
  readonly directory: string;
  /** Oldest first: by revision within one cluster, and by time between clusters. */
  readonly entries: readonly CatalogEntry[];
  /** In the same order. */
  readonly periods: readonly Period[];
  /** In the order of their files. */
  readonly chains: readonly Chain[];
  readonly backups: readonly ListedBackup[];
  readonly problems: readonly Problem[];
}

/** @param isThorough see {@link readPeriods} */
export function readCatalog(directory: string, isThorough = false): Catalog {
  // A follower names a base only after it has saved it, so the backups are listed last.
  const { chains, periods, problems } = readPeriods(directory, isThorough);
  const backups = listBackups(directory);
  const firsts = new Set(chains.map(([first]) => first?.period));
  for (const period of periods) pushAll(problems, findBases(period, backups, firsts.has(period)));
  const entries = oldestFirst(entriesOf(periods, backups));
  const ordered = entries.flatMap(({ period }) => period ?? []);
  return { directory, entries, periods: ordered, chains, backups, problems };
}

/** @param periods in the order of their files */
function entriesOf(periods: readonly Period[], backups: readonly ListedBackup[]): CatalogEntry[] {
  const lineages = new Map<ClusterId | undefined, Lineage>();
  const lineageOf = (cluster: ClusterId | undefined): Lineage => {
    const lineage = lineages.get(cluster) ?? { offset: 0 };
    // A cluster without an id begins at revision 1 after each restart.
    if (typeof cluster === 'string') lineages.set(cluster, lineage);
    return lineage;
  };
  const entries: CatalogEntry[] = [];
  for (const period of periods) {
    const first = period.headers[0];
    const previous = entries.at(-1);
    const base = identifyingBase(period, backups);
    const isAhead = (first?.through.revision ?? 0) >= (previous?.revision ?? Infinity);
    const goesOn = isAhead && first?.gap !== 'start' && first?.gap !== 'cluster';
    const cluster = base === undefined && goesOn ? previous?.cluster : base?.cluster;
    if (first?.gap === 'cluster' && !isAhead && typeof cluster === 'string' && cluster === previous?.cluster)
      lineages.set(cluster, { offset: 0, rollback: { time: first.through.time, from: previous.lineage } });
    const lineage =
      goesOn && previous !== undefined && cluster === previous.cluster
        ? previous.lineage
        : lineageOf(cluster);
    lineage.offset = base?.offset ?? lineage.offset;
    entries.push({ ...period.end.through, period, cluster, lineage });
  }
  const bases = new Map(
    entries.flatMap((entry) => entry.period?.bases.map(({ time }) => [time, entry]) ?? []),
  );
  for (const backup of backups) {
    const { header, time } = backup;
    let lineage = lineageOf(header?.cluster);
    while (lineage.rollback !== undefined && time < lineage.rollback.time) lineage = lineage.rollback.from;
    lineage = bases.get(time)?.lineage ?? lineage;
    entries.push({
      revision: (header?.index ?? 0) + lineage.offset,
      time,
      backup,
      cluster: header?.cluster,
      lineage,
    });
  }
  return entries;
}

/** What a base of the period says about its cluster. The offset is 0 unless the cluster was restored or recovered. */
function identifyingBase(
  { headers }: Period,
  backups: readonly ListedBackup[],
): { readonly cluster: ClusterId; readonly offset: number } | undefined {
  for (const [base] of namedBases(headers)) {
    const header = backupOf(base, backups)?.header;
    if (header !== undefined) return { cluster: header.cluster, offset: base.revision - header.index };
  }
  return undefined;
}

/** Sorts each lineage by revision, and merges the lineages by time. At the same revision, a period comes last. */
function oldestFirst(entries: readonly CatalogEntry[]): CatalogEntry[] {
  const rank = ({ period }: CatalogEntry): number =>
    period === undefined ? 0 : 1 + Math.sign(period.bases.length);
  const byRevision = entries.toSorted(
    (a, b) => a.revision - b.revision || rank(a) - rank(b) || Date.parse(a.time) - Date.parse(b.time),
  );
  // An entry counts as no newer than the entries of its lineage that follow it, whatever its clock said.
  const earliest = new Map<Lineage, number>();
  const times = new Map<CatalogEntry, number>();
  for (const entry of byRevision.toReversed()) {
    const timeMs = Math.min(Date.parse(entry.time), earliest.get(entry.lineage) ?? Infinity);
    earliest.set(entry.lineage, timeMs);
    times.set(entry, timeMs);
  }
  return byRevision.sort((a, b) => (times.get(a) ?? 0) - (times.get(b) ?? 0));
}

/** Whether a command can take a state from the entry, as far as the catalog knows. */
export function isUsable({ backup, period }: CatalogEntry): boolean {
  return backup?.hasBothEnds ?? (period?.bases.length ?? 0) > 0;
}

/** The entries that are periods with a base, oldest first. */
export function usablePeriods(entries: readonly CatalogEntry[]): CatalogEntry[] {
  return entries.filter((entry) => entry.period !== undefined && isUsable(entry));
}

/** The latest usable entry of each cluster, oldest first. */
export function lastOfEachCluster({ entries }: Catalog): CatalogEntry[] {
  const usable = entries.filter(isUsable);
  const last = new Map(usable.map((entry) => [entry.cluster, entry]));
  return usable.filter((entry) => last.get(entry.cluster) === entry);
}

export function clusterText(cluster: ClusterId | undefined): string {
  return typeof cluster === 'string' ? `the cluster ${cluster}` : 'a cluster without an id';
}

/** A warning for each other cluster than the one that a command works with. */
export function otherClusterWarnings(catalog: Catalog, currentCluster: ClusterId | undefined): string[] {
  return lastOfEachCluster(catalog)
    .filter(({ cluster }) => currentCluster !== undefined && cluster !== currentCluster)
    .map(
      ({ cluster, time }) =>
        `warning: this is ${clusterText(currentCluster)}, but ${catalog.directory} also has backups of ${clusterText(cluster)}, up to ${time}`,
    );
}

/** A warning if the cluster of the latest period has taken the place of another, and was not restored from a backup. */
export function replacementWarning({ entries, backups }: Catalog): string | undefined {
  const periods = usablePeriods(entries);
  const last = periods.at(-1);
  if (last?.period === undefined) return undefined;
  const isRestored = identifyingBase(last.period, backups)?.offset !== 0;
  const hasBegunAnew = periods.some(
    ({ lineage, period }) => lineage === last.lineage && period?.headers[0]?.gap === 'cluster',
  );
  const earlier = periods.findLast(({ cluster, lineage }) =>
    cluster === last.cluster ? hasBegunAnew && lineage !== last.lineage : !isRestored,
  );
  if (earlier === undefined) return undefined;
  const what =
    earlier.cluster === last.cluster
      ? `${clusterText(last.cluster)} has lost data, as after a rollback of its directories or a restart without any`
      : `${clusterText(last.cluster)} has replaced ${clusterText(earlier.cluster)}, and was not restored from a backup`;
  return `warning: ${what}; to get the earlier data back, restore ${momentText(earlier)} by its time`;
}
