import { expect } from 'chai';
import { randomBytes } from 'node:crypto';
import { readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { MetadataClient, SurfStoreClient, type Lock } from '../../src/client/index.js';
import { readClusterFile } from '../../src/config/clusterFile.js';
import { ClientHistory, type Figures } from '../cluster/clientHistory.js';
import { atEnd, LONG_TIMEOUT_MS, temporaryFile, temporaryFolder, type Cluster } from '../cluster/cluster.js';
import { LoadRunner, type Operation } from '../cluster/loadRunner.js';
import { surfstore, type Program } from '../cluster/program.js';
import type { Prng } from '../sim/prng.js';

const PAUSE_MS_MAX = 100;
const NEW_FILE_EVERY_MS = 500;
const PREFIX = 'synced/';
const BLOCK_BYTES = 4096;
const LOCK_TTL_MS = 30_000;

interface LoadOptions {
  readonly clients: number;
  readonly token: string;
  readonly ca: string;
  readonly prng: Prng;
  readonly main?: string | undefined;
}

/** What the load has achieved. */
export interface LoadFigures {
  readonly calls: Figures;
  readonly watchedChanges: number;
  readonly syncedFiles: number;
}

/**
 * Writers, readers, a watcher, a lock holder and a running `sync`. All of them are started once, with the cluster file
 * as it is then, and must find later members by themselves.
 */
export class ResizeLoad {
  readonly history = new ClientHistory();
  readonly runner: LoadRunner;
  private readonly firstFile: string;
  private readonly folder = temporaryFolder();
  private readonly metadata: MetadataClient;
  /** The version of each file, as the watcher has last seen it. */
  private readonly watched = new Map<string, number>();
  private watchedChanges = 0;
  private watchFailure: unknown;
  private readonly sync: Program;
  private readonly stopAddingFiles: () => void;
  private lock: Lock | undefined;

  private constructor(
    private readonly cluster: Cluster,
    private readonly options: LoadOptions,
  ) {
    const { clients, prng, token, ca } = options;
    this.firstFile = temporaryFile('first.txt', readFileSync(cluster.configFile, 'utf8'));
    const acknowledged = (): number => this.history.figures.acknowledged;
    const settings = { clients, prng, pauseMsMax: PAUSE_MS_MAX, deadlineMs: LONG_TIMEOUT_MS, acknowledged };
    this.runner = new LoadRunner(cluster, settings);
    this.runner.start((number, own) => this.operationOf(`client ${number}`, own));
    this.metadata = this.runner.own(
      new MetadataClient(readClusterFile(this.firstFile), { token, ca, deadlineMs: LONG_TIMEOUT_MS }),
    );
    this.watch().catch((error: unknown) => (this.watchFailure = error));
    this.sync = this.syncOf(this.firstFile, this.folder, '--watch');
    const timer = setInterval(() => this.addFile(), NEW_FILE_EVERY_MS);
    this.stopAddingFiles = () => clearInterval(timer);
    atEnd(this.stopAddingFiles);
  }

  static async start(cluster: Cluster, options: LoadOptions): Promise<ResizeLoad> {
    const load = new ResizeLoad(cluster, options);
    load.lock = await load.metadata.lock('lock', { ttlMs: LOCK_TTL_MS });
    return load;
  }

  /**
   * Stops the load, and checks that nothing was lost.
   * @param isFaultless whether no call may have failed, and `sync` may have reported no problem
   */
  async verify(isFaultless: boolean): Promise<LoadFigures> {
    const { history, runner, folder } = this;
    this.stopAddingFiles();
    await runner.end();
    const client = this.newClient();
    const names = readdirSync(folder).filter((name) => name.startsWith('file '));
    const isSynced = async (): Promise<boolean> => {
      expect(this.sync.isRunning, this.sync.stderr).to.equal(true);
      const map = await client.getFileInfoMap();
      return names.every((name) => map.has(PREFIX + name));
    };
    await runner.until('sync has stored every file', isSynced, LONG_TIMEOUT_MS);
    const files = [
      ...((await history.read('last reader', () => clientFiles(client))) ?? expect.fail('no last read')),
    ];
    const isSeen = (): boolean => {
      expect(this.watchFailure, 'the error of the watcher').to.equal(undefined);
      return files.every(([name, { version }]) => this.watched.get(name) === version);
    };
    await runner.until('the watcher has seen every version', isSeen, LONG_TIMEOUT_MS);
    expect(this.lock?.signal.reason, 'the loss of the lock').to.equal(undefined);
    expect(await this.lock?.release(), 'the release of the lock').to.equal(true);
    expect(history.checkLinearizability()).to.include({ ok: true });
    if (isFaultless) {
      expect(history.figures).to.include({ failed: 0, unknown: 0, refused: 0 });
      expect(this.sync.stderr, `sync wrote: ${this.sync.stderr}`).to.equal('');
    }
    await this.expectSameContent(names);
    runner.close();
    return { calls: history.figures, watchedChanges: this.watchedChanges, syncedFiles: names.length };
  }

  /** A new folder gets every file, with its content, from the servers that are left. */
  private async expectSameContent(names: readonly string[]): Promise<void> {
    const copy = temporaryFolder();
    const download = this.syncOf(this.cluster.configFile, copy);
    expect(await download.closed, download.stderr).to.equal(0);
    for (const name of names)
      expect(readFileSync(join(copy, name)).equals(readFileSync(join(this.folder, name))), name).to.equal(
        true,
      );
  }

  private syncOf(clusterFile: string, folder: string, ...flags: readonly string[]): Program {
    const { token, ca, main } = this.options;
    const env = { SURFSTORE_TOKEN: token, SURFSTORE_CA: ca, XDG_STATE_HOME: temporaryFolder() };
    const args = ['sync', clusterFile, folder, String(BLOCK_BYTES), '--prefix', PREFIX, ...flags];
    return surfstore(args, { env, main });
  }

  private addFile(): void {
    const written = temporaryFile('new', '');
    writeFileSync(written, randomBytes(3 * BLOCK_BYTES));
    renameSync(written, join(this.folder, `file ${readdirSync(this.folder).length}`));
  }

  private async watch(): Promise<void> {
    for await (const { records } of this.metadata.watch({ of: 'files', prefix: 'client ' }))
      for (const record of records) {
        const { name, version } = 'removed' in record ? expect.fail(`${record.name} was removed`) : record;
        expect(version, `the watched version of ${name}`).to.be.at.least(this.watched.get(name) ?? 0);
        this.watched.set(name, version);
        this.watchedChanges += 1;
      }
  }

  private operationOf(name: string, prng: Prng): Operation {
    const client = this.newClient(this.firstFile);
    return async () => {
      if (prng.chance(0.05)) await this.history.read(name, () => clientFiles(client));
      else
        await this.history.update(name, name, '', (version, hashes) =>
          client.updateFile(name, version, hashes),
        );
    };
  }

  private newClient(file = this.cluster.configFile): SurfStoreClient {
    const { token, ca } = this.options;
    return this.runner.own(
      new SurfStoreClient(readClusterFile(file), { token, ca, deadlineMs: LONG_TIMEOUT_MS }),
    );
  }
}

async function clientFiles(client: SurfStoreClient): ReturnType<SurfStoreClient['getFileInfoMap']> {
  return new Map([...(await client.getFileInfoMap())].filter(([name]) => name.startsWith('client ')));
}
