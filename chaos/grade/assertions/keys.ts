import { assertionsOf, type Assignment } from './assertion.js';

const status = 'The status for node 0 can be read with: GET http://localhost:8080/admin/status';
const put = 'Put(Key, Value) sets the value (a list) for the given key.';
const append =
  'Append(Key, Value) adds the value (a string) to the list of values for the given key. This operation acts like Put(Key, [Value]) if the current value for the key is empty or undefined.';
const three = 'Initialize three Raft servers [...] Then, perform HTTP queries to all the three servers.';
const tolerant =
  'To enable fault tolerance, the service can use Raft to replicate the key/value store across a group of servers.';
const shutDown = 'Shut down the server that acts as a leader.';
const two = 'Shut down two servers, including the leader — starting with the server that is not the leader.';

const service = assertionsOf('service', [
  [
    'starts',
    0.5,
    'three servers start, and take HTTP requests on their ports',
    'Initialize three Raft servers using your key/value service implementation',
  ],
  [
    'status-form',
    0.5,
    "/admin/status tells state, leader, raft_term and commit_idx, by PySyncObj's names",
    status,
  ],
  [
    'one-leader',
    1,
    'one of three servers leads, and all name the same one',
    'Which server is the leader? Can there be multiple leaders?',
  ],
  ['put', 1, 'PUT sets the list of a key, and GET gives it', put],
  ['put-replaces', 0.5, 'a second PUT replaces the list', put],
  ['append', 1, 'APPEND adds a string at the end of the list', append],
  ['append-creates', 0.5, 'APPEND to a key that was never written acts like PUT', append],
  [
    'missing-key',
    0.25,
    'GET of a key that was never written gives an error or nothing, and the server lives on',
    'Get(Key) returns the value associated with the key.',
  ],
  ['get-form', 0.5, 'GET gives a list of strings', 'The value is a list of strings.'],
  [
    'put-reaches-all',
    1,
    'a list that was put at one server is read at the others within two seconds',
    'You can use the Get operation on server 1 with the same key to verify that the put operation was replicated',
  ],
  ['any-server', 1, 'PUT and APPEND take effect at each server, whoever leads', three],
  [
    'status-moves',
    0.5,
    'a write moves commit_idx, and neither the term nor the leader',
    'Perform a Put request for the key “a” on the leader. What is the new status? What changes occurred and why (if any)?',
  ],
  [
    'concurrent-appends',
    1,
    'of strings that are appended at the same moment at all servers, each is there once, in the same order everywhere',
    'Append(Key, Value) adds the value (a string) to the list of values for the given key.',
  ],
]);

const failures = assertionsOf('failures', [
  ['next-leader', 1, 'after the leader was shut down another server leads, in a later term', shutDown],
  ['keeps-acknowledged', 1, 'what was written before the leader was shut down is still there', tolerant],
  [
    'two-serve',
    1,
    'with two of three servers PUT, APPEND and GET are served',
    'Perform a Put request for the key “a”.',
  ],
  [
    'returns-quietly',
    0.5,
    'the old leader comes back as a follower, and causes no election',
    'Indicate which steps lead to a new election and which ones do not. Justify your answer using the statuses returned by the servers.',
  ],
  [
    'catches-up',
    1,
    'the old leader has, within ten seconds, what was put while it was down',
    'Indicate the result of a Get request for the key “a” to the previous leader. Has the Put request been replicated?',
  ],
  [
    'nothing-lost',
    1,
    'while the leader is shut down under many clients, nothing acknowledged is lost or doubled',
    tolerant,
  ],
  ['reads-plausible', 0.5, 'every list that is read then is a beginning of the list in the end', tolerant],
  [
    'linearizable',
    1,
    'all answers of these clients fit one order of the operations',
    'Only with --consistency linearizable: the assignment asks for replicas, not for reads that are never old.',
  ],
  ['minority-no-leader', 0.5, 'one server of three does not lead', two],
  [
    'minority-no-writes',
    1,
    'one server of three acknowledges no PUT and no APPEND',
    'Can you perform Get, Put, or Append requests in this system state? Justify your answer.',
  ],
  [
    'minority-no-reads',
    0.5,
    'one server of three answers no GET',
    'Only with --consistency linearizable: one server cannot know whether others have written since.',
  ],
  [
    'serves-again',
    1,
    'when they are started again, one leads and writes are served',
    'Restart the servers and note down the new status. Describe what happened.',
  ],
]);

/** "Fault-Tolerant Key/Value Service": HTTP, with PySyncObj or another Raft behind it. */
export const keysAssignment: Assignment = {
  name: 'keys',
  parts: [
    { id: 'service', title: 'Key/value service', points: 2.5 },
    { id: 'failures', title: 'Under failures', points: 2 },
  ],
  assertions: [...service, ...failures],
  // A service that stores nothing also loses nothing.
  caps: [{ unless: 'put', part: 'failures', atMost: 0 }],
  consistency: 'eventual',
};
