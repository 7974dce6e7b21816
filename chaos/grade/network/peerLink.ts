import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { TcpProxy, type ProxyConnection } from '../../../lab/kit/processes/tcpProxy.js';
import type { ServerId } from '../../../lab/kit/runRecord.js';
import type { PeerTraffic } from '../timeline/peerTraffic.js';
import { AddressTranslator } from './addressTranslator.js';

/** The time for a server to answer a repeated request. */
const REPEAT_MS = 1_000;
/** Python's XML-RPC client retries a call at once if its connection is reset. */
const RETRY_MS = 100;

/** One end of a link. */
interface LinkEnd {
  readonly id: ServerId;
  /** The ports in its config file, by server. */
  readonly ports: readonly number[];
}

export type Direction = 'requests' | 'answers';

interface HeldChunk {
  readonly connection: ProxyConnection;
  readonly forward: () => void;
}

/** One direction of one connection. */
interface Stream {
  readonly translator: AddressTranslator;
  /** Whether its next chunk was held. */
  isLate: boolean;
}

/**
 * The proxy through which one server calls another one. A cut link resets its connections, exactly as it does while the
 * callee is not running. So a caller needs no timeout to survive a cut, and is not kept from calling its other peers.
 */
export class PeerLink extends TcpProxy {
  readonly caller: ServerId;
  readonly callee: ServerId;
  /** How many answers have begun to pass to a caller that was still waiting. */
  answers = 0;
  /** By server, how many bytes have passed to it. */
  readonly bytesTo: Record<ServerId, number> = {};
  /** How many calls the cuts have refused, without immediate retries. */
  refusals = 0;
  /** When the latest message was held, by `performance.now()`. */
  heldAt = -Infinity;
  isCut = false;
  protected override filter(chunk: Buffer, isRequest: boolean, connection: ProxyConnection): Buffer {
    // A connection that was kept for its held answer must not carry the next request.
    if (isRequest && this.isCut) {
      connection.reset();
      return Buffer.alloc(0);
    }
    if (!isRequest && connection.last === 'request' && !connection.hasCallerClosed) this.answers += 1;
    const stream = this.streamOf(connection, isRequest);
    const bytes = stream.translator.translate(super.filter(chunk, isRequest, connection));
    const { caller, callee } = this;
    const receiver = isRequest ? callee : caller;
    this.bytesTo[receiver] = (this.bytesTo[receiver] ?? 0) + bytes.length;
    const isLate = stream.isLate || (isRequest && this.isRepeating);
    this.traffic.record({ caller, callee, isLate }, bytes, isRequest, connection);
    stream.isLate = false;
    return bytes;
  }

  private refusedAt = -Infinity;
  private holding: Direction | undefined;
  private readonly held: HeldChunk[] = [];
  private isRepeating = false;
  private readonly streams = new WeakMap<ProxyConnection, Record<Direction, Stream>>();

  constructor(
    private readonly from: LinkEnd,
    private readonly to: LinkEnd,
    private readonly traffic: PeerTraffic,
  ) {
    super([to.ports[to.id] ?? 0], {
      port: from.ports[to.id] ?? 0,
      throttle: (_bytes, isRequest, connection) => this.awaitTurn(isRequest, connection),
    });
    this.caller = from.id;
    this.callee = to.id;
  }

  get isDisturbed(): boolean {
    return this.isCut || this.holding !== undefined;
  }

  get hasHeld(): boolean {
    return this.held.length > 0;
  }

  /** Whether a message is held whose caller has not hung up. */
  get isAwaited(): boolean {
    return this.held.some(({ connection }) => !connection.hasCallerClosed);
  }

  /** An answer that is held outlasts the cut, like a packet that is still on its way. */
  cut(): void {
    this.isCut = true;
    for (const connection of this.connections)
      if (!this.held.some((chunk) => chunk.connection === connection)) connection.reset();
  }

  /** To both servers, this looks like a peer that is slow. */
  holdMessages(direction: Direction): void {
    this.holding = direction;
  }

  deliverMessages(): void {
    this.holding = undefined;
    for (const { forward } of this.held.splice(0)) forward();
  }

  /** Sends a request that has passed this link once more, and discards its answer. */
  async repeat(request: Buffer): Promise<void> {
    this.isRepeating = true;
    const socket = connect(this.port, '127.0.0.1');
    socket.once('data', () => socket.end()).write(request);
    // The callee may refuse or ignore the request, which is its right.
    await once(socket, 'close', { signal: AbortSignal.timeout(REPEAT_MS) }).catch(() => socket.destroy());
    this.isRepeating = false;
  }

  protected override accept(caller: Socket): void {
    if (this.isCut) this.resetCaller(caller);
    else super.accept(caller);
  }

  private resetCaller(caller: Socket): void {
    if (performance.now() - this.refusedAt > RETRY_MS) {
      this.refusals += 1;
      this.refusedAt = performance.now();
    }
    caller.on('error', () => undefined).resetAndDestroy();
  }

  private async awaitTurn(isRequest: boolean, connection: ProxyConnection): Promise<void> {
    if (this.holding !== (isRequest ? 'requests' : 'answers')) return;
    this.streamOf(connection, isRequest).isLate = true;
    this.heldAt = performance.now();
    await new Promise<void>((forward) => this.held.push({ connection, forward }));
  }

  private streamOf(connection: ProxyConnection, isRequest: boolean): Stream {
    const { from, to } = this;
    const streams = this.streams.get(connection) ?? {
      requests: { translator: new AddressTranslator(from.ports, to.ports), isLate: false },
      answers: { translator: new AddressTranslator(to.ports, from.ports), isLate: false },
    };
    this.streams.set(connection, streams);
    return isRequest ? streams.requests : streams.answers;
  }
}
