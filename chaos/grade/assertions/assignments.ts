import type { Assignment, AssignmentName } from './assertion.js';
import { electionAssertions } from './election.js';
import { keysAssignment } from './keys.js';
import { messagesAssignment } from './messages.js';
import { networkAssertions } from './network.js';
import { replicationAssertions } from './replication.js';

/** "Fault-tolerant SurfStore metadata": XML-RPC, and hooks that crash servers. */
const surfstoreAssignment: Assignment = {
  name: 'surfstore',
  parts: [
    { id: 'election', title: 'Leader election', points: 7.5 },
    { id: 'replication', title: 'Replication', points: 7.5 },
    { id: 'network', title: 'Network faults', points: 0 },
  ],
  assertions: [...electionAssertions, ...replicationAssertions, ...networkAssertions],
  caps: [
    // Servers that never elect a leader also elect none without a majority, and silent ones say nothing wrong.
    { unless: 'third-elects', part: 'election', share: 0.2 },
    { unless: 'first-update', part: 'replication', share: 0 },
    // A server without a log passes most assertions, although it misses the purpose of replication.
    {
      ifFails: [
        'survives-leader',
        'keeps-all',
        'nothing-lost',
        'cut-stands-still',
        'cut-update-waits',
        'update-travels',
      ],
      part: 'replication',
      share: 0.25,
    },
    {
      ifFails: ['update-waits', 'map-waits', 'refusal-waits', 'no-early-answers', 'even-update-waits'],
      part: 'replication',
      share: 0.25,
    },
  ],
  consistency: 'linearizable',
};

export const assignments: Readonly<Record<AssignmentName, Assignment>> = {
  surfstore: surfstoreAssignment,
  keys: keysAssignment,
  messages: messagesAssignment,
};
