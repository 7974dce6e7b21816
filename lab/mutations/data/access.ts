import { mutation, type Mutation } from '../mutation.js';

const access = 'src/server/api/access.ts';
const gate = 'src/server/listener/authorization.ts';
const admission = 'src/server/listener/connectionLimit.ts';
const surface = 'src/server/api/xmlrpc/xmlrpcApi.ts';
const watched = 'src/config/watchedFiles.ts';

/** Bugs in authentication and authorization. */
export const accessMutations: readonly Mutation[] = [
  mutation(
    'ac01',
    'a multicall is checked as a whole',
    surface,
    'this.writing.add(call);\n    return this.invoke(found, params, call);',
    "this.writing.add(call); return this.invoke({ ...found, needs: 'open' }, params, call);",
  ),
  mutation(
    'ac02',
    'an unknown path is open',
    gate,
    "found?.needs ?? 'prefix read'",
    "found?.needs ?? 'open'",
  ),
  mutation('ac03', 'a token that was removed from the file works on', watched, 'this.value = value;', ''),
  mutation(
    'ac04',
    'a wrong token counts as none',
    access,
    'current.holderOf(token);',
    '(current.holderOf(token) ?? current.everybody);',
  ),
  mutation(
    'ac05',
    'the stream of a removed token goes on',
    access,
    'if (!retains(this.holderOf(request.headers), principal, level)) connection.destroy();',
    'if (level === undefined) connection.destroy();',
  ),
  mutation(
    'ac06',
    'lines over TCP are open to those who may only read',
    'src/server/listener/protocolSwitch.ts',
    "allows(undefined, 'prefix write')",
    "allows(undefined, 'read')",
  ),
  mutation(
    'ac07',
    'a connection of lines outlives the line that allowed it',
    access,
    'for (const follow of this.followers) follow();',
    '',
  ),
  mutation(
    'ac08',
    'the header of peers lifts the limit of bodies for everybody',
    gate,
    ' && headers[this.peerHeader] === undefined',
    '',
  ),
  mutation(
    'ac09',
    'the header of peers gives everybody a connection beyond the limit',
    admission,
    " && this.access?.allows(headers, 'peer') !== false",
    '',
  ),
  mutation(
    'ac10',
    'a client may ask for blocks in the name of a server',
    'src/server/api/http/blocksHttp.ts',
    "queryOf(call).has('from')",
    "call.request.url?.includes('from=') === true",
  ),
  mutation(
    'ac11',
    'a reader may write by a JSON message',
    'src/server/api/jsonLines/jsonMessages.ts',
    'messageLevels[message.type]',
    "'read'",
  ),
  mutation(
    'ac12',
    'the long body of an unauthenticated request is read',
    gate,
    "? 'open' : 'prefix read'",
    "? 'open' : 'open'",
  ),
  mutation(
    'ac13',
    'a request that was given no level is served to readers',
    gate,
    "this.access.allows(request.headers, 'peer')",
    "this.access.allows(request.headers, 'read')",
  ),
  mutation(
    'ac14',
    'a file that is not usable is reported every five seconds',
    watched,
    'if (isNew) for (const listener',
    'for (const listener',
  ),
  mutation(
    'ac15',
    'a transaction writes the names that its token may only read',
    'src/server/service/recordService.ts',
    "? 'read' : 'write'",
    "? 'read' : 'read'",
  ),
  mutation(
    'ac16',
    'the file map is not filtered',
    'src/server/service/fileService.ts',
    "permits(principal, 'read', 'files', '')",
    'files.size >= 0',
  ),
  mutation(
    'ac17',
    'all tokens share their request ids',
    'src/server/service/requestScope.ts',
    'request === undefined || requestScope === undefined',
    'request === undefined || request.sequence >= 0',
  ),
  mutation(
    'ac18',
    'a limited token passes wherever a level is required',
    'src/server/api/access.ts',
    'level !== needs && ',
    '',
  ),
  mutation(
    'ac19',
    'a feed goes on after its token has lost the prefix',
    'src/server/api/access.ts',
    'before.grants.every(',
    'before.grants.slice(1).every(',
  ),
];
