import { isIPv6 } from 'node:net';
import type { Endpoint } from '../../wire/net/connections.js';

const ADDRESS =
  /^(?:(?<scheme>https?):\/\/)?(?:\[(?<six>[^\]]+)\]|(?<name>[\p{L}\p{N}._-]+))(?::(?<port>\d{1,5}))?(?<path>[/?#]\S*)?$/iu;

/** The paths of the URLs that people copy: those of XML-RPC and of the dashboard. The clients support no path prefix. */
const KNOWN_PATH = /^(?:\/(?:RPC2\/?|ui(?:\/[^?#]*)?)?)?(?:[?#].*)?$/;

const DEFAULT_PORTS: Readonly<Record<string, number>> = { http: 80, https: 443 };

/**
 * Parses `HOST:PORT`, `[::1]:9001`, or a URL such as `http://HOST:PORT/RPC2` or `https://HOST`. Undefined for any other
 * text, including a URL with a password.
 */
export function parseServerAddress(text: string): Endpoint | undefined {
  const { scheme = '', six, name, port: digits, path = '' } = ADDRESS.exec(text.trim())?.groups ?? {};
  const host = six !== undefined && isIPv6(six) ? six : name;
  const port = digits === undefined ? (DEFAULT_PORTS[scheme.toLowerCase()] ?? 0) : Number(digits);
  if (host === undefined || port < 1 || port > 65_535 || !KNOWN_PATH.test(path)) return undefined;
  const isPlain = scheme.toLowerCase() === 'http';
  return { host, port, isTls: scheme.toLowerCase() === 'https', ...(isPlain && { isPlain }) };
}

/** Parses addresses that are separated by commas. Undefined unless all of them are valid. */
export function parseServerAddresses(text: string): Endpoint[] | undefined {
  const addresses = text.split(',').map(parseServerAddress);
  return addresses.every((address) => address !== undefined) ? addresses : undefined;
}
