import type { Mutation } from '../mutation.js';

/** Bugs in the rules of membership (`mb`), in the identity of directories, and in moves. */
export const membership: readonly Mutation[] = [
  {
    id: 'c04',
    title: 'a learner commits as though it were a voter',
    source: 'ours',
    killer: { file: 'test/paper/identity.test.ts' },
    edits: [
      {
        file: 'src/raft/follower.ts',
        find: '    if (!this.membership.isAddressee(request)) return false;\n',
        replace: '',
      },
    ],
  },
  {
    id: 'mb01',
    title: 'C1: any directory grants the vote that a request asks of the named one',
    source: 'the rules of membership changes',
    killer: { file: 'test/paper/dissertation4_membership.test.ts' },
    edits: [
      {
        file: 'src/raft/membership/membership.ts',
        find: 'return addressee === this.identity?.directory;',
        replace: 'return true;',
      },
    ],
  },
  {
    id: 'mb02',
    title: 'C1: the answer of any directory counts',
    source: 'the rules of membership changes',
    killer: { file: 'test/paper/dissertation4_membership.test.ts' },
    edits: [
      {
        file: 'src/raft/membership/membership.ts',
        find: 'return names(this.state.configuration, from, directory);',
        replace: 'return memberOf(this.state.configuration, from)?.isVoter === true;',
      },
    ],
  },
  {
    id: 'mb04',
    title: 'C1: a leader keeps the match index when another directory answers',
    source: 'the rules of membership changes',
    killer: { file: 'test/paper/dissertation4_membership.test.ts' },
    edits: [
      {
        file: 'src/raft/leader.ts',
        find: '    if (progress.directory !== null && progress.directory !== directory) progress.startOver();\n',
        replace: '',
      },
    ],
  },
  {
    id: 'mb05',
    title: 'C1: any directory accepts a conditional commit',
    source: 'the rules of membership changes',
    killer: { file: 'test/paper/dissertation4_membership.test.ts' },
    edits: [
      {
        file: 'src/raft/follower.ts',
        find: 'if (!this.membership.isAddressee(request)) return false;',
        replace:
          'if (request.addressee === undefined && !this.membership.isAddressee(request)) return false;',
      },
    ],
  },
  {
    id: 'mb06',
    title: 'C1: a server in memory leads a cluster with a configuration',
    source: 'the rules of membership changes',
    killer: { file: 'test/paper/dissertation4_membership.test.ts' },
    edits: [
      {
        file: 'src/raft/membership/membership.ts',
        find: "if (this.cluster !== null && isRequest(message) && (sender?.directory ?? '') === '') return 'cluster';",
        replace: '',
      },
    ],
  },
  {
    id: 'mb07',
    title: 'C2: a server votes only if its own configuration names it',
    source: 'the rules of membership changes',
    killer: { file: 'test/paper/dissertation4_membership.test.ts' },
    edits: [
      {
        file: 'src/raft/membership/membership.ts',
        find: 'return addressee === this.identity?.directory;',
        replace: 'return addressee === this.identity?.directory && this.isVoter;',
      },
    ],
  },
  {
    id: 'mb08',
    title: 'C2: a server ignores a sender that its own configuration does not list',
    source: 'the rules of membership changes',
    killer: { file: 'test/paper/dissertation4_membership.test.ts' },
    edits: [
      {
        file: 'src/raft/membership/membership.ts',
        find: '(sender?.configuration ?? 0) > 0 && from !== this.state.id',
        replace: 'false',
      },
    ],
  },
  {
    id: 'mb09',
    title: 'C3: any directory of a voter campaigns',
    source: 'the rules of membership changes',
    killer: { file: 'test/paper/dissertation4_membership.test.ts' },
    edits: [
      {
        file: 'src/raft/membership/membership.ts',
        find: '? names(state.configuration, state.id, identity?.directory ?? null)',
        replace: '? memberOf(state.configuration, state.id)?.isVoter === true',
      },
    ],
  },
  {
    id: 'mb10',
    title: 'C4: a configuration counts only once it is committed',
    source: 'the rules of membership changes',
    killer: { file: 'test/paper/dissertation4_membership.test.ts' },
    edits: [
      {
        file: 'src/raft/state.ts',
        find: "findLast(({ kind }) => kind === 'configuration')",
        replace:
          "findLast(({ kind, index }) => kind === 'configuration' && index <= Math.max(1, this.commitIndex))",
      },
      {
        file: 'src/raft/state.ts',
        find: '    this.commitIndex = Math.max(this.commitIndex, index);\n',
        replace:
          '    this.commitIndex = Math.max(this.commitIndex, index);\n    this.refreshConfiguration();\n',
      },
    ],
  },
  {
    id: 'mb11',
    title: 'C4: a truncation does not bring back the previous configuration',
    source: 'the rules of membership changes',
    killer: { file: 'test/paper/dissertation4_membership.test.ts' },
    edits: [
      {
        file: 'src/raft/state.ts',
        find: '    this.changes.truncateFrom = index;\n    this.refreshConfiguration();\n',
        replace: '    this.changes.truncateFrom = index;\n',
      },
    ],
  },
  {
    id: 'mb12',
    title: 'C4: a follower ignores the configuration of a snapshot',
    source: 'the rules of membership changes',
    killer: { file: 'test/paper/dissertation4_membership.test.ts' },
    edits: [{ file: 'src/raft/snapshot.ts', find: '  state.refreshConfiguration();\n', replace: '' }],
  },
  {
    id: 'mb13',
    title: 'C4: a snapshot does not store its configuration',
    source: 'the rules of membership changes',
    killer: { file: 'test/driver/snapshotTaker.test.ts' },
    edits: [
      {
        file: 'src/driver/snapshots.ts',
        find: "    if (entry.kind === 'configuration') this.configuration = entry;\n",
        replace: '',
      },
    ],
  },
  {
    id: 'mb14',
    title: 'C4: votes are counted under a configuration for which they were not requested',
    source: 'the rules of membership changes',
    killer: { file: 'test/paper/dissertation4_membership.test.ts' },
    edits: [{ file: 'src/raft/core.ts', find: '      roles.abandonCampaign();\n', replace: '' }],
  },
  {
    id: 'mb15',
    title: 'C5: a change does not wait for the one before',
    source: 'the rules of membership changes',
    killer: { file: 'test/paper/dissertation4_membership.test.ts' },
    edits: [
      {
        file: 'src/raft/membership/changes.ts',
        find: 'commitIndex >= (log.membershipEntries.at(-1)?.index ?? 0) && ',
        replace: '',
      },
    ],
  },
  {
    id: 'mb16',
    title: "C5: a change does not wait for a commit in its leader's term",
    source: 'raft-dev, 2015: bug in single-server membership changes',
    killer: { file: 'test/paper/dissertation4_membership.test.ts' },
    edits: [
      {
        file: 'src/raft/membership/changes.ts',
        find: ' && commitIndex >= this.leader.termStartIndex',
        replace: '',
      },
    ],
  },
  {
    id: 'mb17',
    title: 'C5: a change does not wait for a leadership transfer',
    source: 'the rules of membership changes',
    killer: { file: 'test/paper/dissertation4_membership.test.ts' },
    edits: [
      {
        file: 'src/raft/membership/changes.ts',
        find: 'this.mayChange && !isTransferring',
        replace: 'this.mayChange',
      },
    ],
  },
  {
    id: 'mb18',
    title: 'C6: a directory is replaced in one step',
    source: 'the rules of membership changes',
    killer: { file: 'test/paper/dissertation4_membership.test.ts' },
    edits: [
      {
        file: 'src/raft/membership/changes.ts',
        find: "isTaken ? { kind: 'vacate', id } :",
        replace: "isTaken && id < 0 ? { kind: 'vacate', id } :",
      },
    ],
  },
  {
    id: 'mb19',
    title: 'C6: a vacant slot does not count in the size of the cluster',
    source: 'the rules of membership changes',
    killer: { file: 'test/paper/dissertation4_membership.test.ts' },
    edits: [
      {
        file: 'src/raft/membership/configuration.ts',
        find: 'majorityOf(votersOf(configuration).length)',
        replace:
          "majorityOf(configuration.members.filter(({ isVoter, directory }) => isVoter && (directory !== null || configuration.cluster === '')).length)",
      },
    ],
  },
  {
    id: 'mb20',
    title: 'C6: a newcomer has caught up, however long its last round took',
    source: 'the rules of membership changes',
    killer: { file: 'test/paper/dissertation4_membership.test.ts' },
    edits: [
      {
        file: 'src/raft/progress.ts',
        find: 'this.isCaughtUp = round.ticksLeft > 0;',
        replace: 'this.isCaughtUp = true;',
      },
    ],
  },
  {
    id: 'mb21',
    title: 'C7: a change needs no live majority of the new configuration',
    source: 'the rules of membership changes',
    killer: { file: 'test/paper/dissertation4_membership.test.ts' },
    edits: [
      {
        file: 'src/raft/membership/changes.ts',
        find: 'return alive >= quorumOf(next);',
        replace: 'return alive >= 1;',
      },
    ],
  },
  {
    id: 'mb23',
    title: 'C7: a read round never gets too old',
    source: 'the rules of membership changes',
    killer: { file: 'test/paper/dissertation4_membership.test.ts' },
    edits: [
      {
        file: 'src/raft/membership/changes.ts',
        find: ' || this.confirmation.ticks >= state.config.electionMaxTicks',
        replace: '',
      },
    ],
  },
  {
    id: 'mb24',
    title: 'C8: a leader removes itself',
    source: 'the rules of membership changes',
    killer: { file: 'test/paper/dissertation4_membership.test.ts' },
    edits: [
      {
        file: 'src/raft/membership/changes.ts',
        find: "change.id === this.state.id ? 'isLeader' : null",
        replace: 'null',
      },
    ],
  },
  {
    id: 'mb25',
    title: 'C8: learners are sent uncommitted entries',
    source: 'the rules of membership changes',
    killer: { file: 'test/paper/dissertation4_membership.test.ts' },
    edits: [
      {
        file: 'src/raft/leader.ts',
        find: 'isUnnamed ? this.state.commitIndex : this.pacing.sendableIndex',
        replace: 'this.pacing.sendableIndex',
      },
    ],
  },
  {
    id: 'mb26',
    title: 'C8: a removed server is still sent entries',
    source: 'the rules of membership changes',
    killer: { file: 'test/paper/dissertation4_membership.test.ts' },
    edits: [
      {
        file: 'src/raft/leader.ts',
        find: '    for (const peer of followers.keys()) if (!peers.includes(peer)) followers.delete(peer);\n',
        replace: '',
      },
    ],
  },
  {
    id: 'mb27',
    title: 'C9: a directory that loses its slot is not retired',
    source: 'the rules of membership changes',
    killer: { file: 'test/paper/dissertation4_membership.test.ts' },
    edits: [
      {
        file: 'src/raft/membership/configuration.ts',
        find: '[...before.retired, ...lost]',
        replace: '[...before.retired]',
      },
    ],
  },
  {
    id: 'mb28',
    title: 'C9: a process stops for a configuration that is not committed',
    source: 'the rules of membership changes',
    killer: {
      file: 'test/paper/dissertation4_membership.test.ts',
      grep: 'a process does not stop for a change that is not committed',
    },
    edits: [
      {
        file: 'src/raft/membership/membership.ts',
        find: 'if (!this.retired.includes(directory)) return false;',
        replace: 'if (!this.state.configuration.retired.includes(directory)) return false;',
      },
    ],
  },
  {
    id: 'mb30',
    title: 'F1: the first configuration names a directory with --join',
    source: 'the rules of membership changes',
    killer: { file: 'test/paper/bootstrap.test.ts' },
    edits: [
      {
        file: 'src/raft/membership/bootstrap.ts',
        find: "if (sender?.standing !== 'founder') return;",
        replace: 'if (sender === undefined) return;',
      },
    ],
  },
  {
    id: 'mb31',
    title: 'F2: an uncommitted first configuration does not decide who counts',
    source: 'the rules of membership changes',
    killer: { file: 'test/paper/bootstrap.test.ts' },
    edits: [
      {
        file: 'src/raft/membership/membership.ts',
        find: 'if (this.isConfigured) return names(',
        replace: 'if (this.isConfigured && !this.isBootstrapping) return names(',
      },
      {
        file: 'src/raft/leader.ts',
        find: 'progress.isUnnamed = named === null;',
        replace: 'progress.isUnnamed = named === null && !membership.isBootstrapping;',
      },
    ],
  },
  {
    id: 'mb32',
    title: 'F2: a second process displaces the directory whose vote was counted',
    source: 'the rules of membership changes',
    killer: { file: 'test/paper/bootstrap.test.ts' },
    edits: [
      {
        file: 'src/raft/membership/bootstrap.ts',
        find: '    if (this.seen.get(from)?.votedIn === this.state.term) return;\n',
        replace: '',
      },
    ],
  },
  {
    id: 'mb33',
    title: 'F3: a bound directory accepts another cluster',
    source: 'the rules of membership changes',
    killer: { file: 'test/paper/bootstrap.test.ts' },
    edits: [
      {
        file: 'src/raft/membership/membership.ts',
        find: "return sender.cluster === this.cluster ? null : 'cluster';",
        replace: 'return null;',
      },
    ],
  },
  {
    id: 'mb34',
    title: 'F4: a directory keeps the log of another cluster when it is bound',
    source: 'the rules of membership changes',
    killer: { file: 'test/paper/bootstrap.test.ts' },
    edits: [
      {
        file: 'src/raft/membership/membership.ts',
        find: '      this.dropForeignLog(cluster);\n      this.bindTo',
        replace: '      this.bindTo',
      },
    ],
  },
  {
    id: 'mb35',
    title: 'F4: a directory keeps the log of another cluster when it follows a leader',
    source: 'the rules of membership changes',
    killer: { file: 'test/paper/bootstrap.test.ts' },
    edits: [
      {
        file: 'src/raft/membership/membership.ts',
        find: '    if (this.identity?.cluster === null && cluster !== null) this.dropForeignLog(cluster);\n',
        replace: '',
      },
    ],
  },
  {
    id: 'mb36',
    title: 'F5: unbound directories commit more than the first entry',
    source: 'the rules of membership changes',
    killer: { file: 'test/paper/bootstrap.test.ts' },
    edits: [
      {
        file: 'src/raft/leader.ts',
        find: 'if (!this.isBootstrapping) return index;',
        replace: 'if (!this.isBootstrapping || follower === undefined) return index;',
      },
    ],
  },
  {
    id: 'mb39',
    title: 'F5: a leader counts itself before its binding is durable',
    source: 'the rules of membership changes',
    killer: { file: 'test/paper/bootstrap.test.ts' },
    edits: [
      {
        file: 'src/raft/leader.ts',
        find: '!this.isBootstrapping && this.membership.mayRestartUnbound',
        replace: 'false',
      },
    ],
  },
  {
    id: 'mb40',
    title: 'U1: a directory counts although it calls itself a learner',
    source: 'the rules of membership changes',
    killer: { file: 'test/paper/oldDirectories.test.ts' },
    edits: [
      { file: 'src/raft/membership/membership.ts', find: " && sender?.standing !== 'learner'", replace: '' },
    ],
  },
  {
    id: 'mb41',
    title: 'U2: the first configuration does not wait for a server that is down',
    source: 'the rules of membership changes',
    killer: { file: 'test/paper/oldDirectories.test.ts' },
    edits: [
      {
        file: 'src/raft/membership/changes.ts',
        find: ' && peers.every((peer) => peer.directory !== null)',
        replace: '',
      },
    ],
  },
  {
    id: 'mb42',
    title: 'U2: the first configuration names a directory that does not count yet',
    source: 'the rules of membership changes',
    killer: { file: 'test/paper/oldDirectories.test.ts' },
    edits: [
      {
        file: 'src/raft/membership/changes.ts',
        find: 'progress?.isVoter === true ? progress.directory',
        replace: 'progress !== undefined ? progress.directory',
      },
    ],
  },
  {
    id: 'mb44',
    title: 'a late retry undoes a newer change',
    source: 'the rules of membership changes',
    killer: {
      file: 'test/paper/dissertation4_membership.test.ts',
      grep: 'a late retry does not undo a newer change',
    },
    edits: [
      {
        file: 'src/raft/membership/changes.ts',
        find: 'request.index !== this.state.configuration.index && ',
        replace: 'request.index < 0 && ',
      },
    ],
  },
  {
    id: 'mb45',
    title: 'a removal does not raise the epoch of the blocks',
    source: 'the rules of membership changes',
    killer: { file: 'test/server/stateMachine/collectionEpoch.test.ts' },
    edits: [
      {
        file: 'src/server/stateMachine/serviceState.ts',
        find: ".change?.kind === 'remove'",
        replace: ".change?.kind === 'vacate'",
      },
    ],
  },
  {
    id: 'mv04',
    title: 'the list after a move is not stored',
    source: 'ours',
    killer: { file: 'test/server/storage/movedServers.test.ts' },
    edits: [
      {
        file: 'src/server/storage/directory.ts',
        find: '  return hasChanged;\n',
        replace: '  return false;\n',
      },
    ],
  },
  {
    id: 'mv05',
    title: 'a joining server votes before it belongs',
    source: 'ours',
    killer: { file: 'test/raft/join.test.ts' },
    edits: [{ file: 'src/raft/membership/membership.ts', find: ' && !this.isWaiting;', replace: ';' }],
  },
  {
    id: 'mv06',
    title: 'a joining server campaigns',
    source: 'ours',
    killer: { file: 'test/raft/join.test.ts' },
    edits: [
      { file: 'src/raft/election.ts', find: '    if (this.membership.isWaiting) return;\n', replace: '' },
    ],
  },
  {
    id: 'mv08',
    title: 'servers of one cluster refuse each other during a move',
    source: 'ours',
    killer: { file: 'test/raft/moves.test.ts' },
    edits: [
      {
        file: 'src/raft/membership/membership.ts',
        find: ' && !haveSameClusterId(localClaim, sender)',
        replace: '',
      },
    ],
  },
  {
    id: 'mv09',
    title: 'a copy of a cluster under a name mixes with the original',
    source: 'ours',
    killer: { file: 'test/raft/moves.test.ts' },
    edits: [
      {
        file: 'src/raft/membership/clusterCheck.ts',
        find: 'local.nameHash !== other.nameHash',
        replace: 'false',
      },
    ],
  },
  {
    id: 'mv10',
    title: 'two migrated clusters mix',
    source: 'ours',
    killer: { file: 'test/raft/moves.test.ts' },
    edits: [
      {
        file: 'src/raft/membership/clusterCheck.ts',
        find: ' && !local.cluster.startsWith(MIGRATED)',
        replace: '',
      },
    ],
  },
  {
    id: 'mv11',
    title: 'two clusters mix whatever their ids',
    source: 'ours',
    killer: { file: 'test/raft/moves.test.ts' },
    edits: [
      {
        file: 'src/raft/membership/clusterCheck.ts',
        find: ' && local.cluster === other.cluster',
        replace: '',
      },
    ],
  },
  {
    id: 'mv13',
    title: 'messages wait for peer resolution during a move',
    source: 'ours',
    killer: { file: 'test/server/peers/peerResolver.test.ts' },
    edits: [
      {
        file: 'src/server/peers/peerResolver.ts',
        find: 'isNew && !this.isKnownById(sender)',
        replace: 'isNew',
      },
    ],
  },
  {
    id: 'q14',
    title: 'a learner votes',
    source: 'ours',
    killer: { file: 'test/paper/identity.test.ts' },
    edits: [
      {
        file: 'src/raft/election.ts',
        find: "    if (!this.membership.isAddressee(request)) return 'learner';\n    if (state.votedFor",
        replace: '    if (state.votedFor',
      },
    ],
  },
  {
    id: 'q16',
    title: 'a learner campaigns',
    source: 'ours',
    killer: { file: 'test/raft/learner.test.ts' },
    edits: [
      {
        file: 'src/raft/election.ts',
        find: 'return this.membership.isVoter && !this.mayHaveForgottenVote',
        replace: 'return !this.mayHaveForgottenVote',
      },
    ],
  },
  {
    id: 'q17',
    title: 'a learner counts for commits',
    source: 'ours',
    killer: { file: 'test/paper/identity.test.ts' },
    edits: [
      {
        file: 'src/raft/leader.ts',
        find: 'matched.push(progress.isVoter ? matchIndex : 0);',
        replace: 'matched.push(progress.isVoter || matchIndex > 0 ? matchIndex : 0);',
      },
    ],
  },
  {
    id: 'q20',
    title: 'what an earlier directory acknowledged still counts',
    source: 'ours',
    killer: { file: 'test/paper/identity.test.ts' },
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
    source: 'ours',
    killer: { file: 'test/paper/dissertation4_membership.test.ts' },
    edits: [{ file: 'src/raft/state.ts', find: '      identity,\n', replace: '      identity: null,\n' }],
  },
  {
    id: 'q22',
    title: 'the cluster is compared after the term',
    source: 'ours',
    killer: { file: 'test/paper/identity.test.ts' },
    edits: [
      {
        file: 'src/raft/core.ts',
        find: '    if (this.handlesRefusedHistory(message))',
        replace:
          '    if (message.term > state.term && message.term <= state.term + TERM_JUMP_MAX && !isProspective(message)) this.roles.becomeFollower(message.term, null);\n    if (this.handlesRefusedHistory(message))',
      },
    ],
  },
  {
    id: 'q23',
    title: 'lists of servers are not compared',
    source: 'ours',
    killer: { file: 'test/paper/identity.test.ts' },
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
    source: 'ours',
    killer: { file: 'test/paper/identity.test.ts' },
    edits: [
      {
        file: 'src/raft/membership/rollback.ts',
        find: 'acknowledged > this.state.log.lastIndex',
        replace: 'acknowledged > this.state.log.lastIndex + 1e9',
      },
    ],
  },
  {
    id: 'q26',
    title: 'a rolled-back directory keeps its vote: incarnations',
    source: 'ours',
    killer: { file: 'test/paper/identity.test.ts' },
    edits: [
      {
        file: 'src/raft/membership/rollback.ts',
        find: 'met.starts === starts && met.run !== run',
        replace: 'met.starts > starts && met.run !== run',
      },
    ],
  },
  {
    id: 'q27',
    title: 'a leader without what is committed here is followed',
    source: 'ours',
    killer: { file: 'test/paper/identity.test.ts' },
    edits: [
      {
        file: 'src/raft/membership/membership.ts',
        find: '      return localTerm !== undefined && localTerm !== term;\n',
        replace: '      return localTerm !== undefined && localTerm !== term && index < 0;\n',
      },
    ],
  },
  {
    id: 'q28',
    title: 'a learner is taken back before it has caught up',
    source: 'ours',
    killer: { file: 'test/paper/dissertation4_membership.test.ts' },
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
    source: 'ours',
    killer: { file: 'test/paper/identity.test.ts' },
    edits: [
      {
        file: 'src/raft/membership/membership.ts',
        find: '= this.stored.durable ?? {};',
        replace: '= identity ?? {};',
      },
    ],
  },
  {
    id: 'q38',
    title: 'a leader does not pass on the incarnations that it has seen',
    source: 'ours',
    killer: { file: 'test/paper/identity.test.ts' },
    edits: [
      {
        file: 'src/raft/membership/rollback.ts',
        find: 'identity === null || lives === undefined',
        replace: 'identity === null || lives !== null',
      },
    ],
  },
  {
    id: 'q59',
    title: 'what another directory has acknowledged marks this directory as rolled back',
    source: 'ours',
    killer: { file: 'test/paper/dissertation4_membership.test.ts' },
    edits: [
      { file: 'src/raft/membership/rollback.ts', find: 'isNamed && acknowledged', replace: 'acknowledged' },
    ],
  },
  {
    id: 'q61',
    title: 'of two lists of servers only the pair in question is compared',
    source: 'ours',
    killer: { file: 'test/server/peers/peerResolver.test.ts' },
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
    source: 'ours',
    killer: { file: 'test/server/peers/peerResolver.test.ts' },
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
    source: 'ours',
    killer: { file: 'test/server/peers/peerResolver.test.ts' },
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
    source: 'ours',
    killer: { file: 'test/server/peers/peerResolver.test.ts' },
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
    source: 'ours',
    killer: { file: 'test/paper/diskless.test.ts' },
    edits: [
      {
        file: 'src/raft/membership/membership.ts',
        find: "directory !== '' && sender?.standing",
        replace: 'sender?.standing',
      },
    ],
  },
  {
    id: 'q66',
    title: 'F1: a new directory follows a server in memory',
    source: 'ours',
    killer: { file: 'test/paper/diskless.test.ts' },
    edits: [
      {
        file: 'src/raft/membership/membership.ts',
        find: "isInMemory ? 'peerDiskless' : null",
        replace: 'null',
      },
    ],
  },
  {
    id: 'q67',
    title: 'an old directory that was never bound bootstraps with empty ones',
    source: 'ours',
    killer: { file: 'test/paper/oldDirectories.test.ts' },
    edits: [
      {
        file: 'src/raft/membership/oldDirectories.ts',
        find: 'else if (log.lastIndex > 0)',
        replace: 'else if (log.lastIndex < 0)',
      },
    ],
  },
];
