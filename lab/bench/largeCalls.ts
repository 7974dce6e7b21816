import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { connect } from 'node:net';
import { serializeMethodCall } from '../../src/wire/xmlrpc/index.js';
import type { Endpoint } from './connection.js';

/** A write that is as large as a server accepts, and the read that reads it back. Both throw unless they succeed. */
export interface LargeCall {
  readonly to: 'leader' | 'follower';
  /** @param round counts from 1 in each cluster */
  write(server: Endpoint, round: number): Promise<void>;
  read(server: Endpoint): Promise<void>;
}

const hashes = (): string[] =>
  Array.from({ length: 65_536 }, (_, block) => createHash('sha256').update(String(block)).digest('hex'));
/** Each takes 12 bytes in the log. */
const shortTexts = (): string[] => Array.from({ length: 698_000 }, (_, at) => String(at).padStart(7, 't'));
/** @param bytes the size of the piece in the log */
const repeated = (piece: string, bytes = piece.length): string => piece.repeat(8_380_000 / bytes);
const records = (): object[] => Array.from({ length: 208_000 }, (_, id) => ({ id, name: `user${id}` }));
const members = (): object =>
  Object.fromEntries(Array.from({ length: 380_000 }, (_, id) => [`user${id}`, id]));

export const largeCalls: Readonly<Record<string, () => LargeCall>> = {
  hashes: () => file(hashes()),
  text: () => overHttp('leader', [repeated('x')]),
  list: () => overHttp('leader', shortTexts()),
  'text-by-follower': () => overHttp('follower', [repeated('x')]),
  'list-by-follower': () => overHttp('follower', shortTexts()),
  'text-by-xmlrpc': () => file([repeated('x')]),
  'list-by-message': () => asMessage(shortTexts(), overMessages),
  'list-by-line': () => asMessage(shortTexts(), asLine),
  'html-by-line': () => asMessage(repeated('<p>Grüße, 世界</p>', 34), asLine),
  'records-by-message': () => asMessage(records(), overMessages),
  'object-by-message': () => asMessage(members(), overMessages),
};

function file(hashList: readonly string[]): LargeCall {
  const call = (server: Endpoint, body: string): Promise<string> =>
    exchange(server, '/RPC2', { method: 'POST', headers: { 'Content-Type': 'text/xml' }, body });
  return {
    to: 'leader',
    write: async (server, round) =>
      expect(
        await call(server, serializeMethodCall('updatefile', [`large${round}`, 1, hashList])),
        '<boolean>1<',
      ),
    read: async (server) => expect(await call(server, serializeMethodCall('getfileinfomap', [])), 'large1'),
  };
}

const JSON_POST = { method: 'POST', headers: { 'Content-Type': 'application/json' } };
/** On a busy machine a large write takes longer than the usual deadline. */
const TIMEOUT_MS = 120_000;

function overHttp(to: LargeCall['to'], value: readonly string[]): LargeCall {
  const path = `/keys/large?timeout_ms=${TIMEOUT_MS}`;
  const body = JSON.stringify({ type: 'PUT', value });
  return {
    to,
    write: async (server) => {
      await exchange(server, path, { ...JSON_POST, body });
    },
    read: async (server) => expect(await exchange(server, path), '["'),
  };
}

function asMessage(value: unknown, send: (server: Endpoint, message: string) => Promise<string>): LargeCall {
  const ask = (type: string, payload: object): ((server: Endpoint) => Promise<void>) => {
    const message = JSON.stringify({ type, payload, timeout_ms: TIMEOUT_MS });
    return async (server) => expect(await send(server, message), '{"code":"success"');
  };
  return { to: 'leader', write: ask('put', { key: 'large', value }), read: ask('get', { key: 'large' }) };
}

function overMessages(server: Endpoint, body: string): Promise<string> {
  return exchange(server, '/messages', { ...JSON_POST, body });
}

async function asLine({ host, port }: Endpoint, message: string): Promise<string> {
  const socket = connect(port, host).end(`${message}\n`);
  const chunks: Buffer[] = [];
  socket.on('data', (chunk: Buffer) => chunks.push(chunk));
  await once(socket, 'close');
  return Buffer.concat(chunks).toString();
}

async function exchange({ host, port }: Endpoint, path: string, init?: RequestInit): Promise<string> {
  const response = await fetch(`http://${host}:${port}${path}`, init);
  const text = await response.text();
  if (!response.ok) throw new Error(`${response.status} ${text.trim()}`);
  return text;
}

function expect(answer: string, part: string): void {
  if (!answer.includes(part)) throw new Error(`the answer was ${answer.slice(0, 300).trim()}`);
}
