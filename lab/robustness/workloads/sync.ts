import assert from 'node:assert/strict';
import { readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { temporaryFile, temporaryFolder } from '../../cluster/cluster.js';
import { LoadRunner } from '../../cluster/loadRunner.js';
import type { Program } from '../../cluster/program.js';
import type { Prng } from '../../kit/prng.js';
import type { Testbed } from '../testbed.js';
import type { Counts, Load, Workload } from './workload.js';

const BLOCK_BYTES = 4_096;

/** A folder, with the `sync --watch` that runs on it and the token with which that was started. */
interface Machine {
  readonly folder: string;
  watch?: Program;
  token?: string;
}

/**
 * Two folders run `sync --watch`, and their users create, overwrite and delete files of their own. Every change must
 * reach the other folder, and a new folder must get exactly the files that remain.
 */
export const sync: Workload = { start: (bed, prng) => new Folders(bed, prng) };

class Folders implements Load {
  readonly runner: LoadRunner;
  private readonly machines: readonly Machine[] = [
    { folder: temporaryFolder() },
    { folder: temporaryFolder() },
  ];
  private readonly expected = new Map<string, string>();
  private readonly draft = temporaryFile('draft', '');
  private readonly env = { XDG_STATE_HOME: temporaryFolder() };
  private readonly counts = { rounds: 0, writes: 0, deletions: 0, interruptions: 0 };

  constructor(
    private readonly bed: Testbed,
    prng: Prng,
  ) {
    const acknowledged = (): number => this.counts.rounds;
    this.runner = new LoadRunner({ clients: 1, prng, acknowledged });
    this.runner.start((_number, own) => () => this.round(own));
  }

  async verify(): Promise<Counts> {
    await this.runner.end();
    const copy = temporaryFolder();
    const download = this.startSync(copy);
    assert.equal(await download.closed, 0, download.stderr);
    for (const folder of [copy, ...this.machines.map((machine) => machine.folder)]) {
      const names = readdirSync(folder).filter((name) => name !== '.surfstore' && name !== 'index.txt');
      assert.deepEqual(names.sort(), [...this.expected.keys()].sort());
      for (const name of names) assert.ok(this.isCurrent(folder, name), `${name} has the wrong content`);
    }
    return this.counts;
  }

  private async round(prng: Prng): Promise<void> {
    const { machines, bed } = this;
    for (const machine of machines)
      if (machine.token !== bed.access.tokens.write) await this.restart(machine);
    const changed = machines.flatMap(({ folder }, user) => this.edit(folder, `user ${user}`, prng));
    // The first client keeps running, and so must find later members by itself.
    const [, second] = machines;
    if (second !== undefined && this.counts.rounds > 0 && prng.chance(0.15)) {
      await sleep(prng.between(1_900, 2_400));
      await this.restart(second);
      this.counts.interruptions += 1;
    }
    const hasArrived = ({ folder, watch }: Machine): boolean => {
      assert.ok(watch?.isRunning, `sync has ended: ${watch?.stderr ?? ''}`);
      if (bed.plan.expect.includes('quiet-sync'))
        assert.ok(watch.stderr === '', `sync wrote: ${watch.stderr}`);
      return changed.every((name) => this.isCurrent(folder, name));
    };
    await this.runner.until('both folders have all changes', () => machines.every(hasArrived));
    this.counts.rounds += 1;
  }

  /** Returns the names that have changed. */
  private edit(folder: string, user: string, prng: Prng): string[] {
    const [overwritten, deleted] = prng.shuffle(
      [...this.expected.keys()].filter((name) => name.startsWith(user)),
    );
    const created = ['a', 'b', 'c'].map((letter) => `${user} ${this.counts.rounds}${letter}`);
    const written = overwritten === undefined ? created : [...created, overwritten];
    for (const name of written) {
      const write = (this.counts.writes += 1);
      const length = prng.chance(0.02) ? 200 : prng.between(1, 3);
      const content = Array.from({ length }, (_none, at) => `${write} ${at}`.padEnd(BLOCK_BYTES)).join('');
      writeFileSync(this.draft, content);
      renameSync(this.draft, join(folder, name));
      this.expected.set(name, content);
    }
    if (deleted === undefined) return written;
    rmSync(join(folder, deleted));
    this.expected.delete(deleted);
    this.counts.deletions += 1;
    return [...written, deleted];
  }

  private isCurrent(folder: string, name: string): boolean {
    try {
      return readFileSync(join(folder, name), 'utf8') === this.expected.get(name);
    } catch {
      return !this.expected.has(name);
    }
  }

  private async restart(machine: Machine): Promise<void> {
    machine.watch?.signal('SIGINT');
    await machine.watch?.closed;
    machine.token = this.bed.access.tokens.write;
    machine.watch = this.startSync(machine.folder, '--watch');
  }

  /** The client gets its own copy of the cluster file, which is never updated. */
  private startSync(folder: string, ...flags: readonly string[]): Program {
    const { access, cluster } = this.bed;
    const clusterFile = temporaryFile('cluster.txt', readFileSync(cluster.configFile, 'utf8'));
    const args = ['sync', clusterFile, folder, String(BLOCK_BYTES), '--flat', '--prefix', 'sync/', ...flags];
    return access.command(args, 'write', this.env);
  }
}
