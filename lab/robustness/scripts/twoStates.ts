import assert from 'node:assert/strict';
import { type Cluster, LONG_TIMEOUT_MS, slowElections } from '../../cluster/cluster.js';
import { until } from '../../cluster/waiting.js';
import type { FaultContext } from '../faults/fault.js';
import { scriptedFault } from './script.js';

const KEYS = 540;
const VALUE_CHARS = 100_000;
const WRITES_PER_CHECK = 10;

/** Durable servers whose heap cannot hold their state twice pass the restart check, and bring a follower up to date. */
export const twoStates = scriptedFault({
  planNeeds: {
    heap: 128,
    flags: [...slowElections, '--state-bytes-max', '80000000', '--log-level', 'debug'],
  },
  inject: async (context) => new LargeState(context, await context.operator.leader()).play(),
});

class LargeState {
  private readonly cluster: Cluster;
  private readonly follower: number;
  private written = 0;

  constructor(
    private readonly context: FaultContext,
    private readonly leader: number,
  ) {
    this.cluster = context.bed.cluster;
    this.follower = context.prng.pick(context.bed.others(leader));
  }

  async play(): Promise<void> {
    await this.write(KEYS);
    for (let round = 0; round < 3; round += 1) {
      await this.write(KEYS / 2);
      await this.context.operator.untilHealthy();
    }
    await this.missEntries();
    await this.missSnapshot();
  }

  /** The follower gets the entries from the leader's segments. */
  private async missEntries(): Promise<void> {
    const { leader } = this;
    const before = await this.indexOf(leader, 'snapshotIndex');
    while ((await this.indexOf(leader, 'snapshotIndex')) === before) await this.write(20);
    await this.context.bed.stop(this.follower);
    await this.write(KEYS / 3);
    assert.ok(
      !(await this.restartFollower()).includes('snapshot of the leader installed'),
      'a snapshot was sent',
    );
  }

  /** The follower must drop its old state to load the snapshot. */
  private async missSnapshot(): Promise<void> {
    const { leader } = this;
    await this.context.bed.stop(this.follower);
    const missed = await this.indexOf(leader, 'lastApplied');
    while ((await this.indexOf(leader, 'snapshotIndex')) < missed + 100) await this.write(20);
    assert.ok(
      (await this.restartFollower()).includes('the heap cannot hold two states'),
      'the old state was not dropped',
    );
  }

  /** Pauses during snapshots: overwrites that outrun a snapshot pin their old values, and a full heap then refuses them. */
  private async write(count: number): Promise<void> {
    for (const end = this.written + count; this.written < end; this.written += 1) {
      if (this.written % WRITES_PER_CHECK === 0)
        for (const id of this.cluster.running) {
          const pinsNothing = async (): Promise<boolean> =>
            (await this.context.operator.metric(id, 'memory_pinned_bytes')) === 0;
          await until(`server ${id} has ended its snapshot`, pinsNothing, LONG_TIMEOUT_MS);
        }
      const response = await fetch(this.url(this.leader, this.written), {
        method: 'PUT',
        body: valueOf(this.written),
      });
      assert.ok(response.ok, await response.text());
    }
  }

  /** Returns its log. */
  private async restartFollower(): Promise<string> {
    const { follower, written } = this;
    await this.context.bed.start(follower);
    const applied = await this.indexOf(this.leader, 'lastApplied');
    const hasCaughtUp = async (): Promise<boolean> =>
      (await this.indexOf(follower, 'lastApplied')) >= applied;
    await until('the follower catches up', hasCaughtUp, LONG_TIMEOUT_MS);
    for (let write = written - KEYS; write < written; write += 37) {
      const text = await (await fetch(this.url(follower, write))).text();
      assert.ok(text.includes(valueOf(write)), `the follower lacks write ${write}`);
    }
    return this.cluster.process(follower).stderr;
  }

  private url(id: number, write: number): string {
    return `http://localhost:${this.cluster.port(id)}/values/k${write % KEYS}`;
  }

  private async indexOf(id: number, name: string): Promise<number> {
    return Number((await this.cluster.status(id))[name]);
  }
}

function valueOf(write: number): string {
  return String(write).padEnd(VALUE_CHARS, 'v');
}
