import assert from 'node:assert/strict';
import { renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { MetadataClient } from '../../../src/client/index.js';
import { temporaryFile } from '../../cluster/cluster.js';
import { LoadRunner, OPERATION_MS } from '../../cluster/loadRunner.js';
import { Program } from '../../cluster/program.js';
import { buildGo } from '../../etcd/goPrograms.js';
import { install } from '../../etcd/installation.js';
import { outputOf, whileRunning } from '../../etcd/store.js';
import type { Prng } from '../../kit/prng.js';
import { COUNTER_KEY, judge, MARKER_KEY } from '../checks/etcdHistory.js';
import type { Testbed } from '../testbed.js';
import { clientOf } from './libraryClients.js';
import { slowdown, type Counts, type Load, type Workload } from './workload.js';

/** Each of these watchers stays at one server. One more watcher reads slowly, and reconnects. */
const FIXED_WATCHERS = [0, 1, 2];
const BURST_TRANSACTIONS = 1_500;
/** The most that one call may delete. So many changes can exceed the budget of the history, which is then compacted. */
const DELETED_KEYS_MAX = 100_000;

/**
 * etcd's Go client reads, writes, increments a counter under a mutex, and watches. Beside that, bursts of transactions
 * among canceled streams alternate with large deletions under many watchers.
 */
export const etcd: Workload = {
  installs: true,
  prepare(bed) {
    bed.flags.push('--etcd');
    return install(['golang-go', 'golang-etcd-server-dev'])[0];
  },
  start: async (bed, prng) => new GoClients(bed, prng, await buildGoClients()),
};

export function buildGoClients(): Promise<string> {
  return buildGo('clients', join(import.meta.dirname, 'go'));
}

/** Gives the Go clients the current addresses and credentials. */
export function writeAccess({ access, cluster, members }: Testbed, file: string): void {
  const addresses = members.map((id) => cluster.addresses[id]);
  writeFileSync(`${file}.new`, JSON.stringify({ addresses, ca: access.ca, token: access.tokens.write }));
  renameSync(`${file}.new`, file);
}

class GoClients implements Load {
  readonly runner: LoadRunner;
  private readonly accessFile = temporaryFile('access.json', '');
  private readonly steady: Program;
  private readonly counts: Record<string, number> = {};
  /** Release 0.5 survives neither kind of burst, and a compaction would break watches. */
  private readonly hasBursts: boolean;
  private bursts = 0;
  private nextBurstAt = 0;

  constructor(
    private readonly bed: Testbed,
    prng: Prng,
    private readonly executable: string,
  ) {
    const { plan } = bed;
    this.hasBursts = bed.mains.get(0) === plan.main && !plan.expect.includes('unbroken-watches');
    writeAccess(bed, this.accessFile);
    this.steady = this.spawn('steady', plan.seed);
    const acknowledged = (): number => this.timesLogged('incremented');
    this.runner = new LoadRunner({ clients: 2, prng, pauseMsMax: 100, acknowledged });
    this.runner.start((number, own) => () => (number === 0 ? this.supervise() : this.burstIfDue(own)));
  }

  async verify(): Promise<Counts> {
    const { runner, steady, bed } = this;
    await runner.progress(20);
    await runner.end();
    steady.signal('SIGINT');
    await this.untilLogged('the writers have stopped');
    const client = clientOf(bed, MetadataClient)();
    const marker = await client.transact([{ key: MARKER_KEY, value: '' }]);
    const [counter] = (await client.getRecords({ keys: [COUNTER_KEY] })).keys;
    assert.ok(marker.applied && counter !== undefined && 'value' in counter);
    const watchers = [...FIXED_WATCHERS, FIXED_WATCHERS.length];
    for (const watcher of watchers)
      await this.untilLogged(`watcher ${watcher} has reached ${marker.revision}.`);
    await steady.kill();
    const counts = judge(steady.stdout, {
      watchers,
      revision: marker.revision,
      counter: Number(counter.value),
    });
    if (this.hasBursts) this.checkBursts();
    else assert.equal(counts.gaps, 0, 'a history that fits into its budget was compacted');
    if (bed.plan.expect.includes('unbroken-watches'))
      for (const watcher of FIXED_WATCHERS)
        assert.equal(
          this.timesLogged(`watcher ${watcher} opens a stream`),
          1,
          `watcher ${watcher} lost its stream`,
        );
    return { ...counts, ...this.counts };
  }

  private checkBursts(): void {
    const { created = 0, failed = 0, canceled = 0, deletionsCompacted } = this.counts;
    assert.ok(canceled > created, 'too few streams were canceled');
    if (this.bed.plan.faults.length > 0) return;
    assert.equal(deletionsCompacted, 0, 'a watcher that kept reading has missed a deletion');
    assert.equal(failed, 0, 'transactions have failed without a fault');
  }

  /** Even a short run has one burst of each kind. */
  get needsMoreTime(): boolean {
    return this.hasBursts && (this.bursts < 2 || (this.counts['created'] ?? 0) < this.bed.plan.transactions);
  }

  private async burstIfDue(prng: Prng): Promise<void> {
    if (!this.hasBursts || (!this.needsMoreTime && performance.now() < this.nextBurstAt)) return;
    const { bursts, counts } = this;
    const keys = bursts < 2 || prng.chance(0.1) ? DELETED_KEYS_MAX : prng.pick([1_000, 10_000]);
    const transactions = this.bed.plan.transactions > 0 ? 4 * BURST_TRANSACTIONS : BURST_TRANSACTIONS;
    const cancels = (bursts + this.bed.plan.seed) % 2 === 1 || (bursts >= 2 && this.needsMoreTime);
    const [kind, size] = cancels ? ['cancellations', transactions] : ['deletion', keys];
    const share = Math.ceil(size / slowdown(this.bed));
    const output = await outputOf(this.spawn(kind, prng.between(0, 9), `b${bursts}/`, share), OPERATION_MS);
    for (const [name, count] of Object.entries(JSON.parse(output) as Counts))
      counts[name] = (counts[name] ?? 0) + count;
    this.bursts += 1;
    this.nextBurstAt = performance.now() + prng.between(5_000, 25_000);
  }

  private async supervise(): Promise<void> {
    assert.ok(this.steady.isRunning, `the clients have ended: ${this.steady.stderr.slice(-500)}`);
    await sleep(100);
    writeAccess(this.bed, this.accessFile);
  }

  private spawn(...args: readonly (string | number)[]): Program {
    return new Program([this.executable, this.accessFile, ...args.map(String)]);
  }

  private timesLogged(text: string): number {
    return this.steady.stderr.split(text).length - 1;
  }

  private untilLogged(text: string): Promise<void> {
    return whileRunning(this.steady, text, () => this.steady.stderr.includes(text));
  }
}
