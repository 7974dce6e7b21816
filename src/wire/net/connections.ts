/** Where a request goes. */
export interface Endpoint {
  readonly host: string;
  readonly port: number;
  /** Use TLS even if the credentials have no CA; Node's default CAs are trusted then. */
  readonly isTls?: boolean;
  /** The user has chosen plain HTTP, by an `http://` URL, so a token may be sent without TLS. */
  readonly isPlain?: boolean;
}

/** The endpoint of a server, without its other members. */
export function endpointOf({ host, port, isTls, isPlain }: Endpoint): Endpoint {
  if (isTls === true) return { host, port, isTls };
  return isPlain === true ? { host, port, isPlain } : { host, port };
}

/** Formats an address as in a URL: `host:port`, with an IPv6 address in brackets. */
export function addressOf({ host, port }: { readonly host: string; readonly port: number }): string {
  return `${host.includes(':') ? `[${host}]` : host}:${port}`;
}

/**
 * Why a connection failed, as text for the user. A name with several addresses fails with an `AggregateError` that has
 * no message of its own, so each address is listed with its reason.
 */
export function connectionFailureText(error: unknown): string {
  // Not `instanceof`: in Jest's sandbox, the errors of Node's own modules belong to another realm.
  const { errors, message, code, syscall, address, port } = Object(error) as Record<string, unknown>;
  if (Array.isArray(errors) && errors.length > 0)
    return [...new Set(errors.map(connectionFailureText))].join('; ');
  if (syscall === 'connect' && typeof address === 'string' && typeof port === 'number')
    return `connect ${typeof code === 'string' ? code : 'failed'} ${addressOf({ host: address, port })}`;
  return typeof message === 'string' && message !== '' ? message : String(error);
}

/** A no-op listener, for events such as a connection's `error`, which is handled when the connection closes. */
export function ignore(): void {
  // Deliberately nothing.
}
