// A valid call of every method, request and message that a limited token may use, for any name.
import { keyOf } from '../../../../src/protocol/blocks.js';
import { serializeMethodCall } from '../../../../src/wire/xmlrpc/index.js';
import { toXmlRpc, type Json } from '../../../compat/release.js';

export type Request = readonly [line: string, body?: string, ...headers: string[]];

export function rpc(method: string, ...params: readonly Json[]): Request {
  return ['POST /RPC2', serializeMethodCall(method, params.map(toXmlRpc))];
}

export function post(path: string, body: object, ...headers: string[]): Request {
  return [`POST ${path}`, JSON.stringify(body), ...headers];
}

const spaces = ['files', 'keys'];
const records = (name: string): Json[] => spaces.map((of) => ({ [of]: ['app-a/other', name] }));
const feeds = (name: string): Json[] =>
  spaces.flatMap((of): Json[] => [
    { of, prefix: name },
    { of, name },
  ]);
const transactions = (name: string): Json[] =>
  (
    [
      { key: name },
      { key: name, ifRevision: 0 },
      { key: name, value: '1' },
      { key: name, ifRevision: 1, renew: true },
      { key: name, delete: true },
      { file: name },
      { file: name, ifRevision: 0 },
      { file: name, hashlist: ['h'] },
      { file: name, delete: true },
    ] as Json[]
  ).map((step) => ({ steps: [{ key: 'app-a/other', value: '1' }, step] }));

/** The parameters of the calls of each method that takes a name. */
const methods: Record<string, (name: string) => Json[][]> = {
  updatefile: (name) => [1, 2].map((version) => [name, version, ['h']]),
  updatefiles: (name) => [
    [
      [
        [name, 2, ['h']],
        ['app-a/other', 1, ['h']],
      ],
    ],
  ],
  tester_getversion: (name) => [[name]],
  getrecords: (name) => records(name).map((each) => [each]),
  getchanges: (name) => feeds(name).map((each) => [each]),
  transact: (name) => transactions(name).map((each) => [each]),
};

/** With its slashes as they are, encoded, and with every character encoded. */
function spellings(name: string): string[] {
  return [encodeURI(name), encodeURIComponent(name), Buffer.from(name).toString('hex').replace(/../g, '%$&')];
}

const message = (type: string, payload: object): Request[] => [post('/messages', { type, payload })];
const conditions = [[], ['If-Match: "1"'], ['If-None-Match: *']];
const atKey = (method: string, name: string, body = '', query = ''): Request[] =>
  spellings(name).flatMap((key) =>
    conditions.map((headers): Request => [`${method} /keys/${key}${query}`, body, ...headers]),
  );

/** The calls that must be refused unless the token covers the name. */
export const callsWithName: Record<string, (name: string) => Request[]> = {
  ...Object.fromEntries(
    Object.entries(methods).map(([method, paramsOf]) => [
      `surfstore.${method}`,
      (name: string) => paramsOf(name).map((params) => rpc(method, ...params)),
    ]),
  ),
  'system.multicall': (name) =>
    Object.entries(methods).flatMap(([methodName, paramsOf]) =>
      paramsOf(name).map((params) =>
        rpc('system.multicall', [{ methodName: 'ping' }, { methodName, params }]),
      ),
    ),
  'POST /keys/*': (name) => [
    ...atKey('POST', name, '{"type": "PUT", "value": ["v"]}'),
    post(`/keys/${encodeURIComponent(name)}`, { type: 'APPEND', value: 'v' }),
  ],
  'GET /keys/*': (name) => [
    ...atKey('GET', name),
    ...atKey('HEAD', name),
    ...atKey('GET', name, '', '?consistency=local'),
  ],
  'DELETE /keys/*': (name) => atKey('DELETE', name),
  'POST /records': (name) => records(name).map((body) => post('/records', body as object)),
  'POST /feed': (name) => feeds(name).map((body) => post('/feed', body as object)),
  'POST /transactions': (name) => transactions(name).map((body) => post('/transactions', body as object)),
  'GET /ui/record': (name) =>
    spaces.map((of) => [`GET /ui/record?of=${of}&name=${encodeURIComponent(name)}`]),
  'GET /ui/blocks': (name) => [[`GET /ui/blocks?name=${encodeURIComponent(name)}`]],
  'POST /messages': (key) => message('get', { key }),
  ...Object.fromEntries(
    ['put', 'get', 'delete', 'append'].map((type) => [
      `message ${type}`,
      (key: string) => message(type, { key, value: 'v' }),
    ]),
  ),
};

const prefixes = ['', 'app', 'app-a'];
const block = 'a block';
const hash = keyOf(Buffer.from(block));

/** The calls that succeed: listings, which are filtered, and calls without names. */
export const otherCalls: Record<string, Request[]> = {
  ...Object.fromEntries(
    [
      ...[
        'ping',
        'isLeader',
        'isCrashed',
        'status',
        'members',
        'openSession',
        'getforgotten',
        'getfileinfomap',
      ].map((name) => `surfstore.${name}`),
      'system.listMethods',
      'system.getCapabilities',
    ].map((method) => [method, [rpc(method)]]),
  ),
  'system.methodHelp': [rpc('system.methodHelp', 'ping')],
  'system.methodSignature': [rpc('system.methodSignature', 'ping')],
  'surfstore.putblock': [['POST /RPC2', serializeMethodCall('putblock', [Buffer.from(block)])]],
  'surfstore.getblock': [rpc('getblock', hash)],
  'surfstore.hasblocks': [rpc('hasblocks', [hash])],
  'PUT /blocks/*': [[`PUT /blocks/${hash}`, block]],
  'GET /blocks/*': [[`GET /blocks/${hash}`]],
  'POST /blocks/stored': [post('/blocks/stored', { hashes: [hash] })],
  'GET /keys': prefixes.flatMap((prefix) =>
    ['', '&consistency=local', '&after=app-a0', '&limit=1'].map((more): Request => [
      `GET /keys?prefix=${prefix}${more}`,
    ]),
  ),
  'GET /ui/folder': prefixes.flatMap((prefix) =>
    spaces.map((of): Request => [`GET /ui/folder?of=${of}&prefix=${prefix}&deleted=true`]),
  ),
  'GET /ui/*': [['GET /ui/']],
  'message list': prefixes.flatMap((prefix) => message('list', { prefix })),
  'message openSession': message('openSession', {}),
  ...Object.fromEntries(
    [
      ...['/', '/version', '/admin/status', '/ui', '/ui/permissions'].map((path) => `GET ${path}`),
      ...['/livez', '/readyz', '/leader'].flatMap((path) => [`GET ${path}`, `OPTIONS ${path}`]),
      'POST /sessions',
      'PUT /blocks/batch',
    ].map((line) => [line, [[line] as const]]),
  ),
};
