import type { Mutation } from '../mutation.js';

/** Bugs in sessions, which let a retried write take effect once. */
export const sessions: readonly Mutation[] = [
  {
    id: 'aw16',
    title: 'a forwarded write without a request id gets the result of an equal entry',
    source: 'ours',
    killer: { file: 'test/server/replica/localResults.test.ts' },
    edits: [
      {
        file: 'src/server/stateMachine/serviceState.ts',
        find: '    if (command.request === undefined) return definitionOf(command).apply(this.commandTarget, command, index);',
        replace:
          '    if (command.request === undefined) {\n      const result = definitionOf(command).apply(this.commandTarget, command, index);\n      this.onRequestResult?.(entry.command, result);\n      return result;\n    }',
      },
    ],
  },
  {
    id: 'rv2',
    title: 'a retry of a transaction gets a new revision',
    source: 'ours',
    killer: { file: 'test/server/stateMachine/transaction.test.ts' },
    edits: [
      {
        file: 'src/server/stateMachine/sessions.ts',
        find: 'isRetry ? known.result : run()',
        replace: "isRetry && !known.result.startsWith('applied:') ? known.result : run()",
      },
    ],
  },
  {
    id: 's90',
    title: 'snapshots leave the sessions out',
    source: 'ours',
    killer: { file: 'test/server/stateMachine/sessionSnapshots.test.ts' },
    edits: [
      {
        file: 'src/server/stateMachine/serviceState.ts',
        find: '      this.sessions.records(),\n',
        replace: '',
      },
    ],
  },
  {
    id: 's91',
    title: 'sessions of a snapshot come in the order of its records',
    source: 'ours',
    killer: { file: 'test/server/stateMachine/sessionSnapshots.test.ts' },
    edits: [
      {
        file: 'src/server/stateMachine/sessions.ts',
        find: '[...remembered].sort(([, a], [, b]) => a.usedAt - b.usedAt)',
        replace: '[...remembered]',
      },
    ],
  },
  {
    id: 's92',
    title: 'the names of requests that were forgotten stay in memory',
    source: 'ours: found in review',
    killer: { file: 'test/server/stateMachine/recentlyUsed.test.ts', grep: 'when new ones come for ever' },
    edits: [
      {
        file: 'src/server/stateMachine/sessions.ts',
        find: '    this.places.delete(place.key);\n',
        replace: '',
      },
    ],
  },
  {
    id: 's94',
    title: 'the session that was opened first is forgotten, however lively it is',
    source: 'ours',
    killer: { file: 'test/server/stateMachine/sessions.test.ts' },
    edits: [
      {
        file: 'src/server/stateMachine/sessions.ts',
        find: '    else place.leave();\n    place.enterBefore(this.end);\n',
        replace: '    if (known === undefined) place.enterBefore(this.end);\n',
      },
    ],
  },
  {
    id: 's95',
    title: 'an old request is applied after its successor',
    source: 'ours',
    killer: { file: 'test/server/stateMachine/sessions.test.ts' },
    edits: [
      {
        file: 'src/server/stateMachine/sessions.ts',
        find: "    if (known !== undefined && sequence < known.sequence) return 'stale';\n",
        replace: '',
      },
    ],
  },
  {
    id: 's96',
    title: 'a request of a session that is not open is done',
    source: 'ours',
    killer: { file: 'test/server/stateMachine/sessions.test.ts' },
    edits: [
      {
        file: 'src/server/stateMachine/sessions.ts',
        find: "    if (known === undefined && !isSingle && !this.mayOpen(request, index)) return 'sessionExpired';\n",
        replace: '',
      },
    ],
  },
  {
    id: 's97',
    title: 'another command with the same request id is taken for a retry',
    source: 'ours',
    killer: { file: 'test/server/stateMachine/sessions.test.ts' },
    edits: [
      {
        file: 'src/server/stateMachine/sessions.ts',
        find: "    if (isRetry && known.print !== print) return 'reused';\n",
        replace: '',
      },
    ],
  },
  {
    id: 's102',
    title: 'a forwarded write without a response is reported as not done',
    source: 'ours',
    killer: { file: 'test/driver/leaderRouterEnds.test.ts' },
    edits: [
      {
        file: 'src/driver/leaderRouter.ts',
        find: "new WriteInDoubtError('timedOut', late + last,",
        replace: "new WriteInDoubtError('noLeader', late + last,",
      },
    ],
  },
  {
    id: 's103',
    title: 'the last refusal of a write hides that an attempt before it may have been done',
    source: 'ours',
    killer: { file: 'test/driver/leaderRouter.test.ts' },
    edits: [
      {
        file: 'src/driver/leaderRouter.ts',
        find: 'if (!mayBeDone) return error;',
        replace: "if (!mayBeDone || error.outcome === 'notDone') return error;",
      },
    ],
  },
  {
    id: 's104',
    title: 'a result does not tell that an attempt before may have been done',
    source: 'ours',
    killer: { file: 'test/driver/leaderRouter.test.ts' },
    edits: [
      {
        file: 'src/driver/leaderRouter.ts',
        find: 'repeated: this.mayBeDone }',
        replace: 'repeated: false }',
      },
    ],
  },
  {
    id: 's105',
    title: 'a write that was given to a leader which was replaced counts as not done',
    source: 'ours',
    killer: { file: 'test/driver/leaderRouter.test.ts' },
    edits: [
      {
        file: 'src/driver/leaderRouter.ts',
        find: '      this.attempt.cancel();\n      this.mayBeDone = true;\n',
        replace: '      this.attempt.cancel();\n',
      },
    ],
  },
  {
    id: 's106',
    title: 'each attempt at a write is a request of its own',
    source: 'ra#145, curvine#676',
    killer: { file: 'test/driver/leaderRouter.test.ts' },
    edits: [
      {
        file: 'src/driver/leaderRouter.ts',
        find: 'this.calls.propose(target, command, waitMsMax, urgency, tokens),',
        replace:
          'this.calls.propose(target, command.replace(/,"request":[{][^}]*[}]/, ""), waitMsMax, urgency, tokens),',
      },
    ],
  },
  {
    id: 's107',
    title: 'a number is given to the next request although its own may still be done',
    source: 'ours',
    killer: { file: 'test/driver/clientSessions.test.ts' },
    edits: [
      {
        file: 'src/protocol/clientSessions.ts',
        find: "if (how === 'used') session.lastSequence = sequence;",
        replace: "if (how !== 'used') session.lastSequence = sequence - 1;",
      },
    ],
  },
  {
    id: 's116',
    title: 'a connection to the leader that broke is said to have carried nothing',
    source: 'hashicorp PR#561, Jepsen Redis-Raft',
    killer: { file: 'test/server/peers/leaderCalls.test.ts' },
    edits: [
      {
        file: 'src/server/peers/leaderCalls.ts',
        find: "wasSent ? 'timedOut' : 'noLeader'",
        replace: "wasSent && leader < 0 ? 'timedOut' : 'noLeader'",
      },
    ],
  },
  {
    id: 's118',
    title:
      'a write whose name was forgotten is sent under a new one, whatever an attempt before may have done',
    source: 'ours',
    killer: { file: 'test/server/api/keyValueService.test.ts' },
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
    source: 'ours',
    killer: { file: 'test/server/api/keyValueService.test.ts' },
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
    killer: { file: 'test/server/stateMachine/sessions.test.ts' },
    edits: [
      {
        file: 'src/server/stateMachine/sessions.ts',
        find: 'isSingle ? this.singles : this.opened',
        replace: 'this.opened',
      },
    ],
  },
  {
    id: 's150b',
    title: 'a client that has named itself must open a session first',
    source: 'ours: programs written for an earlier version could not write',
    killer: { file: 'test/server/stateMachine/sessions.test.ts' },
    edits: [
      {
        file: 'src/server/stateMachine/sessions.ts',
        find: 'return opens === true;',
        replace: 'return false;',
      },
    ],
  },
  {
    id: 's150c',
    title: 'any request of an unknown client that has named itself is done',
    source: 'ours',
    killer: { file: 'test/server/stateMachine/command.test.ts' },
    edits: [
      {
        file: 'src/protocol/command.ts',
        find: 'sequence === 1 && mayBeClientChosen',
        replace: 'sequence > 0 && mayBeClientChosen',
      },
    ],
  },
  {
    id: 's150d',
    title: 'what an earlier version refused is done when its log is read again',
    source: 'ours: found in review',
    killer: { file: 'test/server/stateMachine/sessions.test.ts' },
    edits: [
      {
        file: 'src/server/stateMachine/sessions.ts',
        find: '!this.mayOpen(request, index)',
        replace: '!(sequence === 1 && /[^0-9]/.test(clientId)) && !this.mayOpen(request, index)',
      },
    ],
  },
  {
    id: 's150e',
    title: 'a retry is taken for another request because an earlier version wrote the first attempt',
    source: 'ours',
    killer: { file: 'test/server/stateMachine/sessions.test.ts' },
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
    source: 'ours',
    killer: { file: 'test/server/stateMachine/sessions.test.ts' },
    edits: [
      {
        file: 'src/server/stateMachine/sessions.ts',
        find: 'index > opens && index - opens <= this.sessionsMax',
        replace: 'index > opens',
      },
    ],
  },
  {
    id: 's150g',
    title: 'each server takes the same ids for the sessions in which it numbers writes',
    source: 'ours',
    killer: { file: 'test/server/api/keyValueService.test.ts' },
    edits: [
      {
        file: 'src/server/service/replicatedLog.ts',
        find: '`0${ownDigits}${',
        replace: '`0${ownDigits && ""}${',
      },
    ],
  },
  {
    id: 's151',
    title: 'the id of a session is the number of those that are open',
    source: 'ours',
    killer: { file: 'test/server/stateMachine/sessions.test.ts' },
    edits: [
      {
        file: 'src/server/stateMachine/sessions.ts',
        find: 'const sessionId = `${index}${salt}`;',
        replace: 'const sessionId = String(this.opened.size + 1);',
      },
    ],
  },
  {
    id: 's153',
    title: 'sessions are forgotten by the time of a server, not by the order of the log',
    source: 'ours',
    killer: { file: 'test/server/stateMachine/sessionSnapshots.test.ts' },
    edits: [
      {
        file: 'src/server/stateMachine/sessions.ts',
        find: 'print: 0, usedAt: index }',
        replace: 'print: 0, usedAt: Date.now() }',
      },
    ],
  },
  {
    id: 's154',
    title: 'a session that is opened is not counted among those that are remembered',
    source: 'ours',
    killer: { file: 'test/server/stateMachine/sessions.test.ts' },
    edits: [
      {
        file: 'src/server/stateMachine/sessions.ts',
        find: 'this.opened.use(sessionId, {',
        replace: 'new RecentlyUsed<LastRequest>(this.sessionsMax).use(sessionId, {',
      },
    ],
  },
  {
    id: 's155',
    title: 'a client sends a write in a new session although it may have been done in the old one',
    source: 'ours',
    killer: {
      file: 'test/client/keyValueClient.test.ts',
      grep: 'of a session leave a write open that may have been done',
    },
    edits: [
      {
        file: 'src/client/cluster/caller.ts',
        find: "if (!write.leaveSession() || operation.outcome === 'unknown') return attempt;",
        replace: 'if (!write.leaveSession()) return attempt;',
      },
    ],
  },
  {
    id: 's156',
    title: 'a client uses a session again that is forgotten',
    source: 'ours',
    killer: { file: 'test/driver/clientSessions.test.ts' },
    edits: [
      {
        file: 'src/protocol/clientSessions.ts',
        find: "if (how === 'expired') {",
        replace: "if (how === 'expired' && !ended) {",
      },
    ],
  },
  {
    id: 's157',
    title: 'a write without a request id is sent again although it may have been done',
    source: 'ours',
    killer: { file: 'test/client/requestIds.test.ts' },
    edits: [
      {
        file: 'src/client/cluster/caller.ts',
        find: "if ('value' in attempt || attempt.failure.outcome === 'notDone') return attempt;",
        replace: 'if (server.id >= 0) return attempt;',
      },
    ],
  },
  {
    id: 's158',
    title: 'a write counts as possibly done because the opening of its session may have been',
    source: 'ours',
    killer: { file: 'test/client/requestIds.test.ts' },
    edits: [
      {
        file: 'src/client/cluster/caller.ts',
        find: "return { failure: { ...failure, outcome: 'notDone' } };",
        replace: 'return { failure };',
      },
    ],
  },
  {
    id: 's159',
    title: 'a server says that a write may have been done when it could not open a session for it',
    source: 'ours',
    killer: { file: 'test/server/api/keyValueService.test.ts' },
    edits: [
      {
        file: 'src/server/service/replicatedLog.ts',
        find: "throw error instanceof ServiceError ? asNotDone(error, 'no session was opened') : error;",
        replace:
          "throw error instanceof ServiceError && error.code === 0 ? asNotDone(error, 'no session was opened') : error;",
      },
    ],
  },
];
