import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { forEachOf } from '../../../../src/util/concurrency.js';
import { messageOf } from '../../../../src/util/errors.js';
import { readMetric, type Contender } from './contenders.js';
import { BATCH_BYTES, DataSet } from './dataSet.js';
import { Servers } from './servers.js';
import { Writers } from './writers.js';

const MIB = 2 ** 20;
const SAMPLE_EVERY_MS = 250;
/** The writes between two looks at the leader's log. */
const WRITES_PER_LOOK = 200;
const READERS = 8;
/** The refilled server returns all its values. The others return all revisions, and the values of one batch in this many. */
const SAMPLED_BATCHES = 16;

interface Sizes {
  /** The values of the store, in MiB. */
  readonly size: number;
  /** The history, in MiB. */
  readonly history: number;
}

/** The peaks and the elections count from the start of the run. */
export interface StepFigures {
  readonly name: string;
  readonly seconds: number;
  readonly longestWriteMs: number;
  readonly memoryMib: number;
  readonly diskMib: number;
  readonly elections: number;
}

/** One run of the capacity benchmark. No step touches the leader, so every election is unplanned. */
export class Trial {
  private readonly servers: Servers;
  private readonly data: DataSet;
  private readonly writers: Writers;
  private readonly historyWrites: number;
  private firstTerm = 0;

  constructor(
    private readonly contender: Contender,
    private readonly sizes: Sizes,
    private readonly report: (figures: StepFigures) => void,
  ) {
    this.servers = new Servers(contender);
    this.data = new DataSet(sizes.size * MIB);
    this.historyWrites = Math.ceil((sizes.history * MIB) / BATCH_BYTES);
    this.writers = new Writers(
      this.servers,
      this.data,
      contender.needsCompactions ? this.historyWrites : undefined,
    );
  }

  /** @throws Error as soon as a server exits, a command fails, or data is wrong */
  async run(): Promise<void> {
    const ended = this.play().then(() => true);
    while (
      !(await Promise.race([ended, sleep(SAMPLE_EVERY_MS, false)]).finally(() => this.servers.sample()))
    );
  }

  private async play(): Promise<void> {
    const { servers, writers, contender } = this;
    await Promise.all(servers.ids.map((id) => servers.start(id)));
    await contender.health().output();
    if (contender.keepHistory) await contender.keepHistory(this.sizes.history).output();
    this.firstTerm = (await servers.leader()).term;

    await this.step('fill', () => this.writeMore(this.data.batches + this.historyWrites));
    const follower = await this.stopFollower();
    await this.step('restart', () => writers.writeDuring(servers.start(follower)));
    const refilled = await this.stopFollower();
    await this.step('outrun a follower', () => this.outrunFollower());
    await this.step('refill', () => writers.writeDuring(servers.start(refilled)));
    const installs = await readMetric(contender.ports[refilled] ?? 0, contender.installsMetric);
    assert.ok(installs > 0, `server ${refilled} has caught up without a snapshot`);
    await this.step('health', () => writers.writeDuring(contender.health().output()));
    const { id: leader } = await servers.leader();
    await this.step('backup', () => writers.writeDuring(contender.backup(leader).output()));
    await this.step('verify', () => Promise.all(servers.ids.map((id) => this.verify(id, id === refilled))));
  }

  private async step(name: string, action: () => Promise<unknown>): Promise<void> {
    const { servers, writers } = this;
    const startedAt = performance.now();
    await action();
    const seconds = (performance.now() - startedAt) / 1_000;
    servers.sample();
    const elections = (await servers.leader()).term - this.firstTerm;
    this.report({ name, seconds, longestWriteMs: writers.takeLongestMs(), ...servers.peaks, elections });
  }

  private writeMore(writes: number): Promise<void> {
    const goal = this.writers.writes + writes;
    return this.writers.writeInBulk(() => this.writers.writes >= goal);
  }

  /** Stops a follower once all servers have the whole state. Writes would otherwise wait for the other follower. */
  private async stopFollower(): Promise<number> {
    const { servers } = this;
    const follower = ((await servers.leader()).id + 1) % servers.ids.length;
    const caughtUp = Promise.all(servers.ids.map((id) => servers.untilCaughtUp(id)));
    await this.writers.writeDuring(caughtUp.then(() => servers.stop(follower)));
    return follower;
  }

  /** Overwrites until the leader has dropped its present log, which takes only as long as its next snapshot is away. */
  private async outrunFollower(): Promise<void> {
    const missed = (await this.servers.leader()).index + 1;
    for (;;) {
      await this.writeMore(WRITES_PER_LOOK);
      const { id, index } = await this.servers.leader();
      if ((await this.contender.firstIndex(id, index)) > missed) return;
    }
  }

  private async verify(id: number, readsAllValues: boolean): Promise<void> {
    const { servers, data } = this;
    await servers.untilCaughtUp(id);
    await forEachOf(Array(data.batches).keys(), READERS, async (batch) => {
      const hasValues = readsAllValues || batch % SAMPLED_BATCHES === 0;
      const request = { ...data.range(batch), serializable: true, keys_only: !hasValues };
      data.check(batch, (await servers.connection(id).ask('KV/Range', request)).kvs, hasValues);
    }).catch((cause: unknown) => {
      throw new Error(`server ${id}: ${messageOf(cause)}`, { cause });
    });
  }
}
