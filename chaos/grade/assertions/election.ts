import type { Assertion } from './assertion.js';

const timing =
  'When a majority of the nodes are up and running and can communicate with each other, one of those nodes should be elected as leader within 5 seconds';

/** The assertions on leader election, in the order in which they are checked. */
export const electionAssertions: readonly Assertion[] = [
  election(
    'starts',
    0.5,
    'a server starts from a config file and its number, and listens on its port',
    'Would start the server with a configuration file of myconfig.txt. It would tell the newly started server that it is server #3 in the set of processes.',
  ),
  election(
    'alone',
    0.25,
    'one server of five does not lead',
    'Start one instance. It should start up, become a candidate, but not become a leader',
  ),
  election(
    'two-of-five',
    0.5,
    'two servers of five elect nobody',
    'Start a second instance, it should also not become leader',
  ),
  election(
    'third-elects',
    1,
    'with the third of five servers there is one leader within 5 s',
    'Start the third instance. At this point, one of the three nodes should be elected leader (since now a majority of the 5 nodes are up, i.e., 3).',
  ),
  election(
    'leader-remains',
    0.25,
    'the leader remains when the fourth and the fifth server start',
    'Start the fourth and fifth nodes. These nodes should become followers, and the previously elected leader should remain the leader.',
  ),
  election(
    'stable',
    0.5,
    'without failures the leader stays the leader',
    'sufficient for a single leader to be elected and—in the absence of failures—stay the leader',
  ),
  election(
    'few-rpcs',
    0.25,
    'servers send each other few messages when nobody calls',
    'A single node should be able to handle up to O(10) RPC calls per second. Do not create an implementation with an excessive number of RPC calls (well above this limit)',
  ),
  election(
    'little-cpu',
    0.25,
    'servers do not burn the processor when nobody calls',
    'RPC limits: [...] as that might cause our testing framework to malfunction',
  ),
  election(
    'little-log',
    0.25,
    'servers write few lines to their log',
    'try to minimize excessive logging. If there is a ton of log messages, it can interfere with the grader.',
  ),
  election(
    'hooks-form',
    0.25,
    'isLeader and isCrashed answer True or False, crash and restore answer without a fault',
    'isleader(): True if the server thinks it is a leader. Always returns the correct answer',
  ),
  election(
    'crash-state',
    0.5,
    'a crashed server answers, and says that it is crashed and does not lead',
    'iscrashed(): True if the server is in a crashed state. Always returns the correct answer. Crashing a server that is already crashed has no effect',
  ),
  election(
    'restored-answers',
    0.25,
    'a restored server answers its first call, and says that it is no longer crashed',
    'restore(): Causes the server to recover and no longer be crashed',
  ),
  election(
    'restored-is-quiet',
    0.25,
    'a follower that comes back from a crash does not depose the leader',
    'if it gets any append or requestvote calls, it should just reply back that it is crashed and not update its internal state',
  ),
  election(
    'next-leader',
    1,
    'after the leader crashed another one leads within 5 s, again and again',
    'Kill the leader. One of the remaining (N-1) nodes should be elected to leader within 5 seconds',
  ),
  election(
    'restored-follows',
    0.25,
    'a leader that crashed comes back as a follower',
    'isleader(): True if the server thinks it is a leader. Always returns the correct answer',
  ),
  election(
    'no-majority-no-leader',
    0.5,
    'once a majority is crashed nobody becomes leader',
    'Once you kill enough leaders that a majority of the nodes are no longer up, then no nodes should become leader',
  ),
  election(
    'unknown-method',
    0.25,
    'a call of a method that does not exist ends in a fault, and the server lives on',
    'Our autograding code will call the isleader/crash/restore/iscrashed methods as part of testing your codebase.',
  ),
  election(
    'killed-leaders',
    0.5,
    'leaders that are killed have successors, until the majority is gone',
    'Kill the next leader. Continue doing this, noting that new leaders will get elected within 5 seconds',
  ),
  election(
    'even-number',
    0.5,
    'with four servers two elect nobody, and three do',
    'Make sure to test with an even number of servers',
  ),
  election(
    'one-of-one',
    0.25,
    'a single server is its own majority: it leads, and leads again after a crash',
    'You should be able to handle a variable number of servers',
  ),
  election(
    'one-leader',
    0.5,
    'under faults there is one leader at a time',
    'Implementing leader election and heartbeats (empty AppendEntries calls) should be sufficient for a single leader to be elected',
  ),
  election(
    'leader-in-time',
    0.5,
    'under faults there is a leader within 5 s whenever a majority is up',
    timing,
  ),
];

function election(id: string, weight: number, title: string, source: string): Assertion {
  return { id, part: 'election', title, weight, source };
}
