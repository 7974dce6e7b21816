import { isIPv6 } from 'node:net';

const portMax = 65_535;

/** A text is not the address of a server. The message says what was wrong, and what to write instead. */
export class AddressError extends Error {
  override readonly name = 'AddressError';
}

/**
 * Parses `host:port`.
 * @throws AddressError
 */
export function parseAddress(value: string): { readonly host: string; readonly port: number } {
  const colon = value.lastIndexOf(':');
  if (colon === -1) {
    throw new AddressError('expected host:port: add the port, as in localhost:9001');
  }
  return {
    host: parseHost(value.slice(0, colon).trim()),
    port: parsePort(value.slice(colon + 1).trim()),
  };
}

function parseHost(text: string): string {
  if (text === '') {
    throw new AddressError('the host is empty: write host:port, as in localhost:9001');
  }
  if (text.startsWith('[') && text.endsWith(']') && isIPv6(text.slice(1, -1))) return text.slice(1, -1);
  if (isIPv6(text)) {
    throw new AddressError(`write the IPv6 address ${text} in brackets, as in [${text}]:9001`);
  }
  if (!/^[\p{L}\p{N}._-]+$/u.test(text)) {
    throw new AddressError(
      'the host is not valid: write a name, an IPv4 address or an IPv6 address in brackets',
    );
  }
  return text;
}

function parsePort(text: string): number {
  const port = /^\d+$/.test(text) ? Number(text) : NaN;
  if (Number.isNaN(port) || port < 1 || port > portMax) {
    throw new AddressError(`the port must be a number from 1 to ${portMax}`);
  }
  return port;
}
