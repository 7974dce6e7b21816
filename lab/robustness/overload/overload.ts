import assert from 'node:assert/strict';
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import { MetadataClient } from '../../../src/client/index.js';
import { XmlRpcClient } from '../../../src/wire/xmlrpc/index.js';
import { type Cluster, LONG_TIMEOUT_MS } from '../../cluster/cluster.js';
import { Program } from '../../cluster/program.js';
import { forbidElections } from '../checks/elections.js';
import type { Testbed } from '../testbed.js';
import { listOperations, type Operation, operationNamed } from './operations.js';
import { countOutcomes, type Manner, type Outcome, type Outcomes, sendAlone, Sender } from './requests.js';
import { Store } from './store.js';

/** Longer than a server lets a stalled client hold memory for which others wait. */
const STALL_MS = 9_000;
/** Clients that have no answer by then hang up. */
const ROUND_MS_MAX = 15_000;
const LOCK_TTL_MS = 15_000;
const BUSY_LOOPS = 12;
const SMALL_CALL_MS_MAX = 5_000;
const SMALL_CALL_PAUSE_MS = 250;
/** A full store that is overwritten during a snapshot refuses even small writes, with or without slow clients. */
const AWAITS_SNAPSHOT = 'there is no room until a snapshot or backup has ended';

/** Many calls of one operation at the same time. */
export interface Round {
  readonly operation: Operation;
  readonly bytes: number;
  readonly count: number;
  readonly manner: Manner;
  readonly at: 'leader' | 'follower' | 'all';
}

/** The overload on a testbed, and the guarantees that must hold under it. */
export class Overload {
  readonly store: Store;
  readonly client: MetadataClient;
  readonly cluster: Cluster;
  private pausedServer: number | undefined;
  private busyLoops: Program[] = [];
  private lock: AbortSignal | undefined;
  private checkTerm: (() => Promise<void>) | undefined;

  constructor(
    private readonly bed: Testbed,
    public leader: number,
  ) {
    this.cluster = bed.cluster;
    this.store = new Store(this.cluster, leader);
    this.client = this.cluster.connect(MetadataClient, { deadlineMs: LONG_TIMEOUT_MS });
  }

  async operations(): Promise<Operation[]> {
    const client = new XmlRpcClient({
      host: '127.0.0.1',
      port: this.cluster.port(this.leader),
      keepAlive: false,
    });
    return listOperations((await client.call('system.listMethods', [])) as string[]);
  }

  /** Takes a lock, and notes the term. {@link finish} judges both. */
  async begin(): Promise<void> {
    this.lock = (await this.client.lock('held', { ttlMs: LOCK_TTL_MS })).signal;
    this.leader = await this.cluster.leader(LONG_TIMEOUT_MS);
    this.checkTerm = await forbidElections(this.bed);
  }

  /** Elections are allowed from now on. */
  starveCpu(): void {
    this.checkTerm = undefined;
    this.busyLoops = Array.from(
      { length: BUSY_LOOPS },
      () => new Program(['sh', '-c', 'while :; do :; done']),
    );
  }

  /** Elections are allowed from now on. */
  pauseFollower(): void {
    this.checkTerm = undefined;
    [this.pausedServer] = this.cluster.others(this.leader);
    if (this.pausedServer !== undefined) this.cluster.process(this.pausedServer).signal('SIGSTOP');
  }

  /** Starts a dry run of a garbage collection, which scans all files on each server. */
  startCollection(): Program {
    return this.bed.access.command(['blocks', 'gc', this.cluster.configFile, '--dry-run'], 'peer');
  }

  /** Runs these rounds at the same time. */
  async run(...rounds: readonly Round[]): Promise<Outcomes> {
    const isRead = rounds.every(({ operation }) => operation.kind !== 'write');
    const before = isRead ? await this.countVersions() : 0;
    const senders = new Map(this.cluster.ids.map((id) => [id, new Sender(this.cluster.port(id))]));
    const sent = rounds.map((round) => this.send(round, senders));
    const ends = sent.map((calls, at) =>
      rounds[at]?.manner === 'burst' ? Promise.all(calls) : sleep(STALL_MS),
    );
    await Promise.race([Promise.all(ends), sleep(ROUND_MS_MAX, undefined, { ref: false })]);
    for (const sender of senders.values()) sender.close();
    const outcomes = countOutcomes(await Promise.all(sent.flat()));
    const names = rounds.map(({ operation }) => operation.name).join(' and ');
    assert.ok(outcomes['internal error'] === undefined, `${names} had an internal error`);
    assert.ok(!isRead || (await this.countVersions()) >= before, `${names} discarded versions`);
    return outcomes;
  }

  /** Runs the work, during which a small write and a small read must keep passing at every server. */
  async withSmallCalls<Result>(work: () => Promise<Result>): Promise<Result> {
    const done = new AbortController();
    const keepCalling = async (id: number): Promise<void> => {
      while (!done.signal.aborted) {
        for (const name of ['PUT /values/{key}', 'GET /values/{key}']) {
          let text = '';
          const outcome = await sendAlone(
            this.cluster.port(id),
            operationNamed(name).request(100),
            SMALL_CALL_MS_MAX,
            (chunk) => (text += chunk.toString()),
          );
          if (outcome !== 'answered' && !text.includes(AWAITS_SNAPSHOT))
            assert.fail(`a small ${name} at server ${id} was ${outcome}`);
        }
        await sleep(SMALL_CALL_PAUSE_MS);
      }
    };
    const callers = this.cluster.ids.filter((id) => id !== this.pausedServer).map(keepCalling);
    const [result] = await Promise.all([work().finally(() => done.abort()), ...callers]);
    return result;
  }

  /** Ends the faults. The cluster must answer, and must have kept the lock and its leader. */
  async finish(): Promise<void> {
    const { cluster, pausedServer } = this;
    await Promise.all(this.busyLoops.map((loop) => loop.kill()));
    if (pausedServer !== undefined) cluster.process(pausedServer).signal('SIGCONT');
    await this.client.transact([{ key: 'held', ifRevision: 0 }]);
    assert.ok(this.lock?.aborted !== true, String(this.lock?.reason));
    await this.checkTerm?.();
  }

  private send(
    { operation, bytes, count, manner, at }: Round,
    senders: ReadonlyMap<number, Sender>,
  ): Promise<Outcome>[] {
    const request = operation.request(bytes);
    const isTarget = (id: number): boolean =>
      id !== this.pausedServer && (at === 'all' || (id === this.leader) === (at === 'leader'));
    const targets = [...senders].filter(([id]) => isTarget(id)).slice(0, at === 'all' ? undefined : 1);
    // This process also runs the proxies between the servers. Hundreds of calls in one turn would cut those links.
    let turn = Promise.resolve();
    return Array.from({ length: count }, async (_call, number) => {
      await (turn = turn.then(() => nextTurn()));
      return targets[number % targets.length]?.[1].send(request, manner) ?? 'lost';
    });
  }

  /** Only the history of files, because the renewals of the lock change that of keys. */
  private async countVersions(): Promise<number> {
    return (await this.client.getHistory()).files.changes;
  }
}
