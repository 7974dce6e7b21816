import type { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';

/** Only a `tls.Server` copies this result to `authorized`, and our sockets belong to none. */
interface Verified {
  readonly ssl?: { verifyError?(): Error | null } | null;
}

export interface CertificateProblem {
  /** One of a fixed set of texts. */
  readonly kind: string;
  /** The common name, which is not verified. */
  readonly name: string | undefined;
}

interface ClientCertificate {
  readonly name: string | undefined;
  readonly endsAt: number;
  /** Why the handshake has not verified the certificate. */
  readonly failure: string | undefined;
}

const certificates = new WeakMap<Socket, ClientCertificate | undefined>();

/** The common name in the client's certificate, if the handshake has verified that certificate and it has not expired. */
export function certifiedNameOf(socket: Socket): string | undefined {
  const known = certificateOf(socket);
  return known !== undefined && problemOf(known) === undefined ? known.name : undefined;
}

/** Undefined if the client has sent no certificate, or a valid one. */
export function invalidCertificateOf(socket: Socket): CertificateProblem | undefined {
  const known = certificateOf(socket);
  const kind = known && problemOf(known);
  return kind === undefined ? undefined : { kind, name: known?.name?.slice(0, 100) };
}

function problemOf({ endsAt, failure }: ClientCertificate): string | undefined {
  if (!(Date.now() <= endsAt)) return 'it has expired; issue a new one with surfstore certs --client';
  return failure === undefined ? undefined : `it cannot be verified with the ca.crt of --tls (${failure})`;
}

function certificateOf(socket: Socket): ClientCertificate | undefined {
  if (!certificates.has(socket) && socket instanceof TLSSocket) {
    const error = (socket as Verified).ssl?.verifyError?.();
    // A resumed session counts as verified even if it has no certificate.
    const found = socket.getPeerCertificate() as { subject?: { CN?: unknown }; valid_to?: string } | null;
    const { subject, valid_to: validTo } = found ?? {};
    const name = typeof subject?.CN === 'string' ? subject.CN : undefined;
    const failure = error === null ? undefined : (error?.message ?? 'no result');
    certificates.set(
      socket,
      validTo === undefined ? undefined : { name, endsAt: Date.parse(validTo), failure },
    );
  }
  return certificates.get(socket);
}
