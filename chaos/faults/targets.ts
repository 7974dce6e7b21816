import { majorityOf } from '../../src/raft/config.js';
import type { Prng } from '../../lab/kit/prng.js';
import type { ServerId } from '../../lab/kit/runRecord.js';
import type { Target } from '../scenarios/scenario.js';

/** The servers to choose from when a step is due. */
interface Choice {
  readonly servers: readonly ServerId[];
  readonly up: readonly ServerId[];
  /** Undefined: there is no leader. */
  readonly leader: ServerId | undefined;
  readonly oldLeader: ServerId | undefined;
}

/** The servers that the target refers to, sorted by id; empty when there are none. */
export function resolveTarget(target: Target, choice: Choice, prng: Prng): ServerId[] {
  const { servers, up, leader, oldLeader } = choice;
  const majority = majorityOf(servers.length);
  const followers = up.filter((server) => server !== leader);
  const pickRandom = (from: readonly ServerId[], count: number): ServerId[] =>
    prng
      .shuffle(from)
      .slice(0, Math.max(0, count))
      .sort((a, b) => a - b);
  switch (target) {
    case 'leader':
      return leader === undefined ? [] : [leader];
    case 'oldLeader':
      return oldLeader === undefined ? [] : [oldLeader];
    case 'follower':
      return pickRandom(followers, 1);
    case 'spareFollowers':
      return pickRandom(followers, up.length - majority);
    case 'enoughFollowers':
      return pickRandom(followers, up.length - majority + 1);
    case 'minority':
      return pickRandom(up, servers.length - majority);
    case 'majority':
      return pickRandom(up, majority);
    case 'all':
      return [...servers];
    default:
      return servers.includes(target) ? [target] : [];
  }
}
