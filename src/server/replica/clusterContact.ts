import { Deadline } from '../../driver/deadline.js';
import { majorityOf } from '../../raft/config.js';
import { messageOf } from '../../util/errors.js';
import type { Replica } from './replica.js';
import { BlocksUnavailableError, type Contact } from '../blocks/clusterBlocks.js';

/** How long a server that may be cut off looks for a leader. A usual election takes less. */
const CUT_OFF_MS = 2_000;
/** The same for a server that reaches a majority, which elects a leader within this time. */
const ELECTION_MS = 5_000;

/** What Raft knows about this server's contact with its cluster. */
export class ClusterContact implements Contact {
  constructor(
    private readonly replica: Pick<Replica, 'node' | 'router' | 'status'>,
    private readonly hasDataDirectory: boolean,
  ) {}

  get hasLeader(): boolean {
    const { node } = this.replica;
    return node.isLeader ? node.status.core.hasQuorum : node.knownLeader !== null;
  }

  /** A durable cluster keeps a block on as many disks as the entry that refers to it. */
  get copiesMin(): number {
    const { members } = this.replica.status.members.configuration;
    return this.hasDataDirectory ? majorityOf(members.filter(({ isVoter }) => isVoter).length) : 1;
  }

  /** For a linearizable read that should fail early on a server without a leader. */
  earlyDeadline(): Deadline | undefined {
    return this.hasLeader ? undefined : new Deadline(CUT_OFF_MS);
  }

  async confirmMembers(reachesMajority: boolean): Promise<void> {
    const { node, router, status } = this.replica;
    // The members of a cluster in memory never change.
    if (!this.hasDataDirectory && status.members.configuration.index === 0) return;
    // Neither is enough alone: removed servers may reach each other, and one of them may still think that it leads.
    if (reachesMajority && this.hasLeader) return;
    try {
      await router.read(reachesMajority ? ELECTION_MS : CUT_OFF_MS).promise;
    } catch (error) {
      node.requireRunning();
      throw new BlocksUnavailableError(
        `this server cannot confirm that it is still a member of its cluster; try another one (${messageOf(error)})`,
      );
    }
  }
}
