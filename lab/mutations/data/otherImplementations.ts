import type { Mutation } from '../mutation.js';

/** Bugs that other implementations of Raft have had, or that the assignment warns of. */
export const otherImplementations: readonly Mutation[] = [
  {
    id: 'ho01',
    title: 'a leadership transfer has no time limit',
    source: 'openraft#1747',
    killer: { file: 'test/raft/leadershipTransfer.test.ts' },
    edits: [
      {
        file: 'src/raft/leadershipTransfer.ts',
        find: 'this.elapsed >= this.state.config.electionMinTicks',
        replace: 'this.elapsed < 0',
      },
    ],
  },
  {
    id: 'ho04',
    title: 'writes enter the log during a leadership transfer',
    source: 'hashicorp/raft PR#581',
    killer: { file: 'test/raft/leadershipTransfer.test.ts' },
    edits: [
      {
        file: 'src/raft/core.ts',
        find: '        else if (this.transfer !== null) this.transfer.hold(input.proposals);\n',
        replace: '',
      },
    ],
  },
  {
    id: 'ho06',
    title: 'a server that lags is chosen to take over',
    source: 'openraft#2088',
    killer: { file: 'test/raft/leadershipTransfer.test.ts' },
    edits: [
      {
        file: 'src/raft/leadershipTransfer.ts',
        find: 'this.hasAnswered(each) && this.hasFullLog(each)',
        replace: 'this.hasAnswered(each)',
      },
    ],
  },
  {
    id: 'ho11',
    title: 'a leader waits for a successor that has ended',
    source: 'etcd#15702',
    killer: { file: 'test/raft/leadershipTransfer.test.ts' },
    edits: [
      {
        file: 'src/raft/leadershipTransfer.ts',
        find: 'return !follower.isPaused || (',
        replace: 'return follower.silentTicks >= 0 || (',
      },
    ],
  },
  {
    id: 's13',
    title: 'a server that may have forgotten its vote votes at once',
    source: 'etcd#16220',
    killer: { file: 'test/paper/section5_2_elections.test.ts' },
    edits: [
      {
        file: 'src/raft/election.ts',
        find: 'this.state.ticksSinceStart < this.state.config.voteDelayTicks;',
        replace: 'this.state.ticksSinceStart < 0;',
      },
    ],
  },
  {
    id: 's17',
    title: 'a peer that could not be reached is never tried again',
    source: 'etcd heartbeat_resp_recovers_from_probing.txt',
    killer: { file: 'test/paper/section5_3_leader.test.ts' },
    edits: [{ file: 'src/raft/leader.ts', find: '      progress.resume();\n', replace: '' }],
  },
  {
    id: 's31',
    title: 'a second truncation hides what the first removed from writes in flight',
    source: 'etcd async_storage_writes_append_aba_race.txt',
    killer: { file: 'test/raft/stability.test.ts' },
    edits: [
      {
        file: 'src/raft/log.ts',
        find: 'index: isOpen ? Math.min(this.barrier.index, index - 1) : index - 1',
        replace: 'index: isOpen ? index - 1 : index - 1',
      },
    ],
  },
  {
    id: 's53',
    title: 'a follower that fell silent in the middle of a transfer holds the log for ever',
    source: 'etcd snapshot progress',
    killer: { file: 'test/paper/section7_leader.test.ts' },
    edits: [
      {
        file: 'src/raft/snapshot.ts',
        find: '(progress.contactTicks ?? Infinity) >= config.silentTicksMax',
        replace: '(progress.contactTicks ?? 0) >= config.silentTicksMax * 1e9',
      },
    ],
  },
  {
    id: 's73',
    title: 'a large state is written again and again for a few entries',
    source: 'Redis rewrite percentage',
    killer: { file: 'test/driver/snapshotTaker.test.ts' },
    edits: [
      {
        file: 'src/driver/snapshots.ts',
        find: 'this.isTaking || this.bytes < this.lastSize',
        replace: 'this.isTaking',
      },
    ],
  },
  {
    id: 's121',
    title: 'any number of calls may wait for a leader',
    source: 'etcd MaxUncommittedEntriesSize, scylladb PR#31402',
    killer: { file: 'test/driver/leaderRouterEnds.test.ts' },
    edits: [
      {
        file: 'src/driver/leaderRouter.ts',
        find: 'if (this.open.size >= callsMax || this.waitingChars + chars > charsMax)',
        replace: 'if (this.open.size >= callsMax && this.waitingChars + chars > charsMax)',
      },
    ],
  },
  {
    id: 't01',
    title: 'every append truncates, also a delayed one',
    source: 'async-raft 9540c904, PySyncObj',
    killer: { file: 'test/paper/section5_3_follower.test.ts' },
    edits: [
      {
        file: 'src/raft/follower.ts',
        find: 'entries.findIndex((entry) => state.log.termAt(entry.index) !== entry.term)',
        replace: 'entries.length > 0 ? 0 : -1',
      },
    ],
  },
  {
    id: 't02',
    title: 'the follower commits up to its own last index',
    source: 'copycat#265',
    killer: { file: 'test/paper/section5_3_follower.test.ts' },
    edits: [
      {
        file: 'src/raft/follower.ts',
        find: 'Math.min(request.leaderCommit, matchIndex)',
        replace: 'Math.min(request.leaderCommit, state.log.lastIndex)',
      },
    ],
  },
  {
    id: 't03',
    title: 'the follower acknowledges its own last index',
    source: 'CCF PR#6016',
    killer: { file: 'test/paper/section5_3_follower.test.ts' },
    edits: [
      {
        file: 'src/raft/follower.ts',
        find: 'request, true, matchIndex, null',
        replace: 'request, true, state.log.lastIndex, null',
      },
    ],
  },
  {
    id: 't04a',
    title: 'a late answer lowers match',
    source: "raft.tla#18, Students' Guide",
    killer: { file: 'test/raft/progress.test.ts' },
    edits: [
      {
        file: 'src/raft/progress.ts',
        find: 'this.matchIndex = Math.max(this.matchIndex, index);',
        replace: 'this.matchIndex = index;',
      },
    ],
  },
  {
    id: 't04b',
    title: 'match is next - 1 instead of what the append proved',
    source: "raft.tla#18, Students' Guide",
    killer: { file: 'test/paper/section5_1_terms.test.ts' },
    edits: [
      {
        file: 'src/raft/leader.ts',
        find: 'progress.matched(matchIndex);\n    // The follower',
        replace: 'progress.matched(progress.nextIndex - 1);\n    // The follower',
      },
    ],
  },
  {
    id: 't05',
    title: 'next falls to match or below',
    source: 'etcd-io/raft PR#149, raft-rs#555, CCF#5341',
    killer: { file: 'test/raft/progress.test.ts' },
    edits: [
      {
        file: 'src/raft/progress.ts',
        find: 'if (nextIndex <= this.matchIndex) {',
        replace: 'if (nextIndex < 0) {',
      },
    ],
  },
  {
    id: 't06',
    title: 'a stale rejection moves a follower back',
    source: 'etcd MaybeDecrTo',
    killer: { file: 'test/paper/section5_3_leader.test.ts' },
    edits: [
      {
        file: 'src/raft/leader.ts',
        find: 'response.conflict !== null && inFlight !== null',
        replace: 'response.conflict !== null',
      },
    ],
  },
  {
    id: 't07',
    title: 'an append that starts below the commit index is rejected',
    source: 'etcd handleAppendEntries, CCF PR#5982',
    killer: { file: 'test/paper/section5_3_follower.test.ts' },
    edits: [
      {
        file: 'src/raft/follower.ts',
        find: 'entries } = this.withoutCommitted(request);',
        replace: 'entries } = request;',
      },
      {
        file: 'src/raft/follower.ts',
        find: 'if (state.log.termAt(prevLogIndex) !== prevLogTerm) {',
        replace: 'if (prevLogIndex < state.commitIndex || state.log.termAt(prevLogIndex) !== prevLogTerm) {',
      },
    ],
  },
  {
    id: 't08',
    title: 'an empty append passes the consistency check',
    source: 'openraft 6202138f',
    killer: { file: 'test/paper/section5_3_follower.test.ts' },
    edits: [
      {
        file: 'src/raft/follower.ts',
        find: 'if (state.log.termAt(prevLogIndex) !== prevLogTerm) {',
        replace: 'if (entries.length > 0 && state.log.termAt(prevLogIndex) !== prevLogTerm) {',
      },
    ],
  },
  {
    id: 't09a',
    title: 'the leader probes one index at a time',
    source: 'etcd MsgAppResp',
    killer: { file: 'test/raft/releasedEntries.test.ts' },
    edits: [
      {
        file: 'src/raft/leader.ts',
        find: 'Math.min(next, rejected)',
        replace: 'Math.min(Math.max(next, rejected), rejected)',
      },
    ],
  },
  {
    id: 't09b',
    title: 'the follower does not skip the term in the way',
    source: 'etcd MsgAppResp',
    killer: { file: 'test/raft/log.test.ts' },
    edits: [
      {
        file: 'src/raft/log.ts',
        find: 'Math.min(prevLogIndex, this.lastIndexOfTermAtMost(term - 1, prevLogIndex) + 1)',
        replace: 'prevLogIndex',
      },
    ],
  },
  {
    id: 't10a',
    title: 'a slice lacks its last entry',
    source: 'async-raft changelog',
    killer: { file: 'test/raft/log.test.ts' },
    edits: [
      {
        file: 'src/raft/log.ts',
        find: 'Math.max(0, to - releasedIndex));',
        replace: 'Math.max(0, to - releasedIndex - 1));',
      },
    ],
  },
  {
    id: 't10b',
    title: 'an entry above the byte limit gives an empty batch for ever',
    source: 'async-raft changelog',
    killer: { file: 'test/raft/log.test.ts' },
    edits: [
      {
        file: 'src/raft/log.ts',
        find: 'if (batch.length > 0 && bytes > bytesMax) break;',
        replace: 'if (bytes > bytesMax) break;',
      },
    ],
  },
  {
    id: 't11',
    title: 'a message shares its entries with the log that goes on growing',
    source: 'known kind, bug 11',
    killer: { file: 'test/raft/releasedEntries.test.ts' },
    edits: [
      {
        file: 'src/raft/log.ts',
        find: '    const batch: Entry[] = [];\n',
        replace:
          '    const all = this.entries.reduce((sum, entry) => sum + entryBytes(entry), 0);\n    if (from === this.firstIndex && this.entries.length <= entriesMax && all <= bytesMax) return this.entries;\n    const batch: Entry[] = [];\n',
      },
    ],
  },
  {
    id: 't12',
    title: 'replicas are counted for an entry of an older term',
    source: 'logcabin#44, async-raft#108, canonical#220',
    killer: { file: 'test/interaction/interaction.test.ts' },
    edits: [
      {
        file: 'src/raft/leader.ts',
        find: ' || state.log.termAt(index) !== state.term) return',
        replace: ') return',
      },
    ],
  },
  {
    id: 't13a',
    title: 'half of an even number is a majority',
    source: 'openraft#1802, goraft#118',
    killer: { file: 'test/raft/quorum.test.ts' },
    edits: [
      {
        file: 'src/raft/config.ts',
        find: 'Math.floor(serverCount / 2) + 1',
        replace: 'Math.ceil(serverCount / 2)',
      },
    ],
  },
  {
    id: 't13b',
    title: 'a quorum is one less than a majority',
    source: 'openraft d60f1e85',
    killer: { file: 'test/raft/quorum.test.ts' },
    edits: [
      {
        file: 'src/raft/config.ts',
        find: 'descending[majority - 1]',
        replace: 'descending[Math.max(0, majority - 2)]',
      },
    ],
  },
  {
    id: 't13c',
    title: 'indexes are sorted as text',
    source: 'openraft#1802',
    killer: { file: 'test/raft/quorum.test.ts' },
    edits: [{ file: 'src/raft/config.ts', find: '.sort((a, b) => b - a)', replace: '.sort().reverse()' }],
  },
  {
    id: 't14',
    title: 'the leader counts itself before its write is durable',
    source: 'etcd 14370, d-engine#329',
    killer: { file: 'test/paper/durability.test.ts' },
    edits: [
      {
        file: 'src/raft/leader.ts',
        find: 'isBindingPending ? 0 : stableIndex',
        replace: 'isBindingPending ? 0 : state.log.lastIndex',
      },
    ],
  },
  {
    id: 't15',
    title: 'the commit index of a follower goes down',
    source: 'etcd#1717, PySyncObj PR#197',
    killer: { file: 'test/paper/section5_3_follower.test.ts' },
    edits: [
      {
        file: 'src/raft/follower.ts',
        find: 'state.commitTo(Math.min(request.leaderCommit, matchIndex));',
        replace: 'state.commitIndex = Math.min(request.leaderCommit, matchIndex);',
      },
    ],
  },
  {
    id: 't16a',
    title: 'entries are applied before they are durable here',
    source: 'qdrant PR#1172',
    killer: { file: 'test/driver/raftNode.test.ts' },
    edits: [
      {
        file: 'src/raft/state.ts',
        find: 'Math.min(this.commitIndex, this.log.stableIndex)',
        replace: 'this.commitIndex',
      },
    ],
  },
  {
    id: 't16b',
    title: 'applied is above the commit index after a restart',
    source: 'qdrant PR#1172',
    killer: { file: 'test/driver/raftNode.test.ts' },
    edits: [
      { file: 'src/raft/state.ts', find: 'this.commitIndex = applied;', replace: 'this.commitIndex = 0;' },
    ],
  },
  {
    id: 't16c',
    title: 'a restore applies again what was applied before the crash',
    source: 'qdrant PR#1172',
    killer: { file: 'test/driver/snapshots.test.ts' },
    edits: [
      {
        file: 'src/raft/state.ts',
        find: 'this.applyingIndex = applied;',
        replace: 'this.applyingIndex = 0;',
      },
    ],
  },
  {
    id: 't17a',
    title: 'a granted vote is not stored',
    source: 'PySyncObj #84, willemt PR#47',
    killer: { file: 'test/paper/section5_1_terms.test.ts' },
    edits: [
      {
        file: 'src/raft/election.ts',
        find: 'if (state.votedFor === null) state.setHardState(state.term, request.from);',
        replace: 'state.votedFor = request.from;',
      },
    ],
  },
  {
    id: 't17b',
    title: 'the storage keeps the term and loses the vote',
    source: 'hashicorp #661',
    killer: { file: 'test/server/storage/memoryStorage.test.ts' },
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
    killer: { file: 'test/driver/raftNode.test.ts' },
    edits: [
      {
        file: 'src/driver/persistQueue.ts',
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
    killer: { file: 'test/paper/section5_1_terms.test.ts' },
    edits: [
      {
        file: 'src/raft/state.ts',
        find: 'hardState: hardStateChanged ? {',
        replace: 'hardState: hardStateChanged && appended.length === 0 ? {',
      },
    ],
  },
  {
    id: 't19a',
    title: 'a candidate whose answer was lost is refused when it asks again',
    source: 'nebula PR#2419',
    killer: { file: 'test/paper/section5_2_elections.test.ts' },
    edits: [
      {
        file: 'src/raft/election.ts',
        find: 'if (state.votedFor !== null && state.votedFor !== request.from)',
        replace: 'if (state.votedFor !== null)',
      },
    ],
  },
  {
    id: 't19b',
    title: 'a repeated answer counts as another vote',
    source: 'PySyncObj',
    killer: { file: 'test/paper/section5_2_elections.test.ts' },
    edits: [
      {
        file: 'src/raft/election.ts',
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
    killer: { file: 'test/raft/log.test.ts' },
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
    killer: { file: 'test/paper/section5_2_elections.test.ts' },
    edits: [
      {
        file: 'src/raft/election.ts',
        find: '      state.electionTimer.reset();\n    }\n',
        replace: '    }\n    state.electionTimer.reset();\n',
      },
    ],
  },
  {
    id: 't21b',
    title: 'an append of an old term restarts the election timer',
    source: 'butane PR#32',
    killer: { file: 'test/paper/section5_1_terms.test.ts' },
    edits: [
      {
        file: 'src/raft/follower.ts',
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
    killer: { file: 'test/paper/dissertation9_6_preVote.test.ts' },
    edits: [
      {
        file: 'src/raft/election.ts',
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
    killer: { file: 'test/paper/dissertation9_6_preVote.test.ts' },
    edits: [
      {
        file: 'src/raft/election.ts',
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
    killer: { file: 'test/paper/dissertation9_6_preVote.test.ts' },
    edits: [
      {
        file: 'src/raft/election.ts',
        find: 'if (preCandidacy === null || !response.granted || response.term !== state.term + 1) return;',
        replace:
          "if (response.granted && state.role === 'candidate' && response.term === state.term) this.count(response.from);\n    if (preCandidacy === null || !response.granted || response.term !== state.term + 1) return;",
      },
    ],
  },
  {
    id: 't24a',
    title: 'the higher term in a refused pre-vote is not learned',
    source: 'canonical#279',
    killer: { file: 'test/paper/dissertation9_6_preVote.test.ts' },
    edits: [
      {
        file: 'src/raft/core.ts',
        find: "(message.type === 'preVoteResponse' && message.granted)",
        replace: "message.type === 'preVoteResponse'",
      },
    ],
  },
  {
    id: 't24b',
    title: 'a pre-vote of an old term gets no answer',
    source: 'etcd, "deadlock" at MsgPreVote',
    killer: { file: 'test/paper/dissertation9_6_preVote.test.ts' },
    edits: [
      {
        file: 'src/raft/core.ts',
        find: "if (request.type === 'preVote') this.election.handlePreVote(request);",
        replace: "if (request.type === 'preVote') return;",
      },
    ],
  },
  {
    id: 't25',
    title: "an ex-leader's pre-vote is refused while it is still named leader",
    source: 'hashicorp PR#605',
    killer: { file: 'test/paper/dissertation9_6_preVote.test.ts' },
    edits: [
      {
        file: 'src/raft/election.ts',
        find: 'if (request.term <= state.term) return',
        replace: 'if (request.term <= state.term || state.leaderId === request.from) return',
      },
    ],
  },
  {
    id: 't26',
    title: 'a candidate leads with votes of an earlier term',
    source: 'hashicorp #695, camunda#5360, eliben PR#15',
    killer: { file: 'test/paper/durability.test.ts' },
    edits: [
      {
        file: 'src/raft/core.ts',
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
    killer: { file: 'test/paper/section8_reads.test.ts' },
    edits: [
      {
        file: 'src/raft/core.ts',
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
    killer: { file: 'test/driver/raftNode.test.ts' },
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
    killer: { file: 'test/paper/section5_2_elections.test.ts' },
    edits: [
      {
        file: 'src/raft/election.ts',
        find: ' || preVotes.size >= state.majority) this.startElection();',
        replace: ') this.startElection();',
      },
    ],
  },
  {
    id: 't30',
    title: 'the election timeout is randomized only once',
    source: 'openraft #1959, the assignment',
    killer: { file: 'test/paper/section5_2_elections.test.ts' },
    edits: [
      {
        file: 'src/raft/electionTimer.ts',
        find: 'this.timeout = this.randomTicks();',
        replace: 'if (this.timeout === 0) this.timeout = this.randomTicks();',
      },
    ],
  },
  {
    id: 't31',
    title: 'a restored server campaigns at its first tick',
    source: 'known kind, bug 31',
    killer: { file: 'test/paper/section5_2_elections.test.ts' },
    edits: [{ file: 'src/raft/electionTimer.ts', find: '    this.reset();\n', replace: '' }],
  },
  {
    id: 't32',
    title: "a read does not wait for the entry that opened the leader's term",
    source: 'etcd#7331, redisraft PR#22',
    killer: { file: 'test/paper/section8_reads.test.ts' },
    edits: [
      {
        file: 'src/raft/leader.ts',
        find: 'Math.max(this.termStartIndex, this.conditionalCommitIndex)',
        replace: 'this.state.commitIndex',
      },
    ],
  },
  {
    id: 't33a',
    title: 'a read joins a round that is already in flight',
    source: 'etcd#20418',
    killer: { file: 'test/raft/readIndex.test.ts' },
    edits: [
      {
        file: 'src/raft/readIndex.ts',
        find: 'this.counter += 1;',
        replace: 'if (!this.isWaiting) this.counter += 1;',
      },
    ],
  },
  {
    id: 't33b',
    title: 'round numbers are used again',
    source: 'etcd#20418',
    killer: { file: 'test/raft/readRounds.test.ts' },
    edits: [
      {
        file: 'src/raft/readIndex.ts',
        find: '    this.waiting.splice(0, this.head);\n',
        replace:
          '    this.waiting.splice(0, this.head);\n    if (this.waiting.length === 0) this.counter = 0;\n',
      },
    ],
  },
  {
    id: 't34',
    title: 'a read is answered before a majority has',
    source: 'd-engine#381, hashicorp #603',
    killer: { file: 'test/paper/section8_reads.test.ts' },
    edits: [
      {
        file: 'src/raft/leader.ts',
        find: 'majorityReached(echoed, this.state.majority)',
        replace: 'this.reads.round',
      },
    ],
  },
  {
    id: 't35a',
    title: 'a read does not wait for its index to be applied',
    source: 'etcd#13464',
    killer: { file: 'test/driver/pendingRequests.test.ts' },
    edits: [
      {
        file: 'src/driver/pendingRequests.ts',
        find: 'if (index <= lastApplied) this.answer(request, undefined);',
        replace: 'if (index >= 0) this.answer(request, undefined);',
      },
    ],
  },
  {
    id: 't36',
    title: 'recent contact with a majority counts as its word: a lease',
    source: 'etcd, config.go on leases',
    killer: { file: 'test/paper/section8_reads.test.ts' },
    edits: [
      {
        file: 'src/raft/leader.ts',
        find: '(const { isVoter, ackedRound } of this.followers.values()) echoed.push(isVoter ? ackedRound : 0);',
        replace:
          '(const { contactTicks, ackedRound } of this.followers.values())\n      echoed.push((contactTicks ?? 1e9) < state.config.stickyTicks ? reads.round : ackedRound);',
      },
    ],
  },
  {
    id: 't37',
    title: 'waiting reads are forgotten when the leader steps down',
    source: 'etcd PR#6275, openraft FailPendingReads',
    killer: { file: 'test/paper/section8_reads.test.ts' },
    edits: [
      {
        file: 'src/raft/roles.ts',
        find: "      state.draft.dropped.push({ request, reason: 'notLeader', leader: leaderId });\n",
        replace: '      if (request < 0) return;\n',
      },
    ],
  },
  {
    id: 't38',
    title: 'waiting writers are not told when the leader steps down',
    source: 'openraft PR#500, libraft#5',
    killer: { file: 'test/driver/leadership.test.ts' },
    edits: [
      {
        file: 'src/driver/raftNode.ts',
        find: '    if (this.leading)\n      pending.failWrites(',
        replace: '    if (this.leading && options.raft.id < 0)\n      pending.failWrites(',
      },
    ],
  },
  {
    id: 't39',
    title: "a writer is answered by another leader's entry at its index",
    source: 'PySyncObj',
    killer: { file: 'test/driver/pendingRequests.test.ts' },
    edits: [
      {
        file: 'src/driver/pendingRequests.ts',
        find: 'if (write.term === term) this.applied.push(',
        replace: 'if (write.term >= 0) this.applied.push(',
      },
    ],
  },
  {
    id: 't40',
    title: 'the client sends an update again, under another request id, although it may have been done',
    source: 'ra#145, curvine#676',
    killer: { file: 'test/client/keyValueClient.test.ts' },
    edits: [
      {
        file: 'src/client/cluster/caller.ts',
        find: 'const attempt = await this.attempt(server, callFor(request), operation);',
        replace:
          "if (operation.outcome === 'unknown') request = { clientId: 'another', sequence: 1 };\n      const attempt = await this.attempt(server, callFor(request), operation);",
      },
    ],
  },
  {
    id: 't40b',
    title: 'a retry is applied again',
    source: 'ra#145, curvine#676',
    killer: { file: 'test/server/stateMachine/sessions.test.ts' },
    edits: [
      {
        file: 'src/server/stateMachine/sessions.ts',
        find: 'isRetry ? known.result : run()',
        replace: 'run()',
      },
    ],
  },
  {
    id: 't40c',
    title: 'the version check makes a refusal of a retried update',
    source: 'ra#145, curvine#676',
    killer: { file: 'test/server/api/peerProposals.test.ts' },
    edits: [
      {
        file: 'src/server/stateMachine/serviceState.ts',
        find: 'if (command.request === undefined) return',
        replace: "if (command.request === undefined || command.type === 'updateFile') return",
      },
    ],
  },
  {
    id: 't41a',
    title: 'a write that waited at a step-down is said not to be done',
    source: 'hashicorp PR#561, Jepsen Redis-Raft',
    killer: { file: 'test/driver/errors.test.ts' },
    edits: [
      {
        file: 'src/protocol/errors.ts',
        find: "steppedDown: { word: 'steppedDown', code: 4, outcome: 'unknown' }",
        replace: "steppedDown: { word: 'steppedDown', code: 4, outcome: 'notDone' }",
      },
    ],
  },
  {
    id: 't41b',
    title: 'a broken connection is said to have carried nothing',
    source: 'hashicorp PR#561, Jepsen Redis-Raft',
    killer: { file: 'test/client/oneServer.test.ts' },
    edits: [
      {
        file: 'src/client/cluster/failures.ts',
        find: "outcome: sent ? 'unknown' : 'notDone'",
        replace: "outcome: 'notDone'",
      },
    ],
  },
  {
    id: 't41c',
    title: 'a write at a leader that fell silent is said not to be done',
    source: 'hashicorp PR#561, Jepsen Redis-Raft',
    killer: { file: 'test/client/leaderWatch.test.ts' },
    edits: [
      {
        file: 'src/client/cluster/leaderWatch.ts',
        find: "outcome: 'unknown'",
        replace: "outcome: 'notDone'",
      },
    ],
  },
  {
    id: 't42a',
    title: 'an append without an answer stays in flight for ever',
    source: 'etcd heartbeat_resp_recovers_from_probing.txt',
    killer: { file: 'test/raft/progress.test.ts' },
    edits: [
      {
        file: 'src/raft/progress.ts',
        find: '    if (this.inFlightTicks >= inFlightTicksMax) this.unreachable();\n',
        replace: '',
      },
    ],
  },
  {
    id: 't42b',
    title: 'a failed append stays in flight',
    source: 'etcd heartbeat_resp_recovers_from_probing.txt',
    killer: { file: 'test/raft/progress.test.ts' },
    edits: [{ file: 'src/raft/progress.ts', find: '    this.inFlight = [];\n', replace: '' }],
  },
  {
    id: 't43a',
    title: 'updates are visible before they are committed',
    source: 'the assignment',
    killer: { file: 'test/paper/section7_follower.test.ts' },
    edits: [
      {
        file: 'src/raft/state.ts',
        find: 'Math.min(this.commitIndex, this.log.stableIndex)',
        replace: 'this.log.stableIndex',
      },
    ],
  },
  {
    id: 't43b',
    title: 'tester_getversion fails on a crashed server',
    source: 'the assignment',
    killer: { file: 'test/server/api/surfstoreMethods.test.ts' },
    edits: [
      {
        file: 'src/server/service/fileService.ts',
        find: 'return whenReady(node.whenReplayed(),',
        replace: 'this.requireRunning();\nreturn whenReady(node.whenReplayed(),',
      },
    ],
  },
  {
    id: 't44',
    title: 'a crashed server goes on taking in messages',
    source: 'the assignment',
    killer: { file: 'test/driver/raftNode.test.ts' },
    edits: [
      {
        file: 'src/driver/raftNode.ts',
        find: '    this.core = undefined;\n    this.leading = false;\n',
        replace: '    this.leading = false;\n',
      },
      {
        file: 'src/driver/raftNode.ts',
        find: '      this.lifecycle.requireRunning();\n      this.peers.called(request.from);',
        replace: '      this.peers.called(request.from);',
      },
    ],
  },
  {
    id: 't45',
    title: 'the version is checked when the call comes, not when it is applied',
    source: 'known kind, bug 45',
    killer: { file: 'test/server/stateMachine/fileMetadata.test.ts' },
    edits: [
      {
        file: 'src/server/stateMachine/fileMetadata.ts',
        find: "    if (version !== this.versionOf(name) + 1) return 'refused';\n",
        replace: '',
      },
      {
        file: 'src/server/service/fileService.ts',
        find: "return proposed.then((result) => requireKnown(result) === 'applied');",
        replace:
          'const isNext = version === this.replica.state.files.versionOf(name) + 1; return proposed.then(() => isNext);',
      },
    ],
  },
  {
    id: 't46a',
    title: 'a follower that lost its disk crashes the leader',
    source: 'openraft#898, etcd#16220',
    killer: { file: 'test/raft/progress.test.ts' },
    edits: [
      {
        file: 'src/raft/progress.ts',
        find: 'if (nextIndex <= this.matchIndex) {',
        replace: "if (nextIndex <= this.matchIndex) {\n      throw new Error('log went back');",
      },
    ],
  },
  {
    id: 't46b',
    title: 'a follower that lost its disk is never filled again',
    source: 'braft#292',
    killer: { file: 'test/paper/section5_3_leader.test.ts' },
    edits: [
      {
        file: 'src/raft/progress.ts',
        find: 'if (nextIndex <= this.matchIndex) {',
        replace: 'if (nextIndex <= this.matchIndex) {\n      return;',
      },
    ],
  },
  {
    id: 't47a',
    title: 'a failed write counts as durable',
    source: 'hashicorp #503, tarantool PR#9606',
    killer: { file: 'test/driver/persistQueue.test.ts' },
    edits: [
      {
        file: 'src/driver/persistQueue.ts',
        find: '      if (error !== null) {\n        this.reports.failed(error);\n        return;\n      }\n',
        replace: '',
      },
    ],
  },
  {
    id: 't47b',
    title: 'a failed write leaves a server that leads and writes no more',
    source: 'hashicorp #503, tarantool PR#9606',
    killer: { file: 'test/driver/persistQueue.test.ts' },
    edits: [
      { file: 'src/driver/persistQueue.ts', find: '        this.reports.failed(error);\n', replace: '' },
    ],
  },
  {
    id: 't48a',
    title: 'the end of a write is believed whatever the log holds by now',
    source: 'openraft PR#1964',
    killer: { file: 'test/raft/log.test.ts' },
    edits: [
      {
        file: 'src/raft/log.ts',
        find: '    if (this.termAt(last.index) !== last.term) return;\n',
        replace: '',
      },
    ],
  },
  {
    id: 't48b',
    title: 'an old write vouches for an entry that was truncated and came back',
    source: 'etcd async_storage_writes_append_aba_race.txt',
    killer: { file: 'test/raft/log.test.ts' },
    edits: [
      {
        file: 'src/raft/log.ts',
        find: 'batch < this.barrier.batch ? Math.min(last.index, this.barrier.index) : last.index',
        replace: 'last.index',
      },
    ],
  },
  {
    id: 't50',
    title: 'a batch has no limit of bytes, so that a long one holds up the heartbeats',
    source: 'swarmkit#1346',
    killer: { file: 'test/raft/log.test.ts' },
    edits: [
      {
        file: 'src/raft/log.ts',
        find: '      if (batch.length > 0 && bytes > bytesMax) break;\n',
        replace: '',
      },
    ],
  },
  {
    id: 't51a',
    title: 'the uncommitted log grows without a limit',
    source: 'etcd MaxUncommittedEntriesSize, scylladb PR#31402',
    killer: { file: 'test/paper/section5_3_leader.test.ts' },
    edits: [
      {
        file: 'src/raft/leader.ts',
        find: 'if (this.uncommittedBytes + command.length > state.config.uncommittedBytesMax) {',
        replace: 'if (this.uncommittedBytes < 0) {',
      },
    ],
  },
  {
    id: 't51b',
    title: 'any number of calls may wait',
    source: 'etcd MaxUncommittedEntriesSize, scylladb PR#31402',
    killer: { file: 'test/driver/pendingRequests.test.ts' },
    edits: [
      {
        file: 'src/driver/pendingRequests.ts',
        find: 'if (this.waiting.size >= Math.min(SLOTS_MAX, this.waitingMax + extraCalls)) {',
        replace: 'if (this.waitingMax < 0) {',
      },
    ],
  },
  {
    id: 't52',
    title: 'ticks missed in a stall are made up for in a burst',
    source: 'openraft, tick fix',
    killer: { file: 'test/driver/ticker.test.ts' },
    edits: [{ file: 'src/driver/clock.ts', find: 'this.nextMs += missed * this.tickMs;', replace: '' }],
  },
  {
    id: 't53',
    title: 'each failed attempt at a peer that is down is logged',
    source: 'consul#566, etcd#595',
    killer: { file: 'test/driver/raftNode.test.ts' },
    edits: [
      {
        file: 'src/driver/peers.ts',
        find: '    if (this.reachable.get(peer) === false) return;\n',
        replace: '',
      },
    ],
  },
  {
    id: 't54a',
    title: 'numbers in a message may be anything that is a number',
    source: 'known kind, bug 54',
    killer: { file: 'test/server/peers/messageCodec.test.ts' },
    edits: [
      {
        file: 'src/server/peers/messageCodec.ts',
        find: "return typeof value === 'number' && Number.isSafeInteger(value) && value >= 0;",
        replace: "return typeof value === 'number';",
      },
    ],
  },
  {
    id: 't54b',
    title: 'the entries of a message may leave gaps',
    source: 'known kind, bug 54',
    killer: { file: 'test/server/peers/messageCodec.test.ts' },
    edits: [
      {
        file: 'src/server/peers/messageCodec.ts',
        find: 'if (index !== prevIndex + 1 + offset)',
        replace: 'if (index < 0)',
      },
    ],
  },
  {
    id: 't54c',
    title: 'a request that deserves no answer leaves its sender waiting',
    source: 'known kind, bug 54',
    killer: { file: 'test/driver/raftNode.test.ts' },
    edits: [
      {
        file: 'src/driver/raftNode.ts',
        find: '    if (reply !== undefined && !answersRequest(output)) this.answer(reply, null);\n',
        replace: '',
      },
    ],
  },
];
