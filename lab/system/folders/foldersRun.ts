import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Prng } from '../../kit/prng.js';
import { Cluster, temporaryFolder } from '../../cluster/cluster.js';
import { surfstore, type Program } from '../../cluster/program.js';
import { within } from '../../cluster/waiting.js';
import { FolderClient, type SyncEnd } from './client.js';
import { KillMoments, whyNoSteps } from './killMoment.js';
import { GuaranteeViolation, Ledger } from './ledger.js';
import { MemoryCurve } from './memory.js';
import { LARGE, User } from './user.js';
import type { RunRecord } from '../../kit/runRecord.js';

export interface FoldersPlan {
  readonly seed: number;
  /** The minimum numbers of rounds of edits, and of kills of clients. */
  readonly rounds: number;
  readonly kills: number;
  /** Small files at the beginning, and the bytes of each. */
  readonly files: number;
  readonly fileBytes: number;
  /** The size of the large file; 0: there is none. */
  readonly largeMib: number;
  readonly blockSize: number;
  /** Changes of each user in a round. */
  readonly edits: number;
  /** The faults that the chaos monkey makes meanwhile, as its flag `--faults` has them; undefined: none. */
  readonly faults: string | undefined;
  readonly say: (text: string) => void;
}

const SERVERS = 3;
/** Two clients that take turns are in step after two syncs each; two at the same time may need one more. */
const SYNCS_MAX = 8;
const CHAOS_SECONDS = 36_000;
/** A check on the monkey's own calls. It reads the whole map in the end, and a large one takes it seconds to understand. */
const OWN_CALLS = 'blocked calls finish';

/** Two users' folders on one cluster with data directories, and the faults that are injected into their clients. */
export class FoldersRun {
  readonly figures = {
    rounds: 0,
    syncs: 0,
    kills: 0,
    operations: 0,
    conflicts: 0,
    leftAlone: 0,
    contents: 0,
    longestSyncSeconds: 0,
    /** Clients were killed before calls of these names, or at a time. */
    killedAt: {} as Record<string, number>,
    /** Faults of the servers, and the elections that followed. */
    faults: 0,
    elections: 0,
  };
  private readonly ledger = new Ledger();
  private readonly clients: readonly FolderClient[];
  private readonly users: readonly User[];
  private readonly prng: Prng;
  private readonly moments: KillMoments;

  private constructor(
    private readonly plan: FoldersPlan,
    private readonly cluster: Cluster,
  ) {
    this.prng = new Prng(plan.seed);
    const base = temporaryFolder();
    this.clients = ['a', 'b'].map(
      (name, index) => new FolderClient(name, base, cluster.addresses[index] ?? '', plan.blockSize),
    );
    this.users = this.clients.map(
      ({ view, name }, index) => new User(view, name, this.ledger, this.prng.fork(index)),
    );
    const reason = whyNoSteps();
    if (plan.kills > 0 && reason !== undefined)
      plan.say(`clients are killed only at random times: ${reason}`);
    this.moments = new KillMoments(this.prng.fork(2), reason === undefined);
  }

  static async start(plan: FoldersPlan): Promise<FoldersRun> {
    const { cluster } = await Cluster.startWithLeader(SERVERS, { durable: true });
    return new FoldersRun(plan, cluster);
  }

  /** @throws GuaranteeViolation */
  async run(): Promise<void> {
    const { rounds, kills, largeMib, files, fileBytes, faults, say } = this.plan;
    const chaos = faults === undefined ? undefined : this.startChaos(faults);
    if (largeMib > 0) await this.syncLarge();
    for (const user of this.users) user.makeFiles(Math.ceil(files / 2), fileBytes);
    await this.converge();
    say(`${files} files of ${fileBytes} bytes are in both folders; ${this.progress()}`);
    while (this.figures.rounds < rounds || this.figures.kills < kills) {
      await this.round();
      say(this.progress());
    }
    if (chaos === undefined) return;
    await this.endChaos(chaos);
    await this.converge();
  }

  /** Both users work, the clients are killed a random number of times, and at the end both folders are equal. */
  private async round(): Promise<void> {
    const { prng, plan, figures } = this;
    figures.rounds += 1;
    for (const user of this.users) await user.work(plan.edits);
    if (plan.largeMib > 0 && prng.chance(0.5)) await prng.pick(this.users).editLarge(plan.largeMib);
    const killed = prng.shuffle([0, 1]).map((index) => () => this.killSome(index));
    if (prng.chance(0.3)) await Promise.all(killed.map((run) => run()));
    else for (const run of killed) await run();
    await this.converge();
  }

  /** Syncs that are killed, one after the other, and now and then an edit in between. */
  private async killSome(index: number): Promise<void> {
    const { prng, moments, clients, users, figures, plan } = this;
    const client = clients[index];
    const times = plan.kills > figures.kills ? prng.between(1, 6) : 0;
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
    this.figures.contents = this.ledger.contents;
  }

  /** Checks after a sync that everything that was in the folder before is still there. */
  private async checked(client: FolderClient, sync: () => Promise<SyncEnd>): Promise<SyncEnd> {
    const { figures, plan } = this;
    const before = await client.view.files();
    const end = await sync();
    const kept = await client.view.kept();
    figures.syncs += 1;
    figures.operations += end.operations;
    figures.conflicts += end.conflicts;
    figures.leftAlone += end.left.length;
    figures.longestSyncSeconds = Math.max(figures.longestSyncSeconds, Math.round(end.tookMs / 1_000));
    if (end.killedAt !== undefined) {
      figures.kills += 1;
      const call = /^\w+/.exec(end.killedAt)?.[0] ?? 'unknown';
      figures.killedAt[call] = (figures.killedAt[call] ?? 0) + 1;
      plan.say(`  client ${client.name} killed, ${end.killedAt.slice(0, 160)}`);
    }
    this.ledger.checkKept(before, kept, `a sync of folder ${client.name}, killed ${end.killedAt ?? 'not'}`);
    return end;
  }

  /** The large file alone, while the memory of all processes is measured. */
  private async syncLarge(): Promise<void> {
    const { clients, users, cluster, plan } = this;
    const { largeMib, say } = plan;
    users[0]?.makeLarge(largeMib);
    for (const client of clients) {
      const names = ['client', ...cluster.ids.map((id) => `server ${id}`)];
      const curve = new MemoryCurve(names, () => [
        client.running?.pid,
        ...cluster.ids.map((id) => cluster.process(id).pid),
      ]);
      const { tookMs } = await this.checked(client, () => client.sync());
      curve.end();
      const way = client === clients[0] ? 'sent' : 'received';
      say(`${LARGE} (${largeMib} MiB) ${way} in ${(tookMs / 1_000).toFixed(1)} s; memory in MiB:`);
      say(curve.table());
    }
  }

  private startChaos(faults: string): { readonly program: Program; readonly out: string } {
    const out = join(temporaryFolder(), 'chaos');
    const flags = ['--faults', faults, '--seed', String(this.plan.seed), '--out', out];
    // The clients of the monkey would write files of their own, which do not belong to the folders.
    const quiet = ['--clients', '0', '--kv-clients', '0', '--duration', String(CHAOS_SECONDS)];
    return { program: surfstore(['chaos', this.cluster.configFile, ...flags, ...quiet]), out };
  }

  private async endChaos({ program, out }: ReturnType<FoldersRun['startChaos']>): Promise<void> {
    if (program.hasEnded)
      throw new Error(`the chaos monkey ended by itself: ${program.stderr.slice(-1_000)}`);
    program.signal('SIGTERM');
    await within(program.closed, 60_000, 'the end of the chaos monkey');
    const result = JSON.parse(readFileSync(join(out, 'result.json'), 'utf8')) as RunRecord;
    this.figures.faults = result.faults.length;
    this.figures.elections = result.elections.length;
    for (const { name, verdict, summary } of result.checks) {
      if (verdict !== 'fail') continue;
      if (name !== OWN_CALLS) throw new GuaranteeViolation(`the chaos monkey: ${name}: ${summary}`);
      this.plan.say(`the chaos monkey: ${name}: ${summary}`);
    }
  }

  private progress(): string {
    const { rounds, syncs, kills, operations, conflicts } = this.figures;
    return `${rounds} rounds, ${syncs} syncs, ${kills} killed, ${operations} operations, ${conflicts} conflicts`;
  }
}
