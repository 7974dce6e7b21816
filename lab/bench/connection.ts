import { readFileSync } from 'node:fs';
import { connect, type Socket, type TcpNetConnectOpts } from 'node:net';
import { connect as connectWithTls } from 'node:tls';
import { credentialsOf } from '../../src/client/cluster/credentials.js';
import { connectSecurely } from '../../src/wire/net/tlsClient.js';
import type { Conversation } from './protocols/conversation.js';
import type { Cluster } from '../cluster/cluster.js';
import type { ClientCertificate } from '../cluster/secrets.js';

/** Where a server listens. */
export interface Endpoint {
  readonly host: string;
  readonly port: number;
  readonly secrets?: Cluster['credentials'];
  /** For gRPC over TLS. */
  readonly certificate?: ClientCertificate & { readonly ca: string };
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
    this.socket = connectTo(target, server);
    this.authorization = secrets && Buffer.from(`Authorization: Bearer ${secrets.token}\r\n`);
    this.socket.on('error', (error) => this.onFailure(error));
    this.socket.on('close', () => this.onFailure(new Error('the server closed a connection')));
  }

  /** Resolves when the server is ready for calls. */
  static async open(server: Endpoint, conversation: Conversation): Promise<Connection> {
    const connection = new Connection(server, conversation);
    const { socket } = connection;
    const { greeting } = conversation;
    await new Promise<void>((resolve, reject) => {
      connection.onFailure = reject;
      connection.onReply = (isExpected) =>
        isExpected ? resolve() : reject(new Error('the server refused a connection'));
      socket.once('encrypted' in socket ? 'secureConnect' : 'connect', () => {
        if (greeting === undefined) resolve();
        else socket.write(greeting);
      });
    });
    return connection;
  }

  /** Makes the given number of calls on a new connection. @throws Error when one fails */
  static async exchange(server: Endpoint, conversation: Conversation, calls: number): Promise<void> {
    const connection = await Connection.open(server, conversation);
    for (let call = 0; call < calls; call += 1) await connection.callAndWait();
    await connection.close();
  }

  /** @throws Error when the call fails */
  callAndWait(): Promise<void> {
    return new Promise((resolve, reject) => {
      const server = `${this.socket.remoteAddress ?? ''}:${this.socket.remotePort ?? ''}`;
      this.onReply = (isExpected) =>
        isExpected ? resolve() : reject(new Error(`a call to ${server} failed`));
      this.onFailure = reject;
      this.call();
    });
  }

  call(): void {
    const request = this.conversation.nextRequest();
    this.socket.write(this.authorization === undefined ? request : withHeader(request, this.authorization));
  }

  async close(): Promise<void> {
    this.onFailure = () => undefined;
    this.onReply = () => undefined;
    const { farewell } = this.conversation;
    if (farewell === undefined || this.socket.destroyed) {
      this.socket.destroy();
      return;
    }
    // The server is not done with this connection until it has answered the farewell.
    const closed = new Promise((resolve) => this.socket.once('close', resolve));
    this.socket.end(farewell);
    await closed;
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

function connectTo(target: TcpNetConnectOpts & { host: string }, { secrets, certificate }: Endpoint): Socket {
  if (secrets !== undefined) return connectSecurely(target, credentialsOf(secrets).ca?.());
  if (certificate === undefined) return connect(target);
  return connectWithTls({
    ...target,
    ca: readFileSync(certificate.ca),
    cert: readFileSync(certificate.cert),
    key: readFileSync(certificate.key),
    ALPNProtocols: ['h2'],
  }).setNoDelay();
}

function withHeader(request: Buffer, header: Buffer): Buffer {
  const second = request.indexOf('\n') + 1;
  return Buffer.concat([request.subarray(0, second), header, request.subarray(second)]);
}
