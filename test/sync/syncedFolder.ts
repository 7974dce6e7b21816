import { lstat, mkdir, mkdtemp, readdir, readFile, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { IncrementalState } from '../../src/sync/watch/incremental.js';
import { NodeFileSystem } from '../../src/sync/folder/nodeFileSystem.js';
import { syncFolder } from '../../src/sync/syncFolder.js';
import type { SyncOptions, SyncResult } from '../../src/sync/syncOptions.js';
import { MemoryStore } from './memoryStore.js';

/** The options of a sync whose user wants nothing special. */
export const usual = {
  allowed: new Set<never>(),
  isDryRun: false,
  isIgnored: () => false,
  trashDays: 30,
  servers: [],
  registry: undefined,
  emit: () => undefined,
  sleep: () => Promise.resolve(),
  isStopping: () => false,
} satisfies Partial<SyncOptions>;

/** A folder and the client on it. */
export class SyncedFolder {
  private ids = 0;

  constructor(
    readonly path: string,
    readonly store: MemoryStore,
    private readonly host: string,
  ) {}

  sync(changes: Partial<SyncOptions> = {}, kept?: IncrementalState): Promise<SyncResult> {
    return syncFolder(
      {
        files: new NodeFileSystem(this.path),
        store: this.store,
        profile: 'classic',
        blockSize: 4,
        host: this.host,
        ...usual,
        nowMs: () => Date.now(),
        newId: () => `${this.host}-${(this.ids += 1)}`,
        ...changes,
      },
      kept,
    );
  }

  write(name: string, text: string): Promise<void> {
    return writeFile(join(this.path, name), text);
  }

  text(name: string): Promise<string> {
    return readFile(join(this.path, name), 'utf8');
  }

  /** The files a user sees, without the index. */
  async contents(): Promise<Record<string, string>> {
    const names = (await readdir(this.path)).filter((name) => !name.startsWith('.') && name !== 'index.txt');
    const texts = await Promise.all(names.map((name) => readFile(join(this.path, name), 'utf8')));
    return Object.fromEntries(names.map((name, index) => [name, texts[index] ?? '']));
  }

  /** Every file in it with its bytes, also the client's own. */
  async everything(): Promise<string[]> {
    const entries = await readdir(this.path, { recursive: true, withFileTypes: true });
    return Promise.all(
      entries.map(async (entry) => {
        const path = join(entry.parentPath, entry.name);
        return `${path} ${entry.isFile() ? await readFile(path, 'base64') : ''} ${(await lstat(path)).mtimeMs}`;
      }),
    );
  }
}

/** Two empty folders in a new one, `root`, and the store that they share. */
export async function twoFolders(): Promise<{
  readonly root: string;
  readonly store: MemoryStore;
  readonly a: SyncedFolder;
  readonly b: SyncedFolder;
}> {
  const root = await mkdtemp(join(tmpdir(), 'surfstore-sync-'));
  const store = new MemoryStore();
  const a = new SyncedFolder(join(root, 'a'), store, 'hostA');
  const b = new SyncedFolder(join(root, 'b'), store, 'hostB');
  for (const { path } of [a, b]) await mkdir(path);
  return { root, store, a, b };
}

/** The operations of a sync as text, in alphabetical order. */
export function kindsOf({ operations }: SyncResult): string[] {
  return operations.map(({ kind, name }) => `${kind} ${name}`).sort();
}
