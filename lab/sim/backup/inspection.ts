// What a directory of backups offers and restores, as its users see it.
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { type FoundBackup, hasRecordedChanges, readBackupAt } from '../../../src/backup/backupAt.js';
import { SavedBlocks } from '../../../src/backup/savedBlocks.js';
import { checkDirectory } from '../../../src/cli/operate/followCommand.js';
import { CommandError } from '../../../src/cli/shared/command.js';
import { BackupError } from '../../../src/protocol/backupFormat.js';
import { contentsOf, type ModelCluster } from './modelCluster.js';

/** The outcome of `backup check`. */
export interface Offer {
  /** In the order of the output. */
  readonly revisions: readonly number[];
  /** The ordinary backup that is newer than these. */
  readonly newer: string | undefined;
  readonly isWhole: boolean;
  readonly output: string;
}

export async function check(directory: string): Promise<Offer> {
  let output = '';
  let isWhole = true;
  const streams = [process.stdout, process.stderr].map(
    (stream) => [stream, Object.getOwnPropertyDescriptor(stream, 'write')] as const,
  );
  for (const [stream] of streams) stream.write = (text: unknown) => (output += String(text)) !== '';
  try {
    if (hasRecordedChanges(directory)) await checkDirectory(directory);
  } catch (error) {
    if (!(error instanceof CommandError)) throw error;
    output = output + error.message;
    isWhole = false;
  } finally {
    for (const [stream, own] of streams)
      if (own === undefined) Reflect.deleteProperty(stream, 'write');
      else Object.defineProperty(stream, 'write', own);
  }
  const revisions = [...output.matchAll(/^restorable: from revision (\d+) \S+ to revision (\d+)/gm)].flatMap(
    ([, from, to]) => Array.from({ length: Number(to) - Number(from) + 1 }, (_, at) => Number(from) + at),
  );
  return { revisions, newer: /^newer backup: ([^,]+)/m.exec(output)?.[1], isWhole, output };
}

/** The revision that was restored with all its blocks, or why the restore was refused. Any other state is a violation. */
async function restore(
  path: string,
  at: number | undefined,
  clusters: readonly ModelCluster[],
): Promise<number | string> {
  let backup: FoundBackup;
  try {
    backup = await readBackupAt(path, at, { needsBlocks: true, warn: () => undefined });
  } catch (error) {
    if (!(error instanceof BackupError)) throw error;
    return error.message;
  }
  const revision = backup.state.revisions.current;
  assert.equal(
    contentsOf(backup.state),
    ownerOf(revision, clusters)?.past.get(revision)?.contents,
    `revision ${revision}`,
  );
  const { lost } = await (await SavedBlocks.beside(backup.file)).readAll(backup);
  return lost.size === 0 ? revision : `revision ${revision} lacks blocks`;
}

/** The clusters of a simulation have no revision in common. */
export function ownerOf(revision: number, clusters: readonly ModelCluster[]): ModelCluster | undefined {
  return clusters.find(({ past }) => past.has(revision));
}

/** Every offered moment restores, and a restore without a moment gives the latest. Only damage may refuse that restore. */
export async function verifyOffer(
  directory: string,
  offer: Offer,
  clusters: readonly ModelCluster[],
): Promise<void> {
  for (const revision of new Set(offer.revisions))
    assert.equal(await restore(directory, revision, clusters), revision, `check offers revision ${revision}`);
  if (offer.revisions.length === 0) return;
  const latest = await restore(directory, undefined, clusters);
  if (typeof latest === 'string') assert.ok(!offer.isWhole, `check passes, but the restore fails: ${latest}`);
  else {
    const ofItsCluster = offer.revisions.filter(
      (each) => ownerOf(each, clusters) === ownerOf(latest, clusters),
    );
    assert.ok(
      latest >= Math.max(...ofItsCluster),
      `the restore takes revision ${latest}, which is not the latest`,
    );
    const last =
      offer.newer === undefined
        ? offer.revisions.at(-1)
        : await restore(join(directory, offer.newer), undefined, clusters);
    if (offer.isWhole)
      assert.equal(latest, last, 'the restore does not take the last moment that check lists');
  }
}

export function backupsIn(directory: string): string[] {
  return readdirSync(directory)
    .filter((name) => name.endsWith('.jsonl'))
    .sort();
}

/** By name: the revisions of the backups that restore. */
export async function restorableBackups(
  directory: string,
  clusters: readonly ModelCluster[],
): Promise<Map<string, number>> {
  const revisions = new Map<string, number>();
  for (const name of backupsIn(directory)) {
    const outcome = await restore(join(directory, name), undefined, clusters);
    if (typeof outcome === 'number') revisions.set(name, outcome);
  }
  return revisions;
}
