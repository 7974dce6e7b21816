// Which servers keep which block.
import { majorityOf } from '../raft/config.js';
import type { ConfigurationRecord } from '../raft/membership/configuration.js';

/** The servers on which blocks are placed. */
export interface Placement {
  /** The servers whose copies count. A majority of them stores each block. */
  readonly holders: readonly number[];
  /**
   * The learners that an operator has added. They receive their share of the blocks in addition, but no call waits for
   * them or relies on them, because they may never start.
   */
  readonly newcomers: readonly number[];
}

/** A learner without an address stems from a recovery. It was a voter before, and may have the only copy of a block. */
export function placementIn({ members }: ConfigurationRecord): Placement {
  const newcomers = members.filter(({ isVoter, address }) => !isVoter && address !== undefined);
  return {
    holders: members.filter((member) => !newcomers.includes(member)).map(({ id }) => id),
    newcomers: newcomers.map(({ id }) => id),
  };
}

/** The replication factor: a majority, so that blocks survive any loss of servers that the log survives. */
export function copiesIn(servers: number): number {
  return majorityOf(servers);
}

/**
 * The servers in the order in which they are asked to keep a block (rendezvous hashing): each has a weight for the
 * block, and the heaviest come first. Adding or removing a server does not change the relative order of the others.
 *
 * @param hash the block's key
 */
export function placementOf(hash: string, servers: readonly number[]): number[] {
  return servers
    .map((server) => ({ server, weight: weightOf(hash, server) }))
    .sort((a, b) => b.weight - a.weight || a.server - b.server)
    .map(({ server }) => server);
}

/** The home servers of a block: those to which it is assigned. */
export function homesOf(hash: string, servers: readonly number[]): number[] {
  return placementOf(hash, servers).slice(0, copiesIn(servers.length));
}

/** A key is already random, so mixing a part of it with the server id is enough. */
function weightOf(hash: string, server: number): number {
  let mixed = parseInt(hash.slice(0, 8), 16) ^ Math.imul(server + 1, 0x9e3779b9);
  mixed = Math.imul(mixed ^ (mixed >>> 16), 0x85ebca6b);
  mixed = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35);
  return (mixed ^ (mixed >>> 16)) >>> 0;
}
