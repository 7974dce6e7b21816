// Several shells run commands under one lock, while links are cut and leaders and holders are killed.
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { atEnd, Cluster, LONG_TIMEOUT_MS, temporaryFile, writeClusterFile } from '../cluster/cluster.js';
import { surfstore, type Program } from '../cluster/program.js';
import { Relay } from '../cluster/relays.js';
import { within } from '../cluster/waiting.js';
import { Prng } from '../sim/prng.js';
import { Partition } from './partition.js';

export interface LocksPlan {
  readonly seed: number;
  readonly seconds: number;
  readonly shells: number;
  readonly main?: string;
}

/**
 * The kernel detects an overlap: the command and its child hold a file lock for as long as either lives. Both ignore
 * SIGTERM, like a program that is slow to end.
 */
const COMMAND = `trap '' TERM; exec 9>>"$1"; flock -n 9; echo "$SURFSTORE_REVISION $?" >&9; echo started; sleep "$2"; :`;

const FAULTS = ['cutHolder', 'cutOneLink', 'cutLeader', 'killLeader', 'killHolder', 'suspendHolder'] as const;

interface Shell {
  /** Its links to the servers, by id. */
  readonly links: readonly Relay[];
  readonly config: string;
  program?: Program;
}

export class LocksRun {
  readonly counts: Record<string, number> = {};
  readonly violations: string[] = [];
  private readonly journal = temporaryFile('journal', '');
  private isOver = false;

  private constructor(
    private readonly plan: LocksPlan,
    private readonly cluster: Cluster,
    private readonly shells: readonly Shell[],
  ) {}

  static async start(plan: LocksPlan): Promise<LocksRun> {
    const cluster = await Cluster.start(3, { durable: true, main: plan.main });
    const shells: Shell[] = [];
    while (shells.length < plan.shells) {
      const links = await Promise.all(cluster.ports.map((port) => Relay.start(port)));
      atEnd(() => links.forEach((link) => link.close()));
      shells.push({ links, config: writeClusterFile(links.map(({ port }) => port)) });
    }
    return new LocksRun(plan, cluster, shells);
  }

  async run(): Promise<void> {
    const random = new Prng(this.plan.seed);
    const loops = this.shells.map((shell, at) => this.repeat(shell, random.fork(at)));
    try {
      for (const endsAt = performance.now() + this.plan.seconds * 1_000; performance.now() < endsAt;) {
        await sleep(random.between(500, 2_500));
        await this.inject(random.pick(FAULTS), random.between(500, 6_000));
      }
    } finally {
      this.isOver = true;
    }
    await within(Promise.all(loops), LONG_TIMEOUT_MS, 'every waiting shell gets the lock');
    const last = this.lock(this.cluster.configFile, ['--wait', '10s'], 0);
    if ((await last.closed) !== 0) this.violations.push(`the lock did not become free: ${last.stderr}`);
    this.checkJournal();
  }

  private lock(config: string, flags: readonly string[], seconds: number): Program {
    const command = ['sh', '-c', COMMAND, 'sh', this.journal, String(seconds)];
    return surfstore(['lock', config, 'job', ...flags, '--', ...command], { main: this.plan.main });
  }

  private async repeat(shell: Shell, random: Prng): Promise<void> {
    while (!this.isOver) {
      const wait = random.chance(0.2) ? ['--wait', random.pick(['0s', '1s'])] : [];
      const flags = ['--ttl', `${random.between(1, 3)}s`, ...wait];
      const program = (shell.program = this.lock(shell.config, flags, random.pick([0, 0.1, 0.3, 1, 6])));
      const status = await program.closed;
      this.count(program.stderr.includes('is lost') ? 'lost' : `exit ${status}`);
      if (![0, 1, 3, 'SIGKILL'].includes(status) || program.stderr.includes('\n    at '))
        this.violations.push(`a command ended with ${status}: ${program.stderr}`);
    }
  }

  private async inject(fault: (typeof FAULTS)[number], durationMs: number): Promise<void> {
    const { cluster } = this;
    const leader = await cluster.leader(LONG_TIMEOUT_MS);
    const holder = this.shells.find(({ program }) => program?.isRunning === true && program.stdout !== '');
    const { program, links = [] } = holder ?? {};
    const partition = new Partition(cluster);
    const heal = (): void => links.forEach((link) => link.release());
    const actions: Record<typeof fault, readonly [begin: () => unknown, end: () => unknown]> = {
      cutHolder: [() => links.forEach((link) => link.hold()), heal],
      cutOneLink: [() => links[leader]?.hold(), heal],
      cutLeader: [() => partition.cutOff([leader]), () => partition.heal()],
      killLeader: [() => cluster.kill(leader), () => cluster.restart(leader)],
      killHolder: [() => program?.signalGroup('SIGKILL'), () => undefined],
      suspendHolder: [() => program?.signal('SIGSTOP'), () => program?.signal('SIGCONT')],
    };
    if (holder === undefined && !fault.endsWith('Leader')) return;
    this.count(fault);
    const [begin, end] = actions[fault];
    await begin();
    await sleep(durationMs);
    await end();
  }

  private checkJournal(): void {
    let previous = 0;
    for (const line of readFileSync(this.journal, 'utf8').trim().split('\n')) {
      const [token = 0, status] = line.split(' ').map(Number);
      this.count('commands');
      if (status !== 0)
        this.violations.push(`the command with token ${token} began while another was running`);
      if (token <= previous) this.violations.push(`token ${token} came after ${previous}`);
      previous = token;
    }
  }

  private count(what: string): void {
    this.counts[what] = (this.counts[what] ?? 0) + 1;
  }
}
