import { connect, constants, type ClientHttp2Session, type IncomingHttpHeaders } from 'node:http2';
import { signatureOf } from '../../../src/server/api/etcd/transport/schema.js';
import { PREFIX_BYTES } from '../../../src/wire/grpc/frames.js';
import { Http2Connection } from '../../../src/wire/http2/connection.js';
import { encodeFields } from '../../../src/wire/http2/hpack.js';
import type { Http2Stream, StreamListener } from '../../../src/wire/http2/stream.js';
import { ignore } from '../../../src/wire/net/connections.js';
import { revealsAddresses } from '../calls.js';
import { decoded, type Connection } from './connection.js';

/** The unary calls whose answers are read before they are forwarded. */
const INSPECTED =
  /^(?:KV\/(?!Range)|Lease\/Lease(?:Grant|Revoke)|Lock\/|Election\/(?!Observe)|Cluster\/MemberList)/;
/** The server has its own limits, so the proxy adds none. */
const UNLIMITED = { maxSessionMemory: 2 ** 31 - 1, streamResetBurst: 2 ** 31 - 1 };

/** What a call may send while its server is paused. */
const UNSENT_BYTES_MAX = 16 * 1024 * 1024;

/** Forwards gRPC. The caller's connection is ready only once the server has answered, and ends with the server's. */
export function forwardGrpc(connection: Connection): void {
  const { caller, serverPort } = connection;
  const session = connect(`http://127.0.0.1:${serverPort}`, UNLIMITED).on('error', ignore);
  session.once('close', () => caller.destroy());
  caller.once('close', () => session.destroy());
  session.once('remoteSettings', () => {
    if (caller.destroyed) return;
    new Http2Connection(caller, (stream, headers) => {
      if (!session.closed && !session.destroyed) return forward(connection, session, stream, headers);
      caller.destroy();
      return { data: ignore, received: ignore, drained: ignore, closed: ignore };
    });
  });
}

function blockOf(headers: IncomingHttpHeaders): Buffer {
  return encodeFields(
    Object.fromEntries(Object.entries(headers).map(([name, value]) => [name, String(value)])),
  );
}

function forward(
  { caller, begin, withProxyAddresses }: Connection,
  session: ClientHttp2Session,
  incoming: Http2Stream,
  headers: IncomingHttpHeaders,
): StreamListener {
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
    .request({ ...headers, ':authority': 'localhost' }, { endStream: false, signal: cancellation.signal })
    .on('error', ignore);
  let isEnded = false;
  let head: IncomingHttpHeaders = {};
  let trailers: IncomingHttpHeaders | undefined;

  outgoing.once('trailers', (received: IncomingHttpHeaders) => (trailers = received));
  outgoing.once('response', (received, flags) => {
    head = received;
    // An error usually consists of headers alone.
    if ((flags & constants.NGHTTP2_FLAG_END_STREAM) !== 0) incoming.end(blockOf(head));
    else if (!isInspected) incoming.respond(blockOf(head));
  });
  outgoing.on('data', (chunk: Buffer) => {
    if (isInspected) chunks.response.push(chunk);
    else if (!incoming.isClosed && !open.isSilenced && !incoming.write(chunk)) outgoing.pause();
  });
  const finish = (): void => {
    if (incoming.isClosed || isEnded || open.isSilenced) return;
    isEnded = true;
    if (trailers === undefined) return void caller.destroy();
    if (!isInspected) {
      incoming.end(blockOf(trailers));
      return;
    }
    call.argument = message('request');
    if (trailers['grpc-status'] === '0' && open.losesAnswer(message('response'))) return;
    const body = Buffer.concat(chunks.response);
    incoming.respond(blockOf(head));
    incoming.write(revealsAddresses(call) ? withProxyAddresses(body) : body);
    incoming.end(blockOf(trailers));
  };
  outgoing.once('end', finish).once('close', finish);
  return {
    data(chunk) {
      if (isInspected) chunks.request.push(chunk);
      outgoing.write(chunk);
      if (outgoing.writableLength > UNSENT_BYTES_MAX) caller.destroy();
    },
    received: () => incoming.isComplete && outgoing.end(),
    drained: () => outgoing.resume(),
    closed() {
      open.end();
      cancellation.abort();
    },
  };
}
