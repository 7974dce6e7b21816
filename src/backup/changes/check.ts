// Verifies a directory with recorded changes.
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type MomentRange, momentText } from '../../protocol/allChanges.js';
import type { Progress } from '../../util/concurrency.js';
import { timeOf } from '../backupDirectory.js';
import { type Catalog, readCatalog } from '../catalog.js';
import { namesText, SavedBlocks } from '../savedBlocks.js';
import { readFollowedTokens } from '../savedTokens.js';
import { changeNumbersIn, pruneMarkIn } from './changeFile.js';
import { completeRanges, type Contents, lostAmong, readContents } from './contents.js';
import { latestEntry } from './moments.js';
import { type Period, savedRanges } from './periods.js';

const SHOWN_MAX = 10;
/** A killed prune leaves its mark behind, so the wait for a prune is short. */
const PRUNE_WAIT_MS = 50;
const PRUNE_WAITS_MAX = 40;

export interface CheckResult {
  readonly catalog: Catalog;
  /** Oldest first, each with the moments that can be restored. */
  readonly periods: readonly { readonly period: Period; readonly ranges: readonly MomentRange[] }[];
  /** A sentence for each file that is damaged or missing. */
  readonly problems: readonly string[];
  readonly warnings: readonly string[];
  /** The files of which a version has blocks that the cluster could not provide. */
  readonly absent: ReadonlySet<string>;
  /** The files of which a version has no contents, although nothing is damaged. */
  readonly withoutContents: ReadonlySet<string>;
}

/**
 * Reads every file of changes, every base and every block. A damaged base is removed from its period.
 * @param isQuick takes the follower's word for the blocks, and reads only the outer lines of most files
 */
export async function checkRecording(
  directory: string,
  progress?: Progress,
  isQuick = false,
): Promise<CheckResult> {
  const listing = listingOf(directory);
  const catalog = readCatalog(directory, !isQuick);
  const result = isQuick
    ? checkQuickly(catalog)
    : await checkContents(catalog, new SavedBlocks(directory, progress));
  if (result.problems.length === 0) return result;
  // While a prune deletes files, the remaining ones seem to lack them.
  for (let waits = 0; waits < PRUNE_WAITS_MAX && existsSync(pruneMarkIn(directory)); waits += 1)
    await sleep(PRUNE_WAIT_MS);
  const left = new Set(listingOf(directory));
  return listing.every((each) => left.has(each)) ? result : checkRecording(directory, progress, isQuick);
}

function listingOf(directory: string): (string | number)[] {
  return [
    ...readdirSync(directory).filter((name) => timeOf(name) !== undefined),
    ...changeNumbersIn(directory),
  ];
}

function checkQuickly(catalog: Catalog): CheckResult {
  const periods = catalog.periods.map((period) => ({ period, ranges: savedRanges(period) }));
  const problems = catalog.problems.map(({ text }) => text);
  const newer = latestEntry(catalog)?.backup;
  if (newer?.header !== undefined && !newer.hasBothEnds)
    problems.push(`${join(catalog.directory, newer.name)} is cut off`);
  return { catalog, periods, problems, warnings: [], absent: new Set(), withoutContents: new Set() };
}

async function checkContents(catalog: Catalog, saved: SavedBlocks): Promise<CheckResult> {
  const verify = saved.verifier();
  const all = [] as Contents[];
  for (const period of catalog.periods) all.push(await readContents(period, verify));
  const periods = all.map((contents) => ({ period: contents.period, ranges: completeRanges(contents) }));
  // A restore would take this ordinary backup instead of the last period.
  const newer = latestEntry(catalog);
  if (newer?.backup !== undefined) {
    const { revision, time, backup } = newer;
    const bases = [{ revision, time, file: backup.name, bytes: 0, forgotten: 0 }];
    const end = { through: newer, timeline: '' };
    all.push(await readContents({ directory: catalog.directory, headers: [], bases, end }, verify));
  }
  const found = [...catalog.problems.map(({ text }) => text), ...all.flatMap((each) => each.problems)];
  await readFollowedTokens(catalog.directory, (problem) => found.push(problem));
  const lacks = all
    .flatMap((contents) => contents.lacks)
    .filter(({ missing, absent }) => missing.size + absent.size > 0);
  return {
    catalog,
    periods,
    problems: [...new Set(found), ...lostBlocks(all, saved)],
    warnings: warningsOf(all),
    absent: new Set(lacks.flatMap(({ name, absent }) => (absent.size > 0 ? name : []))),
    withoutContents: new Set(lacks.map(({ name }) => name)),
  };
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
  return warnings;
}
