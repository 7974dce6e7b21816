import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  isCompacted,
  MetadataClient,
  type NamedRecord,
  type NameSpace,
  type Step,
} from '../../../src/client/index.js';
import { revertStore } from '../../../src/client/api/revertStore.js';
import { HISTORY_BYTES } from '../../../src/protocol/history.js';
import { liveRecord } from '../../../src/protocol/records.js';
import { Reverter } from '../../../src/revert/reverter.js';
import { DATE_EVERY_MS } from '../../../src/server/stateMachine/historyDates.js';
import { LoadRunner } from '../../cluster/loadRunner.js';
import type { Prng } from '../../kit/prng.js';
import type { Testbed } from '../testbed.js';
import { clientOf } from './libraryClients.js';
import { slowdown, type Workload } from './workload.js';

const RETENTION_MS = 3_600_000;
const STATES_KEPT = 30;
const NAMES = ['a', 'b', 'c', 'd/e', 'd/f'];

/** What a prefix held at a revision, and at a time. */
interface State {
  readonly contents: ReadonlyMap<string, string>;
  readonly revision: number;
  readonly time: string;
}

/**
 * One client of files and one of keys each change a prefix, read its past by revision and by time, and revert it. Within
 * the retention time, only the budget or a full disk may take a version away.
 */
export const undo: Workload = {
  async start(bed, prng) {
    const operator = bed.cluster.connect(MetadataClient, bed.access.clientOptions('peer'));
    const { keys } = await operator.getHistory();
    await operator.keepHistory({
      files_bytes: HISTORY_BYTES,
      files_for_ms: RETENTION_MS,
      keys_bytes: keys.bytes_max === 0 && !bed.plan.workloads.includes('etcd') ? HISTORY_BYTES : undefined,
      keys_for_ms: RETENTION_MS,
    });
    const counts = { writes: 0, reads: 0, readsAtTimes: 0, reverts: 0, compacted: 0 };
    const acknowledged = (): number => counts.writes;
    const runner = new LoadRunner({ clients: 2, prng, pauseMsMax: 400 * slowdown(bed), acknowledged });
    runner.start((number, own) => {
      const owner = new PrefixOwner(bed, number === 0 ? 'files' : 'keys', own, counts);
      const client = clientOf(bed, MetadataClient, number);
      return (round) => owner.play(client(), round);
    });
    return {
      runner,
      get needsMoreTime() {
        return counts.reverts === 0;
      },
      verify: () => runner.end().then(() => counts),
    };
  },
};

class PrefixOwner {
  private readonly query;
  private states: readonly State[] = [];
  private contents: State['contents'] = new Map();

  constructor(
    private readonly bed: Testbed,
    of: NameSpace,
    private readonly prng: Prng,
    private readonly counts: Record<'writes' | 'reads' | 'readsAtTimes' | 'reverts' | 'compacted', number>,
  ) {
    this.query = { of, prefix: 'undo/' };
  }

  async play(client: MetadataClient, round: number): Promise<void> {
    const { bed, query, counts } = this;
    await this.write(client, String(round));
    const past = this.prng.pick(this.states);
    try {
      await this.read(client, past);
      if (round % 2 === 0) await this.revert(client, past);
    } catch (error) {
      // The large deletions of the etcd workload exceed the budget of keys.
      const mayLose =
        [...bed.plan.faults, ...bed.plan.during].includes('full-disk') ||
        (query.of === 'keys' && bed.plan.workloads.includes('etcd'));
      if (!mayLose || !/compacted: |twice the budget/.test(String(error))) throw error;
      counts.compacted += 1;
    }
    assert.deepEqual(
      contentsOf(await client.getChanges(query)),
      this.contents,
      `the ${query.of} after round ${round}`,
    );
  }

  private async write(client: MetadataClient, content: string): Promise<void> {
    const { prng, query } = this;
    const contents = new Map(this.contents);
    const steps = prng
      .shuffle(NAMES)
      .slice(0, prng.between(1, NAMES.length))
      .map((each): Step => {
        const name = query.prefix + each;
        const isDeleted = prng.chance(0.4) && contents.delete(name);
        if (!isDeleted) contents.set(name, JSON.stringify([content]));
        if (query.of === 'keys')
          return isDeleted ? { key: name, delete: true } : { key: name, value: [content] };
        return isDeleted ? { file: name, delete: true } : { file: name, hashlist: [content] };
      });
    const outcome = await client.transact(steps);
    assert.ok(outcome.applied);
    this.contents = contents;
    this.counts.writes += 1;
    // A time selects a version without a warning only if no write is close to it.
    const pauseMs = prng.chance(0.3) ? 1.1 * DATE_EVERY_MS : 1;
    await sleep(pauseMs);
    this.states = [
      ...this.states,
      { contents, revision: outcome.revision, time: new Date().toISOString() },
    ].slice(-STATES_KEPT);
    await sleep(pauseMs);
  }

  private async read(client: MetadataClient, { contents, revision, time }: State): Promise<void> {
    const { query, counts } = this;
    assert.deepEqual(
      contentsOf(await client.getChanges({ ...query, at: revision })),
      contents,
      `revision ${revision}`,
    );
    counts.reads += 1;
    const { bursts, truncated } = await client.getActivity({ ...query, since: revision - 1 });
    assert.ok(
      truncated || bursts.some((burst) => burst.revision >= revision),
      `the log lacks revision ${revision}`,
    );
    const page = await client.getChanges({ ...query, at: time }).catch((error: unknown) => {
      // The time may precede the first timestamp.
      if (!isCompacted(error)) throw error;
    });
    if (page === undefined || 'warning' in page) return;
    assert.deepEqual(
      contentsOf(page),
      contents,
      `${time} has selected revision ${page.revision} instead of ${revision}`,
    );
    counts.readsAtTimes += 1;
  }

  private async revert(client: MetadataClient, { contents, revision }: State): Promise<void> {
    const { of, prefix: name } = this.query;
    const ignore = (): void => undefined;
    const noContents = (): never => assert.fail('this prefix has no files of sync');
    await new Reverter(
      revertStore(client, { storedBlocks: noContents, putBlock: noContents, getBlock: noContents }),
      { of, name, isPrefix: true, deletesNewer: true, isDryRun: false },
      {
        planned: ignore,
        action: ignore,
        warning: ignore,
        failure: (failed, reason) => assert.fail(`${failed}: ${reason}`),
      },
    ).revert(revision);
    this.contents = contents;
    this.counts.reverts += 1;
  }
}

function contentsOf({ records }: { readonly records: readonly NamedRecord[] }): State['contents'] {
  const live = records.flatMap((record) => liveRecord(record) ?? []);
  return new Map(
    live.map((record) => [record.name, JSON.stringify('value' in record ? record.value : record.hashlist)]),
  );
}
