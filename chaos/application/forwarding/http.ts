import { Agent, createServer, request, type IncomingMessage, type ServerResponse } from 'node:http';
import { buffer } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { unzipSync } from 'node:zlib';
import { decodeBody, parseMethodCall, parseMethodResponse } from '../../../src/wire/xmlrpc/index.js';
import { messageCall, revealsAddresses, rpcCall, valuesOf, type Call } from '../calls.js';
import { decoded, jsonIn, type Connection, type OpenCall } from './connection.js';

const RPC = /^POST \/(?:RPC2)?$/;
const MESSAGE = 'POST /messages';
/** Answers that may be huge or endless. Like the body of a PUT, they are forwarded without being read. */
const STREAM = /^GET \/(?:files|blocks|ui|admin\/backup)|^POST \/v3\w*\/(?:watch|election\/observe)/;
const HOP_BY_HOP = /^(?:connection|keep-alive|transfer-encoding)$/i;

/** Forwards HTTP/1, which carries our HTTP API, XML-RPC, and the JSON gateway of the etcd API. */
export function forwardHttp(connection: Connection): void {
  const { caller } = connection;
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  const server = createServer({ keepAliveTimeout: 0, requireHostHeader: false }, (incoming, reply) => {
    forward(connection, agent, incoming, reply).catch(() => caller.destroy());
  });
  caller.once('close', () => agent.destroy());
  server.emit('connection', caller);
  caller.resume();
}

async function forward(
  { serverPort, begin, withProxyAddresses }: Connection,
  agent: Agent,
  incoming: IncomingMessage,
  reply: ServerResponse,
): Promise<void> {
  const { method = '', url = '', headers } = incoming;
  const [route = '', query] = `${method} ${url}`.split('?');
  const sent = method === 'PUT' ? undefined : await buffer(incoming);
  const call =
    sent === undefined
      ? { name: route, argument: new Map(new URLSearchParams(query)) }
      : callOf(route, inflated(sent, incoming));
  const open = begin(call);
  reply.once('close', () => open.end());
  const answer = await new Promise<IncomingMessage>((resolve, reject) => {
    const options = { host: '127.0.0.1', port: serverPort, agent, method, path: url, headers };
    const outgoing = request(options, resolve).on('error', reject);
    if (sent === undefined) incoming.pipe(outgoing);
    else outgoing.end(sent);
  });
  const { statusCode = 0, statusMessage = '', rawHeaders } = answer;
  reply.shouldKeepAlive &&= answer.headers.connection !== 'close';
  reply.writeHead(
    statusCode,
    withProxyAddresses(Buffer.from(statusMessage)).toString(),
    rawHeaders.filter((_text, place) => !HOP_BY_HOP.test(rawHeaders[place - (place % 2)] ?? '')),
  );
  if (statusCode < 300 && STREAM.test(route)) return pipeline(unlessSilenced(answer, open), reply);
  const body = await buffer(answer);
  const success = statusCode < 300 ? successOf(route, inflated(body, answer)) : undefined;
  if (open.isSilenced || (success !== undefined && open.losesAnswer(success.value))) return;
  reply.end(success === undefined || revealsAddresses(call) ? withProxyAddresses(body) : body);
}

async function* unlessSilenced(chunks: AsyncIterable<Buffer>, open: OpenCall): AsyncIterable<Buffer> {
  for await (const chunk of chunks) if (!open.isSilenced) yield chunk;
}

function inflated(body: Buffer, { headers }: IncomingMessage): Buffer {
  return headers['content-encoding'] === undefined ? body : (decoded(() => unzipSync(body)) ?? body);
}

function callOf(route: string, body: Buffer): Call {
  const rpc = RPC.test(route) ? decoded(() => parseMethodCall(decodeBody(body))) : undefined;
  if (rpc !== undefined) return rpcCall(rpc.methodName, rpc.params);
  return route === MESSAGE ? messageCall(jsonIn(body)) : { name: route, argument: jsonIn(body) };
}

/** XML-RPC and JSON messages report their failures with status 200. */
function successOf(route: string, body: Buffer): { readonly value: unknown } | undefined {
  if (RPC.test(route)) {
    const response = decoded(() => parseMethodResponse(body.toString()));
    return response !== undefined && 'value' in response ? response : undefined;
  }
  const value = jsonIn(body);
  return route !== MESSAGE || valuesOf(value, 'code').includes('success') ? { value } : undefined;
}
