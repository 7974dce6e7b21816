import type { Mutation } from '../mutation.js';

/** Bugs in authentication and authorization. */
export const access: readonly Mutation[] = [
  {
    id: 'ac01',
    title: 'a multicall is checked as a whole',
    source: 'ours',
    killer: { file: 'test/server/listener/access/everyWayIn.test.ts', grep: 'is open from the level' },
    edits: [
      {
        file: 'src/server/api/xmlrpc/xmlrpcApi.ts',
        find: 'this.writing.add(call);\n    return this.invoke(found, params, call);',
        replace: "this.writing.add(call); return this.invoke({ ...found, needs: 'open' }, params, call);",
      },
    ],
  },
  {
    id: 'ac02',
    title: 'an unknown path is open',
    source: 'ours',
    killer: {
      file: 'test/server/listener/access/authorization.test.ts',
      grep: 'to tell a caller without a token which paths and methods',
    },
    edits: [
      {
        file: 'src/server/listener/authorization.ts',
        find: "found?.needs ?? 'prefix read'",
        replace: "found?.needs ?? 'open'",
      },
    ],
  },
  {
    id: 'ac03',
    title: 'a token that was removed from the file works on',
    source: 'ours',
    killer: { file: 'test/server/listener/access/authorization.test.ts', grep: 'accepts a new token' },
    edits: [{ file: 'src/config/watchedFiles.ts', find: 'this.value = value;', replace: '' }],
  },
  {
    id: 'ac04',
    title: 'a wrong token counts as none',
    source: 'ours',
    killer: { file: 'test/server/listener/access/authorization.test.ts', grep: 'a wrong token even while' },
    edits: [
      {
        file: 'src/server/api/tokenHolders.ts',
        find: "if (holder === undefined) return 'unknown';",
        replace: 'if (holder === undefined) return this.file.current.everybody;',
      },
    ],
  },
  {
    id: 'ac05',
    title: 'the stream of a removed token goes on',
    source: 'ours',
    killer: { file: 'test/server/listener/access/authorization.test.ts', grep: 'cuts off the event stream' },
    edits: [
      {
        file: 'src/server/api/access.ts',
        find: 'if (!retains(this.holderOf(request.headers), principal, level)) connection.destroy();',
        replace: 'if (level === undefined) connection.destroy();',
      },
    ],
  },
  {
    id: 'ac06',
    title: 'lines over TCP are open to those who may only read',
    source: 'ours',
    killer: { file: 'test/server/listener/access/everyWayIn.test.ts', grep: 'no token, with the line' },
    edits: [
      {
        file: 'src/server/listener/protocolSwitch.ts',
        find: "allows(undefined, 'prefix write')",
        replace: "allows(undefined, 'read')",
      },
    ],
  },
  {
    id: 'ac07',
    title: 'a connection of lines outlives the line that allowed it',
    source: 'ours',
    killer: { file: 'test/server/listener/access/authorization.test.ts', grep: 'ends a connection of lines' },
    edits: [
      {
        file: 'src/server/api/access.ts',
        find: 'for (const follow of this.followers) follow();',
        replace: '',
      },
    ],
  },
  {
    id: 'ac08',
    title: 'the header of peers lifts the limit of bodies for everybody',
    source: 'ours',
    killer: { file: 'test/server/listener/access/everyWayIn.test.ts', grep: 'no token, with the line' },
    edits: [
      {
        file: 'src/server/listener/authorization.ts',
        find: ' && headers[this.peerHeader] === undefined',
        replace: '',
      },
    ],
  },
  {
    id: 'ac09',
    title: 'the header of peers gives everybody a connection beyond the limit',
    source: 'ours',
    killer: {
      file: 'test/server/listener/access/authorization.test.ts',
      grep: 'gives the connections beyond the limit to peers and monitors',
    },
    edits: [
      {
        file: 'src/server/listener/connectionLimit.ts',
        find: " && this.access?.allows(headers, 'peer') !== false",
        replace: '',
      },
    ],
  },
  {
    id: 'ac10',
    title: 'a client may ask for blocks in the name of a server',
    source: 'ours',
    killer: { file: 'test/server/listener/access/everyWayIn.test.ts', grep: 'no token, with the line' },
    edits: [
      {
        file: 'src/server/api/http/blocksHttp.ts',
        find: "queryOf(call).has('from')",
        replace: "call.request.url?.includes('from=') === true",
      },
    ],
  },
  {
    id: 'ac11',
    title: 'a reader may write by a JSON message',
    source: 'ours',
    killer: { file: 'test/server/listener/access/prefixes.test.ts', grep: 'lets a token for files create' },
    edits: [
      {
        file: 'src/server/api/jsonLines/jsonMessages.ts',
        find: 'messageLevels[message.type]',
        replace: "'read'",
      },
    ],
  },
  {
    id: 'ac12',
    title: 'the long body of an unauthenticated request is read',
    source: 'ours',
    killer: { file: 'test/server/listener/access/authorization.test.ts', grep: 'a long body without' },
    edits: [
      {
        file: 'src/server/listener/authorization.ts',
        find: "? 'open' : 'prefix read'",
        replace: "? 'open' : 'open'",
      },
    ],
  },
  {
    id: 'ac13',
    title: 'a request that was given no level is served to readers',
    source: 'ours',
    killer: {
      file: 'test/server/listener/access/authorization.test.ts',
      grep: 'serves a request that was given no level to peers only',
    },
    edits: [
      {
        file: 'src/server/listener/authorization.ts',
        find: "this.access.allows(request.headers, 'peer')",
        replace: "this.access.allows(request.headers, 'read')",
      },
    ],
  },
  {
    id: 'ac14',
    title: 'a file that is not usable is reported every five seconds',
    source: 'ours',
    killer: {
      file: 'test/server/listener/access/authorization.test.ts',
      grep: 'keeps its tokens when the file is not usable, and says so',
    },
    edits: [
      {
        file: 'src/config/watchedFiles.ts',
        find: 'if (isNew) for (const listener',
        replace: 'for (const listener',
      },
    ],
  },
  {
    id: 'ac15',
    title: 'a transaction writes the names that its token may only read',
    source: 'ours',
    killer: {
      file: 'test/server/listener/access/prefixes.test.ts',
      grep: 'names the missing permission, and allows a condition on a',
    },
    edits: [
      {
        file: 'src/server/service/recordService.ts',
        find: "? 'read' : 'write'",
        replace: "? 'read' : 'read'",
      },
    ],
  },
  {
    id: 'ac16',
    title: 'the file map is not filtered',
    source: 'ours',
    killer: {
      file: 'test/server/listener/access/prefixes.test.ts',
      grep: 'gives each token its own file map',
    },
    edits: [
      {
        file: 'src/server/service/fileService.ts',
        find: "permits(principal, 'read', 'files', '')",
        replace: 'files.size >= 0',
      },
    ],
  },
  {
    id: 'ac17',
    title: 'all tokens share their request ids',
    source: 'ours',
    killer: {
      file: 'test/server/listener/access/prefixes.test.ts',
      grep: 'shares request ids among the tokens of one name, and with no',
    },
    edits: [
      {
        file: 'src/server/service/requestScope.ts',
        find: 'request === undefined || requestScope === undefined',
        replace: 'request === undefined || request.sequence >= 0',
      },
    ],
  },
  {
    id: 'ac18',
    title: 'a limited token passes wherever a level is required',
    source: 'ours',
    killer: {
      file: 'test/server/listener/access/prefixes.test.ts',
      grep: 'names the missing permission, and allows a condition on a',
    },
    edits: [{ file: 'src/server/api/access.ts', find: 'level !== needs && ', replace: '' }],
  },
  {
    id: 'ac19',
    title: 'a feed goes on after its token has lost the prefix',
    source: 'ours',
    killer: {
      file: 'test/server/listener/access/prefixes.test.ts',
      grep: 'ends the waiting call of a token that loses its prefix, but',
    },
    edits: [
      {
        file: 'src/server/api/access.ts',
        find: 'before.grants.every(',
        replace: 'before.grants.slice(1).every(',
      },
    ],
  },
  {
    id: 'ac20',
    title: 'a new leader accepts writes before it has applied the revocations',
    source: 'ours',
    killer: { file: 'test/server/replica/revocationGate.test.ts', grep: 'lets a new leader apply' },
    edits: [
      { file: 'src/server/replica/revocationGate.ts', find: 'this.role = { hasRead: false };', replace: '' },
    ],
  },
  {
    id: 'ac21',
    title: 'the leader checks no token of a batch but the first',
    source: 'ours',
    killer: {
      file: 'test/server/listener/access/revocation.test.ts',
      grep: 'each forwarded write of a batch',
    },
    edits: [
      { file: 'src/server/api/xmlrpc/xmlrpcApi.ts', find: 'items.length < 2', replace: 'items.length < 200' },
    ],
  },
  {
    id: 'ac22',
    title: 'the watches of a revoked token go on',
    source: 'ours',
    killer: { file: 'test/server/listener/access/revocation.test.ts', grep: 'ends the long poll' },
    edits: [
      {
        file: 'src/server/listener/accessControl.ts',
        find: 'if (isQueued) return;',
        replace: 'if (!isQueued) return;',
      },
    ],
  },
  {
    id: 'ac23',
    title: 'a server that is behind calls a new token wrong',
    source: 'ours',
    killer: {
      file: 'test/server/listener/access/revocation.test.ts',
      grep: 'does not call an unknown token wrong',
    },
    edits: [
      {
        file: 'src/server/api/access.ts',
        find: "this.lookUp(headers) !== 'unknown'",
        replace: "this.lookUp(headers) !== 'expired'",
      },
    ],
  },
];
