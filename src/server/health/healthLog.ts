import { isIP, type LookupFunction } from 'node:net';
import type { Logger } from 'pino';
import { isPlaceholder } from '../../config/placeholder.js';
import { isLoopbackOnly } from '../../process/listenAddresses.js';
import { quorumOf, votersOf } from '../../raft/membership/configuration.js';
import type { DiskLimit } from '../storage/diskLimit.js';
import type { LeaderAddress } from '../../protocol/errors.js';
import { budgetNotes, EXHAUSTED_SECONDS, exhaustedBudgetText } from '../../health/budgetNotes.js';
import { LOW_DISK_BYTES } from '../../health/clusterSummary.js';
import { lookupOptions } from '../../wire/net/lookup.js';
import type { NodeStatus } from '../../driver/nodeOptions.js';
import { whyNotReady } from '../../driver/readiness.js';
import type { MemoryLimit } from '../admission/memoryLimit.js';
import { largerHeapText, toMiB } from '../../protocol/memory.js';
import type { DiskWatch } from '../storage/diskSpace.js';

/** The interval between checks. Durations are counted in checks, so that a process pause is not taken for an outage. */
export const CHECK_MS = 1_000;

/** How long a problem must persist before it is logged, because elections and machine startups take time. */
const NO_MAJORITY_SECONDS = 2;
const NO_LEADER_SECONDS = 5;
const UNKNOWN_NAME_SECONDS = 3;
/** The interval between lookups of a host name that does not resolve. */
const LOOK_UP_SECONDS = 10;
/** A period of rejections is considered over after this long without one. */
const REFUSALS_SECONDS = 30;

const MIB = 1024 * 1024;

interface HealthParts {
  readonly log: Logger;
  readonly node: { readonly status: NodeStatus };
  /** The current members. */
  readonly servers: readonly LeaderAddress[];
  readonly electionMaxMs: number;
  /** Whether this server can be reached from its own machine only. */
  readonly listensOnLoopbackOnly?: boolean;
  readonly lookup: LookupFunction;
  readonly listener: { readonly connectionCounts: { readonly max: number; readonly refused: number } };
  /** Undefined when the server has no data directory. */
  readonly disk: Pick<DiskWatch, 'directory' | 'space' | 'isGone'> | undefined;
  readonly diskLimit: Pick<DiskLimit, 'refusals'> | undefined;
  readonly memory?: Pick<MemoryLimit, 'refusals' | 'endedBackups' | 'sample'>;
  readonly budgets: { readonly exhausted: readonly string[] };
}

/** Logs ongoing conditions that no single event reveals: a warning when each begins, and a line when it ends. */
export class HealthLog {
  private readonly outages = new Set<string>();
  private readonly foundHosts = new Set<string>();
  private seconds = 0;
  private leaderlessSeconds = 0;
  /** For each exhausted resource: the rejection count at the last check, and when it last increased. */
  private readonly refusals = new Map<string, { readonly count: number; readonly atSeconds: number }>();

  constructor(private readonly parts: HealthParts) {}

  /** To be called every {@link CHECK_MS}. */
  check(): void {
    this.seconds += 1;
    this.checkLeader();
    this.checkDisk();
    this.checkMemory();
    this.checkBudgets();
    const { listener, diskLimit } = this.parts;
    const { max, refused } = listener.connectionCounts;
    const full = `clients are refused: the limit of ${max} connections is reached; raise the limit of open files (ulimit -n)`;
    this.checkRefusals('connections', refused, full);
    if (diskLimit !== undefined)
      this.checkRefusals(
        'disk space',
        diskLimit.refusals.count,
        `writes are refused: ${diskLimit.refusals.reason}`,
      );
    if (this.seconds % LOOK_UP_SECONDS === UNKNOWN_NAME_SECONDS)
      for (const host of this.unknownHosts()) this.checkName(host);
  }

  private unknownHosts(): Set<string> {
    const hosts = this.parts.servers.flatMap((server) => (isPlaceholder(server) ? [] : server.host));
    return new Set(hosts.filter((host) => isIP(host) === 0 && !this.foundHosts.has(host)));
  }

  private checkLeader(): void {
    const { node, electionMaxMs } = this.parts;
    const { status } = node;
    const { role, leader, hasQuorum, configuration } = status.core;
    const isLed = role === 'leader' ? hasQuorum : leader !== null;
    this.leaderlessSeconds = isLed || status.lifecycle !== 'running' ? 0 : this.leaderlessSeconds + 1;
    if (isLed) this.end('leader', 'writes go on: there is a leader with a majority');
    const graceSeconds =
      role === 'leader'
        ? NO_MAJORITY_SECONDS
        : Math.max(NO_LEADER_SECONDS, Math.ceil((2 * electionMaxMs) / 1000));
    if (this.leaderlessSeconds <= graceSeconds) return;
    const what =
      role === 'leader' ? 'no majority: writes wait' : `no leader for ${graceSeconds} s: writes wait`;
    const needed = `${quorumOf(configuration)} of ${votersOf(configuration).length} servers must reach each other`;
    const voters =
      status.core.standing === null
        ? ''
        : ', and one with a new directory does not count: see surfstore health';
    this.begin('leader', `${what}; ${needed}${voters}${this.loopbackHint()}`, {
      reason: whyNotReady(status),
    });
  }

  /** Empty if all servers are on this machine and one of them answers, because the address is then not at fault. */
  private loopbackHint(): string {
    const { listensOnLoopbackOnly = false, node, servers } = this.parts;
    const isAllLocal = servers.every((server) => isPlaceholder(server) || isLoopbackOnly(server.host));
    if (!listensOnLoopbackOnly || (isAllLocal && node.status.reachablePeers.length > 0)) return '';
    return '; this server listens only on loopback: if the others run on other machines, correct the cluster file or --bind';
  }

  private checkDisk(): void {
    if (this.parts.disk === undefined) return;
    const { directory, space, isGone } = this.parts.disk;
    if (isGone)
      this.begin(
        'gone',
        `the data directory ${directory} is gone: put it back, or this server will exit when it next needs a file`,
      );
    if (space === null) return;
    this.end('gone', `the data directory ${directory} is back`);
    const { freeBytes } = space;
    const left = `the disk of ${directory} has ${Math.floor(freeBytes / MIB)} MiB left`;
    if (freeBytes < LOW_DISK_BYTES)
      this.begin(
        'disk',
        `${left}: make room; when it is nearly full, writes are refused or this server exits`,
        {
          freeBytes,
        },
      );
    // Hysteresis: snapshots and segments come and go, which would log a line each time near the threshold.
    else if (freeBytes >= 2 * LOW_DISK_BYTES) this.end('disk', `there is room again: ${left}`);
  }

  private checkMemory(): void {
    if (this.parts.memory === undefined) return;
    const { refusals, endedBackups, sample } = this.parts.memory;
    this.checkRefusals('memory', refusals.count, `writes are refused: ${refusals.reason}`);
    const ended = 'a backup was ended, because the old values that it needed filled the heap';
    this.checkRefusals('memory for backups', endedBackups, ended);
    if (sample.heapBytesNeeded > sample.heapBytesMax)
      this.begin('heap', largerHeapText('this server', toMiB(sample.heapBytesNeeded)));
    else this.end('heap', 'the limit of the state and the budgets of the history fit into the heap again');
  }

  private checkBudgets(): void {
    const { exhausted } = this.parts.budgets;
    for (const [budget, { holds }] of budgetNotes) {
      const outage = `budget ${budget}`;
      if (exhausted.includes(budget))
        this.begin(outage, exhaustedBudgetText('this server', budget), { budget });
      else
        this.end(
          outage,
          `the memory for ${holds} (budget "${budget}") has been sufficient for ${EXHAUSTED_SECONDS} s`,
        );
    }
  }

  private checkRefusals(lacking: string, count: number, warning: string): void {
    const last = this.refusals.get(lacking) ?? { count: 0, atSeconds: 0 };
    if (count > last.count) {
      this.refusals.set(lacking, { count, atSeconds: this.seconds });
      this.begin(lacking, warning);
    } else if (this.seconds - last.atSeconds >= REFUSALS_SECONDS)
      this.end(lacking, `nothing has been refused for lack of ${lacking} for ${REFUSALS_SECONDS} s`);
  }

  /**
   * Resolves a peer's host name explicitly. Failed calls would not reveal a bad name, because followers do not call
   * each other and a call times out before a slow lookup fails.
   */
  private checkName(host: string): void {
    const ids = this.parts.servers.filter((server) => server.host === host).map(({ id }) => id);
    const name = `the name ${host} of ${ids.length === 1 ? 'server' : 'servers'} ${ids.join(', ')}`;
    const { lookup = this.parts.lookup } = lookupOptions(host);
    lookup(host, {}, (error) => {
      if (error === null) {
        this.foundHosts.add(host);
        this.end(`name ${host}`, `${name} is found now`);
      } else
        this.begin(`name ${host}`, `${name} cannot be found: correct the cluster file, or the name service`, {
          reason: error.message,
        });
    });
  }

  private begin(outage: string, line: string, details: object = {}): void {
    if (this.outages.has(outage)) return;
    this.outages.add(outage);
    this.parts.log.warn(details, line);
  }

  private end(outage: string, line: string): void {
    if (this.outages.delete(outage)) this.parts.log.info(line);
  }
}
