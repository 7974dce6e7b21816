import type { RaftState } from '../state.js';
import type { Identity, Message, NodeId, Sender } from '../types.js';
import { firstConfiguration, type ConfigurationRecord } from './configuration.js';

/** The identity of a new data directory, which belongs to no cluster yet. */
export function newIdentity(directory: string): Identity {
  return { cluster: null, directory, standing: 'founder', starts: 0, run: '', met: {}, founders: {} };
}

/** The identity of a directory that is created together with the first configuration of its cluster. */
export function boundIdentity(directory: string, cluster: string): Identity {
  return { ...newIdentity(directory), cluster, standing: 'learner', isConfigured: true };
}

/** Whether the sender's directory belongs to its cluster for good. */
export function isBound({ cluster, standing }: Sender): boolean {
  return cluster !== null && standing !== 'founder';
}

/**
 * Collects the data directories for the first configuration of a new cluster. The rules of the bootstrap are:
 *
 *     F1  The votes of directories count by server number. One with `--join` takes no part, nor a server in memory.
 *     F2  The winner generates the cluster id, and appends the first configuration, which counts at once.
 *     F3  The leader's directory is bound to the id when that entry commits, and any other by the first message of a
 *         bound one. A bound directory refuses other ids (`Membership.bind`, `Membership.reasonToRefuse`).
 *     F4  A directory that follows a leader with another id than that in its log, or is bound to another id, drops its
 *         log: index and term do not tell two first entries apart (`Membership.dropForeignLog`).
 *     F5  Acknowledgements of unbound directories commit only the first entry, because F4 may erase the rest
 *         (`Leader.committedWith`, `Leader.endBootstrap`).
 */
export class Bootstrap {
  /** The directory that each peer was last seen with, and the last term in which it voted for this server. */
  private readonly seen = new Map<NodeId, { readonly directory: string; readonly votedIn: number }>();

  constructor(private readonly state: Readonly<Pick<RaftState, 'id' | 'term' | 'config'>>) {}

  /** Records the sender of a message that arrives before this directory is bound. */
  heard(message: Message): void {
    const { from, sender, term } = message;
    // Rule F1: a directory that waits to join calls itself a learner.
    if (sender?.standing !== 'founder') return;
    // A second process of the same server must not displace the directory whose vote was counted.
    if (this.seen.get(from)?.votedIn === this.state.term) return;
    const hasVoted = message.type === 'requestVoteResponse' && message.granted;
    this.seen.set(from, { directory: sender.directory, votedIn: hasVoted ? term : -1 });
  }

  /**
   * Rule F2. Directories that were only seen are named too. Otherwise the slot of a server whose vote arrives late would
   * be vacant, and three servers that lost their leader before it was filled would have no quorum.
   */
  configuration(cluster: string, directory: string): ConfigurationRecord {
    const { id, config } = this.state;
    return firstConfiguration(cluster, config.servers, (server) =>
      server === id ? directory : (this.seen.get(server)?.directory ?? null),
    );
  }
}
