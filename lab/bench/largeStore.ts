// What a large store costs on one durable server: a restart, a full listing, and one change under `sync --watch`. Then
// a store whose hash lists exceed the limit of `getfileinfomap` is listed, and a prefix of it is synced.
//
// npm run check -- large-store --files 1000000

import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, readdirSync, statSync, writeFileSync } from 'node:fs';
import { connect, createServer, type AddressInfo } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Command } from 'commander';
import type { ProcessGroup } from '../kit/processes/processGroup.js';
import { MetadataClient, SurfStoreClient, type FileStep } from '../../src/client/index.js';
import { STEPS_MAX } from '../../src/protocol/records.js';
import { hashOf } from '../../src/sync/folder/fileSystem.js';
import { wholeNumber } from '../kit/flagValues.js';
import { BenchCluster, main } from './cluster.js';
import { atEnd, cpuMicros, runAndCleanUp, startProcess, temporaryDirectory } from './processes.js';

const BLOCKS = 1_000;
const BLOCK_BYTES = 4_096;
/** The large files. Their transactions are shorter, to stay within the limit of a request. */
const LARGE = { files: 2_750, hashes: 1_024, perTransaction: 50, perFolder: 10 };
/** A watch is idle after this long without traffic or work. It is longer than the delay between two syncs. */
const IDLE_MS = 4_000;
const IDLE_CPU_MICROS = 100_000;

const { files } = new Command('large-store')
  .option('--files <n>', 'small files in the store', wholeNumber, 100_000)
  .parse()
  .opts<{ files: number }>();

await runAndCleanUp(async () => {
  const small = await startStore();
  await fill(small, files, STEPS_MAX, (at) => ({
    // Names of 27 characters, in no particular order.
    file: `file-${hashOf(Buffer.from(String(at))).slice(0, 18)}.dat`,
    hashlist: [small.hashOf(at)],
  }));
  await restart(small);
  await list(small, files);
  await watchOneChange(small);
  await small.cluster.kill(0);

  const large = await startStore();
  await fill(large, LARGE.files, LARGE.perTransaction, (at) => ({
    file: `album${Math.floor(at / LARGE.perFolder)}/photo${at}`,
    hashlist: Array.from({ length: LARGE.hashes }, (_, block) => large.hashOf(at + block * 7)),
  }));
  await list(large, LARGE.files);
  await syncPrefix(large);
});

interface BenchStore {
  readonly cluster: BenchCluster;
  readonly client: MetadataClient;
  /** The hash of one of the stored blocks. */
  hashOf(number: number): string;
}

async function startStore(): Promise<BenchStore> {
  const cluster = await BenchCluster.start({ servers: 1, durable: true, measuresDelays: true });
  await cluster.roles();
  const blocks = Array.from({ length: BLOCKS }, () => randomBytes(BLOCK_BYTES));
  const uploader = new SurfStoreClient({ servers: cluster.addresses });
  await Promise.all(blocks.map((block) => uploader.putBlock(0, block))).finally(() => uploader.close());
  const hashes = blocks.map(hashOf);
  const client = new MetadataClient({ servers: cluster.addresses, deadlineMs: 600_000, attemptMs: 600_000 });
  atEnd(() => client.close());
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
  write(`${count} files written in ${secondsSince(startedAt)}`);
}

async function restart({ cluster, client }: BenchStore): Promise<void> {
  await cluster.kill(0);
  const startedAt = performance.now();
  await cluster.startServer(0);
  await client.getRecords({ files: ['any'] });
  write(
    `  restart: first read after ${secondsSince(startedAt)}, ${cluster.residentMib(0).toFixed(0)} MiB resident`,
  );
}

/** The first listing also builds the server's indexes. */
async function list({ cluster, client }: BenchStore, expected: number): Promise<void> {
  for (const which of ['first', 'second']) {
    await cluster.loopDelay(0);
    const [startedAt, beforeMib] = [performance.now(), cluster.residentMib(0)];
    let [listed, peakMib] = [0, beforeMib];
    for (let page = await client.getChanges({ of: 'files' }); ;) {
      listed += page.records.length;
      peakMib = Math.max(peakMib, cluster.residentMib(0));
      if (!page.more) break;
      page = await client.getChanges({ of: 'files', cursor: page.cursor });
    }
    const time = secondsSince(startedAt);
    if (listed !== expected) throw new Error(`${listed} of ${expected} files were listed`);
    const { maxMs, gcMaxMs } = await cluster.loopDelay(0);
    write(
      `  ${which} listing: ${time}, ${(peakMib - beforeMib).toFixed(0)} MiB added to ${beforeMib.toFixed(0)} MiB, ` +
        `longest event-loop delay ${maxMs.toFixed(0)} ms (garbage collection ${gcMaxMs.toFixed(0)} ms)`,
    );
  }
}

/** The folder ignores the other files, but its client still knows them all. A proxy counts the bytes in both directions. */
async function watchOneChange(store: BenchStore): Promise<void> {
  let bytes = 0;
  const proxy = createServer((near) => {
    const far = connect(store.cluster.port(0), '127.0.0.1');
    for (const [from, to] of [
      [near, far],
      [far, near],
    ] as const) {
      from.on('data', (data) => (bytes += data.length)).on('error', () => to.destroy());
      from.pipe(to);
    }
  });
  await once(proxy.listen(0, '127.0.0.1').unref(), 'listening');
  const folder = temporaryDirectory('folder');
  writeFileSync(join(folder, '.surfignore'), 'file-*\n');
  const watcher = startSync((proxy.address() as AddressInfo).port, folder, '--watch');
  const idleWith = async (path: string): Promise<{ bytes: number; micros: number }> => {
    for (;;) {
      if (!watcher.isRunning) throw new Error('sync --watch has ended');
      const [was, isThere] = [{ bytes, micros: cpuMicros(watcher.pid) }, existsSync(join(folder, path))];
      await sleep(IDLE_MS);
      if (isThere && bytes === was.bytes && cpuMicros(watcher.pid) - was.micros < IDLE_CPU_MICROS) return was;
    }
  };
  const before = await idleWith('.surfstore/base');
  await store.client.transact([{ file: 'changed', hashlist: [store.hashOf(0)] }]);
  const after = await idleWith('changed');
  write(
    `  sync --watch: ${before.bytes} bytes to begin; one change: ${after.bytes - before.bytes - BLOCK_BYTES} bytes and its block`,
  );
  await watcher.kill();
}

async function syncPrefix({ cluster }: BenchStore): Promise<void> {
  const [startedAt, folder] = [performance.now(), temporaryDirectory('folder')];
  await startSync(cluster.port(0), folder, '--prefix', 'album7/').ended;
  const isWhole = (name: string): boolean => statSync(join(folder, name)).size === LARGE.hashes * BLOCK_BYTES;
  const synced = readdirSync(folder).filter(isWhole).length;
  if (synced !== LARGE.perFolder) throw new Error(`${synced} of ${LARGE.perFolder} files were synced`);
  write(`  sync --prefix: ${synced} files of ${LARGE.hashes} blocks in ${secondsSince(startedAt)}`);
}

function startSync(port: number, folder: string, ...flags: readonly string[]): ProcessGroup {
  const env = { ...process.env, XDG_STATE_HOME: temporaryDirectory('state') };
  const command = [
    process.execPath,
    main,
    'sync',
    `127.0.0.1:${port}`,
    folder,
    String(BLOCK_BYTES),
    ...flags,
  ];
  return startProcess(command, { stdout: 'ignore', stderr: 'inherit', env });
}

function secondsSince(startedAt: number): string {
  return `${((performance.now() - startedAt) / 1_000).toFixed(2)} s`;
}

function write(line: string): void {
  process.stdout.write(`${line}\n`);
}
