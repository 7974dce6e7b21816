import { connect, type ClientHttp2Session, type IncomingHttpHeaders } from 'node:http2';
import { atEnd } from '../../cluster/cluster.js';
import { declarationOf } from '../../etcd/messages.js';
import { GRPC_HEADERS, PREFIX_BYTES } from '../../etcd/rawClient.js';

/** The members of etcd's responses that the benchmark reads. Numbers of 64 bits are strings. */
export interface Answer {
  readonly header: { readonly revision: string; readonly member_id: string };
  readonly kvs?: readonly { readonly key: Buffer; readonly value?: Buffer; readonly mod_revision: string }[];
  readonly leader?: string;
  readonly raftIndex?: string;
  readonly raftTerm?: string;
}

/** Unary gRPC calls to one server. Unlike the clients of `lab/etcd`, it reconnects, and passes bytes on as they are. */
export class KvConnection {
  private session: ClientHttp2Session | undefined;

  constructor(private readonly port: number) {
    atEnd(() => this.session?.destroy());
  }

  /** @param method such as `KV/Range` */
  call(method: string, message: object = {}): Promise<Answer> {
    const { grpcPath, request, response } = declarationOf(method);
    const frame = Buffer.concat([Buffer.alloc(PREFIX_BYTES), request.encode(message).finish()]);
    frame.writeUInt32BE(frame.length - PREFIX_BYTES, 1);
    return new Promise((resolve, reject) => {
      const stream = this.connected().request({ ...GRPC_HEADERS, ':path': grpcPath });
      const chunks: Buffer[] = [];
      let status: IncomingHttpHeaders = {};
      const onStatus = (fields: IncomingHttpHeaders): void => void (status = fields);
      stream.on('response', onStatus).on('trailers', onStatus).on('error', reject);
      stream.on('data', (chunk: Buffer) => chunks.push(chunk));
      stream.on('close', () => {
        if (status['grpc-status'] === '0') {
          const decoded = response.decode(Buffer.concat(chunks).subarray(PREFIX_BYTES));
          resolve(response.toObject(decoded, { longs: String }) as Answer);
        } else
          reject(new Error(decodeURIComponent(String(status['grpc-message'] ?? 'the stream was closed'))));
      });
      stream.end(frame);
    });
  }

  private connected(): ClientHttp2Session {
    // The streams report the errors of their session.
    if (this.session === undefined || this.session.closed || this.session.destroyed)
      this.session = connect(`http://127.0.0.1:${this.port}`).on('error', () => undefined);
    return this.session;
  }
}
