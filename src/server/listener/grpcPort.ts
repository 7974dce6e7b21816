import type { Socket } from 'node:net';
import { closeLingering } from '../../wire/http/pace.js';
import { responseTextOf } from '../../wire/http/unusualRequest.js';
import type { Apis } from '../api/apis.js';
import type { ConnectionLimit } from './connectionLimit.js';
import { ProtocolSwitch, type SwitchTimeouts } from './protocolSwitch.js';
import { type TlsOffer, TlsSwitch, type TlsTimeouts } from './tlsSwitch.js';

const ONLY_GRPC =
  "This port serves only gRPC, over HTTP/2. Send other requests to the server's ordinary port.";

/** The connections of `--grpc-port`. Proxies offer both HTTP/1.1 and HTTP/2, and here they get HTTP/2. */
export class GrpcPort {
  private readonly protocolSwitch: ProtocolSwitch;
  private readonly tlsSwitch: TlsSwitch | undefined;
  private readonly refused = new Set<Socket>();

  constructor(
    apis: Apis,
    private readonly timeouts: SwitchTimeouts & TlsTimeouts,
    limit: ConnectionLimit,
    tls?: TlsOffer,
  ) {
    const others = { accept: (socket: Socket) => this.refuse(socket) };
    this.protocolSwitch = new ProtocolSwitch(undefined, timeouts, others, limit, apis);
    const offer = tls && {
      ...tls,
      options: () => ({ ...tls.options?.(), ALPNProtocols: ['h2', 'http/1.1'] }),
    };
    this.tlsSwitch = offer && new TlsSwitch(offer, timeouts, this.protocolSwitch, limit);
  }

  accept(socket: Socket): void {
    (this.tlsSwitch ?? this.protocolSwitch).accept(socket);
  }

  /** Destroys the connections that have not reached the gRPC server. */
  close(): void {
    this.tlsSwitch?.close();
    this.protocolSwitch.close();
    for (const socket of this.refused) socket.destroy();
  }

  private refuse(socket: Socket): void {
    this.refused.add(socket);
    socket.once('close', () => this.refused.delete(socket));
    socket.write(responseTextOf({ status: 400, reason: ONLY_GRPC }));
    closeLingering(socket, this.timeouts.discardMs);
  }
}
