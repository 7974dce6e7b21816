// Compares `surfstore sync` with rclone, which copies the same folder into the same object store, and with rsync, which
// copies it locally. The cases are the first copy of many small files and of one large file, a second run without
// changes, and a run after one byte of the large file has changed.
// The tools run one after the other, each in its own process. The output is wall time and peak memory.
import { randomFillSync } from 'node:crypto';
import { closeSync, mkdirSync, openSync, readSync, writeFileSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { BenchCluster } from '../cluster.js';
import { temporaryFolder } from '../../cluster/cluster.js';
import { memoryMib } from '../../cluster/usage.js';
import { Program, surfstoreCommand } from '../../cluster/program.js';
import type { Settings } from '../flags.js';
import { type ObjectStore, startRadosgw } from '../peers/radosgw.js';
import { labelledTable } from '../tables.js';

const MIB = 1024 * 1024;
const SMALL_BYTES = 4096;
/** The block size for the large file: a size that suits object stores. */
const LARGE_BLOCK_BYTES = 4 * MIB;
const MEMORY_EVERY_MS = 50;

interface Timing {
  readonly seconds: number;
  readonly peakMib: number;
}

/** A tool and its command, which copies one of the folders. */
interface Tool {
  readonly name: string;
  readonly command: readonly string[];
}

type SyncSettings = Settings<'files' | 'largeMib'>;

export async function compareSyncSpeed(settings: SyncSettings): Promise<void> {
  const { files, largeMib } = settings;
  const store = await startRadosgw();
  const root = temporaryFolder();
  const small = join(root, 'small');
  const large = join(root, 'large');
  makeFolders(small, large, settings);

  const place = { root, store };
  const smallTools = await toolsFor('small', SMALL_BYTES, place);
  const largeTools = await toolsFor('large', LARGE_BLOCK_BYTES, place);
  const results = new Map<string, Timing[]>();
  const measure = async (step: string, tools: readonly Tool[]): Promise<void> => {
    const timings: Timing[] = [];
    for (const { command } of tools) timings.push(await timed(command, root));
    results.set(step, timings);
    process.stderr.write(`${step}: ${timings.map(({ seconds }) => seconds.toFixed(1)).join(', ')} s\n`);
  };
  await measure('small files', smallTools);
  // A file that has just changed may change again within the same tick of the file system's clock: it is read again by
  // the next sync.
  for (const { command } of smallTools) await timed(command, root);
  await measure('small files, nothing changed', smallTools);
  await measure('large file', largeTools);
  changeByte(join(large, 'file'), Math.floor((largeMib * MIB) / 2));
  await measure('large file, one byte changed', largeTools);

  process.stdout.write(
    `${files} files of ${SMALL_BYTES} bytes; one of ${largeMib} MiB. Seconds, and peak of memory in MiB.\n\n`,
  );
  console.log(table(smallTools, results));
}

function makeFolders(small: string, large: string, { files, largeMib }: SyncSettings): void {
  mkdirSync(small);
  mkdirSync(large);
  const content = Buffer.alloc(SMALL_BYTES);
  for (let file = 0; file < files; file += 1)
    writeFileSync(join(small, `file${file}`), randomFillSync(content));
  const descriptor = openSync(join(large, 'file'), 'w');
  const piece = Buffer.alloc(MIB);
  for (let written = 0; written < largeMib; written += 1) writeSync(descriptor, randomFillSync(piece));
  closeSync(descriptor);
}

function changeByte(file: string, position: number): void {
  const descriptor = openSync(file, 'r+');
  const byte = Buffer.alloc(1);
  readSync(descriptor, byte, 0, 1, position);
  byte.writeUInt8(byte.readUInt8() ^ 1);
  writeSync(descriptor, byte, 0, 1, position);
  closeSync(descriptor);
}

/** The tools for one folder, ours with its own three-server cluster. */
async function toolsFor(
  folder: 'small' | 'large',
  blockBytes: number,
  { root, store }: { readonly root: string; readonly store: ObjectStore },
): Promise<readonly Tool[]> {
  const { url, key, secret } = store;
  const blocks = new URL(url);
  blocks.pathname += `-${folder}`;
  const env = { AWS_ACCESS_KEY_ID: key, AWS_SECRET_ACCESS_KEY: secret };
  const cluster = await BenchCluster.open(3, { durable: true, flags: ['--blocks', blocks.href], env });
  await cluster.roles();
  const server = `127.0.0.1:${cluster.port(0)}`;
  const source = join(root, folder);
  const endpoint = url.searchParams.get('endpoint') ?? '';
  const credentials = ['--s3-access-key-id', key, '--s3-secret-access-key', secret];
  const remote = ['--s3-provider', 'Ceph', '--s3-endpoint', endpoint, ...credentials, '--transfers', '8'];
  return [
    {
      name: 'surfstore',
      command: [...surfstoreCommand, 'sync', server, source, String(blockBytes), '--flat'],
    },
    { name: 'rclone', command: ['rclone', 'sync', source, `:s3:${url.host}/rclone-${folder}`, ...remote] },
    { name: 'rsync', command: ['rsync', '-a', `${source}/`, join(root, `copy-${folder}`)] },
  ];
}

/** Runs a command to completion. */
async function timed(command: readonly string[], root: string): Promise<Timing> {
  const startedAt = performance.now();
  // rclone cannot start with AWS_CA_BUNDLE set; everything here is on loopback and needs no certificates.
  const program = new Program(command, { env: { AWS_CA_BUNDLE: '', XDG_STATE_HOME: join(root, 'state') } });
  let peakMib = 0;
  const sample = (): number => (peakMib = Math.max(peakMib, memoryMib(program.pid, 'VmRSS') || 0));
  const timer = setInterval(sample, MEMORY_EVERY_MS);
  await program.output().finally(() => clearInterval(timer));
  return { seconds: (performance.now() - startedAt) / 1000, peakMib };
}

function table(tools: readonly Tool[], results: ReadonlyMap<string, readonly Timing[]>): string {
  const names = tools.map(({ name }) => name);
  const rows = [...results].map(([step, timings]) => {
    const [ours] = timings;
    const cells = timings.map(({ seconds, peakMib }) => `${seconds.toFixed(2)} (${peakMib.toFixed(0)})`);
    const ratios = timings.slice(1).map(({ seconds }) => (seconds / (ours?.seconds ?? 0)).toFixed(2));
    return [step, ...cells, ...ratios];
  });
  return labelledTable(['step', ...names, ...names.slice(1).map((name) => `${name} / surfstore`)], rows);
}
