// The gRPC client of the lab and the tests. It never retries or reconnects, and it can also send invalid bytes and
// leave responses unread.
import { once } from 'node:events';
import {
  type ClientHttp2Session,
  type ClientHttp2Stream,
  connect,
  type IncomingHttpHeaders,
  type OutgoingHttpHeaders,
  type SecureClientSessionOptions,
} from 'node:http2';
import { atEnd } from './cluster.js';
import { signatureOf } from '../../src/server/api/etcd/transport/schema.js';
import { ignore } from '../../src/wire/net/connections.js';

/** A flag that says whether the message is compressed, and the length of the message. */
const PREFIX_BYTES = 5;
const HEADERS = { ':method': 'POST', 'content-type': 'application/grpc', te: 'trailers' };

export interface Outcome {
  /** NaN if the call has ended without a status. */
  readonly code: number;
  readonly message: string;
  readonly body: Buffer;
}

/** The members of etcd's responses that callers of `ask` read. Numbers of 64 bits are strings. */
export interface Answer {
  readonly header: { readonly revision: string; readonly member_id: string };
  readonly kvs?: readonly { readonly key: Buffer; readonly value?: Buffer; readonly mod_revision: string }[];
  readonly leader?: string;
  readonly raftIndex?: string;
  readonly raftTerm?: string;
}

export function framed(message: Uint8Array): Buffer {
  const frame = Buffer.concat([Buffer.alloc(PREFIX_BYTES), message]);
  frame.writeUInt32BE(message.length, 1);
  return frame;
}

export function frameOf(method: string, request: object): Buffer {
  return framed(signatureOf(method).request.encode(request).finish());
}

/** Passes on each message of a stream, without its prefix. */
export function onMessages(stream: ClientHttp2Stream, take: (message: Buffer) => void): void {
  let bytes = Buffer.alloc(0);
  stream.on('data', (chunk: Buffer) => {
    bytes = Buffer.concat([bytes, chunk]);
    while (bytes.length >= PREFIX_BYTES && bytes.length >= PREFIX_BYTES + bytes.readUInt32BE(1)) {
      const end = PREFIX_BYTES + bytes.readUInt32BE(1);
      take(bytes.subarray(PREFIX_BYTES, end));
      bytes = bytes.subarray(end);
    }
  });
}

/** Reads a stream to its end. */
export function outcomeOf(stream: ClientHttp2Stream): Promise<Outcome> {
  const chunks: Buffer[] = [];
  let last: IncomingHttpHeaders = {};
  const keep = (headers: IncomingHttpHeaders): void => void (last = headers);
  stream
    .on('response', keep)
    .on('trailers', keep)
    .on('data', (chunk: Buffer) => chunks.push(chunk));
  return new Promise((resolve) =>
    stream.on('close', () =>
      resolve({
        code: Number(last['grpc-status']),
        message: String(last['grpc-message']),
        body: Buffer.concat(chunks),
      }),
    ),
  );
}

export class RawGrpc {
  readonly session: ClientHttp2Session;

  constructor(port: number, options: SecureClientSessionOptions = {}) {
    const url = options.ca === undefined ? `http://127.0.0.1:${port}` : `https://localhost:${port}`;
    this.session = connect(url, { maxSessionMemory: 1024, ...options }).on('error', ignore);
    atEnd(() => this.session.destroy());
  }

  /** @param method such as `KV/Put`, or a path */
  open(method: string, metadata: OutgoingHttpHeaders = {}): ClientHttp2Stream {
    const path = method.startsWith('/') ? method : signatureOf(method).grpcPath;
    return this.session.request({ ...HEADERS, ':path': path, ...metadata }).on('error', ignore);
  }

  /** @param request a buffer is sent as it is */
  call(method: string, request: object, metadata?: OutgoingHttpHeaders): Promise<Outcome> {
    const stream = this.open(method, metadata);
    stream.end(Buffer.isBuffer(request) ? request : frameOf(method, request));
    return outcomeOf(stream);
  }

  /** The decoded response of a unary call. @throws Error if the call fails */
  async ask(method: string, request: object = {}): Promise<Answer> {
    const { code, message, body } = await this.call(method, request);
    if (code !== 0)
      throw new Error(
        Number.isNaN(code) ? `${method} has ended without a status` : decodeURIComponent(message),
      );
    const { response } = signatureOf(method);
    return response.toObject(response.decode(body.subarray(PREFIX_BYTES)), { longs: String }) as Answer;
  }

  /** Resolves once the watcher is created. Nothing is read from the stream. */
  async watch(request: object, metadata?: OutgoingHttpHeaders): Promise<ClientHttp2Stream> {
    const stream = this.open('Watch/Watch', metadata);
    stream.write(frameOf('Watch/Watch', { create_request: request }));
    await once(stream, 'response');
    return stream;
  }
}
