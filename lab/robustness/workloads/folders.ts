import { temporaryFolder } from '../../cluster/cluster.js';
import { LoadRunner } from '../../cluster/loadRunner.js';
import { memoryMib } from '../../cluster/usage.js';
import type { Prng } from '../../kit/prng.js';
import type { Testbed } from '../testbed.js';
import { FolderClient, SYNC_TIMEOUT_MS, type SyncEnd } from './folders/client.js';
import { KillMoments, whyNoSteps } from './folders/killMoment.js';
import { GuaranteeViolation, Ledger } from './folders/ledger.js';
import { User } from './folders/user.js';
import type { Counts, Load, Workload } from './workload.js';

/** Two clients that take turns are in step after two syncs each; two at the same time may need one more. */
const SYNCS_MAX = 8;
const FILE_BYTES = 3_000;
const EDITS_PER_ROUND = 12;
const SAMPLE_MS = 250;

/**
 * Two users make conflicting edits in their folders, and their sync clients are killed at least once for each of
 * `--rounds`: with strace, also before chosen system calls. No content may be lost, and the folders must become equal.
 */
export const folders: Workload = {
  isSolitary: true,
  prepare({ plan }) {
    const isAlone = plan.workloads.length === 1 && !plan.secure;
    return isAlone ? undefined : 'it excludes --secure and other workloads';
  },
  start: (bed, prng) => new Folders(bed, prng),
};

class Folders implements Load {
  readonly runner: LoadRunner;
  private readonly counts = {
    rounds: 0,
    syncs: 0,
    kills: 0,
    killsAtCalls: 0,
    operations: 0,
    conflicts: 0,
    clientMib: 0,
  };
  private readonly ledger = new Ledger();
  private readonly clients: readonly FolderClient[];
  private readonly users: readonly User[];
  private readonly moments: KillMoments;

  constructor(
    private readonly bed: Testbed,
    private readonly prng: Prng,
  ) {
    const base = temporaryFolder();
    this.clients = ['a', 'b'].map(
      (name, index) => new FolderClient(name, base, bed.cluster.addresses.at(-index) ?? ''),
    );
    this.users = this.clients.map(
      ({ view, name }, index) => new User(view, name, this.ledger, prng.fork(index)),
    );
    this.moments = new KillMoments(prng.fork(2), whyNoSteps() === undefined);
    this.runner = new LoadRunner({ clients: 1, acknowledged: () => this.counts.syncs }, SYNC_TIMEOUT_MS);
    this.runner.start(() => (count) => (count === 1 ? this.fill() : this.round()));
  }

  get needsMoreTime(): boolean {
    return this.counts.kills < this.bed.plan.rounds;
  }

  async verify(): Promise<Counts> {
    await this.runner.end();
    await this.converge();
    return this.counts;
  }

  private async fill(): Promise<void> {
    const { files, dataMib } = this.bed.plan;
    if (dataMib > 0) this.users[0]?.makeLarge(dataMib);
    for (const user of this.users) user.makeFiles(Math.ceil(files / 2), FILE_BYTES);
    await this.converge();
  }

  /** Both users work, the clients are killed a random number of times, and at the end both folders are equal. */
  private async round(): Promise<void> {
    const { prng } = this;
    const { dataMib } = this.bed.plan;
    this.counts.rounds += 1;
    for (const user of this.users) await user.work(EDITS_PER_ROUND);
    if (dataMib > 0 && prng.chance(0.5)) await prng.pick(this.users).editLarge(dataMib);
    const killed = prng.shuffle([0, 1]).map((index) => () => this.killSome(index));
    if (prng.chance(0.3)) await Promise.all(killed.map((run) => run()));
    else for (const run of killed) await run();
    await this.converge();
  }

  /** Syncs that are killed, one after the other, and now and then an edit in between. */
  private async killSome(index: number): Promise<void> {
    const { prng, moments, clients, users } = this;
    const client = clients[index];
    const times = prng.between(1, 6);
    for (let time = 0; time < times; time += 1) {
      if (client === undefined) return;
      await this.checked(client, () => client.syncUntil(moments.next(), moments));
      if (prng.chance(0.2)) await users[index]?.work(1, true);
    }
  }

  /** Syncs both folders until neither client finds anything to do. */
  private async converge(): Promise<void> {
    const isTogether = this.prng.chance(0.5);
    for (let syncs = 1; ; syncs += 1) {
      const ends: SyncEnd[] = [];
      const sync = async (client: FolderClient): Promise<void> => {
        ends.push(await this.checked(client, () => client.sync()));
      };
      if (isTogether) await Promise.all(this.clients.map(sync));
      else for (const client of this.clients) await sync(client);
      if (ends.every(({ operations, left }) => operations + left.length === 0)) break;
      if (syncs === SYNCS_MAX)
        throw new GuaranteeViolation(`the clients still find work after ${syncs} syncs each`);
    }
    this.ledger.checkEqual(await Promise.all(this.clients.map(({ view }) => view.files())));
  }

  /** Checks after a sync that everything that was in the folder before is still there. */
  private async checked(client: FolderClient, sync: () => Promise<SyncEnd>): Promise<SyncEnd> {
    const { counts } = this;
    const before = await client.view.files();
    const sampler = setInterval(() => {
      const mib = client.running === undefined ? 0 : Math.round(memoryMib(client.running.pid, 'VmHWM')) || 0;
      counts.clientMib = Math.max(counts.clientMib, mib);
    }, SAMPLE_MS);
    const end = await sync().finally(() => clearInterval(sampler));
    const kept = await client.view.kept();
    counts.syncs += 1;
    counts.operations += end.operations;
    counts.conflicts += end.conflicts;
    if (end.killedAt !== undefined) counts.kills += 1;
    if (end.killedAt?.startsWith('after') === false) counts.killsAtCalls += 1;
    this.ledger.checkKept(before, kept, `a sync of folder ${client.name}, killed ${end.killedAt ?? 'not'}`);
    return end;
  }
}
