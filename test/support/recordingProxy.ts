import { once } from 'node:events';
import { createServer, request as send } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { atEnd } from '../../lab/cluster/cluster.js';

/** Discovery, health checks and the opening of sessions, of which a client may send any number. */
const NOT_RECORDED =
  /^(?:\w+ \/(?:admin\/status|readyz|sessions)\b|surfstore\.(?:status|members|openSession|hasblocks|sample(?: 1)?)$)|"type":"openSession"/;

/** What differs between two runs, with the text that replaces it. */
const VARYING: readonly (readonly [RegExp, string])[] = [
  [/,?"(?:timeout_ms|wait_ms)":\d+/g, ''],
  [/"request":\{[^}]*\}|clientId \S+ sequence \d+/g, 'REQUEST'],
  [/"(ifRevision|at|before|restore)":[1-9]\d*/g, '"$1":N'],
  [/"(cursor|collection)":"[^"]*"/g, '"$1":ID'],
  [/[\da-f]{8}-[\da-f-]{27}/g, 'UUID'],
  [/\b([\da-f]{8})[\da-f]{56}\b/g, '$1...'],
  [/\b[\da-f]{10,}\b/g, 'N'],
];

/** An HTTP proxy that writes down each request whose client has waited for the answer. */
export async function startRecordingProxy(serverPort: number): Promise<{ port: number; lines: string[] }> {
  const lines: string[] = [];
  const proxy = createServer((request, response) => {
    const { method = '', url: path = '', headers } = request;
    const forward = (body: Buffer): void => {
      const onward = send({ port: serverPort, host: '127.0.0.1', method, path, headers }, (answer) => {
        const line = describeRequest(method, path, body);
        if (!response.destroyed && !NOT_RECORDED.test(line)) lines.push(line);
        answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.headers));
      });
      onward.on('error', () => response.destroy()).end(body);
    };
    buffer(request).then(forward, () => response.destroy());
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  atEnd(() => proxy.close().closeAllConnections());
  return { port: (proxy.address() as AddressInfo).port, lines };
}

function describeRequest(method: string, path: string, body: Buffer): string {
  const text = method === 'PUT' ? `${body.length} bytes` : body.toString();
  const line = text.startsWith('<') ? text.replaceAll(/(?:<[^>]*>|\s)+/g, ' ') : `${method} ${path} ${text}`;
  return VARYING.reduce((rest, [pattern, name]) => rest.replaceAll(pattern, name), line.trim());
}
