import type { Socket } from 'node:net';
import { TLSSocket, type SecureContext, type TLSSocketOptions } from 'node:tls';
import { ignore } from '../../wire/net/connections.js';
import { TOKEN_EXPOSED } from '../../wire/net/credentials.js';
import { closeLingering } from '../../wire/http/pace.js';
import { responseTextOf } from '../../wire/http/unusualRequest.js';
import type { ConnectionLimit } from './connectionLimit.js';
import { ONLY_HTTP2 } from './etcdHint.js';
import type { ProtocolSwitch } from './protocolSwitch.js';

/** How a server offers TLS. */
export interface TlsOffer {
  /** Called for each handshake. */
  readonly context: () => SecureContext;
  /** Called for each handshake; the result overrides the defaults. */
  readonly options?: (() => TLSSocketOptions) | undefined;
  /** Whether plain connections are refused. */
  readonly isRequired: boolean;
}

/** In milliseconds. */
export interface TlsTimeouts {
  readonly firstByteMs: number;
  /** From the first byte to the end of the handshake, including the time in the handshake queue. */
  readonly handshakeMs: number;
  readonly discardMs: number;
}

/** The first byte of a TLS handshake (RFC 8446, section 5.1), which begins neither HTTP nor JSON. */
const HANDSHAKE = 0x16;
/** A client sends one ClientHello, of at most this size, and then waits. */
const HELLO_BYTES_MAX = 64 * 1024;

/**
 * Handshakes started per event loop iteration. Each takes a millisecond or more, so a thousand clients at once would
 * stall a leader's heartbeats. They are limited by count rather than by time, because Node does the work after the call
 * that starts it has returned.
 */
const HANDSHAKES_PER_TURN = 4;

const TLS_REQUIRED =
  'notAllowed: this server speaks only TLS; use https://, or set SURFSTORE_CA to the ca.crt of the cluster';

/** The response to a plain request that begins with these bytes. */
function refusalOf(first: Buffer): string {
  if (!/^authorization:/im.test(first.toString('latin1')))
    return responseTextOf({ status: 403, reason: TLS_REQUIRED });
  const reason = `${TLS_REQUIRED}; ${TOKEN_EXPOSED}`;
  // Clients such as Python's `xmlrpc.client` show only the status line.
  return responseTextOf({ status: 403, reason }).replace('Forbidden', reason);
}

/** Lets TLS and plaintext connections share a port. The listener gets a socket that yields plaintext for both. */
export class TlsSwitch {
  /** The connections that have not reached the listener yet. */
  private readonly held = new Set<Socket>();
  /** The queue of handshakes: a start function for each, oldest first. */
  private readonly waiting = new Set<() => void>();
  private isScheduled = false;

  constructor(
    private readonly offer: TlsOffer,
    private readonly timeouts: TlsTimeouts,
    private readonly next: Pick<ProtocolSwitch, 'accept'>,
    private readonly limit: Pick<ConnectionLimit, 'secured'>,
    private readonly onEtcdClient?: () => void,
  ) {}

  /** @param socket new, with `allowHalfOpen` */
  accept(socket: Socket): void {
    const drop = (): void => void socket.destroy();
    let deadline = setTimeout(drop, this.timeouts.firstByteMs);
    const release = (): void => {
      clearTimeout(deadline);
      this.held.delete(socket);
    };
    this.held.add(socket);
    socket.on('error', ignore).once('end', drop).once('close', release);
    socket.once('data', (first) => {
      clearTimeout(deadline);
      if (first[0] === HANDSHAKE) {
        deadline = setTimeout(drop, this.timeouts.handshakeMs);
        this.awaitTurn(socket, first, () => this.shakeHands(socket, release));
        return;
      }
      socket.off('end', drop);
      if (this.offer.isRequired) {
        socket.write(refusalOf(first));
        closeLingering(socket, this.timeouts.discardMs);
        return;
      }
      release();
      this.next.accept(socket);
      socket.emit('data', first);
    });
  }

  /** Destroys the connections that have not reached the listener yet. */
  close(): void {
    for (const socket of this.held) socket.destroy();
  }

  /** Queues a handshake. Keeps reading meanwhile, so that a client that disconnects costs no handshake. */
  private awaitTurn(socket: Socket, first: Buffer, begin: () => void): void {
    let hello = first;
    const onData = (bytes: Buffer): void => {
      hello = Buffer.concat([hello, bytes]);
      if (hello.length > HELLO_BYTES_MAX) socket.destroy();
    };
    const onTurn = (): void => {
      if (socket.destroyed) return;
      if (hello.includes(ONLY_HTTP2)) this.onEtcdClient?.();
      socket.off('data', onData).pause().unshift(hello);
      begin();
    };
    socket.on('data', onData).once('close', () => this.waiting.delete(onTurn));
    this.waiting.add(onTurn);
    this.schedule();
  }

  private schedule(): void {
    if (this.isScheduled || this.waiting.size === 0) return;
    this.isScheduled = true;
    setImmediate(() => {
      this.isScheduled = false;
      let left = HANDSHAKES_PER_TURN;
      for (const onTurn of this.waiting) {
        this.waiting.delete(onTurn);
        onTurn();
        if ((left -= 1) === 0) break;
      }
      this.schedule();
    });
  }

  private shakeHands(plain: Socket, onDone: () => void): void {
    const socket = new TLSSocket(plain, {
      isServer: true,
      secureContext: this.offer.context(),
      ...this.offer.options?.(),
    });
    const drop = (): void => void socket.destroy();
    socket.on('error', drop).once('end', drop);
    socket.once('secure', () => {
      socket.off('end', drop);
      onDone();
      this.limit.secured(plain, socket);
      this.next.accept(socket);
    });
  }
}
