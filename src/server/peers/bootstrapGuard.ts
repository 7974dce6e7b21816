import type { Receive, Transport } from '../../driver/transport.js';
import type { NodeId, RequestMessage } from '../../raft/types.js';
import type { ClusterReport } from '../../protocol/clusterReport.js';
import type { Members } from './members.js';

/** The pause between two rounds of questions. */
const ROUND_MS = 500;
/** A member of the existing cluster is usually reached by its leader within this many rounds, and logs nothing. */
const QUIET_ROUNDS = 10;

interface GuardParts {
  readonly members: Pick<Members, 'self' | 'peers'>;
  /** Undefined if the server does not answer. Never rejects. */
  readonly ask: (peer: NodeId) => Promise<ClusterReport | undefined>;
  readonly warn: (reason: string) => void;
}

/**
 * Keeps an empty data directory from bootstrapping a cluster while a server of its cluster file belongs to one already.
 * The core cannot see that: a cluster ignores servers that are not its members, and two empty servers elect a leader
 * without waiting for the third.
 *
 * The guard only drops vote requests, which Raft tolerates at any time. It remembers a server that has stopped
 * answering, because an operator who grows a cluster may restart that server with the longer file.
 */
export class BootstrapGuard {
  /** The listed servers that belong to a cluster. */
  private readonly found = new Map<NodeId, ClusterReport>();
  private isUnbound = (): boolean => false;
  private hasAskedAll = false;
  private blockedRounds = 0;
  private hasWarned = false;
  private timer: NodeJS.Timeout | undefined;

  constructor(private readonly parts: GuardParts) {}

  /** Why this server does not bootstrap, and what to do; undefined if nothing prevents it. */
  get reason(): string | undefined {
    const [first] = this.found;
    if (first === undefined || !this.isUnbound()) return undefined;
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

  /** For `surfstore init`, which is stricter than the guard: a server that does not answer may hold the data. */
  async whyNotAllNew(): Promise<string | undefined> {
    const { members, ask } = this.parts;
    const reasons = members.peers.map(async (peer) => {
      const report = await ask(peer);
      if (report?.id !== peer)
        return `server ${peer} does not answer server ${members.self}; check its address, token and certificate`;
      return report.isNew ? undefined : `server ${peer} has no empty data directory`;
    });
    return (await Promise.all(reasons)).find((reason) => reason !== undefined);
  }

  close(): void {
    this.isUnbound = () => false;
    clearTimeout(this.timer);
  }

  /** Requests still reach a cluster that may have this server as a member: its refusal binds the directory (rule F3). */
  sending(transport: Transport): Transport {
    return {
      send: (request, done, late) => {
        if (!this.blocks(request) || this.mayBeMemberOf(this.found.get(request.to)))
          return transport.send(request, done, late);
        const failing = setImmediate(done, { failure: 'this server does not bootstrap a cluster now' });
        return () => clearImmediate(failing);
      },
      disconnect: () => transport.disconnect(),
      close: () => transport.close(),
    };
  }

  receiving(receive: Receive): Receive {
    return (request, reply) => (this.blocks(request) ? reply(null) : receive(request, reply));
  }

  /** A candidate that has a cluster id in its log bootstraps nothing, and may need this server's vote. */
  private blocks({ type, sender }: RequestMessage): boolean {
    if ((type !== 'preVote' && type !== 'requestVote') || sender?.cluster !== null) return false;
    return (!this.hasAskedAll || this.found.size > 0) && this.isUnbound();
  }

  private mayBeMemberOf(report: ClusterReport | undefined): boolean {
    return report?.members.includes(this.parts.members.self) === true;
  }

  private async askAll(): Promise<void> {
    const { members, ask, warn } = this.parts;
    if (!this.isUnbound()) return;
    await Promise.all(
      members.peers.map(async (peer) => {
        const report = await ask(peer);
        if (report?.cluster === '') this.found.delete(peer);
        else if (report !== undefined) this.found.set(peer, report);
      }),
    );
    this.hasAskedAll = true;
    this.timer = setTimeout(() => void this.askAll(), ROUND_MS).unref();
    const { reason } = this;
    if (reason === undefined || this.hasWarned) return;
    this.blockedRounds += 1;
    const isExpected = [...this.found.values()].some((report) => this.mayBeMemberOf(report));
    this.hasWarned = !isExpected || this.blockedRounds > QUIET_ROUNDS;
    if (this.hasWarned) warn(reason);
  }
}
