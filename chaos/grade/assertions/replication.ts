import type { Assertion } from './assertion.js';

const block = 'clients should block and not receive a response until a majority are restored';
const majority =
  'Every operation, including updatefile() and getfileinfo() needs to involve talking to a majority of the nodes (why is that?)';
const available =
  'As long as a majority of the nodes are up and not in a crashed state, the clients should be able to interact with the system successfully';
const consistent =
  'To ensure that the Metadata store is fault tolerant and stays consistent regardless of failures, we can implement it as a replicated state machine design';

/** The assertions on replication, in the order in which they are shown. */
export const replicationAssertions: readonly Assertion[] = [
  replication(
    'first-update',
    0.5,
    'the leader takes the first version of a file',
    'updatefile(): If the node is the leader, and if a majority of the nodes are working, should return the correct answer',
  ),
  replication(
    'update-form',
    0.25,
    'updatefile answers True or False',
    'updatefile(): Updates a file’s metadata [...] should return the correct answer',
  ),
  replication(
    'map-form',
    0.25,
    'getfileinfomap answers a map of name to [version, hash list]',
    'getFileinfoMap(): Returns metadata from the filesystem',
  ),
  replication(
    'hashes-returned',
    0.25,
    'a hash list is returned as it was written',
    'getFileinfoMap(): [...] should return the correct answer',
  ),
  replication(
    'version-form',
    0.25,
    'tester_getversion answers a whole number',
    'tester_getversion(): Returns the version of the given file in the server’s metadata map, even if the server is in a crashed state.',
  ),
  replication(
    'version-of-missing',
    0.25,
    'tester_getversion answers 0 (or None) for a file that was never written',
    'Note that the followers (and leaders) need always implement GetVersion, even when they are crashed.',
  ),
  replication(
    'followers-refuse',
    0.5,
    'a server that does not lead answers updates and reads with a fault',
    'Any clients that interact with a non-leader should get an error message',
  ),
  replication(
    'versions-checked',
    0.5,
    'only the version that is exactly one higher is applied',
    'updatefile() should only be applied when the given version number is exactly one higher than the version stored in the leader',
  ),
  replication(
    'versions-count',
    0.5,
    'an update moves the version by one, and the map shows it',
    'updatefile() should only be applied when the given version number is exactly one higher than the version stored in the leader.',
  ),
  replication(
    'replicated',
    0.5,
    'an update reaches all servers within two seconds',
    'When the leader successfully issues the commit to a majority of the followers, then it can reply back to the client',
  ),
  replication(
    'one-of-concurrent',
    0.5,
    'of updates with the same version at the same moment exactly one is applied',
    'multiple clients can update the Metadata of a file in a concurrent manner.',
  ),
  replication(
    'crashed-refuses',
    0.25,
    'a crashed server answers updates and reads with a fault, and still tells versions',
    'If a client tries to contact a crashed node, it should just return an error indicating it is crashed',
  ),
  replication(
    'stands-still',
    0.5,
    'the versions of a crashed server do not move',
    'it should just reply back that it is crashed and not update its internal state',
  ),
  replication(
    'catches-up',
    0.5,
    'a restored server catches up within two seconds',
    'The leader should attempt to bring it up to date each heartbeat, meaning that every half second the leader should call into the follower with updated information',
  ),
  replication(
    'survives-leader',
    0.5,
    'what was acknowledged is there after the leader crashed, and updates go on',
    'Replicating state to the followers and recovering from leader failure',
  ),
  replication('update-waits', 0.75, 'without a majority no update is answered', block),
  replication('map-waits', 0.5, 'without a majority no read is answered', majority),
  replication('refusal-waits', 0.25, 'without a majority no version is refused either', majority),
  replication(
    'others-served',
    0.5,
    'while an update waits, the other calls are answered, and do not show it yet',
    'isleader(), iscrashed(): Always returns the correct answer',
  ),
  replication(
    'waiting-ends',
    0.5,
    'calls that waited are answered rightly within 5 s once a majority is back',
    'if a majority of the nodes are crashed, should block until a majority recover',
  ),
  replication(
    'keeps-all',
    0.5,
    'when all servers are crashed and restored nothing acknowledged is lost, and updates go on',
    'Because we’re only simulating crashes, you do not need to persist your replicated log on the filesystem',
  ),
  replication(
    'old-terms',
    0.5,
    'a version that a server has shown is never lost, even in figure 8',
    'The RAFT paper: Section 1, 2, 4, 5, 8, and 11 are required reading (this is figure 8, section 5.4.2)',
  ),
  replication(
    'calls-answered',
    0.5,
    'under faults the leader answers calls while a majority is up',
    available,
  ),
  replication('linearizable', 1, 'under faults all answers fit one order of the operations', consistent),
  replication('nothing-lost', 0.5, 'under faults no acknowledged update is lost', consistent),
  replication('no-early-answers', 0.25, 'under faults nothing is answered without a majority', block),
  replication(
    'replicas-equal',
    0.5,
    'in the end all servers have the same versions, and each still runs',
    'The leader should attempt to bring it up to date each heartbeat',
  ),
  replication(
    'cut-stands-still',
    0.5,
    'the versions of a follower whose links are cut do not move',
    'Replicating state to the followers and recovering from leader failure',
  ),
  replication('cut-update-waits', 0.5, 'a leader whose links are all cut acknowledges no update', majority),
  replication('update-travels', 0.5, 'an update reaches a majority in calls between the servers', majority),
  replication('killed-follower', 0.5, 'updates go on after the process of a follower is killed', available),
  replication(
    'even-update-waits',
    0.25,
    'with two of four servers crashed no update is acknowledged',
    'Make sure to test with an even number of servers',
  ),
  replication(
    'one-of-one-updates',
    0.25,
    'a single server takes an update, and still has it after a crash',
    'You should be able to handle a variable number of servers',
  ),
  replication('ten-servers', 0.25, 'ten servers take an update', "you don't need to handle more than 10"),
  replication(
    'other-address',
    0.25,
    'servers at 127.0.0.2 take an update',
    'all of the configuration files and command line arguments we provide to your system will be legal',
  ),
];

function replication(id: string, weight: number, title: string, source: string): Assertion {
  return { id, part: 'replication', title, weight, source };
}
