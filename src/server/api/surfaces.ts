import type { AccessLevel } from '../../config/tokensFile.js';
import type { ByteBudget } from '../../wire/http/limits.js';
import type { CallEvents, ClientCall, HttpCall } from '../../wire/http/httpCall.js';
import type { XmlRpcServerOptions } from '../../wire/xmlrpc/index.js';
import type { Access } from '../listener/access.js';

/** Everything that one port serves. */
export interface Apis {
  /** POSTs to `/RPC2` and `/`. */
  readonly xmlrpc: XmlRpcServerOptions;
  /** The pages that GET and HEAD of their paths return. */
  readonly pages?: Pages;
  /** Other HTTP surfaces: the first that matches a path gets all its requests, whatever the method. */
  readonly routes?: readonly Route[];
  /** JSON lines over plain TCP. Without it every connection is HTTP. */
  readonly lines?: LineApi;
  /** Without it every caller may do everything. */
  readonly access?: Access | undefined;
  /** Receives the events of every call on any surface. */
  readonly events?: CallEvents;
  /** Origins of web pages that may use all this, beside that of this server: `http://localhost:3000`. */
  readonly allowedOrigins?: readonly string[];
  /** The host names that requests may carry, beside `localhost` and IP addresses. @default any name */
  readonly allowedHosts?: readonly string[] | undefined;
}

/**
 * The lowest level for each request, such as `{ 'GET /keys/*': 'read' }`. A `*` at the end stands for any rest, GET
 * includes HEAD, and the longest path that fits counts. A request that is not listed is served to peers only.
 */
export type RequestLevels = Readonly<
  Record<`${'GET' | 'POST' | 'PUT' | 'DELETE' | 'OPTIONS'} /${string}`, AccessLevel>
>;

/** An HTTP surface that matches its paths itself. */
export interface Route {
  readonly needs: RequestLevels;
  /** @param path the path without the query, as it was sent: its percent signs are not decoded */
  matches(path: string): boolean;
  /** Whether the request says that another server sends it; then it needs the level `peer`. */
  claimsPeer?(call: HttpCall): boolean;
  /** Answers the request, now or later. Must not throw; errors of the connection are handled elsewhere. */
  handle(call: HttpCall): void;
}

/** A surface of one JSON message per line, and one line for each as the answer. */
export interface LineApi {
  /** A longer line, its line feed not counted, gets a fail reply, and its connection is ended. */
  readonly lineBytesMax: number;
  /** The budget for lines that are incomplete or waiting. @default the process-wide one */
  readonly receiving?: ByteBudget;
  /**
   * Answers one message. Messages of one connection come one after another: the next when this one is answered.
   *
   * @param line the text before the line feed (or carriage return and line feed); not blank, maybe not JSON
   * @returns the reply on one line, without a line feed, in pieces that other replies may share. A rejection is an
   *   internal error of the call.
   */
  answer(line: string, call: ClientCall): Promise<readonly Uint8Array[]>;
}

/** The response to a GET. */
export interface Page {
  readonly status: 200 | 503;
  readonly contentType: string;
  readonly body: string;
}

/** Pages by path; each is built on request. */
export type Pages = ReadonlyMap<string, () => Page>;
