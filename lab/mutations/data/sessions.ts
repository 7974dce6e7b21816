import { type Mutation, mutation } from '../mutation.js';

const sessions = 'src/server/stateMachine/sessions.ts';
const recentlyUsed = 'src/server/stateMachine/sessions.ts';
const state = 'src/server/stateMachine/serviceState.ts';
const commands = 'src/protocol/command.ts';
const router = 'src/driver/leaderRouter.ts';
const clientSessions = 'src/protocol/clientSessions.ts';
const clusterCaller = 'src/client/cluster/caller.ts';
const node = 'src/driver/raftNode.ts';
const retries = 'ra#145, curvine#676';
const ours = 'ours';

/** Retries that take effect once, and calls on any server. */
export const sessionMutations: readonly Mutation[] = [
  {
    id: 't40b',
    title: 'a retry is applied again',
    source: retries,
    edits: [{ file: sessions, find: 'isRetry ? known.result : run()', replace: 'run()' }],
  },
  {
    id: 't40c',
    title: 'the version check makes a refusal of a retried update',
    source: retries,
    edits: [
      {
        file: state,
        find: 'if (command.request === undefined) return',
        replace: "if (command.request === undefined || command.type === 'updateFile') return",
      },
    ],
  },
  {
    id: 's89',
    title: 'a retry is not told what became of the request',
    source: ours,
    edits: [{ file: sessions, find: 'isRetry ? known.result : run()', replace: "isRetry ? 'none' : run()" }],
  },
  {
    id: 's90',
    title: 'snapshots leave the sessions out',
    source: ours,
    edits: [
      {
        file: state,
        find: '      this.sessions.records(),\n',
        replace: '',
      },
    ],
  },
  {
    id: 's91',
    title: 'sessions of a snapshot come in the order of its records',
    source: ours,
    edits: [
      {
        file: sessions,
        find: '[...remembered].sort(([, a], [, b]) => a.usedAt - b.usedAt)',
        replace: '[...remembered]',
      },
    ],
  },
  {
    id: 's92',
    title: 'the names of requests that were forgotten stay in memory',
    source: 'ours: found in review',
    edits: [{ file: recentlyUsed, find: '    this.places.delete(place.key);\n', replace: '' }],
  },
  {
    id: 's93',
    title: 'the newest session is forgotten instead of the oldest',
    source: ours,
    edits: [
      { file: recentlyUsed, find: 'this.forget(this.end.newer)', replace: 'this.forget(this.end.older)' },
    ],
  },
  {
    id: 's94',
    title: 'the session that was opened first is forgotten, however lively it is',
    source: ours,
    edits: [
      {
        file: recentlyUsed,
        find: '    else place.leave();\n    place.enterBefore(this.end);\n',
        replace: '    if (known === undefined) place.enterBefore(this.end);\n',
      },
    ],
  },
  {
    id: 's95',
    title: 'an old request is applied after its successor',
    source: ours,
    edits: [
      {
        file: sessions,
        find: "    if (known !== undefined && sequence < known.sequence) return 'stale';\n",
        replace: '',
      },
    ],
  },
  {
    id: 's96',
    title: 'a request of a session that is not open is done',
    source: ours,
    edits: [
      {
        file: sessions,
        find: "    if (known === undefined && !isSingle && !this.mayOpen(request, index)) return 'sessionExpired';\n",
        replace: '',
      },
    ],
  },
  {
    id: 's97',
    title: 'another command with the same request id is taken for a retry',
    source: ours,
    edits: [
      {
        file: sessions,
        find: "    if (isRetry && known.print !== print) return 'reused';\n",
        replace: '',
      },
    ],
  },
  {
    id: 's98',
    title: 'a follower answers reads from what it has',
    source: ours,
    edits: [
      {
        file: router,
        find: "target === 'here' ? this.node.read() : this.readThrough(target);",
        replace:
          "target === 'here' ? this.node.read() : { promise: Promise.resolve(), cancel: () => undefined };",
      },
    ],
  },
  {
    id: 's99',
    title: "a follower does not wait until it has applied the leader's read index",
    source: ours,
    edits: [
      {
        file: router,
        find: 'this.node.whenApplied(confirmed)',
        replace: 'this.node.whenApplied(confirmed * 0)',
      },
    ],
  },
  {
    id: 's100',
    title: 'the leader gives its commit index for a read, and asks nobody',
    source: ours,
    edits: [
      {
        file: 'src/server/api/xmlrpc/peerMethods.ts',
        find: 'log.readAsLeader(caller, from, confirmationOf(caller)).then(() => node.lastApplied)',
        replace: 'Promise.resolve(caller === undefined ? 0 : node.status.core.commitIndex)',
      },
    ],
  },
  {
    id: 's101',
    title: 'who waits for an index to be applied is answered at once',
    source: ours,
    edits: [
      {
        file: node,
        find: 'this.pending.confirmRead(call.request, index);',
        replace: 'this.pending.confirmRead(call.request, 0);',
      },
    ],
  },
  {
    id: 's102',
    title: 'a forwarded write without a response is reported as not done',
    source: ours,
    edits: [
      {
        file: router,
        find: "new WriteInDoubtError('timedOut', late + last,",
        replace: "new WriteInDoubtError('noLeader', late + last,",
      },
    ],
  },
  {
    id: 's103',
    title: 'the last refusal of a write hides that an attempt before it may have been done',
    source: ours,
    edits: [
      {
        file: router,
        find: 'if (!mayBeDone) return error;',
        replace: "if (!mayBeDone || error.outcome === 'notDone') return error;",
      },
    ],
  },
  {
    id: 's104',
    title: 'a result does not tell that an attempt before may have been done',
    source: ours,
    edits: [{ file: router, find: 'repeated: this.mayBeDone }', replace: 'repeated: false }' }],
  },
  {
    id: 's105',
    title: 'a write that was given to a leader which was replaced counts as not done',
    source: ours,
    edits: [
      {
        file: router,
        find: '      this.attempt.cancel();\n      this.mayBeDone = true;\n',
        replace: '      this.attempt.cancel();\n',
      },
    ],
  },
  {
    id: 's106',
    title: 'each attempt at a write is a request of its own',
    source: retries,
    edits: [
      {
        file: router,
        find: 'this.calls.propose(target, command, waitMsMax, urgency),',
        replace:
          'this.calls.propose(target, command.replace(/,"request":[{][^}]*[}]/, ""), waitMsMax, urgency),',
      },
    ],
  },
  {
    id: 's107',
    title: 'a number is given to the next request although its own may still be done',
    source: ours,
    edits: [
      {
        file: clientSessions,
        find: "if (how === 'used') session.lastSequence = sequence;",
        replace: "if (how !== 'used') session.lastSequence = sequence - 1;",
      },
    ],
  },
  {
    id: 's112',
    title: 'a server remembers one session less than it may',
    source: ours,
    edits: [
      {
        file: recentlyUsed,
        find: 'if (this.entries.size > this.max) this.forget',
        replace: 'if (this.entries.size >= this.max) this.forget',
      },
    ],
  },
  {
    id: 's115',
    title: 'a write goes on waiting for a leader that was replaced',
    source: ours,
    edits: [
      {
        file: router,
        find: "if (this.attempt?.target === 'here') return;",
        replace: 'if (this.attempt !== undefined) return;',
      },
    ],
  },
  {
    id: 's116',
    title: 'a connection to the leader that broke is said to have carried nothing',
    source: 'hashicorp PR#561, Jepsen Redis-Raft',
    edits: [
      {
        file: 'src/server/peers/leaderCalls.ts',
        find: "wasSent ? 'timedOut' : 'noLeader'",
        replace: "wasSent && leader < 0 ? 'timedOut' : 'noLeader'",
      },
    ],
  },
  {
    id: 's117',
    title: 'a read through the leader joins a call that is already in flight',
    source: 'etcd#20418',
    edits: [
      {
        file: 'src/driver/sharedReadIndex.ts',
        find: 'const round = this.next ?? this.openRound();',
        replace: 'const round = this.inFlight ?? this.next ?? this.openRound();',
      },
    ],
  },
  {
    id: 's118',
    title:
      'a write whose name was forgotten is sent under a new one, whatever an attempt before may have done',
    source: ours,
    edits: [
      {
        file: 'src/server/service/replicatedLog.ts',
        find: 'if (!isForgotten || routed.repeated)',
        replace: 'if (!isForgotten)',
      },
    ],
  },
  {
    id: 's119',
    title: 'the number of a write that may have been done is used for the next one',
    source: ours,
    edits: [
      {
        file: 'src/server/service/replicatedLog.ts',
        find: "call.end(isCertainlyNotDone(error) ? 'unused' : 'used');",
        replace: "call.end('unused');",
      },
    ],
  },
  {
    id: 's120',
    title: 'requests with a name of their own have sessions forgotten',
    source: 'ours: found in review',
    edits: [{ file: sessions, find: 'isSingle ? this.singles : this.opened', replace: 'this.opened' }],
  },
  {
    id: 's121',
    title: 'any number of calls may wait for a leader',
    source: 'etcd MaxUncommittedEntriesSize, scylladb PR#31402',
    edits: [
      {
        file: router,
        find: 'if (this.open.size >= callsMax || this.waitingChars + chars > charsMax)',
        replace: 'if (this.open.size >= callsMax && this.waitingChars + chars > charsMax)',
      },
    ],
  },
  {
    id: 's150',
    title: 'the first request of a session that is not open is taken for that of a new client',
    source: 'ours: a hole that was documented',
    edits: [
      {
        file: sessions,
        find: 'known === undefined && !isSingle',
        replace: 'known === undefined && sequence > 1',
      },
    ],
  },
  {
    id: 's150b',
    title: 'a client that has named itself must open a session first',
    source: 'ours: programs written for an earlier version could not write',
    edits: [{ file: sessions, find: 'return opens === true;', replace: 'return false;' }],
  },
  {
    id: 's150c',
    title: 'any request of an unknown client that has named itself is done',
    source: ours,
    edits: [
      {
        file: commands,
        find: 'sequence === 1 && mayBeClientChosen',
        replace: 'sequence > 0 && mayBeClientChosen',
      },
    ],
  },
  {
    id: 's150d',
    title: 'what an earlier version refused is done when its log is read again',
    source: 'ours: found in review',
    edits: [
      {
        file: sessions,
        find: '!this.mayOpen(request, index)',
        replace: '!(sequence === 1 && /[^0-9]/.test(clientId)) && !this.mayOpen(request, index)',
      },
    ],
  },
  {
    id: 's150e',
    title: 'a retry is taken for another request because an earlier version wrote the first attempt',
    source: ours,
    edits: [
      {
        file: 'src/server/stateMachine/entry/forms.ts',
        find: 'request?.opens === undefined ?',
        replace: 'request?.opens !== null ?',
      },
    ],
  },
  {
    id: 's150f',
    title: 'the session of a server is opened again however long ago its server made it up',
    source: ours,
    edits: [
      {
        file: sessions,
        find: 'index > opens && index - opens <= this.sessionsMax',
        replace: 'index > opens',
      },
    ],
  },
  {
    id: 's150g',
    title: 'each server takes the same ids for the sessions in which it numbers writes',
    source: ours,
    edits: [
      {
        file: 'src/server/service/replicatedLog.ts',
        find: '`0${ownDigits}${',
        replace: '`0${ownDigits && ""}${',
      },
    ],
  },
  {
    id: 's150h',
    title: 'a client that calls itself by a number must open a session first',
    source: 'ours: programs written for an earlier version could not write',
    edits: [{ file: commands, find: 'clientId.length <= NO_SALT.length || ', replace: '' }],
  },
  {
    id: 's150i',
    title: 'the id of a session is taken for a name that its client has chosen',
    source: ours,
    edits: [{ file: commands, find: '<= NO_SALT.length ||', replace: '> NO_SALT.length ||' }],
  },
  {
    id: 's150j',
    title: 'a key can be made that no URL can name',
    source: ours,
    edits: [
      {
        file: 'src/server/service/keyValueService.ts',
        find: 'if ((await this.get(key, context)) === undefined)',
        replace: "if (key === '')",
      },
    ],
  },
  {
    id: 's151',
    title: 'the id of a session is the number of those that are open',
    source: ours,
    edits: [
      {
        file: sessions,
        find: 'const sessionId = `${index}${salt}`;',
        replace: 'const sessionId = String(this.opened.size + 1);',
      },
    ],
  },
  {
    id: 's152',
    title: 'snapshots leave out sessions that have had no request',
    source: ours,
    edits: [
      {
        file: sessions,
        find: '[{ s: fieldsOf(id, session) }]',
        replace: 'session.sequence === 0 ? [] : [{ s: fieldsOf(id, session) }]',
      },
    ],
  },
  {
    id: 's153',
    title: 'sessions are forgotten by the time of a server, not by the order of the log',
    source: ours,
    edits: [{ file: sessions, find: 'print: 0, usedAt: index }', replace: 'print: 0, usedAt: Date.now() }' }],
  },
  {
    id: 's154',
    title: 'a session that is opened is not counted among those that are remembered',
    source: ours,
    edits: [
      {
        file: sessions,
        find: 'this.opened.use(sessionId, {',
        replace: 'new RecentlyUsed<LastRequest>(this.sessionsMax).use(sessionId, {',
      },
    ],
  },
  {
    id: 's155',
    title: 'a client sends a write in a new session although it may have been done in the old one',
    source: ours,
    edits: [
      {
        file: clusterCaller,
        find: "if (!write.leaveSession() || operation.outcome === 'unknown') return attempt;",
        replace: 'if (!write.leaveSession()) return attempt;',
      },
    ],
  },
  {
    id: 's156',
    title: 'a client uses a session again that is forgotten',
    source: ours,
    edits: [
      {
        file: clientSessions,
        find: "if (how === 'expired') {",
        replace: "if (how === 'expired' && !ended) {",
      },
    ],
  },
  {
    id: 's157',
    title: 'a write without a request id is sent again although it may have been done',
    source: ours,
    edits: [
      {
        file: clusterCaller,
        find: "if ('value' in attempt || attempt.failure.outcome === 'notDone') return attempt;",
        replace: 'if (server.id >= 0) return attempt;',
      },
    ],
  },
  {
    id: 's158',
    title: 'a write counts as possibly done because the opening of its session may have been',
    source: ours,
    edits: [
      {
        file: clusterCaller,
        find: "return { failure: { ...failure, outcome: 'notDone' } };",
        replace: 'return { failure };',
      },
    ],
  },
  {
    id: 's159',
    title: 'a server says that a write may have been done when it could not open a session for it',
    source: ours,
    edits: [
      {
        file: 'src/server/service/replicatedLog.ts',
        find: "throw error instanceof ServiceError ? asNotDone(error, 'no session was opened') : error;",
        replace:
          "throw error instanceof ServiceError && error.code === 0 ? asNotDone(error, 'no session was opened') : error;",
      },
    ],
  },
  mutation(
    'rv2',
    'a retry of a transaction gets a new revision',
    sessions,
    'isRetry ? known.result : run()',
    "isRetry && !known.result.startsWith('applied:') ? known.result : run()",
  ),
];
