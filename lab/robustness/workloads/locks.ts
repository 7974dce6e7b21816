import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { temporaryFile } from '../../cluster/cluster.js';
import { HostFaults } from '../../cluster/hostFaults.js';
import { LoadRunner } from '../../cluster/loadRunner.js';
import type { Program } from '../../cluster/program.js';
import type { Prng } from '../../kit/prng.js';
import type { Testbed } from '../testbed.js';
import { slowdown, type Counts, type Load, type Workload } from './workload.js';

/**
 * The kernel detects an overlap: the command and its child hold a file lock for as long as either lives. Both ignore
 * SIGTERM, like a program that is slow to end.
 */
const COMMAND = `trap '' TERM; exec 9>>"$1"; flock -n 9; echo "$SURFSTORE_REVISION $?" >&9; echo started; sleep "$2"; :`;

const HOLDER_FAULTS = ['cutOff', 'oneLinkCut', 'killed', 'suspended'] as const;
/** Longer than any time to live. */
const LONG_COMMAND_SECONDS = 6;

/** Shells run commands under `surfstore lock`, and some holders fail. No two commands may overlap, and tokens must rise. */
export const locks: Workload = {
  prepare: () => (spawnSync('flock', ['--version']).status === 0 ? undefined : 'it needs flock(1)'),
  start: (bed, prng) => new Shells(bed, prng),
};

class Shells implements Load {
  readonly runner: LoadRunner;
  private readonly counts: Record<string, number> = {};
  private readonly journal = temporaryFile('journal', '');

  constructor(
    private readonly bed: Testbed,
    prng: Prng,
  ) {
    const acknowledged = (): number => this.counts['commands'] ?? 0;
    this.runner = new LoadRunner({
      clients: bed.plan.clients,
      prng,
      pauseMsMax: 1_000 * slowdown(bed),
      acknowledged,
    });
    this.runner.start((_number, own) => {
      const host = new HostFaults();
      return () => this.runCommand(host, own);
    });
  }

  async verify(): Promise<Counts> {
    await this.runner.end();
    const last = this.lock(['--wait', '10s'], 0);
    assert.equal(await last.closed, 0, `the lock did not become free: ${last.stderr}`);
    let previous = 0;
    for (const line of readFileSync(this.journal, 'utf8').trim().split('\n')) {
      const [token = 0, status] = line.split(' ').map(Number);
      assert.equal(status, 0, `the command with token ${token} began while another was running`);
      assert.ok(token > previous, `token ${token} came after ${previous}`);
      previous = token;
    }
    return this.counts;
  }

  private lock(flags: readonly string[], seconds: number, host?: HostFaults): Program {
    const { access, cluster } = this.bed;
    const command = ['sh', '-c', COMMAND, 'sh', this.journal, String(seconds)];
    return access.command(
      ['lock', cluster.configFile, 'job', ...flags, '--', ...command],
      'write',
      host?.env,
    );
  }

  private async runCommand(host: HostFaults, prng: Prng): Promise<void> {
    const fault = prng.chance(0.25) ? prng.pick(HOLDER_FAULTS) : undefined;
    const wait = prng.chance(0.2) ? ['--wait', prng.pick(['0s', '1s'])] : [];
    const seconds = fault === undefined ? prng.pick([0, 0.1, 0.3, 1]) : LONG_COMMAND_SECONDS;
    const program = this.lock(['--ttl', `${prng.between(1, 3)}s`, ...wait], seconds, host);
    if (await program.becomesReady()) {
      this.count('commands');
      if (fault !== undefined) await this.disturb(program, fault, host, prng);
    }
    const status = await program.closed;
    if (program.stderr.includes('is lost')) this.count('lost');
    const isDocumented = [0, 1, 3, 'SIGKILL'].includes(status) && !program.stderr.includes('\n    at ');
    assert.ok(isDocumented, `a command ended with ${status}: ${program.stderr}`);
  }

  private async disturb(
    holder: Program,
    fault: (typeof HOLDER_FAULTS)[number],
    host: HostFaults,
    prng: Prng,
  ): Promise<void> {
    const { ports } = this.bed.cluster;
    this.count(fault);
    await sleep(prng.between(0, 1_000));
    if (fault === 'killed') holder.signalGroup('SIGKILL');
    else if (fault === 'suspended') holder.signal('SIGSTOP');
    else host.set({ unreachablePorts: [fault === 'cutOff' ? ports : [prng.pick(ports)]] });
    await sleep(prng.between(500, 6_000));
    holder.signal('SIGCONT');
    host.set({ unreachablePorts: [] });
  }

  private count(what: string): void {
    this.counts[what] = (this.counts[what] ?? 0) + 1;
  }
}
