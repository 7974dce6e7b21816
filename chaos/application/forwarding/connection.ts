import type { Socket } from 'node:net';
import type { Call } from '../calls.js';

/** A call that is on its way. */
export interface OpenCall {
  /** Set before a watch is cut: what the server sends for it is dropped from then on. */
  readonly isSilenced: boolean;
  /** Reports a successful result. If this returns true, the connection has been closed and the answer is lost. */
  losesAnswer(result: unknown): boolean;
  end(): void;
}

/** A connection of the application, as the forwarder of its protocol sees it. */
export interface Connection {
  /** Paused, with all its bytes unread. */
  readonly caller: Socket;
  readonly serverPort: number;
  readonly begin: (call: Call) => OpenCall;
  /** Replaces the addresses of the servers by those of their proxies, without changing the length. */
  readonly withProxyAddresses: (answer: Buffer) => Buffer;
}

/** Undefined if the input is malformed. It is forwarded all the same, so that the server gives its own error. */
export function decoded<T>(decode: () => T): T | undefined {
  try {
    return decode();
  } catch {
    return undefined;
  }
}

export function jsonIn(bytes: Buffer): unknown {
  return decoded((): unknown => JSON.parse(bytes.toString().replaceAll('\0', '').trim()));
}
