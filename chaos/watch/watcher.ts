import { setTimeout as sleep } from 'node:timers/promises';
import type { SeenStatus } from '../calls/answers.js';
import { GaveUpError } from '../calls/outcome.js';
import { Server } from '../calls/server.js';
import type { Cluster } from '../cluster/cluster.js';
import type { RunMs, ServerId, StatusSample } from '../../lab/kit/runRecord.js';

const POLL_INTERVAL_MS = 75;
/**
 * A server of this product answers immediately, so a short limit shows soon that it is paused. After a slow poll, as on
 * a busy machine or a slow network, it gets the usual limit of a call, which other implementations always get.
 */
const OWN_STATUS_MS = 400;

const roles = ['leader', 'candidate', 'preCandidate', 'follower'] as const;

/** Polls every server many times a second, and records the changes. */
export class Watcher {
  readonly samples: StatusSample[] = [];
  private readonly servers: readonly Server[];
  private readonly latest = new Map<ServerId, SeenStatus | undefined>();
  private readonly lastSample = new Map<ServerId, StatusSample>();
  private readonly loops: Promise<void>[];
  private isEnding = false;
  private longestGapMs = 0;

  constructor(
    { servers, dialect, allowance }: Pick<Cluster, 'servers' | 'dialect' | 'allowance'>,
    private readonly now: () => RunMs,
  ) {
    this.servers = servers.map((address) => new Server(address, dialect, allowance));
    this.loops = this.servers.map((server) => this.watch(server));
  }

  /** The server's last status; undefined when it did not answer. */
  statusOf(server: ServerId): SeenStatus | undefined {
    return this.latest.get(server);
  }

  /** The longest time between two polls of a responsive server: a change may be seen this much too late. */
  get pollGapMsMax(): number {
    return this.longestGapMs;
  }

  async stop(): Promise<void> {
    this.isEnding = true;
    await Promise.all(this.loops);
    for (const server of this.servers) server.hangUp();
  }

  private async watch(server: Server): Promise<void> {
    let answeredAt: RunMs | null = null;
    let lastPollMs = 0;
    while (!this.isEnding) {
      const isHurried = server.dialect === 'own' && lastPollMs < OWN_STATUS_MS / 2;
      const sentAt = this.now();
      const answer = await server
        .status(isHurried ? OWN_STATUS_MS : undefined)
        .catch((error: unknown) => (error instanceof GaveUpError ? error : undefined));
      const status = answer instanceof GaveUpError ? undefined : answer;
      const at = this.now();
      lastPollMs = at - sentAt;
      if (status !== undefined && answeredAt !== null) {
        this.longestGapMs = Math.max(this.longestGapMs, at - answeredAt);
      }
      answeredAt = status === undefined ? null : at;
      // One hurried poll must not make a scenario believe that its leader is gone.
      if (!(isHurried && answer instanceof GaveUpError)) this.latest.set(server.id, status);
      this.note(sampleOf(server.id, at, status, this.lastSample.get(server.id)));
      await sleep(POLL_INTERVAL_MS);
    }
  }

  private note(sample: StatusSample): void {
    const last = this.lastSample.get(sample.server);
    if (last !== undefined && isSame(last, sample)) return;
    this.lastSample.set(sample.server, sample);
    this.samples.push(sample);
  }
}

/** For a server that does not answer, its last status is recorded again, without a role. */
function sampleOf(
  server: ServerId,
  at: RunMs,
  status: SeenStatus | undefined,
  last: StatusSample | undefined,
): StatusSample {
  if (status === undefined) {
    const silent = { crashed: false, term: 0, leader: null, commitIndex: 0 };
    return { ...silent, ...last, server, at, role: 'none' };
  }
  const { crashed, term, leader, commitIndex } = status;
  const role = roles.find((known) => known === status.role) ?? 'follower';
  return { server, at, role, crashed, term, leader: leader === -1 ? null : leader, commitIndex };
}

function isSame(a: StatusSample, b: StatusSample): boolean {
  return (
    a.role === b.role &&
    a.crashed === b.crashed &&
    a.term === b.term &&
    a.leader === b.leader &&
    a.commitIndex === b.commitIndex
  );
}
