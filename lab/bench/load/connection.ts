import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { credentialsOf } from '../../../src/client/cluster/credentials.js';
import { connectSecurely } from '../../../src/wire/net/tlsClient.js';
import type { Conversation } from './conversation.js';
import type { Cluster } from '../../cluster/cluster.js';

/** Where a server listens. */
export interface Endpoint {
  readonly host: string;
  readonly port: number;
  readonly secrets?: Cluster['credentials'];
}

/** The read buffer that all connections share: its bytes are consumed before more are read. */
const arrived = Buffer.allocUnsafe(64 * 1024);

/** An open connection of one client: one call at a time, directly over its socket. */
export class Connection {
  /** Called with the reply to each call. */
  onReply: (isExpected: boolean) => void = () => undefined;
  /** Called when the connection ends before {@link close}. */
  onFailure: (error: Error) => void = () => undefined;
  /** Begins with the part of a reply that has arrived. It grows by doubling, because a reply may have megabytes. */
  private kept: Buffer = Buffer.alloc(0);
  private keptBytes = 0;
  private readonly socket: Socket;
  /** The header that carries the token. */
  private readonly authorization: Buffer | undefined;

  private constructor(
    server: Endpoint,
    private readonly conversation: Conversation,
  ) {
    const { host, port, secrets } = server;
    const callback = (length: number): boolean => {
      this.receive(arrived.subarray(0, length));
      return true;
    };
    const target = { host, port, noDelay: true, onread: { buffer: arrived, callback } };
    this.socket =
      secrets === undefined ? connect(target) : connectSecurely(target, credentialsOf(secrets).ca?.());
    this.authorization = secrets && Buffer.from(`Authorization: Bearer ${secrets.token}\r\n`);
    this.socket.on('error', (error) => this.onFailure(error));
    this.socket.on('close', () => this.onFailure(new Error('the server closed a connection')));
  }

  /** Resolves when the server is ready for calls. */
  static async open(server: Endpoint, conversation: Conversation): Promise<Connection> {
    const connection = new Connection(server, conversation);
    const { socket } = connection;
    await once(socket, 'encrypted' in socket ? 'secureConnect' : 'connect');
    return connection;
  }

  call(): void {
    const request = this.conversation.nextRequest();
    this.socket.write(this.authorization === undefined ? request : withHeader(request, this.authorization));
  }

  close(): void {
    this.onFailure = () => undefined;
    this.onReply = () => undefined;
    this.socket.destroy();
  }

  private receive(chunk: Buffer): void {
    const received = this.keptBytes === 0 ? chunk : this.keep(chunk);
    const length = this.conversation.replyLength(received);
    if (length === undefined) {
      // The next read overwrites the shared buffer.
      if (received === chunk) this.keep(chunk);
      return;
    }
    const isExpected = this.conversation.takeReply(received.subarray(0, length));
    this.keptBytes = 0;
    if (length < received.length) this.keep(received.subarray(length));
    this.onReply(isExpected);
  }

  /** Appends to the kept bytes, and returns all of them. */
  private keep(bytes: Buffer): Buffer {
    const total = this.keptBytes + bytes.length;
    if (total > this.kept.length) this.kept = Buffer.concat([this.kept], 2 * total);
    bytes.copy(this.kept, this.keptBytes);
    this.keptBytes = total;
    return this.kept.subarray(0, total);
  }
}

function withHeader(request: Buffer, header: Buffer): Buffer {
  const second = request.indexOf('\n') + 1;
  return Buffer.concat([request.subarray(0, second), header, request.subarray(second)]);
}
