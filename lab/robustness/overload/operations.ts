// Every operation of every API, from the lists that the product and its reference keep. An operation without a request of
// its own gets one of the wanted size that is refused after it has been parsed, so a new route is never left out.
import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { parse } from 'yaml';
import { packBlocks } from '../../../src/protocol/blockBatches.js';
import { keyOf } from '../../../src/protocol/blocks.js';
import type { EtcdParts } from '../../../src/server/api/etcd/method.js';
import { etcdMethods } from '../../../src/server/api/etcd/methodTable.js';
import { messageLevels } from '../../../src/server/api/jsonLines/jsonMessages.js';
import { serializeMethodCall, type XmlRpcValue } from '../../../src/wire/xmlrpc/index.js';
import { root } from '../../cluster/program.js';
import { framed, frameOf } from '../../cluster/rawGrpc.js';
import type { Request } from './requests.js';
import { BALLAST, type Sample, sampleOf } from './store.js';

export interface Operation {
  readonly name: string;
  /** `refused` has no effect. */
  readonly kind: 'read' | 'write' | 'refused';
  /** A request that is about this large, or that asks for about this much. */
  request(bytes: number): Request;
  /** What the reply to that request may hold in the server's memory while its client reads it. */
  replyHeldBytes(bytes: number): number;
  /** How many such calls a server serves at a time. */
  readonly callsMax: number;
  /** The largest size to ask for, if the request must be valid. */
  readonly bytesMax: number;
}

type Builder = readonly [Operation['kind'], (bytes: number, sample: Sample) => Request];

const NO_BODY = Buffer.alloc(0);
const KEY = 'overload';
/** A reply holds one slice, however large it is, and its blocks. */
const SLICE_BYTES = 256 * 1024;
const BLOCKS_HELD: Readonly<Record<string, number>> = {
  'GET /files/{name}': 1,
  'GET /blocks/{hash}': 1,
  'surfstore.getblock': 1,
  'system.multicall': 3,
};
/** Within etcd's limit for a request. */
const ETCD_BYTES_MAX = 1_500_000;
const CALLS_MAX: Readonly<Record<string, number>> = { 'GET /admin/backup': 2 };

/** One character beyond Latin-1 makes V8 store every character in two bytes. */
const text = (bytes: number): string => '€'.padEnd(Math.max(1, bytes - 2), 'x');
const hashes = (bytes: number): string[] => Array<string>(Math.ceil(bytes / 96)).fill('a'.repeat(64));
const base64 = (value: string | Buffer): string => Buffer.from(value).toString('base64');

const http = (method: string, path: string, body: string | Buffer = NO_BODY): Request => ({
  api: 'http',
  method,
  path,
  body: Buffer.from(body),
});
const post = (path: string, body: object): Request => http('POST', path, JSON.stringify(body));
const rpc = (method: string, ...params: XmlRpcValue[]): Request =>
  http('POST', '/RPC2', serializeMethodCall(method, params));
const grpc = (method: string, request: object): Request => ({
  api: 'grpc',
  method,
  body: frameOf(method, request),
});
const line = (message: object): Request => ({
  api: 'lines',
  body: Buffer.from(`${JSON.stringify(message)}\n`),
});
const struct = (members: Record<string, XmlRpcValue>): XmlRpcValue => new Map(Object.entries(members));

const put = (bytes: number): object => ({ type: 'put', payload: { key: KEY, value: text(bytes) } });
const get = ({ list }: Sample): object => ({ type: 'get', payload: { key: list } });
const ballast = { key: Buffer.from(BALLAST), range_end: Buffer.from(`${BALLAST}~`) };
/** A range asks for up to 36 MB. */
const rangeLimit = (bytes: number): number => Math.ceil(bytes / 20_000);

const BUILDERS: Readonly<Record<string, Builder>> = {
  'PUT /values/{key}': ['write', (bytes) => http('PUT', `/values/${KEY}`, text(bytes))],
  'PUT /values/{key}, compressed': [
    'write',
    (bytes) => ({ ...http('PUT', `/values/${KEY}`, gzipSync(Buffer.alloc(bytes))), isZipped: true }),
  ],
  'PUT /files/{name}': ['write', (bytes) => http('PUT', `/files/${KEY}`, Buffer.alloc(bytes, 'f'))],
  'PUT /blocks/{hash}': ['write', (_bytes, { block }) => http('PUT', `/blocks/${keyOf(block)}`, block)],
  'PUT /blocks/batch': [
    'write',
    (_bytes, { block }) => http('PUT', '/blocks/batch', packBlocks([{ hash: keyOf(block), block }])),
  ],
  'POST /keys/{key}': [
    'write',
    (bytes) => post(`/keys/${KEY}`, { type: 'PUT', value: Array<string>(bytes >> 3).fill('items') }),
  ],
  'POST /transactions': [
    'write',
    (bytes) =>
      post('/transactions', { steps: [{ key: KEY, value: Array<object>(bytes >> 3).fill({ a: 1 }) }] }),
  ],
  'POST /messages': ['write', (bytes) => post('/messages', put(bytes))],
  'POST /v3/kv/put': [
    'write',
    (bytes) => post('/v3/kv/put', { key: base64(KEY), value: base64(randomBytes(bytes)) }),
  ],
  'line put': ['write', (bytes) => line(put(bytes))],
  'gRPC KV/Put': [
    'write',
    (bytes) => grpc('KV/Put', { key: Buffer.from(KEY), value: randomBytes(bytes), prev_kv: true }),
  ],
  'surfstore.updatefile': ['write', (bytes) => rpc('surfstore.updatefile', KEY, 1, hashes(bytes))],
  'surfstore.updatefiles': [
    'write',
    (bytes) => rpc('surfstore.updatefiles', Array<XmlRpcValue>(20).fill([KEY, 1, hashes(bytes / 20)])),
  ],
  'surfstore.transact': [
    'write',
    (bytes) =>
      rpc('surfstore.transact', struct({ steps: [struct({ key: KEY, value: `"${text(bytes)}"` })] })),
  ],
  'surfstore.putblock': ['write', (_bytes, { block }) => rpc('surfstore.putblock', block)],
  'GET /values/{key}': ['read', (_bytes, { key }) => http('GET', `/values/${key}`)],
  'GET /keys/{key}': ['read', (_bytes, { list }) => http('GET', `/keys/${list}`)],
  'GET /keys': ['read', () => http('GET', '/keys?limit=10000')],
  'GET /files/{name}': ['read', (_bytes, { key }) => http('GET', `/files/${key}`)],
  'GET /blocks/{hash}': ['read', (_bytes, { block }) => http('GET', `/blocks/${keyOf(block)}`)],
  'GET /blocks/history': ['read', () => http('GET', '/blocks/history?after=0')],
  'GET /admin/backup': ['read', () => http('GET', '/admin/backup?level_max=1000')],
  'POST /records': ['read', (_bytes, { key, list }) => post('/records', { keys: [key, list] })],
  'POST /feed': ['read', () => post('/feed', { of: 'files', limit: 10_000 })],
  'POST /versions': ['read', () => post('/versions', { of: 'keys', name: `${BALLAST}0` })],
  'POST /v3/kv/range': [
    'read',
    (bytes) =>
      post('/v3/kv/range', {
        key: base64(ballast.key),
        range_end: base64(ballast.range_end),
        limit: rangeLimit(bytes),
      }),
  ],
  'line get': ['read', (_bytes, sample) => line(get(sample))],
  'gRPC KV/Range': ['read', (bytes) => grpc('KV/Range', { ...ballast, limit: rangeLimit(bytes) })],
  'gRPC KV/Txn': [
    'read',
    (bytes) => grpc('KV/Txn', { success: [{ request_range: { ...ballast, limit: rangeLimit(bytes) } }] }),
  ],
  'surfstore.getfileinfomap': ['read', () => rpc('surfstore.getfileinfomap')],
  'surfstore.getblock': ['read', (_bytes, { block }) => rpc('surfstore.getblock', keyOf(block))],
  'surfstore.getrecords': [
    'read',
    (_bytes, { key, list }) => rpc('surfstore.getrecords', struct({ keys: [key, list] })),
  ],
  'surfstore.getchanges': [
    'read',
    () => rpc('surfstore.getchanges', struct({ of: 'keys', prefix: BALLAST })),
  ],
  'system.multicall': [
    'read',
    (_bytes, { block }) =>
      rpc(
        'system.multicall',
        Array<XmlRpcValue>(3).fill(struct({ methodName: 'getblock', params: [keyOf(block)] })),
      ),
  ],
};

/** The operation of this name that has a request of its own. */
export function operationNamed(name: string): Operation {
  const [kind, build] = BUILDERS[name] ?? [];
  if (kind === undefined || build === undefined)
    throw new Error(`the operation ${name} has no request of its own`);
  return createOperation(name, kind, (bytes) => build(bytes, sampleOf(bytes)));
}

function createOperation(name: string, kind: Operation['kind'], request: Operation['request']): Operation {
  return {
    name,
    kind,
    request,
    replyHeldBytes: (bytes) => SLICE_BYTES + (BLOCKS_HELD[name] ?? 0) * sampleOf(bytes).block.length,
    bytesMax: kind !== 'read' && /^gRPC |\/v3\//.test(name) ? ETCD_BYTES_MAX : Infinity,
    callsMax: CALLS_MAX[name] ?? Infinity,
  };
}

/** @param methods the answer of `system.listMethods` */
export function listOperations(methods: readonly string[]): Operation[] {
  const refused = new Map<string, (bytes: number) => Request>();
  const { paths } = parse(readFileSync(join(root, 'docs', 'openapi.yaml'), 'utf8')) as {
    paths: Record<string, object>;
  };
  for (const [path, item] of Object.entries(paths))
    for (const method of ['GET', 'PUT', 'POST', 'DELETE'].filter((each) => each.toLowerCase() in item))
      refused.set(`${method} ${path}`, (bytes) =>
        http(
          method,
          path.replace(/\{.*/, 'absent'),
          method.startsWith('P') ? JSON.stringify([text(bytes)]) : NO_BODY,
        ),
      );
  // No method takes that many parameters.
  for (const method of methods)
    refused.set(method, (bytes) => rpc(method, ...Array<string>(9).fill(text(bytes / 9))));
  for (const type of Object.keys(messageLevels))
    refused.set(`line ${type}`, (bytes) => line({ type, timeout_ms: text(bytes) }));
  for (const { name, paths: gatewayPaths } of etcdMethods({} as EtcdParts)) {
    refused.set(`gRPC ${name}`, (bytes) => ({
      api: 'grpc',
      method: name,
      body: framed(Buffer.alloc(bytes, 0xff)),
    }));
    for (const path of gatewayPaths)
      refused.set(`POST /v3/${path}`, (bytes) => post(`/v3/${path}`, [text(bytes)]));
  }
  const others = [...refused].filter(([name]) => !(name in BUILDERS));
  return [
    ...Object.keys(BUILDERS).map(operationNamed),
    ...others.map(([name, request]) => createOperation(name, 'refused', request)),
  ];
}
