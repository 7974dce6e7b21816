// What servers tell clients about the members of a cluster.

/**
 * A response header of servers whose cluster has a configuration. Its value is 0 until a command has changed the
 * members, and from then on the index of the configuration. Clients learn from it when to read the members.
 */
export const MEMBERS_HEADER = 'surfstore-members';

/** The reason for which a removal is refused while a server is copying blocks. `member remove` waits if it finds this. */
export const FETCHING_BLOCKS = 'has not fetched all of its blocks yet';

/** One server of {@link ClusterMembers}. */
export interface ClusterMember {
  readonly id: number;
  /**
   * A `voter` counts towards the majority, and a `learner` only receives the log. A `vacant` voter slot waits for a new
   * data directory, and counts like a voter that is down.
   */
  readonly state: 'voter' | 'learner' | 'vacant';
  /** `HOST:PORT`; empty if the server that answered knows no address. */
  readonly address: string;
  /** The id of the data directory that votes for this server; empty if there is none. */
  readonly directory: string;
  /** Why the leader cannot use this member. Empty if there is no problem, and in the answers of other servers. */
  readonly problem: string;
}

/** The result of {@link SurfStoreClient.members}: the newest configuration in one server's log. */
export interface ClusterMembers {
  /** The log index of the configuration; 0 if the cluster has none, and its cluster file lists the members. */
  readonly index: number;
  /** The id of the cluster; empty if it has none. */
  readonly cluster: string;
  /** The id of the server that answered. */
  readonly server: number;
  /** The id of the leader; -1 if it is unknown. */
  readonly leader: number;
  /** Whether the server knows that this configuration is committed. */
  readonly isCommitted: boolean;
  /** Whether the server has fetched the blocks that it must store under these members. */
  readonly hasAllBlocks: boolean;
  /** In ascending order of id. The ids may have gaps. */
  readonly members: readonly ClusterMember[];
}

/** With the value 1, this request header asks a follower to forward a call that it would otherwise refuse. */
export const FORWARD_HEADER = 'surfstore-forward';
