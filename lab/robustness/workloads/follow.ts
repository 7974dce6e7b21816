import assert from 'node:assert/strict';
import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { readBackupAt } from '../../../src/backup/backupAt.js';
import { readCatalog } from '../../../src/backup/catalog.js';
import { savedRanges } from '../../../src/backup/changes/periods.js';
import { extractBackup } from '../../../src/backup/extract.js';
import { SavedBlocks } from '../../../src/backup/savedBlocks.js';
import { Client } from '../../../src/client/api/connect.js';
import { ContentError } from '../../../src/client/api/contents.js';
import { Connection } from '../../../src/client/cluster/connection.js';
import { MetadataClient, type Step, type SurfStoreClientOptions } from '../../../src/client/index.js';
import { keyOf } from '../../../src/protocol/blocks.js';
import { HISTORY_BYTES } from '../../../src/protocol/history.js';
import { liveRecord, type Records } from '../../../src/protocol/records.js';
import { recordOf } from '../../../src/server/stateMachine/changeFeed.js';
import { LONG_TIMEOUT_MS, temporaryFolder } from '../../cluster/cluster.js';
import { LoadRunner } from '../../cluster/loadRunner.js';
import type { Program } from '../../cluster/program.js';
import { until } from '../../cluster/waiting.js';
import type { Prng } from '../../kit/prng.js';
import type { Testbed } from '../testbed.js';
import { clientOf } from './libraryClients.js';
import { slowdown, type Workload } from './workload.js';

const NAMES = ['a', 'b', 'c', 'd/e', 'd/f'].map((name) => `follow/${name}`);
const LEASE_TTL_MS = 3_600_000;
const KEEP_MS = 20_000;
const RESTORES = 50;
/** The workloads that write files as the assignment's clients do, without storing their blocks. */
const WITHOUT_BLOCKS = ['files', 'undo', 'authors', 'writes'];

class FileClient extends Client {
  constructor(options: SurfStoreClientOptions) {
    super(new Connection(options));
  }
}

/** A continuous backup must restore what a reader saw, although its follower is killed and its directory is pruned. */
export const follow: Workload = {
  prepare: ({ plan }) => (plan.main === undefined ? undefined : 'another build may have no backup follow'),
  async start(bed, prng) {
    const operator = bed.cluster.connect(MetadataClient, bed.access.clientOptions('peer'));
    const { files, keys } = await operator.getHistory();
    await operator.keepHistory({
      files_bytes: files.bytes_max || HISTORY_BYTES,
      keys_bytes: keys.bytes_max || HISTORY_BYTES,
      files_for_ms: 3_600_000,
    });
    const backup = new Backup(bed);
    const runner = new LoadRunner({
      clients: 3,
      prng,
      pauseMsMax: 60 * slowdown(bed),
      acknowledged: () => backup.reads.length,
    });
    runner.start((number, own) =>
      number === 0 ? () => backup.disturb(own) : writerOf(bed, backup, number, own),
    );
    return {
      runner,
      async verify() {
        await runner.end();
        await backup.verify(prng);
        return { ...backup.counts, revisions: backup.reads.length };
      },
    };
  },
};

/** Writes files and keys in one transaction, and then reads all names. */
function writerOf(
  bed: Testbed,
  backup: Backup,
  number: number,
  prng: Prng,
): (round: number) => Promise<void> {
  const metadata = clientOf(bed, MetadataClient, number);
  const contents = clientOf(bed, FileClient, number);
  let lease: string | undefined;
  return async (round) => {
    const content = `${number} ${round}`;
    const client = metadata();
    lease ??= (await client.grantLease(LEASE_TTL_MS)).id;
    const hash = keyOf(Buffer.from(content));
    backup.contents.set(hash, content);
    const source = `follow/source${number}`;
    const ifRevision = await contents()
      .files.write(source, content)
      .catch((error: unknown) => {
        // A collection has removed the block, or the disks are full.
        if (!(error instanceof ContentError)) throw error;
      });
    const [file = '', deleted = '', key = '', leased = ''] = prng.shuffle(NAMES);
    const steps: Step[] = [
      { file, hashlist: [hash] },
      prng.chance(0.5) ? { file: deleted, delete: true } : { key: deleted, delete: true },
      { key, value: content },
      { key: leased, value: [content], lease },
    ];
    if (ifRevision !== undefined)
      await client.transact([{ file: source, ifRevision }, ...prng.shuffle(steps).slice(prng.between(0, 3))]);
    if (prng.chance(0.1)) await client.revokeLease(lease).then(() => (lease = undefined));
    backup.reads.push(await client.getRecords({ files: NAMES, keys: NAMES }));
  };
}

class Backup {
  /** What a reader has seen. */
  readonly reads: Records[] = [];
  /** By hash. */
  readonly contents = new Map<string, string>();
  readonly counts = { kills: 0, prunes: 0, restores: 0 };
  private readonly directory = temporaryFolder();
  private readonly followers: Program[] = [];
  private prunedAtMs = 0;

  constructor(private readonly bed: Testbed) {
    this.startFollower();
  }

  async disturb(prng: Prng): Promise<void> {
    // A follower exits when its token is rotated, and while no server is new enough.
    if (this.followers.at(-1)?.hasEnded === true) this.startFollower();
    if (!prng.chance(0.04)) return;
    if (prng.chance(0.4)) {
      await this.followers.at(-1)?.kill();
      this.counts.kills += 1;
      this.startFollower();
    } else if (this.restorable().length > 0) {
      await this.run('prune', '--keep-within', `${KEEP_MS / 1_000}s`);
      this.prunedAtMs = Date.now();
      this.counts.prunes = this.counts.prunes + 1;
      for (const read of prng.shuffle(this.restorable()).slice(0, 1)) await this.restore(read);
    }
  }

  async verify(prng: Prng): Promise<void> {
    const { bed, reads, followers } = this;
    await followers.at(-1)?.kill();
    this.startFollower();
    const client = clientOf(bed, MetadataClient)();
    const hasCaughtUp = async (): Promise<boolean> => {
      if (this.restorable().at(-1) === reads.at(-1)) return true;
      // After a gap, or a late first base, only the later revisions can be restored.
      if (this.restorable().length === 0 || readCatalog(this.directory).periods.length > 1)
        reads.push(await client.getRecords({ files: NAMES, keys: NAMES }));
      return this.restorable().length > 0 && this.mayHaveGaps;
    };
    await until('the follower catches up', hasCaughtUp, LONG_TIMEOUT_MS).catch((error: unknown) =>
      assert.fail([error, ...followers.map(({ stdout, stderr }) => stdout + stderr)].join('\n')),
    );
    await followers.at(-1)?.kill();
    const restorable = this.restorable();
    if (!this.mayHaveGaps) {
      const { periods } = readCatalog(this.directory);
      assert.equal(periods.length, 1, followers.map(({ stderr }) => stderr).join(''));
      const [oldest] = periods[0]?.bases ?? [];
      const isPruned =
        oldest?.file !== /^(\S+) is the base/m.exec(followers.map(({ stdout }) => stdout).join(''))?.[1];
      assert.ok(
        !isPruned || Date.parse(oldest?.time ?? '') <= this.prunedAtMs - KEEP_MS,
        'recent moments were pruned',
      );
    }
    for (const read of prng.shuffle(restorable).slice(0, RESTORES)) await this.restore(read);
    const lacksBlocks = bed.plan.workloads.some((name) => WITHOUT_BLOCKS.includes(name));
    await this.run('check', ...(lacksBlocks ? ['--allow-hashes-without-blocks'] : []));
  }

  /** Other workloads can overrun the history, and a full disk discards it. */
  private get mayHaveGaps(): boolean {
    const { workloads, faults, during, full } = this.bed.plan;
    return workloads.length > 1 || full !== undefined || [...faults, ...during].includes('full-disk');
  }

  private startFollower(): void {
    const { access, cluster } = this.bed;
    this.followers.push(
      access.command(['backup', 'follow', cluster.configFile, this.directory, '--base-every', '5s'], 'peer'),
    );
  }

  private async run(command: string, ...flags: readonly string[]): Promise<void> {
    const program = this.bed.access.command(['backup', command, this.directory, ...flags], 'peer');
    assert.equal(await program.closed, 0, `backup ${command}: ${program.stdout}${program.stderr}`);
  }

  private restorable(): Records[] {
    const ranges = readCatalog(this.directory).periods.flatMap(savedRanges);
    return this.reads.filter(({ revision }) =>
      ranges.some(([from, to]) => from.revision <= revision && revision <= to.revision),
    );
  }

  private async restore({ revision, files, keys }: Records): Promise<void> {
    const backup = await readBackupAt(this.directory, revision, {
      needsBlocks: true,
      warn: (text) => assert.fail(text),
    });
    const { state } = backup;
    const restored = (['files', 'keys'] as const).map((of) => NAMES.map((name) => recordOf(state, of, name)));
    assert.deepEqual(restored, [files, keys], `revision ${revision}`);
    for (const key of keys)
      if ('lease' in key)
        assert.ok(state.leases.has(key.lease ?? ''), `the lease of ${key.name} at ${revision}`);
    const live = files.flatMap((file) => (liveRecord(file) !== undefined && 'hashlist' in file ? file : []));
    const folder = temporaryFolder();
    if (live.length > 0) await extractBackup(backup, new SavedBlocks(this.directory), 'follow/', folder);
    for (const { name, hashlist } of live)
      assert.equal(
        readFileSync(join(folder, name), 'utf8'),
        this.contents.get((hashlist as string[]).join()),
      );
    rmSync(join(folder, 'follow'), { recursive: true, force: true });
    this.counts.restores += 1;
  }
}
