// The tables of tokens in a directory of backups. Each backup has one, and a follower keeps the latest one of each cluster
// in a file of its own, because a revocation must not wait for the next base.
import { readdirSync } from 'node:fs';
import { open, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { BackupError, type BackupHeader, FORMAT, TOKENS_FORMAT } from '../protocol/backupFormat.js';
import { recordsOf } from '../server/stateMachine/chunks.js';
import { isTokenTableRecord, TokenTable } from '../server/stateMachine/tokenTable.js';
import { syncDirectory } from '../server/storage/fileSystem.js';
import { completed } from '../util/slices/sliced.js';
import { readChunks } from './backupFile.js';
import { CHANGES_FOLDER } from './changes/changeFile.js';
import { giveToFollower } from './ownership.js';
import { ifMissing } from './savedBlocks.js';

const TOKENS_FILE = /^tokens-[\w-]+$/;

/** A table, and the file and the moment that it is from. */
export interface SavedTokens {
  readonly file: string;
  readonly header: Pick<BackupHeader, 'cluster' | 'index' | 'time'>;
  readonly table: TokenTable;
}

/** Verifies a follower's file of tokens, or with `isBackup` a backup, and keeps only its table. @throws BackupError */
export async function readTokens(file: string, { isBackup = false, name = file } = {}): Promise<SavedTokens> {
  const table = new TokenTable();
  const loader = table.load();
  const addChunk = (chunk: string): void => {
    for (const record of completed(recordsOf(chunk))) if (isTokenTableRecord(record)) loader.add(record);
  };
  const { header } = await readChunks(file, name, addChunk, isBackup ? FORMAT : TOKENS_FORMAT);
  loader.install();
  return { file, header, table };
}

/** Atomically replaces the file of the cluster that answers. @throws BackupError, or an error of the file system */
export async function saveTokens(
  source: { tokens(path: string): Promise<SavedTokens> },
  directory: string,
): Promise<void> {
  const folder = join(directory, CHANGES_FOLDER);
  const unfinished = join(folder, 'unfinished-tokens');
  try {
    const { header } = await source.tokens(unfinished);
    const handle = await open(unfinished, 'r+');
    await handle.sync().finally(() => handle.close());
    await giveToFollower(directory, unfinished);
    await rename(unfinished, join(folder, `tokens-${(header.cluster ?? 'memory').replace(/[^\w-]/g, '_')}`));
    await syncDirectory(folder);
  } finally {
    await rm(unfinished, { force: true });
  }
}

/** The tables that followers have saved in the directory. @param damaged called for each file that cannot be read */
export async function readFollowedTokens(
  directory: string,
  damaged: (problem: string) => void,
): Promise<SavedTokens[]> {
  const folder = join(directory, CHANGES_FOLDER);
  const tables: SavedTokens[] = [];
  for (const name of namesIn(folder).filter((each) => TOKENS_FILE.test(each)))
    try {
      tables.push(await readTokens(join(folder, name)));
    } catch (error) {
      if (!(error instanceof BackupError)) throw error;
      damaged(error.problem);
    }
  return tables;
}

function namesIn(folder: string): string[] {
  try {
    return readdirSync(folder).sort();
  } catch (error) {
    ifMissing(error);
    return [];
  }
}
