// A gRPC client that can also send invalid bytes and leave responses unread.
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

export interface Outcome {
  /** NaN if the call has ended without a status. */
  readonly code: number;
  readonly message: string;
  readonly body: Buffer;
}

export function framed(message: Uint8Array): Buffer {
  const frame = Buffer.concat([Buffer.alloc(5), message]);
  frame.writeUInt32BE(message.length, 1);
  return frame;
}

export function frameOf(method: string, request: object): Buffer {
  return framed(signatureOf(method).request.encode(request).finish());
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
    return this.session
      .request({ ':method': 'POST', ':path': path, 'content-type': 'application/grpc', ...metadata })
      .on('error', ignore);
  }

  /** @param request a buffer is sent as it is */
  call(method: string, request: object, metadata?: OutgoingHttpHeaders): Promise<Outcome> {
    const stream = this.open(method, metadata);
    stream.end(Buffer.isBuffer(request) ? request : frameOf(method, request));
    return outcomeOf(stream);
  }

  /** Resolves once the watcher is created. Nothing is read from the stream. */
  async watch(request: object, metadata?: OutgoingHttpHeaders): Promise<ClientHttp2Stream> {
    const stream = this.open('Watch/Watch', metadata);
    stream.write(frameOf('Watch/Watch', { create_request: request }));
    await once(stream, 'response');
    return stream;
  }
}
