import assert, { AssertionError } from 'node:assert/strict';
import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { isCursorRefused, KeyValueClient, MetadataClient, SurfStoreClient } from '../../src/client/index.js';
import { TTL_MS_MAX } from '../../src/protocol/records.js';
import { LONG_TIMEOUT_MS, Cluster, slowElections, temporaryFolder } from '../cluster/cluster.js';
import type { Prng } from '../kit/prng.js';
import { corruptions } from './backupCorruptions.js';
import { LoadRunner } from '../cluster/loadRunner.js';
import { type ExitStatus, surfstore, type Program } from '../cluster/program.js';
import { timed, until, within } from '../cluster/waiting.js';

const COMMAND_MS = 10 * 60_000;
const MEGABYTE = 1_000_000;
/** The load makes this much progress before the backup, and after it. */
const WRITES_PER_CLIENT = 10;
const LOAD = 'load ';
const MARK = 'mark';
const PATIENT = { deadlineMs: LONG_TIMEOUT_MS };

export interface BackupOptions {
  readonly clients: number;
  /** Of keys that are stored before the load begins. */
  readonly megabytes: number;
  /** The number of corrupt copies of the backup that are tried. */
  readonly damaged: number;
  /** Whether one server is restored and the others join it, or all are restored. */
  readonly joins: boolean;
  readonly prng: Prng;
  readonly main?: string | undefined;
}

export interface BackupFigures {
  fileBytes: number;
  saveMs: number;
  restoreMs: number;
  /** Of the old cluster, while the backup was saved. */
  termsPassed: number;
  /** Writes that were acknowledged when the save began, that the backup has, and that had been sent when it ended. */
  writes: [before: number, restored: number, sent: number];
  damagedRefused: number;
  syncedFiles: number;
}

/** Saves three servers under load, and restores the backup as five. */
export class BackupRun {
  private readonly figures: Partial<BackupFigures> = {};

  private constructor(
    private readonly options: BackupOptions,
    private readonly old: Cluster,
    private readonly restored: Cluster,
  ) {}

  static async run(options: BackupOptions): Promise<{ figures: Partial<BackupFigures>; problems: string[] }> {
    const common = { durable: true, main: options.main, startMs: LONG_TIMEOUT_MS };
    const old = await Cluster.start(3, { ...common, flags: slowElections });
    const run = new BackupRun(options, old, await Cluster.prepare(5, slowElections, common));
    const problems: string[] = [];
    await run
      .play()
      .catch((error: unknown) =>
        problems.push(error instanceof AssertionError ? `not true: ${error.message}` : String(error)),
      );
    return { figures: run.figures, problems };
  }

  private async play(): Promise<void> {
    const { old, restored, options } = this;
    const folder = folderOf(options.prng);
    await this.must('sync', old.addresses[0] ?? '', folder, '--tree');
    const keys = await this.storeKeys();
    const savedMark = await markOf(old, 'saved');
    const load = new Load(old, options.clients);
    const { file, before, sent } = await this.saveUnder(load);
    await load.runner.progress(WRITES_PER_CLIENT * options.clients);
    await load.runner.end();
    const history = namesOfLoad(await old.connect(SurfStoreClient, PATIENT).getFileInfoMap());
    const lostMark = await markOf(old, 'lost');
    await old.kill(...old.ids);

    const extracted = temporaryFolder();
    await this.must('backup', 'extract', file, '--to', extracted);
    assert.deepEqual(contentOf(extracted), contentOf(folder), 'the synced folder is extracted byte for byte');
    await this.tryCorrupted(file);
    await this.restore(file);
    const restoredKeys = restored.connect(KeyValueClient, PATIENT);
    const names = namesOfLoad(await restored.connect(SurfStoreClient, PATIENT).getFileInfoMap());
    this.figures.writes = [before.length, names.length, sent];
    assert.deepEqual(names, history.slice(0, names.length), 'the state is a prefix of the history');
    const kept = new Set(names);
    assert.ok(
      before.every((name) => kept.has(name)),
      'it has all that was acknowledged before the save',
    );
    assert.ok(names.length <= sent && names.length < history.length, 'it has nothing from after the save');
    for (const [key, value] of keys) assert.ok((await restoredKeys.get(key)) === value, `${key} is restored`);

    await this.checkRevisions(savedMark, lostMark);
    await this.withoutTwoServers(folder);
    await this.tryOldServers(file);
  }

  private async storeKeys(): Promise<Map<string, string>> {
    const keys = this.old.connect(KeyValueClient, PATIENT);
    const stored = new Map<string, string>();
    for (let number = 0; number < 4 * this.options.megabytes; number += 1) {
      const key = `key ${number}`;
      const value = String(number).padEnd(MEGABYTE / 4, 'v');
      await keys.put(key, value);
      stored.set(key, value);
    }
    return stored;
  }

  /** The leader is asked first, since it is the server that must not fall silent. */
  private async saveUnder(load: Load): Promise<{ file: string; before: string[]; sent: number }> {
    const { old, options } = this;
    await load.runner.progress(WRITES_PER_CLIENT * options.clients);
    const leader = await old.leader(LONG_TIMEOUT_MS);
    const config = join(temporaryFolder(), 'leader-first.txt');
    const lines = [leader, ...old.others(leader)].map((id, at) => `metadata${at}: ${old.addresses[id]}\n`);
    writeFileSync(config, `M: 3\n${lines.join('')}`);
    const term = await old.term(leader);
    const before = [...load.acknowledged];
    const { value, tookMs } = await timed(() => this.must('backup', 'save', config, temporaryFolder()));
    const { sent } = load;
    const file = value.slice(0, value.indexOf('.jsonl') + '.jsonl'.length);
    const termsPassed = (await old.term(leader)) - term;
    Object.assign(this.figures, { saveMs: Math.round(tookMs), termsPassed, fileBytes: statSync(file).size });
    await this.must('backup', 'check', file);
    return { file, before, sent };
  }

  private async tryCorrupted(file: string): Promise<void> {
    const { restored, options } = this;
    const intact = readFileSync(file);
    const copy = join(dirname(file), 'damaged.jsonl');
    const target = temporaryFolder();
    this.figures.damagedRefused = 0;
    for (const [what, corrupt] of options.prng
      .shuffle(Object.entries(corruptions))
      .slice(0, options.damaged)) {
      writeFileSync(copy, corrupt(intact));
      const outcomes = [
        await this.command('backup', 'check', copy),
        await this.command('backup', 'restore', copy, restored.configFile, 'all', '--data-dir', target),
      ];
      const isRefused =
        outcomes.every(({ status, stderr }) => status === 1 && /^.*damaged\.jsonl is .*\n$/.test(stderr)) &&
        readdirSync(target).length === 0;
      assert.ok(isRefused, `a backup that ${what} is refused in one line`);
      this.figures.damagedRefused += 1;
    }
  }

  private async restore(file: string): Promise<void> {
    const { restored, options } = this;
    const target = options.joins
      ? ['0', '--data-dir', restored.dataDir(0)]
      : ['all', '--data-dir', dirname(restored.dataDir(0))];
    const { tookMs } = await timed(() =>
      this.must('backup', 'restore', file, restored.configFile, ...target),
    );
    this.figures.restoreMs = Math.round(tookMs);
    const flags = [...slowElections, ...(options.joins ? ['--join'] : [])];
    await Promise.all(restored.ids.map((id) => restored.startServer(id, flags)));
    await restored.waitForVoters();
    const isComplete = async (): Promise<boolean> =>
      (await this.command('blocks', 'verify', restored.configFile)).status === 0;
    await until('every server has its blocks', isComplete, COMMAND_MS);
  }

  /** The restored cluster keeps the revisions of the backup, and cannot be confused with the history that was lost. */
  private async checkRevisions(saved: Mark, lost: Mark): Promise<void> {
    const metadata = this.restored.connect(MetadataClient, PATIENT);
    const { keys } = await metadata.getRecords({ keys: [MARK] });
    const { revision } = saved;
    const record = {
      name: MARK,
      revision,
      value: 'saved',
      created: revision,
      version: 1,
      ttl_ms: TTL_MS_MAX,
    };
    assert.deepEqual(keys, [record], 'a key keeps its revision and its time to live');
    const next = await markOf(this.restored, 'restored');
    assert.ok(next.revision > lost.revision, 'revisions continue above those of the lost cluster');
    const stale = await metadata.transact([{ key: MARK, ifRevision: lost.revision, delete: true }]);
    assert.ok(!stale.applied, 'a condition from the lost cluster fails');
    for (const { cursor } of [saved, lost]) {
      const outcome = await metadata
        .getChanges({ of: 'keys', prefix: MARK, cursor })
        .catch((error: unknown) => error);
      assert.ok(isCursorRefused(outcome), 'a cursor of the lost cluster is refused');
    }
  }

  /** Five servers survive what three did not, the loss of the restored one included. */
  private async withoutTwoServers(folder: string): Promise<void> {
    const { restored } = this;
    await restored.kill(0, 1);
    const files = restored.connect(SurfStoreClient, PATIENT);
    assert.ok(await files.updateFile('.gone', 1, ['0']), 'three of five accept a write');
    const copy = temporaryFolder();
    await this.must('sync', restored.addresses[2] ?? '', copy, '--tree');
    const original = contentOf(folder);
    const synced = contentOf(copy);
    assert.deepEqual(original, synced, 'the synced folder comes back byte for byte');
    this.figures.syncedFiles = synced.size;
  }

  /** An old directory cannot be started among the five; one of the same size is refused by its id. */
  private async tryOldServers(file: string): Promise<void> {
    const { old, restored } = this;
    const { status, stderr } = await this.command(
      'server',
      restored.configFile,
      '0',
      '--data-dir',
      old.dataDir(0),
    );
    assert.ok(status === 2 && stderr.includes('belongs to a cluster of'), 'five servers refuse an old one');
    await restored.kill(...restored.running);
    old.wipe(0);
    old.wipe(1);
    await this.must('backup', 'restore', file, old.configFile, '0', '--data-dir', old.dataDir(0));
    await Promise.all([0, 1].map((id) => old.startServer(id, [...slowElections, '--join'])));
    await old.waitForVoters();
    await old.restart(2);
    await until(
      'the old server is refused',
      () => old.process(2).stderr.includes('another cluster'),
      LONG_TIMEOUT_MS,
    );
    const files = old.connect(SurfStoreClient, PATIENT);
    await files.updateFile('.new', 1, ['0']);
    const [, count] = this.figures.writes ?? [];
    assert.ok(namesOfLoad(await files.getFileInfoMap()).length === count, 'the old server adds nothing');
    assert.ok((await old.version(2, '.new')) === 0, 'the old server gets nothing');
  }

  private start(args: readonly string[]): Program {
    return surfstore(args, { main: this.options.main, env: { XDG_STATE_HOME: temporaryFolder() } });
  }

  private async command(...args: string[]): Promise<{ status: ExitStatus; stderr: string }> {
    const program = this.start(args);
    const status = await within(program.closed, COMMAND_MS, `the end of ${args.join(' ')}`);
    return { status, stderr: program.stderr };
  }

  /** The output of a command that must succeed. */
  private must(...args: string[]): Promise<string> {
    return within(this.start(args).output(), COMMAND_MS, `the end of ${args.join(' ')}`);
  }
}

/** Clients that each create one name after another. They are names of deleted files, which `sync` leaves alone. */
class Load {
  readonly acknowledged: string[] = [];
  sent = 0;
  readonly runner: LoadRunner;

  constructor(cluster: Cluster, clients: number) {
    const acknowledged = (): number => this.acknowledged.length;
    this.runner = new LoadRunner({ clients, acknowledged }, LONG_TIMEOUT_MS);
    const client = cluster.connect(SurfStoreClient, PATIENT);
    this.runner.start(() => async () => {
      const name = `${LOAD}${(this.sent += 1)}`;
      if (!(await client.updateFile(name, 1, ['0']))) throw new Error(`"${name}" was refused`);
      this.acknowledged.push(name);
    });
  }
}

/** A map lists its files in the order of their first update, which is that of the log. */
function namesOfLoad(files: ReadonlyMap<string, unknown>): string[] {
  return [...files.keys()].filter((name) => name.startsWith(LOAD));
}

/** The revision of a write, and a cursor that has seen it. */
interface Mark {
  readonly revision: number;
  readonly cursor: string;
}

async function markOf(cluster: Cluster, value: string): Promise<Mark> {
  const metadata = cluster.connect(MetadataClient, PATIENT);
  const outcome = await metadata.transact([{ key: MARK, value, ttl_ms: TTL_MS_MAX }]);
  if (!outcome.applied) throw new Error('a write without a condition was refused');
  const { cursor } = await metadata.getChanges({ of: 'keys', prefix: MARK });
  return { revision: outcome.revision, cursor };
}

function folderOf(prng: Prng): string {
  const folder = temporaryFolder();
  mkdirSync(join(folder, 'sub'));
  const sizes = { empty: 0, 'one block': 4096, 'é 🌊.txt': 10, 'sub/large': 200_000 };
  for (const [name, length] of Object.entries(sizes))
    writeFileSync(
      join(folder, name),
      Uint8Array.from({ length }, () => prng.between(0, 255)),
    );
  return folder;
}

/** The files of a synced folder, without the client's own. */
function contentOf(folder: string): Map<string, Buffer> {
  const names = readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter(
    (name) => !/^(?:\.surfstore|index\.txt)/.test(name) && statSync(join(folder, name)).isFile(),
  );
  return new Map(names.map((name) => [name, readFileSync(join(folder, name))]));
}
