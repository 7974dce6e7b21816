import { createHash } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { readBackup } from '../../src/backup/backupFile.js';
import { BackupSource } from '../../src/backup/backupSource.js';
import { saveBackup } from '../../src/backup/save.js';
import { SavedBlocks } from '../../src/backup/savedBlocks.js';
import type { ServerAddress } from '../../src/config/clusterFile.js';
import { ServiceError } from '../../src/protocol/errors.js';
import { CutLinks } from '../../src/driver/cutLinks.js';
import { BackupHttp } from '../../src/server/api/http/backupHttp.js';
import { BlocksHttp } from '../../src/server/api/http/blocksHttp.js';
import { RevisionHttp } from '../../src/server/api/http/revisionHttp.js';
import { jsonOperations } from '../../src/server/api/jsonOperations.js';
import { HttpListener } from '../../src/server/listener/listener.js';
import { MemoryBlockStore } from '../../src/server/blocks/blockStore.js';
import { type BlockPeer, ClusterBlocks } from '../../src/server/blocks/clusterBlocks.js';
import { CollectedStore } from '../../src/server/blocks/collectedStore.js';
import type { CommandResult } from '../../src/protocol/command.js';
import { BackupService } from '../../src/server/service/backupService.js';
import { BlockService } from '../../src/server/service/blockService.js';
import { HistoryService } from '../../src/server/service/historyService.js';
import { encodeUpdateFile } from '../../lab/sim/commandTexts.js';
import { ServiceState } from '../../src/server/stateMachine/serviceState.js';
import { freePorts } from '../../lab/cluster/ports.js';
import { createBudgets } from '../../src/server/admission/budgets.js';

const cleanups: (() => unknown)[] = [];

/** Closes the servers and removes the folders of a test: for `afterEach`. */
export async function cleanUp(): Promise<void> {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
}

export function atCleanUp(cleanup: () => unknown): void {
  cleanups.push(cleanup);
}

export function newFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'surfstore-backup-'));
  cleanups.push(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

/** The real routes of backups and blocks on a port, over a state that the test changes in place of Raft. */
export class SavedServer {
  readonly state = new ServiceState();
  readonly store = new MemoryBlockStore();
  isCrashed = false;
  /** Stands for the linearizable read. */
  confirm: () => Promise<unknown> = () => Promise.resolve();

  private constructor(readonly port: number) {}

  static async start(peers: readonly BlockPeer[] = []): Promise<SavedServer> {
    const [port = 0] = await freePorts(1);
    const server = new SavedServer(port);
    const replica = {
      state: server.state,
      node: {
        status: { core: { cluster: 'old', term: 3 } },
        cutLinks: new CutLinks(),
        requireRunning: () => {
          if (server.isCrashed) throw new ServiceError('crashed', 'this server is crashed');
        },
      },
    };
    const own = new CollectedStore(server.store);
    const log = { linearizableRead: () => server.confirm() };
    const history = new HistoryService(replica as never, {} as never, log as never);
    const routes = [
      new RevisionHttp(jsonOperations({ history } as never, 'any' as never), 1_000),
      new BackupHttp(new BackupService(replica, log, { program: '0.1.0', bucket: false })),
      new BlocksHttp(new BlockService(replica, new ClusterBlocks(0, own, peers), own), replica.node.cutLinks),
    ];
    const front = new HttpListener({ budgets: createBudgets(), xmlrpc: { dispatch: () => true }, routes });
    await front.listen('127.0.0.1', port, '127.0.0.1');
    cleanups.push(() => front.close());
    server.state.apply({ term: 1, index: 1, kind: 'noop', command: '' });
    return server;
  }

  get url(): string {
    return `http://127.0.0.1:${this.port}/admin/backup`;
  }

  apply(command: string): CommandResult {
    return applyTo(this.state, command);
  }

  /** Stores the blocks, and makes them the next version of the file. Returns their hashes. */
  async write(name: string, ...blocks: readonly string[]): Promise<string[]> {
    const stored = await Promise.all(blocks.map((block) => this.store.put(Buffer.from(block))));
    const hashes = stored.map(({ hash }) => hash);
    this.name(name, hashes);
    return hashes;
  }

  /** Updates a file without storing its blocks. */
  name(name: string, hashes: readonly string[]): void {
    this.apply(encodeUpdateFile(name, this.state.files.versionOf(name) + 1, hashes));
  }

  save(directory: string, allowMissingBlocks = false): ReturnType<typeof saveBackup> {
    return saveBackup(sourceOf([this.port], allowMissingBlocks), directory);
  }
}

/** The blocks that a backup needs and its directory lacks. */
export async function lostIn(file: string): Promise<string[]> {
  return [...(await (await SavedBlocks.beside(file)).readAll(await readBackup(file))).lost];
}

export function applyTo(state: ServiceState, command: string): CommandResult {
  return state.apply({ term: 3, index: state.lastApplied + 1, kind: 'command', command });
}

export function serversAt(ports: readonly number[]): ServerAddress[] {
  return ports.map((port, id) => ({ id, host: '127.0.0.1', port, label: `metadata${id}` }));
}

/** It asks each server once. */
export function sourceOf(ports: readonly number[], allowMissingBlocks = false): BackupSource {
  const source = new BackupSource(serversAt(ports), { timeoutMs: 0, allowMissingBlocks });
  cleanups.push(() => source.close());
  return source;
}

/** These lines with the last line that fits them, computed as the manual says. */
export function sealed(lines: readonly string[]): string {
  const text = lines.map((line) => `${line}\n`).join('');
  return `${text}{"lines":${lines.length},"sha256":"${createHash('sha256').update(text).digest('hex')}"}\n`;
}
