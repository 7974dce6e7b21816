import { identityMutations } from './identity.js';
import { membershipMutations } from './membership.js';
import type { Mutation } from '../mutation.js';
import { accessMutations } from './access.js';
import { backupMutations } from './backups.js';
import { blockMutations } from './blocks.js';
import { commit } from './commit.js';
import { contractMutations } from './contract.js';
import { crashes } from './crashes.js';
import { earlyCommits } from './earlyCommits.js';
import { elections } from './elections.js';
import { healthMutations } from './health.js';
import { handOverMutations } from './leadershipTransfer.js';
import { historyMutations } from './history.js';
import { httpMutations } from './http.js';
import { levelMutations } from './levels.js';
import { memoryMutations } from './memory.js';
import { moveMutations } from './moves.js';
import { nodes } from './nodes.js';
import { readsAndClients } from './reads.js';
import { replies } from './replies.js';
import { replication } from './replication.js';
import { revisionMutations } from './revisions.js';
import { sessionMutations } from './sessions.js';
import { snapshotMutations } from './snapshots.js';
import { syncMutations } from './sync.js';
import { storageMutations } from './storage.js';
import { tlsMutations } from './tls.js';

/** For groups that edit files outside their suite's home, and would otherwise pass minutes of other suites first. */
function firstBy(suite: string, mutations: readonly Mutation[]): Mutation[] {
  return mutations.map((mutation) => ({ ...mutation, suite }));
}

/** Every mutation, in the order of the table. */
export const allMutations: readonly Mutation[] = [
  ...replication,
  ...commit,
  ...earlyCommits,
  ...elections,
  ...readsAndClients,
  ...nodes,
  ...replies,
  ...crashes,
  ...snapshotMutations,
  ...storageMutations,
  ...httpMutations,
  ...firstBy('tls', tlsMutations),
  ...firstBy('access', accessMutations),
  ...sessionMutations,
  ...memoryMutations,
  ...identityMutations,
  ...membershipMutations,
  ...moveMutations,
  ...handOverMutations,
  ...firstBy('blocks', blockMutations),
  ...firstBy('backups', backupMutations),
  ...syncMutations,
  ...firstBy('verdict', healthMutations),
  ...firstBy('levels', levelMutations),
  ...revisionMutations,
  ...historyMutations,
  ...firstBy('contract', contractMutations),
];
