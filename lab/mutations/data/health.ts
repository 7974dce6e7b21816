import { mutation, type Mutation } from '../mutation.js';

const notes = 'src/health/notes.ts';
const verdict = 'src/health/healthStatus.ts';
const checkup = 'src/health/healthCheck.ts';

/** Wrong health statuses that let an operator stop a server too early, or never. */
export const healthMutations: readonly Mutation[] = [
  mutation('v01', 'a cluster with a learner is healthy', notes, 'if (isLearner) notes', 'if (false) notes'),
  mutation('v02', 'a learner counts among those that may fail', verdict, ' && mayVote(cluster, one)', ''),
  mutation(
    'v03',
    'a follower that the leader does not hear is healthy',
    notes,
    'if (hasLost(leader, id))',
    'if (false)',
  ),
  mutation(
    'v04',
    'a server that still fetches its blocks is healthy',
    notes,
    'isFetchingBlocks === true',
    'isFetchingBlocks === null',
  ),
  mutation(
    'v05',
    'blocks count as fetched while their holders are down',
    'src/server/blocks/backfill.ts',
    '!this.isLacking && generation ===',
    'generation ===',
  ),
  mutation('v06', 'health does not wait for followers to catch up', checkup, '>= goal) ?', '>= 0) ?'),
  mutation(
    'v07',
    'followers must catch up with a leader that moves on',
    checkup,
    'Math.min(this.goal ?? Infinity, leader.lastIndex)',
    'leader.lastIndex',
  ),
  mutation(
    'v08',
    'a follower has caught up before it has stored its entries',
    checkup,
    '?.matchIndex ?? lastApplied',
    '?.matchIndex === -1 ? 0 : lastApplied',
  ),
  mutation(
    'v09',
    'a warning holds up a rolling upgrade',
    verdict,
    'leaderlessMs, notes.length > 0',
    'leaderlessMs, notes.length + warningsOf(cluster, elections).length > 0',
  ),
  mutation('v10', 'a leadership transfer counts as a lost leader', notes, ' && isHandedOver !== true', ''),
  mutation(
    'v11',
    'checksums of different entries are compared',
    notes,
    'byIndex.get(index) ??',
    'byIndex.get(1_000) ??',
  ),
  mutation(
    'v12',
    'the health of one server waits for all others',
    verdict,
    'about.includes(id) ? text : []',
    'text',
  ),
  mutation(
    'v13',
    'an expired certificate is healthy',
    notes,
    'if (certificateDays(sample) <= 0)',
    'if (false)',
  ),
  mutation(
    'v14',
    'only the new leader knows of a leadership transfer',
    'src/health/electionLog.ts',
    'term === this.handedOverTerm || ',
    '',
  ),
  mutation(
    'v15',
    'checksums of refused requests are compared',
    'src/server/peers/peerReports.ts',
    'if (isAccepted) this.read',
    'this.read',
  ),
];
