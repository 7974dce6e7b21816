// The property of undo: after random damage and a revert to the revision that the log shows, two synced folders have
// every original file again and no ignored file has been published, or else the revert has named the exception.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Connection } from '../../../src/client/cluster/connection.js';
import { FileContents } from '../../../src/cli/shared/fileContents.js';
import { Client } from '../../../src/client/api/connect.js';
import { MetadataClient } from '../../../src/client/index.js';
import { revertStore } from '../../../src/client/api/revertStore.js';
import { readClusterFile } from '../../../src/config/clusterFile.js';
import { SYNC_BLOCK_BYTES } from '../../../src/protocol/blocks.js';
import { HISTORY_BYTES } from '../../../src/protocol/history.js';
import { liveRecord } from '../../../src/protocol/records.js';
import { IGNORE_FILE, isAttributesEntry } from '../../../src/protocol/treeNames.js';
import { Reverter } from '../../../src/revert/reverter.js';
import type { RevertStore } from '../../../src/revert/store.js';
import { Limiter } from '../../../src/sync/remote/blockTransport.js';
import { ClusterStore } from '../../../src/sync/remote/clusterStore.js';
import { ignoreRules } from '../../../src/sync/folder/ignoreRules.js';
import { MapCache } from '../../../src/sync/remote/mapCache.js';
import { FOLDER_HERE, type LeftFile } from '../../../src/sync/plan/names.js';
import { NodeFileSystem } from '../../../src/sync/folder/nodeFileSystem.js';
import { syncFolder } from '../../../src/sync/syncFolder.js';
import { forEachOf } from '../../../src/util/concurrency.js';
import { messageOf } from '../../../src/util/errors.js';
import { LONG_TIMEOUT_MS, temporaryFolder } from '../../cluster/cluster.js';
import { until } from '../../cluster/waiting.js';
import { Prng } from '../../kit/prng.js';
import type { Testbed } from '../testbed.js';
import { scriptedFault } from './script.js';
import { RandomTree } from './treeDamage.js';

const TREES_PER_SERVER = 100;
const TREES_AT_ONCE = 8;
const HOUR_MS = 3_600_000;

/**
 * The reverts that were complete, that warned of ignored files, whose exception only sync could name, and that ended
 * with an error.
 */
type Counts = Record<'complete' | 'warned' | 'displaced' | 'failed', number>;

/** Each round is one tree, with a seed of its own. */
export const reverts = scriptedFault({
  planNeeds: { servers: 1, inMemory: true },
  prepare: (bed) => void (bed.hasHostFaults = true),
  async inject({ bed, say }) {
    const { seed, rounds } = bed.plan;
    const counts = { complete: 0, warned: 0, displaced: 0, failed: 0 };
    for (let done = 0; done < rounds; done += TREES_PER_SERVER) {
      if (done > 0) {
        bed.host.set({ clockOffsetsMs: {} });
        await bed.restart(0);
      }
      await revertTrees(bed, seed + done, Math.min(TREES_PER_SERVER, rounds - done), counts);
    }
    say(JSON.stringify(counts));
    assert.ok(
      rounds < TREES_AT_ONCE || counts.complete > counts.failed,
      'most reverts have ended with an error',
    );
  },
});

async function revertTrees(
  { cluster, host }: Testbed,
  firstSeed: number,
  length: number,
  counts: Counts,
): Promise<void> {
  const config = readClusterFile(cluster.configFile);
  const connection = cluster.connect(Connection, { deadlineMs: LONG_TIMEOUT_MS });
  const client = new MetadataClient(connection);
  const session = { cluster: config, connection, client: new Client(connection) };
  const contents = new FileContents(session, LONG_TIMEOUT_MS);
  await client.keepHistory({ files_bytes: HISTORY_BYTES });
  const trials = Array.from(
    { length },
    (_, at) => new Trial(firstSeed + at, connection, client, revertStore(client, contents.blocks)),
  );
  await forEachOf(trials, TREES_AT_ONCE, (trial) => trial.prepare());
  // The damage happens two hours later, and the user asks for the changes of the last hour.
  const since = (await serverTime(client)) + HOUR_MS;
  host.set({ clockOffsetsMs: { 0: 2 * HOUR_MS } });
  await until('the clock has moved', async () => (await serverTime(client)) > since, LONG_TIMEOUT_MS);
  await forEachOf(trials, TREES_AT_ONCE, (trial) =>
    trial
      .run(new Date(since).toISOString(), counts)
      .catch((error: unknown) =>
        assert.fail(`seed ${trial.seed}: ${messageOf(error)}\n  ${trial.events.join('\n  ')}`),
      ),
  );
}

/** The timestamp of a new write. All earlier writes then have one too. */
export async function serverTime(client: MetadataClient): Promise<number> {
  await client.transact([{ file: 'clock', hashlist: [] }]);
  const timeOfWrite = async (): Promise<string | undefined> =>
    (await client.getVersions({ of: 'files', name: 'clock', limit: 1 })).versions[0]?.time;
  return Date.parse(await until('the write has a timestamp', timeOfWrite, LONG_TIMEOUT_MS));
}

class Trial {
  readonly events: string[] = [];
  private readonly folders = [temporaryFolder(), temporaryFolder()] as const;
  private readonly prefix: string;
  private readonly prng: Prng;
  private readonly tree: RandomTree;
  /** What the last sync of each folder has left alone. */
  private readonly reported = new Map<string, readonly LeftFile[]>();
  private originals = new Map<string, string>();

  constructor(
    readonly seed: number,
    private readonly connection: Connection,
    private readonly client: MetadataClient,
    private readonly store: RevertStore,
  ) {
    this.prefix = `tree${seed}/`;
    this.prng = new Prng(seed);
    this.tree = new RandomTree(this.folders[0], this.prng);
  }

  async prepare(): Promise<void> {
    this.tree.create();
    await this.sync(...this.folders);
    this.originals = new Map(
      (await this.storedNames()).map((name) => [name, stateOf(join(this.folders[0], name))]),
    );
  }

  async run(since: string, counts: Counts): Promise<void> {
    const { prng, folders, events, prefix } = this;
    for (let rounds = prng.between(1, 2); rounds > 0; rounds -= 1) {
      for (let left = prng.between(1, 4); left > 0; left -= 1) events.push(this.tree.damage());
      await this.sync(...folders.slice(0, prng.between(1, 2)));
    }
    const { bursts } = await this.client.getActivity({ of: 'files', prefix, since, limit: 1_000 });
    const to = bursts.at(-1)?.before ?? (await this.client.getHistory()).revision;
    for (const deletesNewer of prng.chance(0.5) ? [false, true] : [true])
      counts[await this.revert(to, deletesNewer)] += 1;
  }

  private async revert(to: number, deletesNewer: boolean): Promise<keyof Counts> {
    const { folders, events, prefix } = this;
    const before = await this.storedNames();
    const rulesBefore = await ignoreRules(folders[0]);
    const failed = new Set<string>();
    const warnings = new Array<string>();
    const request = { of: 'files', name: prefix, isPrefix: true, deletesNewer, isDryRun: false } as const;
    await new Reverter(this.store, request, {
      planned: () => events.push(`revert${deletesNewer ? ' --delete-newer' : ''}`),
      action: (action, name) => events.push(`  ${action} ${name}`),
      failure: (name, reason) => {
        failed.add(name.slice(prefix.length));
        events.push(`  ${name}: ${reason}`);
      },
      warning: (text) => warnings.push(text),
    }).revert(to);
    // The second sync of a folder would upload what the first has stopped ignoring.
    await this.sync(...folders, ...folders);
    const { isIgnored } = await ignoreRules(folders[0]);
    const isWarnedOf = (name: string): boolean =>
      isIgnored(name) && warnings.some((text) => text.includes(JSON.stringify(prefix + name)));
    // The store does not know ignored files, so only sync can report a folder that they keep in the place of a file.
    const isDisplaced = (folder: string, name: string): boolean =>
      this.reported.get(folder)?.some((file) => file.name === name && file.reason.startsWith(FOLDER_HERE)) ===
        true &&
      readdirSync(join(folder, name), { recursive: true, encoding: 'utf8' }).some(
        (path) => isIgnored(`${name}/${path}`) || isIgnored(`${name}/${path}/`),
      );
    // A rename that sync holds back has never reached the store, so no revert can undo it.
    const isHeldRename = (folder: string, name: string): boolean =>
      this.reported
        .get(folder)
        ?.some((file) => file.name === name && file.reason.includes('may have been renamed')) === true;
    for (const [name, state] of this.originals)
      for (const [at, folder] of folders.entries())
        if (name === IGNORE_FILE && warnings.some((text) => text.includes('followed by its newer ones')))
          assert.ok(
            stateOf(join(folder, name)).startsWith(state.slice(0, -1)),
            `${name} lacks its old rules`,
          );
        else if (
          !failed.has(name) &&
          !isWarnedOf(name) &&
          !isDisplaced(folder, name) &&
          !isHeldRename(folder, name)
        )
          assert.equal(
            stateOf(join(folder, name)),
            state,
            `${name} in folder ${at} is ${stateOf(join(folder, name))}, and was ${state}`,
          );
    const after = await this.storedNames();
    for (const name of after)
      if (rulesBefore.isIgnored(name)) assert.ok(before.includes(name), `the ignored ${name} was published`);
      else assert.ok(!isIgnored(name) || isWarnedOf(name), `the ignored ${name} is in the store`);
    if (failed.size > 0) return 'failed';
    if (after.some((name) => folders.some((folder) => isDisplaced(folder, name)))) return 'displaced';
    return after.some(isWarnedOf) ? 'warned' : 'complete';
  }

  private async storedNames(): Promise<string[]> {
    const { records } = await this.client.getChanges({ of: 'files', prefix: this.prefix });
    return records.flatMap((record) =>
      liveRecord(record) && !isAttributesEntry(record.name) ? record.name.slice(this.prefix.length) : [],
    );
  }

  /** As `sync --tree` does, without the time that a process takes to start. */
  private async sync(...folders: readonly string[]): Promise<void> {
    const { prefix } = this;
    const ignore = (): void => undefined;
    const nowMs = Date.now;
    const newId = randomUUID;
    for (const folder of folders) {
      const files = new NodeFileSystem(folder);
      const cache = new MapCache(files, prefix);
      const limiter = new Limiter(undefined, nowMs, () => Promise.resolve());
      const store = new ClusterStore({
        connection: this.connection,
        signal: AbortSignal.timeout(LONG_TIMEOUT_MS),
        limiter,
        cache,
        onWaiting: ignore,
        newId,
      });
      const { left, failedChecks } = await syncFolder({
        ...(await ignoreRules(folder)),
        ...{ files, store, cache, prefix, nowMs, sleep, newId, emit: ignore, isStopping: () => false },
        ...{
          blockSize: SYNC_BLOCK_BYTES,
          host: 'host',
          isDryRun: false,
          trashDays: 1,
          servers: [],
          registry: undefined,
        },
        profile: 'tree',
        allowed: new Set(['mass-deletion', 'empty-folder'] as const),
      }).finally(() => store.close());
      assert.deepEqual(failedChecks, []);
      this.reported.set(folder, left);
      this.events.push(
        `sync ${this.folders.indexOf(folder)} ${left.map(({ name, reason }) => `${name}: ${reason}`).join('; ')}`,
      );
    }
  }
}

function stateOf(path: string): string {
  if (!existsSync(path) || !statSync(path).isFile()) return 'missing';
  return `${statSync(path).mode.toString(8)} ${JSON.stringify(readFileSync(path, 'utf8'))}`;
}
