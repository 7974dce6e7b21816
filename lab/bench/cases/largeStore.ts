// What a large store costs on one durable server: a restart, a full listing, and one change under `sync --watch`. Then
// a store whose hash lists exceed the limit of `getfileinfomap` is listed, and a prefix of it is synced.
import { randomBytes } from 'node:crypto';
import { existsSync, readdirSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { MetadataClient, SurfStoreClient, type FileStep } from '../../../src/client/index.js';
import { BATCH_STEPS } from '../../../src/revert/steps.js';
import { keyOf } from '../../../src/protocol/blocks.js';
import { BenchCluster } from '../cluster.js';
import { atEnd, temporaryFolder } from '../../cluster/cluster.js';
import { cpuMicros } from '../../cluster/usage.js';
import { surfstore, type Program } from '../../cluster/program.js';
import { TcpProxy } from '../../kit/processes/tcpProxy.js';
import type { Settings } from '../flags.js';

const BLOCKS = 1_000;
const BLOCK_BYTES = 4_096;
/** The large files. Their transactions are shorter, to stay within the limit of a request. */
const LARGE = { hashes: 1_024, perTransaction: 50, perFolder: 10 };
/** A watch is idle after this long without traffic or work. It is longer than the delay between two syncs. */
const IDLE_MS = 4_000;
const IDLE_CPU_MICROS = 100_000;

export async function measureLargeStore({
  files,
  largeFiles,
}: Settings<'files' | 'largeFiles'>): Promise<void> {
  const small = await startStore();
  await fill(small, files, BATCH_STEPS, (at) => ({
    // Names of 27 characters, in no particular order.
    file: `file-${keyOf(Buffer.from(String(at))).slice(0, 18)}.dat`,
    hashlist: [small.hashOf(at)],
  }));
  await restart(small);
  await list(small, files);
  await watchOneChange(small);
  await small.cluster.kill(0);

  const large = await startStore();
  await fill(large, largeFiles, LARGE.perTransaction, (at) => ({
    file: `album${Math.floor(at / LARGE.perFolder)}/photo${at}`,
    hashlist: Array.from({ length: LARGE.hashes }, (_, block) => large.hashOf(at + block * 7)),
  }));
  await list(large, largeFiles);
  await syncPrefix(large, Math.min(largeFiles, LARGE.perFolder));
}

interface BenchStore {
  readonly cluster: BenchCluster;
  readonly client: MetadataClient;
  /** The hash of one of the stored blocks. */
  hashOf(number: number): string;
}

async function startStore(): Promise<BenchStore> {
  const cluster = await BenchCluster.open(1, { durable: true, measuresDelays: true });
  await cluster.roles();
  const blocks = Array.from({ length: BLOCKS }, () => randomBytes(BLOCK_BYTES));
  const uploader = cluster.connect(SurfStoreClient);
  await Promise.all(blocks.map((block) => uploader.putBlock(0, block)));
  const hashes = blocks.map(keyOf);
  const client = cluster.connect(MetadataClient, { deadlineMs: 600_000, attemptMs: 600_000 });
  return { cluster, client, hashOf: (number) => hashes[number % BLOCKS] ?? '' };
}

async function fill(
  { client }: BenchStore,
  count: number,
  size: number,
  stepOf: (at: number) => FileStep,
): Promise<void> {
  const startedAt = performance.now();
  for (let first = 0; first < count; first += size)
    await client.transact(
      Array.from({ length: Math.min(size, count - first) }, (_, at) => stepOf(first + at)),
    );
  console.log(`${count} files written in ${secondsSince(startedAt)}`);
}

async function restart({ cluster, client }: BenchStore): Promise<void> {
  await cluster.kill(0);
  const startedAt = performance.now();
  await cluster.startServer(0);
  await client.getRecords({ files: ['any'] });
  console.log(
    `  restart: first read after ${secondsSince(startedAt)}, ${cluster.memoryMib(0).toFixed(0)} MiB resident`,
  );
}

/** The first listing also builds the server's indexes. */
async function list({ cluster, client }: BenchStore, expected: number): Promise<void> {
  for (const which of ['first', 'second']) {
    await cluster.loopDelay(0);
    const startedAt = performance.now();
    const beforeMib = cluster.memoryMib(0);
    let listed = 0;
    let peakMib = beforeMib;
    for (let page = await client.getChanges({ of: 'files' }); ;) {
      listed += page.records.length;
      peakMib = Math.max(peakMib, cluster.memoryMib(0));
      if (!page.more) break;
      page = await client.getChanges({ of: 'files', cursor: page.cursor });
    }
    const time = secondsSince(startedAt);
    if (listed !== expected) throw new Error(`${listed} of ${expected} files were listed`);
    const { maxMs, gcMaxMs } = await cluster.loopDelay(0);
    console.log(
      `  ${which} listing: ${time}, ${(peakMib - beforeMib).toFixed(0)} MiB added to ${beforeMib.toFixed(0)} MiB, ` +
        `longest event-loop delay ${maxMs.toFixed(0)} ms (garbage collection ${gcMaxMs.toFixed(0)} ms)`,
    );
  }
}

/** The folder ignores the other files, but its client still knows them all. A proxy counts the bytes in both directions. */
async function watchOneChange(store: BenchStore): Promise<void> {
  let bytes = 0;
  const count = (length: number): Promise<void> => Promise.resolve(void (bytes += length));
  const proxy = await TcpProxy.start(store.cluster.port(0), { throttle: count });
  atEnd(() => proxy.close());
  const folder = temporaryFolder();
  writeFileSync(join(folder, '.surfignore'), 'file-*\n');
  const watcher = startSync(proxy.port, folder, '--watch');
  const idleWith = async (path: string): Promise<{ bytes: number; micros: number }> => {
    for (;;) {
      if (!watcher.isRunning) throw new Error(`sync --watch has ended: ${watcher.stderr}`);
      const was = { bytes, micros: cpuMicros(watcher.pid) };
      const isThere = existsSync(join(folder, path));
      await sleep(IDLE_MS);
      if (isThere && bytes === was.bytes && cpuMicros(watcher.pid) - was.micros < IDLE_CPU_MICROS) return was;
    }
  };
  const before = await idleWith('.surfstore/base');
  await store.client.transact([{ file: 'changed', hashlist: [store.hashOf(0)] }]);
  const after = await idleWith('changed');
  console.log(
    `  sync --watch: ${before.bytes} bytes to begin; one change: ${after.bytes - before.bytes - BLOCK_BYTES} bytes and its block`,
  );
  await watcher.kill();
}

async function syncPrefix({ cluster }: BenchStore, expected: number): Promise<void> {
  const startedAt = performance.now();
  const folder = temporaryFolder();
  await startSync(cluster.port(0), folder, '--prefix', 'album0/').output();
  const isWhole = (name: string): boolean => statSync(join(folder, name)).size === LARGE.hashes * BLOCK_BYTES;
  const synced = readdirSync(folder).filter(isWhole).length;
  if (synced !== expected) throw new Error(`${synced} of ${expected} files were synced`);
  console.log(`  sync --prefix: ${synced} files of ${LARGE.hashes} blocks in ${secondsSince(startedAt)}`);
}

function startSync(port: number, folder: string, ...flags: readonly string[]): Program {
  const env = { XDG_STATE_HOME: temporaryFolder() };
  return surfstore(['sync', `127.0.0.1:${port}`, folder, String(BLOCK_BYTES), '--flat', ...flags], { env });
}

function secondsSince(startedAt: number): string {
  return `${((performance.now() - startedAt) / 1_000).toFixed(2)} s`;
}
