import type { Mutation } from '../mutation.js';

const core = 'src/raft/core.ts';
const election = 'src/raft/election.ts';
const electionTimer = 'src/raft/electionTimer.ts';
const follower = 'src/raft/follower.ts';
const state = 'src/raft/state.ts';
const persistQueue = 'src/driver/persistQueue.ts';

export const elections: readonly Mutation[] = [
  {
    id: 't17a',
    title: 'a granted vote is not stored',
    source: 'PySyncObj #84, willemt PR#47',
    edits: [
      {
        file: election,
        find: 'if (state.votedFor === null) state.setHardState(state.term, request.from);',
        replace: 'state.votedFor = request.from;',
      },
    ],
  },
  {
    id: 't17b',
    title: 'the storage keeps the term and loses the vote',
    source: 'hashicorp #661',
    edits: [
      {
        file: 'src/server/storage/storage.ts',
        find: 'this.hardState = batch.hardState;',
        replace: 'this.hardState = { ...batch.hardState, votedFor: null };',
      },
    ],
  },
  {
    id: 't17c',
    title: 'votes and acknowledgements leave before they are durable',
    source: 'willemt PR#47',
    edits: [
      {
        file: persistQueue,
        find: 'this.persist({ batch: output.batch, deliveries, startedAt: 0 });',
        replace:
          '{ deliveries.forEach((send) => send()); this.persist({ batch: output.batch, deliveries: [], startedAt: 0 }); }',
      },
    ],
  },
  {
    id: 't18',
    title: 'entries become durable without the term that brought them',
    source: 'openraft io_ordering.md',
    edits: [
      {
        file: state,
        find: 'hardState: hardStateChanged ? {',
        replace: 'hardState: hardStateChanged && appended.length === 0 ? {',
      },
    ],
  },
  {
    id: 't19a',
    title: 'a candidate whose answer was lost is refused when it asks again',
    source: 'nebula PR#2419',
    edits: [
      {
        file: election,
        find: 'if (state.votedFor !== null && state.votedFor !== request.from)',
        replace: 'if (state.votedFor !== null)',
      },
    ],
  },
  {
    id: 't19b',
    title: 'a repeated answer counts as another vote',
    source: 'PySyncObj',
    edits: [
      {
        file: election,
        find: 'this.candidacy?.votes.add(voter);',
        replace:
          'this.candidacy?.votes.add(voter !== this.state.id && this.candidacy.votes.has(voter) ? -this.candidacy.votes.size : voter);',
      },
    ],
  },
  {
    id: 't20',
    title: 'the longer log wins, whatever its last term',
    source: 'openraft a48a3282',
    edits: [
      {
        file: 'src/raft/log.ts',
        find: 'if (lastLogTerm !== this.lastTerm) return lastLogTerm > this.lastTerm;\n    return lastLogIndex >= this.lastIndex;',
        replace:
          'if (lastLogIndex !== this.lastIndex) return lastLogIndex > this.lastIndex;\n    return lastLogTerm >= this.lastTerm;',
      },
    ],
  },
  {
    id: 't21a',
    title: 'a refused vote restarts the election timer',
    source: "Students' Guide",
    edits: [
      {
        file: election,
        find: '      state.electionTimer.reset();\n    }\n',
        replace: '    }\n    state.electionTimer.reset();\n',
      },
    ],
  },
  {
    id: 't21b',
    title: 'an append of an old term restarts the election timer',
    source: 'butane PR#32',
    edits: [
      {
        file: follower,
        find: '    const request = { ...outdated,',
        replace:
          "    if (outdated.type === 'appendEntries') this.state.electionTimer.reset();\n    const request = { ...outdated,",
      },
    ],
  },
  {
    id: 't22a',
    title: 'granting a pre-vote restarts the election timer',
    source: 'hashicorp PR#609',
    edits: [
      {
        file: election,
        find: "    state.send({\n      type: 'preVoteResponse',",
        replace:
          "    if (granted) state.electionTimer.reset();\n    state.send({\n      type: 'preVoteResponse',",
      },
    ],
  },
  {
    id: 't22b',
    title: 'granting a pre-vote records a vote',
    source: 'hashicorp PR#609',
    edits: [
      {
        file: election,
        find: "    state.send({\n      type: 'preVoteResponse',",
        replace:
          "    if (granted && state.votedFor === null) state.setHardState(state.term, request.from);\n    state.send({\n      type: 'preVoteResponse',",
      },
    ],
  },
  {
    id: 't23a',
    title: 'late pre-vote answers count as votes',
    source: 'canonical#196',
    edits: [
      {
        file: election,
        find: 'if (preCandidacy === null || !response.granted || response.term !== state.term + 1) return;',
        replace:
          "if (response.granted && state.role === 'candidate' && response.term === state.term) this.count(response.from);\n    if (preCandidacy === null || !response.granted || response.term !== state.term + 1) return;",
      },
    ],
  },
  {
    id: 't23b',
    title: 'late pre-vote answers start a campaign after the victory',
    source: 'openraft "cancel stale pre-votes"',
    edits: [
      {
        file: election,
        find: 'if (preCandidacy === null || !response.granted || response.term !== state.term + 1) return;',
        replace:
          'if (response.granted && preCandidacy === null) this.startElection();\n    if (preCandidacy === null || !response.granted) return;',
      },
    ],
  },
  {
    id: 't24a',
    title: 'the higher term in a refused pre-vote is not learned',
    source: 'canonical#279',
    edits: [
      {
        file: core,
        find: "(message.type === 'preVoteResponse' && message.granted)",
        replace: "message.type === 'preVoteResponse'",
      },
    ],
  },
  {
    id: 't24b',
    title: 'a pre-vote of an old term gets no answer',
    source: 'etcd, "deadlock" at MsgPreVote',
    edits: [
      {
        file: core,
        find: "if (request.type === 'preVote') this.election.handlePreVote(request);",
        replace: "if (request.type === 'preVote') return;",
      },
    ],
  },
  {
    id: 't25',
    title: "an ex-leader's pre-vote is refused while it is still named leader",
    source: 'hashicorp PR#605',
    edits: [
      {
        file: election,
        find: 'if (request.term <= state.term) return',
        replace: 'if (request.term <= state.term || state.leaderId === request.from) return',
      },
    ],
  },
  {
    id: 't26',
    title: 'a candidate leads with votes of an earlier term',
    source: 'hashicorp #695, camunda#5360, eliben PR#15',
    edits: [
      {
        file: core,
        find: '      if (isRequest(message)) this.refuseOutdated(message);\n',
        replace:
          "      if (isRequest(message)) this.refuseOutdated(message);\n      else if (message.type === 'requestVoteResponse') this.handle(message);\n",
      },
    ],
  },
  {
    id: 't27',
    title: 'append answers of an earlier term are acted on',
    source: 'openraft a80579ef, nebula PR#568, verdi-raft#29',
    edits: [
      {
        file: core,
        find: '      if (isRequest(message)) this.refuseOutdated(message);\n',
        replace:
          "      if (isRequest(message)) this.refuseOutdated(message);\n      else if (message.type !== 'requestVoteResponse') this.handle(message);\n",
      },
    ],
  },
  {
    id: 't28',
    title: 'an answer to a request from before the crash is taken after the restore',
    source: 'known kind, bug 28',
    edits: [
      {
        file: 'src/driver/peers.ts',
        find: '    for (const sent of this.inFlight.splice(0)) this.giveUp(sent);\n',
        replace: '',
      },
    ],
  },
  {
    id: 't29a',
    title: 'a lone server waits for pre-votes of others',
    source: 'openraft 86e2ccd0',
    edits: [
      {
        file: election,
        find: ' || preVotes.size >= state.majority) this.startElection();',
        replace: ') this.startElection();',
      },
    ],
  },
  {
    id: 't29b',
    title: 'a lone candidate waits for votes of others',
    source: 'openraft 86e2ccd0',
    edits: [
      {
        file: election,
        find: 'if (!this.state.isVoting) this.count',
        replace: 'if (this.state.peers.length > 0 && !this.state.isVoting) this.count',
      },
    ],
  },
  {
    id: 't30',
    title: 'the election timeout is randomized only once',
    source: 'openraft #1959, the assignment',
    edits: [
      {
        file: electionTimer,
        find: 'this.timeout = this.randomTicks();',
        replace: 'if (this.timeout === 0) this.timeout = this.randomTicks();',
      },
    ],
  },
  {
    id: 't31',
    title: 'a restored server campaigns at its first tick',
    source: 'known kind, bug 31',
    edits: [{ file: electionTimer, find: '    this.reset();\n', replace: '' }],
  },
  {
    id: 'f01',
    title: 'evidence against any server counts as evidence against the leader',
    source: 'our own',
    edits: [{ file: election, find: 'state.leaderId !== leader) return;', replace: 'leader < 0) return;' }],
  },
  {
    id: 'f02',
    title: 'a leader that is lost stays protected',
    source: 'our own',
    edits: [
      { file: election, find: '    state.leaderContactTicks = Number.POSITIVE_INFINITY;\n', replace: '' },
    ],
  },
  {
    id: 'f03',
    title: 'all followers of a lost leader campaign at the same time',
    source: 'our own',
    edits: [
      {
        file: election,
        find: 'shorten(turn * config.turnTicks)',
        replace: 'shorten(Math.min(turn, 1) * config.turnTicks)',
      },
    ],
  },
  {
    id: 'f04',
    title: 'a leader of which nothing is known counts as down',
    source: 'our own',
    edits: [
      {
        file: 'src/server/peers/peerWatch.ts',
        find: "if (state === 'down')",
        replace: "if (state !== 'up')",
      },
    ],
  },
  {
    id: 'f05',
    title: 'a connection that closes is evidence enough',
    source: 'our own',
    edits: [
      {
        file: 'src/server/peers/peerWatch.ts',
        find: "if (state === 'down')",
        replace: 'if (state.length > 0)',
      },
    ],
  },
  {
    id: 'f06',
    title: 'a crashed server keeps its connections',
    source: 'our own',
    edits: [
      {
        file: 'src/driver/raftNode.ts',
        find: '    this.options.transport.disconnect();\n',
        replace: '    if (state.length === 0) this.options.transport.disconnect();\n',
      },
    ],
  },
  {
    id: 'f07',
    title: 'a follower that has granted a pre-vote still campaigns in its election slot',
    source: 'our own',
    edits: [
      {
        file: election,
        find: '    else if (granted) state.electionTimer.postpone(2 * state.config.turnTicks);\n',
        replace: '',
      },
    ],
  },
  {
    id: 'f08',
    title: 'a candidate asks nobody again',
    source: 'section 5.1',
    edits: [
      {
        file: election,
        find: "    for (const to of candidacy.unanswered) this.ask('requestVote', to, state.term);\n",
        replace: '',
      },
    ],
  },
  {
    id: 'f09',
    title: 'a candidate asks again in every tick',
    source: 'our own',
    edits: [
      {
        file: election,
        find: '    if (candidacy.retryElapsed < state.config.heartbeatTicks) return false;\n',
        replace: '',
      },
    ],
  },
  {
    id: 'f10',
    title: 'the failure of a request for a vote is not told to the core',
    source: 'our own',
    edits: [
      {
        file: 'src/driver/peers.ts',
        find: "request.type !== 'heartbeat'",
        replace: "request.type !== 'heartbeat' && request.type !== 'requestVote'",
      },
    ],
  },
];
