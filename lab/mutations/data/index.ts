import { identityMutations } from './identity.js';
import { membershipMutations } from './membership.js';
import type { Mutation } from '../mutation.js';
import { accessMutations } from './access.js';
import { commit } from './commit.js';
import { crashes } from './crashes.js';
import { distantFollowers } from './distantFollowers.js';
import { earlyCommits } from './earlyCommits.js';
import { elections } from './elections.js';
import { handOverMutations } from './leadershipTransfer.js';
import { memoryMutations } from './memory.js';
import { moveMutations } from './moves.js';
import { nodes } from './nodes.js';
import { readsAndClients } from './reads.js';
import { replies } from './replies.js';
import { replication } from './replication.js';
import { sessionMutations } from './sessions.js';
import { snapshotMutations } from './snapshots.js';
import { storageMutations } from './storage.js';

/** For groups that edit files outside their suite's home, and would otherwise pass minutes of other suites first. */
function firstBy(suite: string, mutations: readonly Mutation[]): Mutation[] {
  return mutations.map((mutation) => ({ ...mutation, suite }));
}

/** Every mutation, in the order of the table. */
export const allMutations: readonly Mutation[] = [
  ...replication,
  ...commit,
  ...earlyCommits,
  ...distantFollowers,
  ...elections,
  ...readsAndClients,
  ...nodes,
  ...replies,
  ...crashes,
  ...snapshotMutations,
  ...storageMutations,
  ...firstBy('access', accessMutations),
  ...sessionMutations,
  ...memoryMutations,
  ...identityMutations,
  ...membershipMutations,
  ...moveMutations,
  ...handOverMutations,
];
