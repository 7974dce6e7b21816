import type { Profile } from '../../src/protocol/treeNames.js';
import type { IncrementalState } from '../../src/sync/watch/incremental.js';
import { syncFolder } from '../../src/sync/syncFolder.js';
import type { SyncOptions, SyncResult } from '../../src/sync/syncOptions.js';
import { Drive, type DriveTraits } from '../../lab/sim/sync/drive.js';
import { MemoryFileSystem } from '../../lab/sim/sync/memoryFileSystem.js';
import { MemoryStore } from './memoryStore.js';
import { usual } from './syncedFolder.js';

/** A folder in memory with its client, on a machine whose clock ticks each time it is read. */
export class Machine {
  nowMs = Date.UTC(2026, 10, 28, 14, 3);
  readonly files: MemoryFileSystem;
  /** Set while the folder is watched. */
  kept: IncrementalState | undefined;
  private ids = 0;

  constructor(
    private readonly store: MemoryStore,
    private readonly host: string,
    private readonly profile: Profile,
    traits?: DriveTraits,
  ) {
    this.files = new MemoryFileSystem(() => (this.nowMs += 1), new Drive(traits));
  }

  write(texts: Readonly<Record<string, string>>): void {
    for (const [name, text] of Object.entries(texts)) this.files.write(name, text);
  }

  sync(changes: Partial<SyncOptions> = {}): Promise<SyncResult> {
    const { files, store, profile, host } = this;
    const newId = (): string => `${host}${(this.ids += 1)}`;
    const nowMs = (): number => (this.nowMs += 1);
    const sleep = (ms: number): Promise<void> => Promise.resolve(void (this.nowMs += ms));
    const options = { files, store, profile, host, blockSize: 64, ...usual, nowMs, sleep, newId };
    return syncFolder({ ...options, ...changes }, this.kept);
  }

  /** One sync, which no safety check may stop. @returns the reason for each file that it has left alone */
  async left(changes: Partial<SyncOptions> = {}): Promise<Record<string, string>> {
    const { failedChecks, left } = await this.sync(changes);
    if (failedChecks.length > 0) throw new Error(`a brake: ${JSON.stringify(failedChecks)}`);
    return Object.fromEntries(left.map(({ name, reason }) => [name, reason]));
  }

  /** The files in the trash, by their paths within their day. */
  get trash(): Record<string, string> {
    const kept = [...this.files.all()].filter(([path]) => path.startsWith('.surfstore/trash/'));
    return Object.fromEntries(kept.map(([path, text]) => [path.split('/').slice(3).join('/'), text]));
  }
}

/** Two machines that have synced these files; `b` has the disk with the traits. */
export async function twoMachines(
  profile: Profile,
  texts: Readonly<Record<string, string>>,
  traits?: DriveTraits,
): Promise<{ readonly store: MemoryStore; readonly a: Machine; readonly b: Machine }> {
  const store = new MemoryStore();
  const a = new Machine(store, 'a', profile);
  const b = new Machine(store, 'b', profile, traits);
  a.write(texts);
  await a.sync();
  await b.sync();
  return { store, a, b };
}

/** This many files with different texts, whose names begin alike. */
export function manyFiles(count: number, stem: string, text = 'text'): Record<string, string> {
  return Object.fromEntries(
    Array.from({ length: count }, (_, index) => [`${stem}${index}`, `${text} ${index}`]),
  );
}
