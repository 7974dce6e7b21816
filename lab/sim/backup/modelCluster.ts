// A cluster for the simulation of a backup directory: the real state machine and its pages, without Raft or a network.
import { writeFileSync } from 'node:fs';
import type { BackupSource } from '../../../src/backup/backupSource.js';
import { summarizeBackup } from '../../../src/backup/backupSummary.js';
import { UNRESTRICTED } from '../../../src/config/tokensFile.js';
import { BackupError } from '../../../src/protocol/backupFormat.js';
import { keyOf } from '../../../src/protocol/blocks.js';
import { ServiceError } from '../../../src/protocol/errors.js';
import { LEVEL } from '../../../src/protocol/levels.js';
import { allChangesPage } from '../../../src/server/revisions/allChanges.js';
import { BackupService } from '../../../src/server/service/backupService.js';
import { NEVER_HANGS_UP } from '../../../src/server/service/context.js';
import { recordOf } from '../../../src/server/stateMachine/changeFeed.js';
import type { Command } from '../../../src/server/stateMachine/commandTable.js';
import { encodeCommand } from '../../../src/server/stateMachine/entry/encode.js';
import { ServiceState } from '../../../src/server/stateMachine/serviceState.js';
import { completed } from '../../../src/util/slices/sliced.js';

type Source = Pick<BackupSource, 'signal' | 'close' | 'changes' | 'state' | 'stored' | 'epoch' | 'block'>;

/** All files and keys, as text. */
export function contentsOf(state: ServiceState): string {
  const records = (['files', 'keys'] as const).map((of) =>
    [...state[of].names()].sort().map((name) => recordOf(state, of, name)),
  );
  return JSON.stringify(records);
}

export class ModelCluster {
  readonly state = new ServiceState();
  /** By revision. */
  readonly past = new Map<number, { readonly contents: string; readonly writtenAtMs: number }>();
  /** The blocks that cannot be fetched for now. */
  readonly stuck = new Set<string>();
  private readonly blocks = new Map<string, Buffer>();

  constructor(
    readonly id: string,
    firstRevision: number,
    private readonly nowMs: () => number,
  ) {
    this.apply({ type: 'raiseLevel', level: LEVEL, historyBytes: 2 ** 24, atLeast: firstRevision });
    this.apply({ type: 'keepHistory', files_for_ms: 60_000 });
    this.apply({ type: 'beginTimeline', id: `timeline of ${id}` });
  }

  get revision(): number {
    return this.state.revisions.current;
  }

  get needsStuckBlock(): boolean {
    return [...this.stuck].some((hash) => contentsOf(this.state).includes(hash));
  }

  apply(command: Command): void {
    const { state } = this;
    state.apply({ term: 1, index: state.lastApplied + 1, kind: 'command', command: encodeCommand(command) });
    this.past.set(this.revision, { contents: contentsOf(state), writtenAtMs: this.nowMs() });
  }

  /** Returns the hash of the file's block. */
  writeFile(file: string, text: string): string {
    const hash = keyOf(Buffer.from(text));
    this.blocks.set(hash, Buffer.from(text));
    this.apply({ type: 'transact', steps: [{ file, hashlist: [hash] }] });
    return hash;
  }

  connect(): BackupSource {
    const closing = new AbortController();
    const source: Source = {
      signal: closing.signal,
      close: () => closing.abort(),
      changes: (last) => Promise.resolve(this.pageAfter(last)),
      state: (path) => this.writeBackup(path).then(() => summarizeBackup(path)),
      stored: (hashes) => Promise.resolve(new Set(hashes.filter((hash) => !this.stuck.has(hash)))),
      epoch: () => Promise.resolve(0),
      block: (hash) =>
        this.stuck.has(hash)
          ? Promise.reject(new BackupError('failed', 'its server is down'))
          : Promise.resolve(this.blocks.get(hash)),
    };
    return source as BackupSource;
  }

  private pageAfter(last: Parameters<Source['changes']>[0]): Awaited<ReturnType<Source['changes']>> {
    try {
      const position = last && { after: last.through.revision, timeline: last.timeline };
      const page = completed(allChangesPage(this.state, position, () => true));
      return page ?? { kind: undefined, refusal: 'no timeline is open' };
    } catch (error) {
      if (!(error instanceof ServiceError)) throw error;
      return { kind: error.kind, refusal: error.message };
    }
  }

  private writeBackup(path: string): Promise<void> {
    const node = { requireRunning: () => undefined, status: { core: { cluster: this.id, term: 1 } } };
    const log = { linearizableRead: () => Promise.resolve() };
    const service = new BackupService({ node, state: this.state }, log, { program: 'model', bucket: false });
    return service.take({ principal: UNRESTRICTED, caller: NEVER_HANGS_UP }, (begin) =>
      writeFileSync(path, Buffer.concat([...begin(() => undefined)].filter((piece) => piece !== undefined))),
    );
  }
}
