import assert from 'node:assert/strict';
import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import {
  isCursorRefused,
  KeyValueClient,
  MetadataClient,
  SurfStoreClient,
} from '../../../src/client/index.js';
import { TTL_MS_MAX } from '../../../src/protocol/records.js';
import { LONG_TIMEOUT_MS, Cluster, slowElections, temporaryFolder } from '../../cluster/cluster.js';
import type { Prng } from '../../kit/prng.js';
import { corruptions } from './backupCorruptions.js';
import { LoadRunner } from '../../cluster/loadRunner.js';
import { type ExitStatus, type Program } from '../../cluster/program.js';
import { timed, until, within } from '../../cluster/waiting.js';
import { forbidElections } from '../checks/elections.js';
import { type FaultContext, variantOf } from '../faults/fault.js';
import { scriptedFault } from './script.js';

const COMMAND_MS = 10 * 60_000;
const MIB = 1024 * 1024;
/** How many corrupt copies of the backup are tried. */
const DAMAGED = 6;
/** The load makes this much progress before the backup, and after it. */
const WRITES_PER_CLIENT = 10;
const LOAD = 'load ';
const MARK = 'mark';
const PATIENT = { deadlineMs: LONG_TIMEOUT_MS };

/** Saves the servers under load, and restores the backup as five: all from the file, or one that the others join. */
export const backup = scriptedFault({
  planNeeds: { flags: slowElections },
  async inject(context) {
    const options = { durable: true, main: context.bed.plan.main };
    await new BackupRun(context, await Cluster.prepare(5, slowElections, options)).play();
  },
});

class BackupRun {
  private readonly old: Cluster;

  constructor(
    private readonly context: FaultContext,
    private readonly restored: Cluster,
  ) {
    this.old = context.bed.cluster;
  }

  async play(): Promise<void> {
    const { old, restored } = this;
    const { bed, prng } = this.context;
    const folder = folderOf(prng);
    await this.must('sync', old.addresses[0] ?? '', folder, '--tree');
    const keys = await this.storeKeys();
    const savedMark = await markOf(old, 'saved');
    const load = new Load(old, bed.plan.clients);
    const { file, before, sent } = await this.saveUnder(load);
    await load.runner.progress(WRITES_PER_CLIENT * bed.plan.clients);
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
    await this.tryOldServers(file, names.length);
  }

  private async storeKeys(): Promise<Map<string, string>> {
    const keys = this.old.connect(KeyValueClient, PATIENT);
    const stored = new Map<string, string>();
    for (let number = 0; number < 4 * this.context.bed.plan.dataMib; number += 1) {
      const key = `key ${number}`;
      const value = String(number).padEnd(MIB / 4, 'v');
      await keys.put(key, value);
      stored.set(key, value);
    }
    return stored;
  }

  /** The leader is asked first, since it is the server that must not fall silent. */
  private async saveUnder(load: Load): Promise<{ file: string; before: string[]; sent: number }> {
    const { old } = this;
    const { bed, say } = this.context;
    await load.runner.progress(WRITES_PER_CLIENT * bed.plan.clients);
    const leader = await old.leader(LONG_TIMEOUT_MS);
    const config = join(temporaryFolder(), 'leader-first.txt');
    const lines = [leader, ...old.others(leader)].map((id, at) => `metadata${at}: ${old.addresses[id]}\n`);
    writeFileSync(config, `M: 3\n${lines.join('')}`);
    const checkTerm = await forbidElections(bed);
    const before = [...load.acknowledged];
    const { value, tookMs } = await timed(() => this.must('backup', 'save', config, temporaryFolder()));
    const { sent } = load;
    const file = value.slice(0, value.indexOf('.jsonl') + '.jsonl'.length);
    await checkTerm();
    say(`${statSync(file).size} bytes are saved in ${Math.round(tookMs)} ms`);
    await this.must('backup', 'check', file);
    return { file, before, sent };
  }

  private async tryCorrupted(file: string): Promise<void> {
    const { restored } = this;
    const intact = readFileSync(file);
    const copy = join(dirname(file), 'damaged.jsonl');
    const target = temporaryFolder();
    for (const [what, corrupt] of this.context.prng.shuffle(Object.entries(corruptions)).slice(0, DAMAGED)) {
      writeFileSync(copy, corrupt(intact));
      const outcomes = [
        await this.command('backup', 'check', copy),
        await this.command('backup', 'restore', copy, restored.configFile, 'all', '--data-dir', target),
      ];
      const isRefused =
        outcomes.every(({ status, stderr }) => status === 1 && /^.*damaged\.jsonl is .*\n$/.test(stderr)) &&
        readdirSync(target).length === 0;
      assert.ok(isRefused, `a backup that ${what} is refused in one line`);
    }
  }

  private async restore(file: string): Promise<void> {
    const { restored } = this;
    const joins = variantOf(this.context, [false, true]);
    const target = joins
      ? ['0', '--data-dir', restored.dataDir(0)]
      : ['all', '--data-dir', dirname(restored.dataDir(0))];
    const { tookMs } = await timed(() =>
      this.must('backup', 'restore', file, restored.configFile, ...target),
    );
    this.context.say(`${joins ? 'one server is' : 'all servers are'} restored in ${Math.round(tookMs)} ms`);
    const flags = [...slowElections, ...(joins ? ['--join'] : [])];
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
  }

  /** An old directory cannot be started among the five; one of the same size is refused by its id. */
  private async tryOldServers(file: string, restoredNames: number): Promise<void> {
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
    const { bed } = this.context;
    for (const id of [0, 1]) {
      bed.wipe(id);
      bed.joining.add(id);
    }
    await this.must('backup', 'restore', file, old.configFile, '0', '--data-dir', old.dataDir(0));
    await bed.start(0, 1);
    await old.waitForVoters();
    await bed.start(2);
    await until(
      'the old server is refused',
      () => old.process(2).stderr.includes('another cluster'),
      LONG_TIMEOUT_MS,
    );
    const files = old.connect(SurfStoreClient, PATIENT);
    await files.updateFile('.new', 1, ['0']);
    assert.ok(
      namesOfLoad(await files.getFileInfoMap()).length === restoredNames,
      'the old server adds nothing',
    );
    assert.ok((await old.version(2, '.new')) === 0, 'the old server gets nothing');
  }

  private start(args: readonly string[]): Program {
    return this.context.bed.access.command(args, 'peer', { XDG_STATE_HOME: temporaryFolder() });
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
