/** Where a request goes. */
export interface Endpoint {
  readonly host: string;
  readonly port: number;
  /** Use TLS even if the credentials have no CA; the system's CAs are trusted then. */
  readonly isTls?: boolean;
}

/** The endpoint of a server, without its other members. */
export function endpointOf({ host, port, isTls }: Endpoint): Endpoint {
  return isTls === true ? { host, port, isTls } : { host, port };
}

/** An address as in a URL: `host:port`, with an IPv6 address in brackets. */
export function addressOf({ host, port }: { readonly host: string; readonly port: number }): string {
  return `${host.includes(':') ? `[${host}]` : host}:${port}`;
}

/**
 * Why a connection failed, as text for the user. A name with several addresses fails with an `AggregateError` that has
 * no message of its own, so each address is listed with its reason.
 */
export function connectionFailureText(error: unknown): string {
  if (error instanceof AggregateError && error.errors.length > 0)
    return [...new Set(error.errors.map(connectionFailureText))].join('; ');
  if (!(error instanceof Error)) return String(error);
  const { code, syscall, address, port }: NodeJS.ErrnoException & { address?: unknown; port?: unknown } =
    error;
  if (syscall === 'connect' && typeof address === 'string' && typeof port === 'number')
    return `connect ${code ?? 'failed'} ${addressOf({ host: address, port })}`;
  return error.message === '' ? String(error) : error.message;
}

/** A no-op listener, for events such as a connection's `error`, which is handled when the connection closes. */
export function ignore(): void {
  // Deliberately nothing.
}
