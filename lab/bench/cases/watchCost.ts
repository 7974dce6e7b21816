// What one change costs two clients of `sync --tree --watch`, and two Syncthing peers, on copies of a real tree.
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { problemOfName, foldedName } from '../../../src/protocol/treeNames.js';
import { timed, until } from '../../cluster/waiting.js';
import { Prng } from '../../kit/prng.js';
import { BenchCluster } from '../cluster.js';
import { startSyncthing } from '../peers/syncthing.js';
import { cpuMicros, memoryMib, writtenBytes } from '../../cluster/usage.js';
import { surfstore, type Program } from '../../cluster/program.js';
import { temporaryFolder } from '../../cluster/cluster.js';
import { selectRows, type Settings } from '../flags.js';
import { median } from '../rounds.js';
import { labelledTable } from '../tables.js';

/** Longer than the delay after which a client examines its own writes. */
const QUIET_MS = 3_000;
const DEADLINE_MS = 3_600_000;

type WatchSettings = Settings<
  'trees' | 'from' | 'bytesMax' | 'rounds' | 'idleSeconds' | 'seed' | 'syncthing',
  'cases'
>;

/** Each change affects only a file and its name with `.new`. */
const CHANGES: readonly { readonly name: string; readonly change: (path: string) => void }[] = [
  { name: 'edit', change: (path) => fs.appendFileSync(path, `${path}\n`) },
  {
    name: 'save by rename',
    change: (path) => {
      fs.writeFileSync(`${path}.new`, path);
      fs.renameSync(`${path}.new`, path);
    },
  },
  { name: 'new file', change: (path) => fs.writeFileSync(`${path}.new`, path) },
  { name: 'deletion', change: (path) => fs.rmSync(path) },
  { name: 'rename', change: (path) => fs.renameSync(path, `${path}.new`) },
];

/** A sender and a receiver. */
class Pair {
  /** For each row of the table, its samples, each with one figure or with one for each client. */
  readonly samples = new Map<string, number[][]>();
  private readonly folders = [temporaryFolder(), temporaryFolder()] as const;
  private readonly names: string[] = [];
  private clients: readonly Program[] = [];

  constructor(
    readonly tool: 'ours' | 'Syncthing',
    readonly size: number,
    private readonly random: Prng,
  ) {}

  async start(from: string, sources: readonly string[]): Promise<void> {
    const { folders, names } = this;
    for (let copy = 0; names.length < this.size; copy += 1)
      for (const source of sources.slice(0, this.size - names.length)) {
        names.push(`${copy}/${source}`);
        const path = join(folders[0], `${copy}`, source);
        fs.mkdirSync(dirname(path), { recursive: true });
        fs.copyFileSync(join(from, source), path);
        fs.utimesSync(path, 1e9, 1e9);
      }
    this.clients = await (this.tool === 'ours' ? startOurs : startSyncthing)(folders);
    const { tookMs } = await timed(async () => {
      for (const name of names) await this.arrivalOf(name);
      while ((await this.costOf(() => sleep(QUIET_MS))).cpuMs.some((ms) => ms > 50));
    });
    this.add('first sync, until idle: s', [(tookMs - QUIET_MS) / 1_000]);
  }

  async measure(kind: string, change: (path: string) => void): Promise<void> {
    const [name = ''] = this.names.splice(this.random.between(0, this.names.length - 1), 1);
    const { cpuMs, kB } = await this.costOf(async () => {
      change(join(this.folders[0], name));
      const { tookMs } = await timed(() =>
        Promise.all([name, `${name}.new`].map((each) => this.arrivalOf(each))),
      );
      this.add(`${kind}: delay, s`, [tookMs / 1_000]);
      await sleep(QUIET_MS);
    });
    this.add(`${kind}: CPU, ms`, cpuMs);
    this.add(`${kind}: written, kB`, kB);
  }

  async idle(seconds: number): Promise<void> {
    this.add(`idle for ${seconds} s: CPU, ms`, (await this.costOf(() => sleep(seconds * 1_000))).cpuMs);
    for (const [row, field] of [
      ['memory', 'VmRSS'],
      ['peak memory', 'VmHWM'],
    ] as const)
      this.add(
        `${row}, MiB`,
        this.clients.map(({ pid }) => memoryMib(pid, field)),
      );
  }

  cell(row: string): string {
    const samples = this.samples.get(row) ?? [];
    const medians = samples[0]?.map((_first, at) => median(samples.map((sample) => sample[at] ?? NaN))) ?? [];
    return medians.map((value) => value.toFixed(medians.length === 1 ? 1 : 0)).join(' / ');
  }

  private add(row: string, sample: number[]): void {
    this.samples.set(row, [...(this.samples.get(row) ?? []), sample]);
    console.error(
      `${this.tool}, ${this.size}: ${row} ${sample.map((value) => value.toFixed(1)).join(' / ')}`,
    );
  }

  private async arrivalOf(name: string): Promise<void> {
    const read = (folder: string): Promise<string | undefined> =>
      fs.promises.readFile(join(folder, name), 'latin1').catch(() => undefined);
    const wanted = await read(this.folders[0]);
    await until(
      `${name} arrives`,
      async () => {
        const ended = this.clients.find(({ isRunning }) => !isRunning);
        if (ended !== undefined) throw new Error(`a client has ended (${this.tool}): ${ended.stderr}`);
        return (await read(this.folders[1])) === wanted;
      },
      DEADLINE_MS,
    );
  }

  private async costOf(action: () => Promise<unknown>): Promise<{ cpuMs: number[]; kB: number[] }> {
    const before = this.clients.map(({ pid }) => ({ pid, micros: cpuMicros(pid), bytes: writtenBytes(pid) }));
    await action();
    return {
      cpuMs: before.map(({ pid, micros }) => (cpuMicros(pid) - micros) / 1_000),
      kB: before.map(({ pid, bytes }) => (writtenBytes(pid) - bytes) / 1_000),
    };
  }
}

export async function measureWatchCost(settings: WatchSettings): Promise<void> {
  const { trees, from, rounds, idleSeconds, seed, syncthing, cases } = settings;
  const changes = selectRows(CHANGES, cases);
  const sources = [...filesIn('', settings)];
  if (sources.length === 0) throw new Error(`${from} has no files to copy`);
  const tools = syncthing ? (['ours', 'Syncthing'] as const) : (['ours'] as const);
  const pairs = trees.flatMap((size) => tools.map((tool) => new Pair(tool, size, new Prng(seed))));
  for (const pair of pairs) await pair.start(from, sources);
  // The pairs wait at the same time, but work one after the other.
  for (let round = 0; round < rounds; round += 1)
    for (const { name, change } of changes)
      await Promise.all(pairs.map((pair, at) => sleep(300 * at).then(() => pair.measure(name, change))));
  await Promise.all(pairs.map((pair) => pair.idle(idleSeconds)));
  const heads = ['sender / receiver', ...pairs.map(({ tool, size }) => `${tool}, ${size}`)];
  const rows = [...(pairs[0]?.samples.keys() ?? [])].map((row) => [
    row,
    ...pairs.map((pair) => pair.cell(row)),
  ]);
  console.log(`Medians of ${rounds}; seed ${seed}.\n\n${labelledTable(heads, rows)}`);
}

/** The files that both tools can sync. */
function* filesIn(directory: string, settings: WatchSettings): Iterable<string> {
  const { from, bytesMax } = settings;
  const entries = fs.readdirSync(join(from, directory), { withFileTypes: true });
  for (const entry of new Map(entries.map((each) => [foldedName(each.name), each])).values()) {
    const name = join(directory, entry.name);
    if (problemOfName(name, 'tree') !== undefined) continue;
    if (entry.isDirectory()) yield* filesIn(name, settings);
    else if (entry.isFile() && fs.statSync(join(from, name)).size <= bytesMax) yield name;
  }
}

async function startOurs(folders: readonly string[]): Promise<Program[]> {
  const cluster = await BenchCluster.open(1, { durable: true });
  await cluster.roles();
  const env = { XDG_STATE_HOME: temporaryFolder() };
  return folders.map((folder) =>
    surfstore(['sync', '--tree', '--watch', `127.0.0.1:${cluster.port(0)}`, folder], { env }),
  );
}
