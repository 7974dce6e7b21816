import type { Mutation } from '../mutation.js';

const core = 'src/raft/core.ts';
const election = 'src/raft/election.ts';
const follower = 'src/raft/follower.ts';
const history = 'src/raft/inMemory/history.ts';
const leader = 'src/raft/leader.ts';
const membership = 'src/raft/membership/membership.ts';
const oldDirectories = 'src/raft/membership/oldDirectories.ts';
const rollback = 'src/raft/membership/rollback.ts';
const roles = 'src/raft/roles.ts';
const state = 'src/raft/state.ts';
const survey = 'src/raft/inMemory/survey.ts';
const ours = 'our own rules';

/** Bugs in liveness under partial connectivity, and in the rules for which directories belong to a cluster. */
export const identityMutations: readonly Mutation[] = [
  {
    id: 'q01',
    title: 'a leader without a majority is protected like any other',
    source: ours,
    edits: [{ file: roles, find: '    if (!hasQuorum) return false;\n', replace: '' }],
  },
  {
    id: 'q02',
    title: 'a campaign ends at the word of a leader without a majority',
    source: ours,
    edits: [
      {
        file: roles,
        find: "    if (!hasQuorum && state.role === 'preCandidate') return false;\n",
        replace: '',
      },
    ],
  },
  {
    id: 'q03',
    title: 'a leader always says that it has a majority',
    source: ours,
    edits: [
      {
        file: leader,
        find: 'return this.hasQuorumWithin(this.state.config.electionMinTicks);',
        replace: 'return true;',
      },
    ],
  },
  {
    id: 'q04',
    title: 'no heartbeat leaves beside an append in flight',
    source: ours,
    edits: [{ file: leader, find: '      else this.sendHeartbeat(peer, progress);\n', replace: '' }],
  },
  {
    id: 'q05',
    title: 'a heartbeat commits whatever entry is at its index',
    source: ours,
    edits: [
      {
        file: follower,
        find: 'state.commitToEntry(request.commit);',
        replace: 'state.commitTo(Math.min(request.commit.index, state.log.lastIndex));',
      },
    ],
  },
  {
    id: 'q06',
    title: 'a heartbeat is answered when the disk is done',
    source: ours,
    edits: [
      {
        file: follower,
        find: 'state.send(takesOver ?',
        replace: 'state.sendAfterPersist(takesOver ?',
      },
    ],
  },
  {
    id: 'q07',
    title: 'a heartbeat’s answer vouches for entries that are not stored',
    source: ours,
    edits: [
      {
        file: follower,
        find: 'Math.min(state.commitIndex, state.log.stableIndex)',
        replace: 'state.commitIndex',
      },
    ],
  },
  {
    id: 'q08',
    title: 'an answered heartbeat frees the append in flight',
    source: ours,
    edits: [
      {
        file: 'src/raft/progress.ts',
        find: 'this.inFlight.find((each) => each.sequence === sequence)',
        replace: 'this.inFlight.find((each) => each.sequence <= sequence)',
      },
    ],
  },
  {
    id: 'q09',
    title: 'votes outlive the leader of their term',
    source: ours,
    edits: [{ file: roles, find: 'if (leaderId !== null) {', replace: 'if (term < 0) {' }],
  },
  {
    id: 'q10',
    title: 'a candidate leads before its own vote is durable',
    source: ours,
    edits: [
      {
        file: election,
        find: 'votes?.has(state.id) !== true ||',
        replace: 'votes?.add(state.id) === undefined ||',
      },
    ],
  },
  {
    id: 'q11',
    title: 'a late vote is ignored once the candidate asks for the next term',
    source: ours,
    edits: [
      {
        file: election,
        find: "this.state.role === 'follower' ? null",
        replace: "this.state.role !== 'candidate' ? null",
      },
    ],
  },
  {
    id: 'q12',
    title: 'the election timer runs while a vote is being written',
    source: ours,
    edits: [
      {
        file: election,
        find: '!this.mayCampaign || state.isVoting',
        replace: '!this.mayCampaign',
      },
    ],
  },
  {
    id: 'q13',
    title: 'a pre-vote is granted while a vote is being written',
    source: ours,
    edits: [{ file: election, find: "    if (state.isVoting) return 'voteBeingWritten';\n", replace: '' }],
  },
  {
    id: 'q14',
    title: 'a learner votes',
    source: ours,
    edits: [
      {
        file: election,
        find: "    if (!this.membership.isAddressee(request)) return 'learner';\n    if (state.votedFor",
        replace: '    if (state.votedFor',
      },
    ],
  },
  {
    id: 'q15',
    title: 'a learner grants pre-votes',
    source: ours,
    edits: [
      {
        file: election,
        find: "    if (!this.membership.isAddressee(request)) return 'learner';\n    // A higher",
        replace: '    // A higher',
      },
    ],
  },
  {
    id: 'q16',
    title: 'a learner campaigns',
    source: ours,
    edits: [
      {
        file: election,
        find: 'return this.membership.isVoter && !this.mayHaveForgottenVote',
        replace: 'return !this.mayHaveForgottenVote',
      },
    ],
  },
  {
    id: 'q17',
    title: 'a learner counts for commits',
    source: ours,
    edits: [
      {
        file: leader,
        find: 'matched.push(progress.isVoter ? matchIndex : 0);',
        replace: 'matched.push(progress.isVoter || matchIndex > 0 ? matchIndex : 0);',
      },
    ],
  },
  {
    id: 'q18',
    title: 'a learner confirms reads',
    source: ours,
    edits: [
      {
        file: leader,
        find: 'echoed.push(isVoter ? ackedRound : 0);',
        replace: 'echoed.push(isVoter || ackedRound > 0 ? ackedRound : 0);',
      },
    ],
  },
  {
    id: 'q20',
    title: 'what an earlier directory acknowledged still counts',
    source: ours,
    edits: [
      {
        file: 'src/raft/progress.ts',
        find: '    this.ackedIncarnations = null;\n    this.matchIndex = 0;\n',
        replace: '    this.ackedIncarnations = null;\n',
      },
    ],
  },
  {
    id: 'q21',
    title: 'the id of a directory is never stored',
    source: ours,
    edits: [{ file: state, find: '      identity,\n', replace: '      identity: null,\n' }],
  },
  {
    id: 'q22',
    title: 'the cluster is compared after the term',
    source: ours,
    edits: [
      {
        file: core,
        find: '    if (this.handlesRefusedHistory(message))',
        replace:
          '    if (message.term > state.term && message.term <= state.term + TERM_JUMP_MAX && !isProspective(message)) this.roles.becomeFollower(message.term, null);\n    if (this.handlesRefusedHistory(message))',
      },
    ],
  },
  {
    id: 'q23',
    title: 'lists of servers are not compared',
    source: ours,
    edits: [
      {
        file: 'src/raft/membership/clusterCheck.ts',
        find: 'sender.roster === roster)',
        replace: "sender.roster !== '')",
      },
    ],
  },
  {
    id: 'q25',
    title: 'a rolled-back directory keeps its vote: acknowledgements',
    source: ours,
    edits: [
      {
        file: rollback,
        find: 'acknowledged > this.state.log.lastIndex',
        replace: 'acknowledged > this.state.log.lastIndex + 1e9',
      },
    ],
  },
  {
    id: 'q26',
    title: 'a rolled-back directory keeps its vote: incarnations',
    source: ours,
    edits: [
      {
        file: rollback,
        find: 'met.starts === starts && met.run !== run',
        replace: 'met.starts > starts && met.run !== run',
      },
    ],
  },
  {
    id: 'q27',
    title: 'a leader without what is committed here is followed',
    source: ours,
    edits: [
      {
        file: membership,
        find: '      return localTerm !== undefined && localTerm !== term;\n',
        replace: '      return localTerm !== undefined && localTerm !== term && index < 0;\n',
      },
    ],
  },
  {
    id: 'q28',
    title: 'a learner is taken back before it has caught up',
    source: ours,
    edits: [
      {
        file: 'src/raft/membership/changes.ts',
        find: 'progress.isVoter || !progress.isCaughtUp',
        replace: 'progress.isVoter',
      },
    ],
  },
  {
    id: 'q29',
    title: 'an incarnation is announced before it is durable',
    source: ours,
    edits: [{ file: membership, find: '= this.stored.durable ?? {};', replace: '= identity ?? {};' }],
  },
  {
    id: 'q30',
    title: 'a restored server forgets that it may not vote yet',
    source: ours,
    edits: [
      {
        file: 'src/driver/raftNode.ts',
        find: 'this.core?.voteDelayTicksLeft ?? this.voteDelayTicks',
        replace: '0',
      },
    ],
  },
  {
    id: 'q31',
    title: 'a large request has no more time than a small one',
    source: ours,
    edits: [
      {
        file: 'src/driver/transport.ts',
        find: 'return Math.ceil(bytes / this.bytesPerMs / STEP_MS) * STEP_MS;',
        replace: 'return 0;',
      },
    ],
  },
  {
    id: 'q32',
    title: 'heartbeats wait for appends',
    source: ours,
    edits: [
      {
        file: 'src/driver/peers.ts',
        find: "  heartbeat: 'heartbeats',",
        replace: "  heartbeat: 'replication',",
      },
    ],
  },
  {
    id: 'q33',
    title: 'a response from before a reset is delivered',
    source: ours,
    edits: [
      {
        file: 'src/driver/peers.ts',
        find: 'if (epoch === this.epoch) this.reports.late(response);',
        replace: 'this.reports.late(response);',
      },
    ],
  },
  {
    id: 'q35',
    title: 'a request of an older term holds back one of a newer',
    source: ours,
    edits: [
      {
        file: 'src/driver/peers.ts',
        find: '?? Infinity) < request.term',
        replace: '?? 0) > request.term',
      },
    ],
  },
  {
    id: 'q38',
    title: 'a leader does not pass on the incarnations that it has seen',
    source: ours,
    edits: [
      {
        file: rollback,
        find: 'identity === null || lives === undefined',
        replace: 'identity === null || lives !== null',
      },
    ],
  },
  {
    id: 'q39',
    title: 'an older incarnation that the leader tells of replaces a newer one',
    source: ours,
    edits: [
      {
        file: rollback,
        find: 'known?.directory !== incarnation.directory || incarnation.starts > known.starts;',
        replace: 'known !== incarnation;',
      },
    ],
  },
  {
    id: 'q41',
    title: 'a pre-vote makes a server write, before the vote',
    source: ours,
    edits: [
      { file: rollback, find: "    if (type !== 'preVote' && type !== 'preVoteResponse')\n", replace: '' },
    ],
  },
  {
    id: 'q42',
    title: 'two servers whose election slots overlap split the votes',
    source: ours,
    edits: [
      {
        file: election,
        find: 'if (granted && roles.preCandidacy?.isInElectionSlot === true && request.from < state.id) roles.stepDown();\n    else if (granted)',
        replace: 'if (granted)',
      },
    ],
  },
  {
    id: 'q43',
    title: 'two servers whose election slots overlap both withdraw',
    source: ours,
    edits: [
      {
        file: election,
        find: 'roles.preCandidacy?.isInElectionSlot === true && request.from < state.id',
        replace: 'roles.preCandidacy?.isInElectionSlot === true',
      },
    ],
  },
  {
    id: 'q44',
    title: 'a server whose election timeout has passed withdraws, too',
    source: ours,
    edits: [
      {
        file: election,
        find: 'roles.preCandidacy?.isInElectionSlot === true && request.from < state.id',
        replace: "state.role === 'preCandidate' && request.from < state.id",
      },
    ],
  },
  {
    id: 'q45',
    title: 'the bootstrap entry omits directories that were seen only in a pre-vote',
    source: ours,
    edits: [
      {
        file: 'src/raft/membership/bootstrap.ts',
        find: '    this.seen.set(from,',
        replace: '    if (hasVoted) this.seen.set(from,',
      },
    ],
  },
  {
    id: 'q46',
    title: 'a server campaigns before its incarnation is durable',
    source: ours,
    edits: [{ file: election, find: ' || !membership.isAnnounced', replace: '' }],
  },
  {
    id: 'q59',
    title: 'what another directory has acknowledged marks this directory as rolled back',
    source: ours,
    edits: [{ file: rollback, find: 'isNamed && acknowledged', replace: 'acknowledged' }],
  },
  {
    id: 'q61',
    title: 'of two lists of servers only the pair in question is compared',
    source: ours,
    edits: [
      {
        file: 'src/server/peers/peerResolver.ts',
        find: 'for (const id of shared)',
        replace: 'for (const id of [members.self])',
      },
    ],
  },
  {
    id: 'q62',
    title: 'lists of different lengths make one cluster',
    source: ours,
    edits: [
      {
        file: 'src/server/peers/peerResolver.ts',
        find: '    if (!isReconfigured && report.reached.length !== view.reached.length) return false;\n',
        replace: '',
      },
    ],
  },
  {
    id: 'q63',
    title: 'lists are compared before all peers have answered',
    source: ours,
    edits: [
      {
        file: 'src/server/peers/peerResolver.ts',
        find: 'const GRACE_MS = 300;',
        replace: 'const GRACE_MS = 0;',
      },
    ],
  },
  {
    id: 'q64',
    title: 'a server that has moved sets its peers against each other',
    source: ours,
    edits: [
      {
        file: 'src/server/peers/peerResolver.ts',
        find: 'const NAMES_MAX = 8;',
        replace: 'const NAMES_MAX = 1;',
      },
    ],
  },
  {
    id: 'q65',
    title: 'U1: a server in memory counts for an old directory',
    source: ours,
    edits: [{ file: membership, find: "directory !== '' && sender?.standing", replace: 'sender?.standing' }],
  },
  {
    id: 'q66',
    title: 'F1: a new directory follows a server in memory',
    source: ours,
    edits: [{ file: membership, find: "isInMemory ? 'peerDiskless' : null", replace: 'null' }],
  },
  {
    id: 'q67',
    title: 'an old directory that was never bound bootstraps with empty ones',
    source: ours,
    edits: [
      { file: oldDirectories, find: 'else if (log.lastIndex > 0)', replace: 'else if (log.lastIndex < 0)' },
    ],
  },
  {
    id: 'q68',
    title: 'M1: the vote of a restarted server is conclusive',
    source: ours,
    edits: [{ file: survey, find: 'log.isCaughtUp && ', replace: '' }],
  },
  {
    id: 'q69',
    title: 'M2: of two histories the more up-to-date one wins, however few servers hold it',
    source: ours,
    edits: [{ file: survey, find: 'lead === 0 ?', replace: 'lead > -Infinity ?' }],
  },
  {
    id: 'q70',
    title: 'M4: a follower keeps the entries of another leadership, and compares only terms',
    source: ours,
    edits: [{ file: history, find: 'if (shared < state.log.lastIndex)', replace: 'if (shared < 0)' }],
  },
  {
    id: 'q71',
    title: 'M5: a server drops its state for any leader of another history',
    source: ours,
    edits: [{ file: history, find: '(hasVoted || isConfirmed)', replace: '(hasVoted || true)' }],
  },
  {
    id: 'q72',
    title: 'a follower that has not answered gets a read index',
    source: ours,
    edits: [{ file: leader, find: ' && config.isForgetful === true', replace: ' && false' }],
  },
];
