import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { connect } from 'node:net';
import { ask, type ApiRequest } from '../support/describedApi.js';
import { until } from '../../lab/cluster/waiting.js';
import type { Place } from './place.js';

const hashOf = (block: string): string => createHash('sha256').update(block).digest('hex');

const BLOCK = 'a block';
const AT_BLOCK = `/blocks/${hashOf(BLOCK)}`;
const LARGE_BLOCK = 'x'.repeat(60_001);
const bytes = { 'Content-Type': 'application/octet-stream' };
const named = { 'Idempotency-Key': '"once"' };

/** A method, a path, and what else is sent. */
type Request = readonly [method: string, path: string, request?: ApiRequest];

const put = (value: unknown): ApiRequest => ({ body: { type: 'PUT', value } });
const append = (value: unknown, headers: ApiRequest['headers'] = {}): ApiRequest => ({
  body: { type: 'APPEND', value },
  headers,
});

const pages: readonly Request[] = [
  ['GET', '/livez'],
  ['GET', '/readyz'],
  ['OPTIONS', '/readyz'],
  ['GET', '/leader'],
  ['GET', '/version'],
  ['GET', '/metrics'],
  ['GET', '/admin/status'],
];

/** One after the other. */
const writes: readonly Request[] = [
  ['GET', '/keys/birds'],
  ['POST', '/keys/birds', put(['owl'])],
  ['GET', '/keys/birds'],
  ['DELETE', '/keys/birds'],
  ['DELETE', '/keys/birds'],
  ['POST', '/sessions'],
];

const ofLeader: readonly Request[] = [
  ['GET', '/'],
  ['GET', '/nothing'],
  ['PATCH', '/keys/pets'],
  ['POST', '/keys/pets', append('dog', named)],
  ['POST', '/keys/pets', append('dog', named)],
  ['POST', '/keys/pets', append('cow', named)],
  ['POST', '/keys/pets', append('cow', { 'Idempotency-Key': '"1"; sequence=2' })],
  ['POST', '/keys/pets', append('cow', { 'Idempotency-Key': '"laptop-7"; sequence=1' })],
  ['POST', '/keys/pets', put('cat')],
  ['POST', '/keys/pets', put(['x'.repeat(70_000)])],
  ['POST', '/keys/pets', { body: 'cat', headers: { 'Content-Type': 'text/plain' } }],
  ['POST', '/messages', { body: { type: 'put', payload: { key: 'pet', value: 1 } } }],
  ['POST', '/messages', { body: { type: 'get', payload: { key: 'none' } } }],
  ['POST', '/messages', { body: [] }],
  ['GET', '/keys/pet'],
  ['GET', '/keys/pet?consistency=local'],
  ['GET', AT_BLOCK],
  ['PUT', AT_BLOCK, { body: BLOCK, headers: bytes }],
  ['PUT', AT_BLOCK, { body: BLOCK, headers: bytes }],
  ['GET', AT_BLOCK],
  ['GET', AT_BLOCK, { headers: { Range: 'bytes=0-0' } }],
  ['GET', AT_BLOCK, { headers: { Range: 'bytes=99-' } }],
  ['GET', AT_BLOCK, { headers: { 'If-None-Match': `"${hashOf(BLOCK)}"` } }],
  ['PUT', `/blocks/${hashOf('')}`, { body: BLOCK, headers: bytes }],
  ['PUT', `/blocks/${hashOf(LARGE_BLOCK)}`, { body: LARGE_BLOCK, headers: bytes }],
  ['GET', '/blocks/beef'],
  ['POST', '/blocks/stored', { body: { hashes: [hashOf(BLOCK)] } }],
  ['GET', '/changes?since=0'],
  ['GET', '/changes?since=x'],
  ['POST', '/transactions', { body: { steps: [{ key: 'owner', ifRevision: 0, value: ['Ada'] }] } }],
  ['POST', '/transactions', { body: { steps: [{ key: 'owner', ifRevision: 0, value: ['Bo'] }] } }],
  ['POST', '/transactions', { body: { steps: [{ key: 'owner', ifVersion: 0 }] } }],
  ['POST', '/records', { body: { keys: ['owner'] } }],
  ['POST', '/feed', { body: { of: 'keys' } }],
  ['POST', '/feed', { body: { of: 'keys', cursor: 'x' } }],
  ['POST', '/keys/owner', { ...put(['Bo']), headers: { 'If-None-Match': '*' } }],
  ['DELETE', '/keys/owner', { headers: { 'If-Match': '"1"' } }],
];

const ofCrashed: readonly Request[] = [...pages, ['GET', '/keys/pet'], ['GET', AT_BLOCK]];

const messages = [
  '{"type":"put","payload":{"key":"pet","value":{"name":"Ada"}}}',
  '{"type":"get","payload":{"key":"pet"}}',
  '{"type":"get","payload":{"key":"none"}}',
] as const;

/** Requests of every kind, each with the status of its answer, and messages with their replies. */
export async function answerLines({ cluster, leader, follower }: Place): Promise<string[]> {
  const lines: string[] = [];
  const send = async (who: string, server: number, requests: readonly Request[]): Promise<void> => {
    for (const [method, path, request] of requests) {
      const { status } = await ask(cluster.port(server), method, path, request);
      lines.push(`${who} answers ${method} ${path}${sentText(request)} with ${status}`);
    }
  };
  const both = [
    ['the leader', leader],
    ['a follower', follower],
  ] as const;
  await until('the follower has caught up', async () => {
    const { status } = await ask(cluster.port(follower), 'GET', '/readyz');
    return status === 200;
  });
  for (const [who, server] of both) await send(who, server, pages);
  for (const [who, server] of both) await send(who, server, writes);
  await send('the leader', leader, ofLeader);
  for (const [who, server] of both)
    for (const message of messages)
      lines.push(
        `${who} replies to the line ${message} with "${await replyTo(cluster.port(server), message)}"`,
      );
  await cluster.crash(follower);
  await send('a crashed server', follower, ofCrashed);
  await cluster.restore(follower);
  return lines.map((line) =>
    line.replaceAll(hashOf(BLOCK), 'HASH').replaceAll(/[0-9a-f]{64}/g, 'OTHER_HASH'),
  );
}

const SHOWN_MAX = 80;

function sentText({ headers = {}, body }: ApiRequest = {}): string {
  const text = typeof body === 'string' ? body : JSON.stringify(body);
  const parts = [
    ...Object.entries(headers).map(([name, value]) => `${name}: ${value}`),
    ...(body === undefined ? [] : [text.length > SHOWN_MAX ? `${text.length} bytes` : text]),
  ];
  return parts.length === 0 ? '' : ` (${parts.join(', ')})`;
}

/** The code of the reply to a line over plain TCP, on the same port. */
async function replyTo(port: number, message: string): Promise<string> {
  const socket = connect(port, '127.0.0.1').setEncoding('utf8');
  try {
    socket.write(`${message}\n`);
    const [reply] = (await once(socket, 'data')) as [string];
    return (JSON.parse(reply) as { readonly code: string }).code;
  } finally {
    socket.destroy();
  }
}
