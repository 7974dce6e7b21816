import { setTimeout as sleep } from 'node:timers/promises';
import { Cluster, LONG_TIMEOUT_MS, slowElections } from '../cluster/cluster.js';
import { HostFaults } from '../cluster/hostFaults.js';
import { surfstore } from '../cluster/program.js';
import type { Prng } from '../sim/prng.js';
import { Uploads } from './uploads.js';

const SERVERS = 5;
const FAST_DISKS = { blockListingMs: 0, blockWriteMs: 0 };
const MEMBERS_MIN = 3;
const UPLOAD_EVERY_MS = 200;
/** Longer than a server skips a peer that was silent. */
const SETTLE_MS = 6_000;

interface BlocksOptions {
  readonly seconds: number;
  readonly prng: Prng;
  readonly main?: string | undefined;
  readonly say: (line: string) => void;
}

interface BlocksResult {
  readonly figures: object;
  readonly problems: readonly string[];
}

/**
 * Uploads files during partitions, slow disks, restarts, collections and changes of the members, and then reads every
 * acknowledged file. A removed server keeps receiving uploads until a new server takes its number.
 */
export class BlocksRun {
  private readonly uploads: Uploads;
  private readonly cutOff = new Set<number>();
  /** How often each step has had each result. */
  private readonly steps: Record<string, number> = {};
  private members: readonly number[];

  private constructor(
    private readonly cluster: Cluster,
    private readonly faults: HostFaults,
    private readonly options: BlocksOptions,
  ) {
    this.uploads = new Uploads(cluster, options.prng.fork(1));
    this.members = cluster.ids;
  }

  static async run(options: BlocksOptions): Promise<BlocksResult> {
    const faults = new HostFaults();
    const layout = { durable: true, main: options.main, env: faults.env, startMs: LONG_TIMEOUT_MS };
    const cluster = await Cluster.start(SERVERS, { ...layout, flags: slowElections });
    return new BlocksRun(cluster, faults, options).play();
  }

  private async play(): Promise<BlocksResult> {
    const { uploads, faults, steps } = this;
    const endsAt = performance.now() + 1_000 * this.options.seconds;
    const begun: Promise<void>[] = [];
    const timer = setInterval(() => begun.push(uploads.upload()), UPLOAD_EVERY_MS);
    try {
      while (performance.now() < endsAt) await this.round();
    } finally {
      clearInterval(timer);
    }
    faults.set(FAST_DISKS);
    await Promise.all([...begun, sleep(SETTLE_MS)]);
    await this.cluster.kill(...this.removed);
    const problems = await uploads.unreadable(this.members);
    const figures = { ...uploads.counts, unreadable: problems.length, steps };
    if (uploads.counts.acknowledged === 0) problems.push('no upload was acknowledged');
    if (steps['member remove'] === undefined) problems.push('no server was removed');
    return { figures, problems };
  }

  private get removed(): number[] {
    return this.cluster.ids.filter((id) => !this.members.includes(id));
  }

  /** One fault, then one change of the members. */
  private async round(): Promise<void> {
    const { prng } = this.options;
    const isSlow = prng.chance(0.5);
    this.faults.set(isSlow ? { blockListingMs: 3_000, blockWriteMs: prng.between(0, 300) } : FAST_DISKS);
    this.note(isSlow ? 'slow disks' : 'fast disks');
    const victim = prng.pick(this.members);
    await Promise.all([
      prng.chance(0.7) ? this.partition(victim) : this.restart(victim),
      prng.chance(0.5) && this.command('blocks gc', '--grace', '0s'),
    ]);
    await sleep(SETTLE_MS);
    const { members, removed } = this;
    if (removed.length === 0 || (members.length > MEMBERS_MIN && prng.chance(0.5)))
      await this.remove(prng.pick(members));
    else await this.add(prng.pick(removed));
    this.members = (await this.uploads.client.members()).members.map(({ id }) => id);
    for (const id of this.members) this.cutOff.delete(id);
    this.applyCuts();
  }

  private async partition(id: number): Promise<void> {
    const durationMs = this.options.prng.between(2_000, 8_000);
    this.cut(id);
    await sleep(durationMs);
    this.cutOff.delete(id);
    this.applyCuts();
  }

  private async restart(id: number): Promise<void> {
    this.note('kill and restart', id);
    await this.cluster.kill(id);
    await this.cluster.restart(id);
  }

  /** The server either never learns of its removal, or holds the only copy of some blocks. */
  private async remove(id: number): Promise<void> {
    if (this.options.prng.chance(0.5)) this.cut(id);
    else await this.uploads.upload(id);
    await this.command('member remove', String(id), '--wait', '40s');
  }

  private async add(id: number): Promise<void> {
    const { cluster } = this;
    await cluster.kill(id);
    cluster.wipe(id);
    this.cutOff.delete(id);
    await cluster.startServer(id, [...slowElections, '--join']);
    this.applyCuts();
    await this.command('member add', String(id), '--wait', '40s');
  }

  private cut(id: number): void {
    this.note('cut off', id);
    this.cutOff.add(id);
    this.applyCuts();
  }

  /** The servers that are cut off still reach each other. */
  private applyCuts(): void {
    const { cluster, cutOff } = this;
    const unreachablePorts = cluster.ids.map((id) =>
      cluster.ports.filter((_port, other) => cutOff.has(other) !== cutOff.has(id)),
    );
    this.faults.set({ unreachablePorts });
  }

  /** A command may fail: a refusal loses nothing. */
  private async command(name: string, ...args: readonly string[]): Promise<void> {
    const program = surfstore([...name.split(' '), this.cluster.configFile, ...args], {
      main: this.options.main,
    });
    const status = await program.closed;
    if (status === 0) this.note(name, ...args);
    else
      this.note(
        `${name}, exit ${status}`,
        (program.stderr || program.stdout).trim().split('\n').at(-1) ?? '',
      );
  }

  private note(step: string, ...details: readonly (string | number)[]): void {
    this.steps[step] = (this.steps[step] ?? 0) + 1;
    this.options.say(`${this.uploads.counts.acknowledged} files: ${[step, ...details].join(' ')}`);
  }
}
