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
const records = (name: string): Json[] =>
  spaces.flatMap((of) => [{}, { at: 1 }].map((at) => ({ [of]: ['app-a/other', name], ...at })));
const feeds = (name: string): Json[] =>
  spaces.flatMap((of): Json[] => [
    { of, prefix: name },
    { of, name },
    { of, name, every_change: true },
    { of, prefix: name, at: 1 },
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
      { file: name, restore: 1 },
      { file: name, ifRevision: 0 },
      { file: name, hashlist: ['h'] },
      { file: name, delete: true },
    ] as Json[]
  ).map((step) => ({ steps: [{ key: 'app-a/other', value: '1' }, step] }));

/** The operations that are both a method and a path. */
const operations: [string, string, (name: string) => Json[]][] = [
  ['getrecords', '/records', records],
  ['getchanges', '/feed', feeds],
  ['transact', '/transactions', transactions],
  ['getversions', '/versions', (name) => spaces.map((of) => ({ of, name }))],
  ['holdhistory', '/history/hold', (prefix) => spaces.map((of) => ({ of, prefix, at: 1 }))],
  ['deleteprefix', '/delete-prefix', (prefix) => [{ prefix }]],
];
const operationsWithoutName: [string, string, Record<string, Json>][] = [
  ['getactivity', '/history/activity', { of: 'keys' }],
  ['gethistory', '/history', {}],
  ['getleases', '/leases', {}],
  ['grantlease', '/leases/grant', { ttl_ms: 600_000 }],
  ['renewlease', '/leases/renew', { id: '2' }],
  ['renewleases', '/leases/renew-many', { ids: ['2'] }],
  ['revokelease', '/leases/revoke', { id: '2' }],
];

/** The parameters of the calls of each method that takes a name. */
const methods: Record<string, (name: string) => Json[][]> = {
  updatefile: (name) => [
    [name, 1, ['h']],
    [name, 2, ['h'], 'a request id'],
  ],
  updatefiles: (name) => [
    [
      [
        [name, 2, ['h']],
        ['app-a/other', 1, ['h']],
      ],
    ],
  ],
  tester_getversion: (name) => [[name]],
  ...Object.fromEntries(
    operations.map(([method, , argumentsOf]) => [
      method,
      (name: string) => argumentsOf(name).map((each) => [each]),
    ]),
  ),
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
  ...Object.fromEntries(
    operations.map(([, path, argumentsOf]) => [
      `POST ${path}`,
      (name: string) => argumentsOf(name).map((body) => post(path, body as object)),
    ]),
  ),
  ...Object.fromEntries(
    ['PUT', 'GET', 'DELETE'].flatMap((method) =>
      ['values', 'files'].map((root) => [
        `${method} /${root}/*`,
        (name: string) =>
          spellings(name).flatMap((each) =>
            conditions.map((headers): Request => [`${method} /${root}/${each}`, '', ...headers]),
          ),
      ]),
    ),
  ),
  'GET /ui/versions': (name) =>
    spaces.map((of) => [`GET /ui/versions?of=${of}&name=${encodeURIComponent(name)}`]),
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
  ...Object.fromEntries(
    operationsWithoutName.flatMap(([method, path, argument]) => [
      [`surfstore.${method}`, [rpc(method, argument)]],
      [`POST ${path}`, [post(path, argument)]],
    ]),
  ),
  'GET /ui/activity': spaces.flatMap((of) =>
    [...prefixes, 'app-b/'].map((prefix): Request => [`GET /ui/activity?of=${of}&prefix=${prefix}`]),
  ),
  'GET /ui/leases': [['GET /ui/leases'], ['GET /ui/leases?filter=app-b/']],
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
    spaces.flatMap((of) =>
      ['', 'APP'].map((text): Request => [
        `GET /ui/folder?of=${of}&prefix=${prefix}&deleted=true&search=${text}`,
      ]),
    ),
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
