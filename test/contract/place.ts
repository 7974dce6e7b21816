import type { Cluster } from '../../lab/cluster/cluster.js';

/** Two running servers to look at. */
export interface Place {
  readonly cluster: Cluster;
  readonly leader: number;
  readonly follower: number;
  /** An empty one. */
  readonly folder: string;
}
