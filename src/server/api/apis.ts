import type { Principal } from '../../config/tokensFile.js';
import type { GrpcServer } from '../../wire/grpc/server.js';
import type { CallEvents, ClientCall } from '../../wire/http/clientCall.js';
import type { HttpCall } from '../../wire/http/httpCall.js';
import type { ReplyBody } from '../../wire/http/slicedWrite.js';
import type { XmlRpcServerOptions } from '../../wire/xmlrpc/index.js';
import type { Access, Needs } from './access.js';
import type { Recipient } from '../peers/recipient.js';
import type { Budgets } from '../../wire/budgets.js';

/** Everything that one port serves. */
export interface Apis {
  /** POSTs to `/RPC2` and `/`. */
  readonly xmlrpc: XmlRpcServerOptions;
  readonly budgets: Budgets;
  /** The pages that GET and HEAD of their paths return. */
  readonly pages?: Pages;
  /** The other HTTP APIs. The first route that matches a path gets all its requests, whatever the method. */
  readonly routes?: readonly Route[];
  /** JSON lines over plain TCP. Without it every connection is HTTP. */
  readonly lines?: LineApi;
  readonly etcd?: EtcdApi | undefined;
  /** Called for each apparent client of etcd, if that API is off. */
  readonly onEtcdClient?: (() => void) | undefined;
  /** Without it every caller may do everything. */
  readonly access?: Access | undefined;
  /** Receives the events of every call on any API. */
  readonly events?: CallEvents;
  /** The CORS origins allowed in addition to this server's own, such as `http://localhost:3000`. */
  readonly allowedOrigins?: readonly string[];
  /** The host names that requests may carry, in addition to local names and IP addresses. */
  readonly allowedHosts?: readonly string[] | undefined;
  /** This server, which refuses requests that name another recipient. */
  readonly recipient?: Recipient;
  /** The host names of the current members, which are allowed too. */
  readonly memberHosts?: () => readonly string[];
  /** The value of `MEMBERS_HEADER` in responses to clients; undefined for no such header. */
  readonly membersIndex?: () => number | undefined;
}

/**
 * The permission required for each request, such as `{ 'GET /keys/*': 'read' }`. A trailing `*` matches any suffix, GET
 * includes HEAD, and the longest matching path wins. A request that is not listed is served only to peers.
 */
export type RequestLevels = Readonly<
  Record<`${'GET' | 'POST' | 'PUT' | 'DELETE' | 'OPTIONS'} /${string}`, Needs>
>;

/** An HTTP API that matches its own paths. */
export interface Route {
  readonly needs: RequestLevels;
  /**
   * A client certificate may stand in for a token. Browsers send certificates by themselves, also for the pages of other
   * sites, so this is only for routes that change nothing.
   */
  readonly acceptsCertificate?: true;
  /** @param path the path without the query, as it was sent: its percent signs are not decoded */
  matches(path: string): boolean;
  /** Whether writes to this path evaluate `If-Match` and `If-None-Match`. Other conditional writes are refused. */
  evaluatesConditions?(path: string): boolean;
  /** Whether the request claims to come from another server, which requires the `peer` permission. */
  claimsPeer?(call: HttpCall): boolean;
  /** Answers the request, now or later. Must not throw; errors of the connection are handled elsewhere. */
  handle(call: HttpCall, principal: Principal): void;
}

/** The etcd API. It authorizes its calls itself, because its clients have their own credentials and errors. */
export interface EtcdApi {
  /** Gets the connections that begin with the preface of HTTP/2. */
  readonly grpc: Pick<GrpcServer, 'accept' | 'makeRoom' | 'close' | 'cut'>;
  /** Sends the clients of gRPC elsewhere, and waits briefly for the calls that they have already sent. */
  drain(): Promise<void>;
  /** Answers the request, now or later, or returns false if the path is not etcd's. */
  answers(call: HttpCall): boolean;
}

/** An API with one JSON message per line, and one reply line for each. */
export interface LineApi {
  /** A longer line, its line feed not counted, gets a fail reply, and its connection is ended. */
  readonly lineBytesMax: number;
  /**
   * Answers one message. Messages on one connection are handled sequentially.
   * @param line the text before the line feed (or carriage return and line feed); not blank, but possibly not JSON
   * @returns the reply on one line, with its line feed, in pieces that other replies may share. A rejection is
   * reported as an internal error.
   */
  answer(line: string, call: ClientCall): Promise<ReplyBody>;
}

/** The response to a GET. */
export interface Page {
  readonly status: 200 | 503;
  readonly contentType: string;
  readonly body: string;
}

/** Pages by path; each is built on request. */
export type Pages = ReadonlyMap<string, () => Page | Promise<Page>>;
