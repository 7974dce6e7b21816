// Verifies a directory with recorded changes.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { type MomentRange, momentText } from '../../protocol/allChanges.js';
import { BackupError } from '../../protocol/backupFormat.js';
import type { Progress } from '../../util/concurrency.js';
import { readFiles, summarizeBackup } from '../backupSummary.js';
import { type Catalog, readCatalog } from '../catalog.js';
import { blocksText, namesText, SavedBlocks } from '../savedBlocks.js';
import { changePathIn } from './changeFile.js';
import { completeRanges, type Contents, lostAmong, readContents } from './contents.js';
import { latestEntry } from './moments.js';
import { type Period, savedRanges } from './periods.js';

const SHOWN_MAX = 10;

export interface CheckResult {
  readonly catalog: Catalog;
  /** Oldest first, each with the moments that can be restored. */
  readonly periods: readonly { readonly period: Period; readonly ranges: readonly MomentRange[] }[];
  /** A sentence for each file that is damaged or missing. */
  readonly problems: readonly string[];
  readonly warnings: readonly string[];
  /** The files of which a version has no contents, although nothing is damaged. */
  readonly withoutContents: ReadonlySet<string>;
}

/** Takes the follower's word for the blocks, and reads only the outer lines of most files. */
export function checkQuickly(directory: string): CheckResult {
  const catalog = readCatalog(directory);
  const periods = catalog.periods.map((period) => ({ period, ranges: savedRanges(period) }));
  return {
    catalog,
    periods,
    problems: catalog.problems.map(({ text }) => text),
    warnings: [],
    withoutContents: new Set(),
  };
}

/** Reads every file of changes, every base and every block. A damaged base is removed from its period. */
export async function checkRecording(directory: string, progress?: Progress): Promise<CheckResult> {
  const [catalog, saved] = [readCatalog(directory, true), new SavedBlocks(directory, progress)];
  const [verify, all] = [saved.verifier(), [] as Contents[]];
  for (const period of catalog.periods) all.push(await readContents(period, verify));
  const found = [...catalog.problems.map(({ text }) => text), ...all.flatMap((each) => each.problems)];
  const problems = [
    ...new Set(found),
    ...lostBlocks(all, saved),
    ...(await checkNewerBackup(catalog, saved)),
  ];
  // A prune has deleted files meanwhile.
  if (problems.length > 0 && hasLostFiles(catalog)) return checkRecording(directory, progress);
  const periods = all.map((contents) => ({ period: contents.period, ranges: completeRanges(contents) }));
  const withoutContents = new Set(
    all.flatMap(({ lacks }) =>
      lacks.flatMap(({ name, missing, absent }) => (missing.size + absent.size > 0 ? name : [])),
    ),
  );
  return { catalog, periods, problems, warnings: warningsOf(all), withoutContents };
}

function lostBlocks(all: readonly Contents[], saved: SavedBlocks): string[] {
  const texts = new Map<string, string>();
  for (const { name, revision, missing } of all.flatMap(lostAmong))
    for (const hash of missing)
      if (!texts.has(hash))
        texts.set(
          hash,
          `${saved.pathOf(hash)} is missing or damaged; ${JSON.stringify(name)} needs it from revision ${revision} on`,
        );
  const shown = [...texts.values()].slice(0, SHOWN_MAX);
  return texts.size > SHOWN_MAX ? [...shown, `so are ${texts.size - SHOWN_MAX} more blocks`] : shown;
}

function warningsOf(all: readonly Contents[]): string[] {
  const warnings: string[] = [];
  for (const contents of all) {
    const lost = new Set(lostAmong(contents));
    const pending = contents.lacks.filter((lack) => lack.missing.size > 0 && !lost.has(lack));
    const [first] = pending;
    if (first?.before !== undefined)
      warnings.push(
        `warning: some moments after ${momentText(first.before)} cannot be restored, because backup follow has not saved ` +
          `the blocks of ${namesText(pending.map(({ name }) => name))}; if that lasts, its log says why`,
      );
  }
  const absent = all.flatMap(({ lacks }) =>
    lacks.flatMap(({ name, absent }) => (absent.size > 0 ? name : [])),
  );
  return absent.length === 0 ? warnings : [...warnings, absentWarning(`blocks of ${namesText(absent)}`)];
}

/** The course's clients write hashes that never have a block, so this is no failure. */
export function absentWarning(what: string): string {
  return (
    `warning: the backup lacks ${what}, which the cluster could not provide; ` +
    'unless the clients keep their blocks elsewhere, run surfstore blocks verify, and then restart backup follow'
  );
}

/** Verifies the ordinary backup that a restore would take instead of the last period. */
async function checkNewerBackup(catalog: Catalog, saved: SavedBlocks): Promise<string[]> {
  const name = latestEntry(catalog)?.backup?.name;
  if (name === undefined) return [];
  const path = join(catalog.directory, name);
  try {
    const { lost } = await saved.readAll(await summarizeBackup(path));
    return lost.size === 0 ? [] : [`${path} lacks ${await blocksText(readFiles(path), lost)}`];
  } catch (error) {
    if (error instanceof BackupError) return [error.problem];
    throw error;
  }
}

function hasLostFiles({ directory, chains, backups }: Catalog): boolean {
  const changes = chains
    .flat()
    .flatMap(({ number, header }) => (header ? changePathIn(directory, number) : []));
  const bases = backups.flatMap(({ name, header }) => (header ? join(directory, name) : []));
  return [...changes, ...bases].some((path) => !existsSync(path));
}
