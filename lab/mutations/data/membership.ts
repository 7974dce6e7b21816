import type { Mutation } from '../mutation.js';

const bootstrap = 'src/raft/membership/bootstrap.ts';
const changes = 'src/raft/membership/changes.ts';
const configuration = 'src/raft/membership/configuration.ts';
const leader = 'src/raft/leader.ts';
const membership = 'src/raft/membership/membership.ts';
const state = 'src/raft/state.ts';
const rules = 'the rules of membership changes';

/** At least one bug for each rule that `src/raft/membership/membership.ts` and `bootstrap.ts` list. */
export const membershipMutations: readonly Mutation[] = [
  {
    id: 'mb01',
    title: 'C1: any directory grants the vote that a request asks of the named one',
    source: rules,
    edits: [
      { file: membership, find: 'return addressee === this.identity?.directory;', replace: 'return true;' },
    ],
  },
  {
    id: 'mb02',
    title: 'C1: the answer of any directory counts',
    source: rules,
    edits: [
      {
        file: membership,
        find: 'return names(this.state.configuration, from, directory);',
        replace: 'return memberOf(this.state.configuration, from)?.isVoter === true;',
      },
    ],
  },
  {
    id: 'mb03',
    title: 'C1: a candidate counts every granted vote',
    source: rules,
    edits: [
      {
        file: 'src/raft/election.ts',
        find: 'response.granted && this.membership.counts(response.from, response.sender)',
        replace: 'response.granted',
      },
    ],
  },
  {
    id: 'mb04',
    title: 'C1: a leader keeps the match index when another directory answers',
    source: rules,
    edits: [
      {
        file: leader,
        find: '    if (progress.directory !== null && progress.directory !== directory) progress.startOver();\n',
        replace: '',
      },
    ],
  },
  {
    id: 'mb05',
    title: 'C1: any directory accepts a conditional commit',
    source: rules,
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
    source: rules,
    edits: [
      {
        file: membership,
        find: "if (this.cluster !== null && isRequest(message) && (sender?.directory ?? '') === '') return 'cluster';",
        replace: '',
      },
    ],
  },
  {
    id: 'mb07',
    title: 'C2: a server votes only if its own configuration names it',
    source: rules,
    edits: [
      {
        file: membership,
        find: 'return addressee === this.identity?.directory;',
        replace: 'return addressee === this.identity?.directory && this.isVoter;',
      },
    ],
  },
  {
    id: 'mb08',
    title: 'C2: a server ignores a sender that its own configuration does not list',
    source: rules,
    edits: [
      {
        file: membership,
        find: '(sender?.configuration ?? 0) > 0 && from !== this.state.id',
        replace: 'false',
      },
    ],
  },
  {
    id: 'mb09',
    title: 'C3: any directory of a voter campaigns',
    source: rules,
    edits: [
      {
        file: membership,
        find: '? names(state.configuration, state.id, identity?.directory ?? null)',
        replace: '? memberOf(state.configuration, state.id)?.isVoter === true',
      },
    ],
  },
  {
    id: 'mb10',
    title: 'C4: a configuration counts only once it is committed',
    source: rules,
    edits: [
      {
        file: state,
        find: "findLast(({ kind }) => kind === 'configuration')",
        replace:
          "findLast(({ kind, index }) => kind === 'configuration' && index <= Math.max(1, this.commitIndex))",
      },
      {
        file: state,
        find: '    this.commitIndex = Math.max(this.commitIndex, index);\n',
        replace:
          '    this.commitIndex = Math.max(this.commitIndex, index);\n    this.refreshConfiguration();\n',
      },
    ],
  },
  {
    id: 'mb11',
    title: 'C4: a truncation does not bring back the previous configuration',
    source: rules,
    edits: [
      {
        file: state,
        find: '    this.changes.truncateFrom = index;\n    this.refreshConfiguration();\n',
        replace: '    this.changes.truncateFrom = index;\n',
      },
    ],
  },
  {
    id: 'mb12',
    title: 'C4: a follower ignores the configuration of a snapshot',
    source: rules,
    edits: [{ file: 'src/raft/snapshot.ts', find: '  state.refreshConfiguration();\n', replace: '' }],
  },
  {
    id: 'mb13',
    title: 'C4: a snapshot does not store its configuration',
    source: rules,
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
    source: rules,
    edits: [{ file: 'src/raft/core.ts', find: '      roles.abandonCampaign();\n', replace: '' }],
  },
  {
    id: 'mb15',
    title: 'C5: a change does not wait for the one before',
    source: rules,
    edits: [
      { file: changes, find: 'commitIndex >= (log.membershipEntries.at(-1)?.index ?? 0) && ', replace: '' },
    ],
  },
  {
    id: 'mb16',
    title: "C5: a change does not wait for a commit in its leader's term",
    source: 'raft-dev, 2015: bug in single-server membership changes',
    edits: [{ file: changes, find: ' && commitIndex >= this.leader.termStartIndex', replace: '' }],
  },
  {
    id: 'mb17',
    title: 'C5: a change does not wait for a leadership transfer',
    source: rules,
    edits: [{ file: changes, find: 'this.mayChange && !isTransferring', replace: 'this.mayChange' }],
  },
  {
    id: 'mb18',
    title: 'C6: a directory is replaced in one step',
    source: rules,
    edits: [
      {
        file: changes,
        find: "isTaken ? { kind: 'vacate', id } :",
        replace: "isTaken && id < 0 ? { kind: 'vacate', id } :",
      },
    ],
  },
  {
    id: 'mb19',
    title: 'C6: a vacant slot does not count in the size of the cluster',
    source: rules,
    edits: [
      {
        file: configuration,
        find: 'majorityOf(votersOf(configuration).length)',
        replace:
          "majorityOf(configuration.members.filter(({ isVoter, directory }) => isVoter && (directory !== null || configuration.cluster === '')).length)",
      },
    ],
  },
  {
    id: 'mb20',
    title: 'C6: a newcomer has caught up, however long its last round took',
    source: rules,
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
    source: rules,
    edits: [{ file: changes, find: 'return alive >= quorumOf(next);', replace: 'return alive >= 1;' }],
  },
  {
    id: 'mb22',
    title: 'C7: answers from before the read round confirm a change',
    source: rules,
    edits: [{ file: changes, find: 'if (ackedRound >= round && names(', replace: 'if (names(' }],
  },
  {
    id: 'mb23',
    title: 'C7: a read round never gets too old',
    source: rules,
    edits: [
      { file: changes, find: ' || this.confirmation.ticks >= state.config.electionMaxTicks', replace: '' },
    ],
  },
  {
    id: 'mb24',
    title: 'C8: a leader removes itself',
    source: rules,
    edits: [{ file: changes, find: "change.id === this.state.id ? 'isLeader' : null", replace: 'null' }],
  },
  {
    id: 'mb25',
    title: 'C8: learners are sent uncommitted entries',
    source: rules,
    edits: [
      {
        file: leader,
        find: 'isUnnamed ? this.state.commitIndex : this.pacing.sendableIndex',
        replace: 'this.pacing.sendableIndex',
      },
    ],
  },
  {
    id: 'mb26',
    title: 'C8: a removed server is still sent entries',
    source: rules,
    edits: [
      {
        file: leader,
        find: '    for (const peer of followers.keys()) if (!peers.includes(peer)) followers.delete(peer);\n',
        replace: '',
      },
    ],
  },
  {
    id: 'mb27',
    title: 'C9: a directory that loses its slot is not retired',
    source: rules,
    edits: [{ file: configuration, find: '[...before.retired, ...lost]', replace: '[...before.retired]' }],
  },
  {
    id: 'mb28',
    title: 'C9: a process stops for a configuration that is not committed',
    source: rules,
    edits: [
      {
        file: membership,
        find: 'if (!this.retired.includes(directory)) return false;',
        replace: 'if (!this.state.configuration.retired.includes(directory)) return false;',
      },
    ],
  },
  {
    id: 'mb29',
    title: 'C9: a retired directory is not told',
    source: rules,
    edits: [{ file: membership, find: '    this.retiredSenders.set(peer, directory);\n', replace: '' }],
  },
  {
    id: 'mb30',
    title: 'F1: the first configuration names a directory with --join',
    source: rules,
    edits: [
      {
        file: bootstrap,
        find: "if (sender?.standing !== 'founder') return;",
        replace: 'if (sender === undefined) return;',
      },
    ],
  },
  {
    id: 'mb31',
    title: 'F2: an uncommitted first configuration does not decide who counts',
    source: rules,
    edits: [
      {
        file: membership,
        find: 'if (this.isConfigured) return names(',
        replace: 'if (this.isConfigured && !this.isBootstrapping) return names(',
      },
      {
        file: leader,
        find: 'progress.isUnnamed = named === null;',
        replace: 'progress.isUnnamed = named === null && !membership.isBootstrapping;',
      },
    ],
  },
  {
    id: 'mb32',
    title: 'F2: a second process displaces the directory whose vote was counted',
    source: rules,
    edits: [
      {
        file: bootstrap,
        find: '    if (this.seen.get(from)?.votedIn === this.state.term) return;\n',
        replace: '',
      },
    ],
  },
  {
    id: 'mb33',
    title: 'F3: a bound directory accepts another cluster',
    source: rules,
    edits: [
      {
        file: membership,
        find: "return sender.cluster === this.cluster ? null : 'cluster';",
        replace: 'return null;',
      },
    ],
  },
  {
    id: 'mb34',
    title: 'F4: a directory keeps the log of another cluster when it is bound',
    source: rules,
    edits: [
      {
        file: membership,
        find: '      this.dropForeignLog(cluster);\n      this.bindTo',
        replace: '      this.bindTo',
      },
    ],
  },
  {
    id: 'mb35',
    title: 'F4: a directory keeps the log of another cluster when it follows a leader',
    source: rules,
    edits: [
      {
        file: membership,
        find: '    if (this.identity?.cluster === null && cluster !== null) this.dropForeignLog(cluster);\n',
        replace: '',
      },
    ],
  },
  {
    id: 'mb36',
    title: 'F5: unbound directories commit more than the first entry',
    source: rules,
    edits: [
      {
        file: leader,
        find: 'if (!this.isBootstrapping) return index;',
        replace: 'if (!this.isBootstrapping || follower === undefined) return index;',
      },
    ],
  },
  {
    id: 'mb37',
    title: 'F5: a leader that becomes bound keeps its match indexes',
    source: rules,
    edits: [
      {
        file: leader,
        find: '    for (const progress of this.followers.values()) progress.startOver();\n',
        replace: '',
      },
    ],
  },
  {
    id: 'mb38',
    title: 'F5: late answers of unbound directories count',
    source: rules,
    edits: [
      {
        file: membership,
        find: "if (!isBound(sender)) return 'unbound';",
        replace: "if (!isBound(sender)) return sender.cluster === this.cluster ? null : 'unbound';",
      },
    ],
  },
  {
    id: 'mb39',
    title: 'F5: a leader counts itself before its binding is durable',
    source: rules,
    edits: [
      { file: leader, find: '!this.isBootstrapping && this.membership.mayRestartUnbound', replace: 'false' },
    ],
  },
  {
    id: 'mb40',
    title: 'U1: a directory counts although it calls itself a learner',
    source: rules,
    edits: [{ file: membership, find: " && sender?.standing !== 'learner'", replace: '' }],
  },
  {
    id: 'mb41',
    title: 'U2: the first configuration does not wait for a server that is down',
    source: rules,
    edits: [{ file: changes, find: ' && peers.every((peer) => peer.directory !== null)', replace: '' }],
  },
  {
    id: 'mb42',
    title: 'U2: the first configuration names a directory that does not count yet',
    source: rules,
    edits: [
      {
        file: changes,
        find: 'progress?.isVoter === true ? progress.directory',
        replace: 'progress !== undefined ? progress.directory',
      },
    ],
  },
  {
    id: 'mb44',
    title: 'a late retry undoes a newer change',
    source: rules,
    edits: [
      {
        file: changes,
        find: 'request.index !== this.state.configuration.index && ',
        replace: 'request.index < 0 && ',
      },
    ],
  },
  {
    id: 'mb45',
    title: 'a removal does not raise the epoch of the blocks',
    source: rules,
    edits: [
      {
        file: 'src/server/stateMachine/serviceState.ts',
        find: ".change?.kind === 'remove'",
        replace: ".change?.kind === 'vacate'",
      },
    ],
  },
];
