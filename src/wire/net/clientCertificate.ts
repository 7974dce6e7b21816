import type { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';

/** Only a `tls.Server` copies this result to `authorized`, and our sockets belong to none. */
interface Verified {
  readonly ssl?: { verifyError?(): Error | null } | null;
}

const certificates = new WeakMap<Socket, { readonly name: unknown; readonly endsAt: number }>();

/** The common name in the client's certificate, if the handshake has verified that certificate and it has not expired. */
export function certifiedNameOf(socket: Socket): string | undefined {
  if (!certificates.has(socket) && socket instanceof TLSSocket) {
    const isVerified = (socket as Verified).ssl?.verifyError?.() === null;
    // A resumed session counts as verified even if it has no certificate.
    const found: { subject?: { CN?: unknown }; valid_to?: string } = isVerified
      ? socket.getPeerCertificate()
      : {};
    certificates.set(socket, { name: found.subject?.CN, endsAt: Date.parse(found.valid_to ?? '') });
  }
  const known = certificates.get(socket);
  return typeof known?.name === 'string' && Date.now() <= known.endsAt ? known.name : undefined;
}
