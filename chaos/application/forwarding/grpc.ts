import {
  connect,
  constants,
  createServer,
  type ClientHttp2Session,
  type IncomingHttpHeaders,
  type ServerHttp2Stream,
} from 'node:http2';
import { signatureOf } from '../../../src/server/api/etcd/transport/schema.js';
import { repairFirstRequest } from '../../../src/wire/grpc/firstRequest.js';
import { PREFIX_BYTES } from '../../../src/wire/grpc/frames.js';
import { StartGate } from '../../../src/wire/grpc/startGate.js';
import { ignore } from '../../../src/wire/net/connections.js';
import { revealsAddresses } from '../calls.js';
import { decoded, type Connection } from './connection.js';

/** The unary calls whose answers are read before they are forwarded. */
const INSPECTED =
  /^(?:KV\/(?!Range)|Lease\/Lease(?:Grant|Revoke)|Lock\/|Election\/(?!Observe)|Cluster\/MemberList)/;
/** The server has its own limits, so the proxy adds none. */
const UNLIMITED = { maxSessionMemory: 2 ** 31 - 1, streamResetBurst: 2 ** 31 - 1 };

/** Forwards gRPC. The caller's connection is ready only once the server has answered, and ends with the server's. */
export function forwardGrpc(connection: Connection): void {
  const { caller, serverPort } = connection;
  const session = connect(`http://127.0.0.1:${serverPort}`, UNLIMITED).on('error', ignore);
  session.once('close', () => caller.destroy());
  caller.once('close', () => session.destroy());
  caller.once('end', () => caller.destroy()).once('finish', () => caller.destroy());
  // Like the server, the proxy needs `StartGate` and `repairFirstRequest` to work around nghttp2.
  const server = createServer(UNLIMITED).once('session', (accepted) => {
    const gate = new StartGate(accepted);
    accepted.on('stream', (stream, headers) => {
      stream.on('error', ignore);
      gate.pass(() => {
        if (session.closed || session.destroyed) caller.destroy();
        else if (!stream.closed && !stream.destroyed) forward(connection, session, stream, headers);
      });
    });
  });
  session.once('remoteSettings', () => {
    if (caller.destroyed) return;
    const first = caller.read() as Buffer;
    repairFirstRequest(caller.resume(), first, (bytes) => {
      caller.pause().unshift(bytes);
      server.emit('connection', caller);
    });
  });
}

function forward(
  { caller, begin, withProxyAddresses }: Connection,
  session: ClientHttp2Session,
  incoming: ServerHttp2Stream,
  headers: IncomingHttpHeaders,
): void {
  const name = (headers[':path'] ?? '').replace(/^.*\./, '');
  const isInspected = INSPECTED.test(name);
  const chunks: Record<'request' | 'response', Buffer[]> = { request: [], response: [] };
  const message = (part: keyof typeof chunks): unknown =>
    decoded(() =>
      signatureOf(name)[part].decode(Buffer.concat(chunks[part]).subarray(PREFIX_BYTES)).toJSON(),
    );
  const call = { name, argument: undefined as unknown };
  const open = begin(call);
  const cancellation = new AbortController();
  const outgoing = session
    .request(headers, { endStream: false, signal: cancellation.signal })
    .on('error', ignore);
  const isGone = (): boolean => incoming.closed || incoming.destroyed;
  let head: IncomingHttpHeaders = {};
  let trailers: IncomingHttpHeaders | undefined;

  if (isInspected) incoming.on('data', (chunk: Buffer) => chunks.request.push(chunk));
  incoming.pipe(outgoing);
  incoming.on('drain', () => outgoing.resume());
  incoming.once('wantTrailers', () => incoming.sendTrailers(trailers ?? {}));
  incoming.once('close', () => {
    open.end();
    cancellation.abort();
  });
  outgoing.once('trailers', (received: IncomingHttpHeaders) => (trailers = received));
  outgoing.once('response', (received, flags) => {
    head = received;
    if (isGone()) return;
    // An error usually consists of headers alone.
    if ((flags & constants.NGHTTP2_FLAG_END_STREAM) !== 0) incoming.respond(head, { endStream: true });
    else if (!isInspected) incoming.respond(head, { waitForTrailers: true });
  });
  outgoing.on('data', (chunk: Buffer) => {
    if (isInspected) chunks.response.push(chunk);
    else if (!isGone() && !open.isSilenced && !incoming.write(chunk)) outgoing.pause();
  });
  const finish = (): void => {
    if (isGone() || incoming.writableEnded || open.isSilenced) return;
    if (trailers === undefined) return void caller.destroy();
    if (!isInspected) return void incoming.end();
    call.argument = message('request');
    if (trailers['grpc-status'] === '0' && open.losesAnswer(message('response'))) return;
    const body = Buffer.concat(chunks.response);
    incoming.respond(head, { waitForTrailers: true });
    incoming.end(revealsAddresses(call) ? withProxyAddresses(body) : body);
  };
  outgoing.once('end', finish).once('close', finish);
}
