import type { Receive, Transport } from '../../driver/transport.js';
import type { NodeId, RequestMessage } from '../../raft/types.js';
import type { ClusterReport } from '../../protocol/clusterReport.js';
import type { Members } from './members.js';

/** The pause between two rounds of questions grows by this step, so that servers that start together hardly wait. */
const PAUSE_STEP_MS = 50;
const PAUSE_MS_MAX = 500;
/** The other servers have usually started, or a leader has reached this one, within this many rounds (5 s). */
const QUIET_ROUNDS = 14;

interface GuardParts {
  readonly members: Pick<Members, 'self' | 'peers'>;
  /** Undefined if the server does not answer. Never rejects. */
  readonly ask: (peer: NodeId) => Promise<ClusterReport | undefined>;
  readonly warn: (reason: string) => void;
}

/**
 * Lets an empty data directory bootstrap a cluster only while all servers of its cluster file answer and are empty too,
 * because a silent one may hold the data. The core cannot see that: a cluster ignores servers that are not its members,
 * and two empty servers elect a leader without waiting for the third.
 *
 * The guard only drops vote requests, which Raft tolerates at any time.
 */
export class BootstrapGuard {
  /** The listed servers that belonged to a cluster when they last answered. */
  private readonly found = new Map<NodeId, ClusterReport>();
  private isUnbound = (): boolean => false;
  /** What the last round has found against a bootstrap. */
  private obstacle: string | undefined = 'the other servers have not answered yet';
  private rounds = 0;
  private hasWarned = false;
  private timer: NodeJS.Timeout | undefined;

  constructor(private readonly parts: GuardParts) {}

  /** Why this server does not bootstrap, and what to do; undefined if nothing prevents it. */
  get reason(): string | undefined {
    const [first] = this.found;
    if (!this.isUnbound()) return undefined;
    if (first === undefined)
      return (
        this.obstacle &&
        `a new cluster forms only when all of its servers run on empty data directories, but ${this.obstacle}`
      );
    return (
      `server ${first[0]} of the cluster file belongs to the cluster ${first[1].cluster}, so this server, whose ` +
      'directory is empty, does not bootstrap another: if it is new to that cluster, add it with surfstore member add; ' +
      'if that cluster is unrelated or gone, check the cluster file, and restart this server'
    );
  }

  /** Asks the listed servers until the directory belongs to a cluster. Resolves after the first round. */
  start(isUnbound: () => boolean): Promise<void> {
    this.isUnbound = isUnbound;
    return this.askAll();
  }

  /** Asks the listed servers once. Undefined if all of them answer, and have empty directories. */
  async whyNotAllNew(): Promise<string | undefined> {
    const { members, ask } = this.parts;
    const reasons = members.peers.map(async (peer) => {
      const report = await ask(peer);
      if (report?.cluster === '') this.found.delete(peer);
      else if (report !== undefined) this.found.set(peer, report);
      if (report?.id !== peer)
        return `server ${peer} does not answer server ${members.self}: start it, or check its address, token and certificate`;
      if (!report.hasDirectory) return `server ${peer} runs without --data-dir: restart it with that flag`;
      return report.isNew ? [] : `server ${peer} has no empty data directory`;
    });
    const found = (await Promise.all(reasons)).flat();
    return found.length === 0 ? undefined : found.join('; ');
  }

  close(): void {
    this.isUnbound = () => false;
    clearTimeout(this.timer);
  }

  /** Requests still reach a cluster that may have this server as a member: its refusal binds the directory (rule F3). */
  sending(transport: Transport): Transport {
    return {
      send: (request, done, late) => {
        if (
          !this.isBootstrapVote(request) ||
          this.reason === undefined ||
          this.mayBeMemberOf(this.found.get(request.to))
        )
          return transport.send(request, done, late);
        const failing = setImmediate(done, { failure: 'this server does not bootstrap a cluster now' });
        return () => clearImmediate(failing);
      },
      disconnect: () => transport.disconnect(),
      close: () => transport.close(),
    };
  }

  /** A candidate has asked all servers itself, so a voter objects only if it knows of a cluster. */
  receiving(receive: Receive): Receive {
    return (request, reply) =>
      this.found.size > 0 && this.isBootstrapVote(request) ? reply(null) : receive(request, reply);
  }

  /** A candidate that has a cluster id in its log bootstraps nothing, and may need this server's vote. */
  private isBootstrapVote({ type, sender }: RequestMessage): boolean {
    return (type === 'preVote' || type === 'requestVote') && sender?.cluster === null && this.isUnbound();
  }

  private mayBeMemberOf(report: ClusterReport | undefined): boolean {
    return report?.members.includes(this.parts.members.self) === true;
  }

  private async askAll(): Promise<void> {
    if (!this.isUnbound()) return;
    this.obstacle = await this.whyNotAllNew();
    this.rounds += 1;
    const pauseMs = Math.min(PAUSE_MS_MAX, PAUSE_STEP_MS * this.rounds);
    this.timer = setTimeout(() => void this.askAll(), pauseMs).unref();
    const { reason } = this;
    if (reason === undefined || this.hasWarned) return;
    const isExpected =
      this.found.size === 0 || [...this.found.values()].some((report) => this.mayBeMemberOf(report));
    this.hasWarned = !isExpected || this.rounds > QUIET_ROUNDS;
    if (this.hasWarned) this.parts.warn(reason);
  }
}
