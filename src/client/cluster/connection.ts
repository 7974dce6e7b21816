import { noteHeaders } from '../../protocol/authors.js';
import { ClientSessions } from '../../protocol/clientSessions.js';
import type { ParsedValue } from '../../wire/xmlrpc/index.js';
import { Caller, type Protocol } from './caller.js';
import { credentialsOf } from './credentials.js';
import {
  keyProtocol,
  recordProtocol,
  type KeyValueMessage,
  type MessageAnswer,
  type RecordCall,
} from './jsonCalls.js';
import type { ServerInfo } from './leaderFinder.js';
import type { MemberTracker } from './memberTracker.js';
import { DEFAULT_BACKOFF, DEFAULT_DEADLINE_MS } from './operation.js';
import { Operations } from './operations.js';
import { resolveOptions, type ResolvedOptions } from './options.js';
import { ConnectionPool, type RpcCall } from './pool.js';
import { Rotation } from './rounds.js';
import { ServerList } from './serverList.js';
import { asText } from './values.js';

const rpcProtocol: Protocol<RpcCall, ParsedValue> = {
  attempt: (pool, server, call, limits) => pool.attempt(server, call, limits),
  openSession: { methodName: 'surfstore.openSession', params: [] },
  sessionIdIn: asText,
};

/**
 * A connection to a cluster, on which every API, command and sync is built. It owns the sockets, the credentials, the
 * list of members and the sessions, and opens nothing before its first call.
 */
export class Connection {
  /** The XML-RPC methods. They are all that other implementations of the assignment offer. */
  readonly rpc: Caller<RpcCall, ParsedValue>;
  readonly keys: Caller<KeyValueMessage | RecordCall, MessageAnswer>;
  /** The routes that use revisions. */
  readonly records: Caller<RecordCall, MessageAnswer>;
  readonly operations: Operations;
  readonly pool: ConnectionPool;
  readonly members: MemberTracker;
  /** Undefined if the program has not chosen a note. */
  readonly note: string | undefined;
  /** The locks and leases that are being renewed. */
  readonly held = new Set<{ end(reason: string): void }>();
  private readonly list: ServerList;

  /** The connection that the arguments of a client's constructor describe, or are. @throws TypeError, ConfigError */
  static from(args: readonly unknown[]): Connection {
    return args[0] instanceof Connection ? args[0] : new Connection(resolveOptions(...args));
  }

  /**
   * Unless `followsMembers` is false, the list of servers changes with the members of the cluster. With
   * `followsProgress`, `deadlineMs` is a default, which transfers postpone.
   *
   * @throws ConfigError if the token or the CA certificate is unusable
   */
  constructor(
    options: ResolvedOptions,
    { followsMembers = true, followsProgress = typeof options.deadlineMs !== 'number' } = {},
  ) {
    const credentials = credentialsOf(options);
    const list = (this.list = new ServerList(options, credentials));
    this.members = list.members;
    this.note = typeof options.note === 'string' ? options.note : undefined;
    const noted = noteHeaders(this.note);
    this.pool = new ConnectionPool({
      credentials,
      headers: () => (noted === undefined ? list.headers : { ...list.headers, ...noted }),
      ...(followsMembers && { onResponse: list.members.onResponse }),
    });
    const defaults = {
      deadlineMs: options.deadlineMs ?? DEFAULT_DEADLINE_MS,
      followsProgress,
      backoff: { ...DEFAULT_BACKOFF, ...options.backoff },
      servers: list.servers,
    };
    this.operations = new Operations(defaults, list);
    const { pool, operations } = this;
    const parts = { pool, list, operations, attemptMs: options.attemptMs, sessions: new ClientSessions() };
    this.rpc = new Caller(parts, rpcProtocol);
    this.keys = new Caller(parts, keyProtocol);
    this.records = new Caller(parts, recordProtocol);
  }

  /** Always the same array, which follows the members. */
  get servers(): readonly ServerInfo[] {
    return this.list.servers;
  }

  /** A new order for requests that any server accepts. Their failures make the connection read the members. */
  rotation(): Rotation {
    return new Rotation(this.servers, () => this.members.suspect());
  }

  /** Ends all renewals, and all running and future operations, and closes the sockets. */
  close(): void {
    // First, so that the waiters of locks can still leave their queues.
    for (const each of this.held) each.end('is lost: the client was closed');
    this.operations.close(() => {
      this.list.close();
      this.pool.close();
    });
  }
}
