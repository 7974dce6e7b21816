import { ExplainedError } from '../../util/errors.js';
import { createServer, type Server, type Socket } from 'node:net';
import { UNRESTRICTED } from '../../config/tokensFile.js';
import { ignore } from '../../wire/net/connections.js';
import type { ServerReply, ServerRequest } from '../../wire/http/message.js';
import { noCallEvents } from '../../wire/http/clientCall.js';
import { HttpCall } from '../../wire/http/httpCall.js';
import { FastPath } from '../../wire/http/fastPath.js';
import { handleXmlRpc } from '../../wire/xmlrpc/index.js';
import { listenAddresses } from '../../process/listenAddresses.js';
import {
  ConnectionLimit,
  NO_CONNECTION_LIMITS,
  type ConnectionCounts,
  type ConnectionLimits,
} from './connectionLimit.js';
import { misdirected, unsupportedPrecondition } from './requestChecks.js';
import { ProtocolSwitch, type SwitchTimeouts } from './protocolSwitch.js';
import { answersCorsPreflight, CorsPolicy } from './cors.js';
import { addMembersHeader } from '../api/addedHeaders.js';
import { AllowedHosts } from './allowedHosts.js';
import { ConnectionBatch } from './connectionBatch.js';
import { isForEtcd } from './etcdHint.js';
import { GrpcPort } from './grpcPort.js';
import { BeyondLimit } from './beyondLimit.js';
import { Authorization } from './authorization.js';
import { pageLevels, servePage } from '../api/http/pages.js';
import type { Apis, Route } from '../api/apis.js';
import { wrongRecipient } from '../peers/recipient.js';
import { TlsSwitch, type TlsOffer, type TlsTimeouts } from './tlsSwitch.js';

/** The keep-alive timeout of idle connections, which peers and clients reuse. */
const KEEP_ALIVE_MS = 300_000;
/** The idle time after which the operating system starts to send TCP keep-alive probes. */
const PROBE_AFTER_MS = 30_000;
/** On close, pending responses get this long to be sent before connections are destroyed. */
const CLOSE_GRACE_MS = 1_000;
const NOT_FOUND_TEXT =
  'Not found. GET / lists what this server offers: the dashboard at /ui/, XML-RPC calls by POST at /RPC2 (or /), ' +
  'values at /values/KEY, files at /files/NAME, lists of strings at /keys/KEY, JSON messages by POST at /messages, the status at /admin/status.';
const SWITCH_TIMEOUTS: SwitchTimeouts & TlsTimeouts = {
  // A person may be typing.
  firstByteMs: 60_000,
  handshakeMs: 10_000,
  headMs: 10_000,
  pauseMs: 30_000,
  lineIdleMs: KEEP_ALIVE_MS,
  quietMs: 100,
  unreadMs: 60_000,
  discardMs: 5_000,
};

/** The server cannot listen on its port. The message is for the operator. */
export class ListenError extends ExplainedError {
  override readonly name = 'ListenError';
}

/** The listener for all APIs: routes requests by path, and enforces the limits that they share. */
export class HttpListener {
  private readonly servers: Server[] = [];
  private readonly grpcServers: Server[] = [];
  private readonly batch = new ConnectionBatch((socket) =>
    (this.tlsSwitch ?? this.protocolSwitch).accept(socket),
  );
  private readonly grpcBatch = new ConnectionBatch((socket) => this.grpcPort.accept(socket));
  private readonly grpcPort: GrpcPort;
  private readonly protocolSwitch: ProtocolSwitch;
  private readonly tlsSwitch: TlsSwitch | undefined;
  private readonly connections: ConnectionLimit;
  private readonly beyondLimit: BeyondLimit;
  private readonly fastPath: FastPath;
  private readonly origins: CorsPolicy;
  private readonly hosts: AllowedHosts;
  private readonly authorization: Authorization | undefined;
  private readonly peerHeader: string;

  /**
   * @param apis the APIs to serve; a POST to `/` is an XML-RPC call even if there is a page at `/`
   * @param timeouts for tests
   * @param limits connection limits; none by default
   * @param tls if undefined, all connections are plaintext
   */
  constructor(
    private readonly apis: Apis,
    timeouts: Partial<SwitchTimeouts & TlsTimeouts> = {},
    limits: ConnectionLimits = NO_CONNECTION_LIMITS,
    tls?: TlsOffer,
  ) {
    this.origins = new CorsPolicy(apis.allowedOrigins);
    this.hosts = new AllowedHosts(apis.allowedHosts ?? [], apis.memberHosts, apis.access);
    const { access } = apis;
    this.peerHeader = limits.peerHeader;
    this.authorization = access && new Authorization(access, limits.peerHeader);
    const closeIdle = (): void => {
      this.fastPath.closeIdle();
      apis.etcd?.grpc.makeRoom();
    };
    this.connections = new ConnectionLimit(limits, closeIdle, access);
    this.beyondLimit = new BeyondLimit(this.connections, apis.xmlrpc, apis.etcd !== undefined);
    const times = { ...SWITCH_TIMEOUTS, ...timeouts };
    this.fastPath = new FastPath({ ...times, serve: this.route, keepAliveMs: KEEP_ALIVE_MS });
    this.protocolSwitch = new ProtocolSwitch(
      apis.lines,
      times,
      this.fastPath,
      this.connections,
      apis,
      access,
    );
    this.tlsSwitch =
      tls && new TlsSwitch(tls, times, this.protocolSwitch, this.connections, apis.onEtcdClient);
    this.grpcPort = new GrpcPort(apis, times, this.connections, tls);
  }

  get connectionCounts(): ConnectionCounts {
    return this.connections.counts;
  }

  /**
   * Listens on every address that `host` stands for.
   *
   * @param bind the address to listen on instead
   * @param grpcPort a second port, which serves only gRPC
   * @throws ListenError when a port is in use or the address is not this machine's
   */
  async listen(host: string, port: number, bind?: string, grpcPort?: number): Promise<void> {
    for (const { address, optional } of listenAddresses(host, bind)) {
      let what = `port ${port}`;
      try {
        this.servers.push(await this.listenOn(address, port, this.batch));
        if (grpcPort === undefined) continue;
        what = `port ${grpcPort} (--grpc-port, which must differ for each server of a machine)`;
        this.grpcServers.push(await this.listenOn(address, grpcPort, this.grpcBatch));
      } catch (error) {
        const code = (error as NodeJS.ErrnoException).code ?? '';
        if (optional && (code === 'EADDRNOTAVAIL' || code === 'EAFNOSUPPORT')) continue;
        await this.close();
        throw new ListenError(`cannot listen on ${address} ${what}: ${reasons[code] ?? String(error)}`);
      }
    }
    if (this.servers.length === 0) throw new ListenError(`cannot listen on ${host} port ${port}`);
  }

  /** Ends the service of gRPC gracefully. Its own port closes first, because a proxy can repeat a refused connection. */
  async drainGrpc(): Promise<void> {
    for (const server of this.grpcServers) server.close();
    await this.apis.etcd?.drain();
  }

  /** Stops accepting connections, flushes responses, and destroys the remaining connections after `CLOSE_GRACE_MS`. */
  async close(): Promise<void> {
    const cut = setTimeout(() => {
      this.protocolSwitch.cut();
      this.fastPath.cut();
      this.apis.etcd?.grpc.cut();
    }, CLOSE_GRACE_MS);
    this.batch.flush();
    this.grpcBatch.flush();
    this.grpcPort.close();
    this.tlsSwitch?.close();
    this.protocolSwitch.close();
    this.fastPath.close();
    this.apis.etcd?.grpc.close();
    await Promise.all([...this.servers, ...this.grpcServers].map(closed));
    clearTimeout(cut);
  }

  private listenOn(address: string, port: number, batch: ConnectionBatch): Promise<Server> {
    const server = createServer(
      {
        allowHalfOpen: true,
        noDelay: true,
        keepAlive: true,
        keepAliveInitialDelay: PROBE_AFTER_MS,
        pauseOnConnect: true,
      },
      (socket) => this.accept(socket, batch),
    );
    return new Promise((resolve, reject) => {
      server.once('error', reject);
      server.listen({ host: address, port, ipv6Only: true }, () => {
        server.off('error', reject);
        server.on('error', ignore);
        resolve(server);
      });
    });
  }

  private accept(socket: Socket, batch: ConnectionBatch): void {
    this.connections.enter(socket);
    batch.add(socket);
    // Stop deferring new connections above half the limit; one-shot clients would otherwise exhaust it.
    const { open, max } = this.connections.counts;
    if (2 * open > max) batch.flush();
  }

  private readonly route = (request: ServerRequest, response: ServerReply): void => {
    request.url = withoutAuthority(request.url ?? '/');
    const { routes, membersIndex, budgets, events = noCallEvents } = this.apis;
    if (membersIndex !== undefined && request.headers[this.peerHeader] === undefined)
      addMembersHeader(response, membersIndex);
    const call = new HttpCall(request, response, events, budgets);
    const { path } = call;
    const isXmlRpc = path === '/RPC2' || (path === '/' && !call.isRead);
    const isAdmitted = this.connections.admitsRequest(request);
    if (!isAdmitted && !this.beyondLimit.admits(call, isXmlRpc)) return;
    const route = isXmlRpc ? undefined : routes?.find((candidate) => candidate.matches(path));
    const refusal =
      this.hosts.check(call, isXmlRpc) ??
      (this.apis.recipient && wrongRecipient(request, this.apis.recipient)) ??
      this.origins.check(request, response) ??
      misdirected(request, path) ??
      unsupportedPrecondition(request, route?.evaluatesConditions?.(path) === true);
    if (refusal !== undefined) {
      call.refuse(refusal);
      return;
    }
    if (answersCorsPreflight(call)) return;
    if (!isXmlRpc && route === undefined) {
      if (this.apis.etcd?.answers(call) === true) return;
      if (isForEtcd(call)) this.apis.onEtcdClient?.();
    }
    const serve = (): void => (isXmlRpc ? this.serveXmlRpc(call, isAdmitted) : this.serveRoute(call, route));
    if (this.authorization === undefined) serve();
    else this.authorization.whenKnown(call, isXmlRpc, serve);
  };

  private serveXmlRpc(call: HttpCall, isAdmitted: boolean): void {
    const xmlrpc = isAdmitted ? this.apis.xmlrpc : this.beyondLimit.xmlrpcFor(call);
    const authorized = this.authorization === undefined ? xmlrpc : this.authorization.xmlrpcFor(call, xmlrpc);
    if (authorized !== undefined) handleXmlRpc(call, authorized);
  }

  private serveRoute(call: HttpCall, route: Route | undefined): void {
    const { path } = call;
    const page = this.apis.pages?.get(path);
    const principal =
      this.authorization === undefined
        ? UNRESTRICTED
        : this.authorization.admit(call, route ?? (page && { needs: pageLevels }));
    if (principal === undefined) return;
    if (route !== undefined) route.handle(call, principal);
    else if (page !== undefined) servePage(call, page);
    else if (path === '/') handleXmlRpc(call, this.apis.xmlrpc);
    else call.text(404, NOT_FOUND_TEXT, { Connection: 'close' });
  }
}

const reasons: Readonly<Record<string, string>> = {
  EADDRINUSE: 'the port is in use; is this server running already?',
  EADDRNOTAVAIL: 'the address does not belong to this machine; see --bind',
  EACCES: 'no permission; ports below 1024 need special rights',
  ENOTFOUND: 'the name is not known; see --bind',
};

/** `http://HOST:PORT/PATH`, as it is sent to a proxy, means `/PATH` (RFC 9112, section 3.2.2). */
function withoutAuthority(target: string): string {
  if (target.startsWith('/')) return target;
  const found = /^https?:\/\/[^/?#]*(.*)$/i.exec(target);
  if (found === null) return target;
  const [, path = ''] = found;
  return path.startsWith('/') ? path : `/${path}`;
}

function closed(server: Server): Promise<void> {
  return new Promise((resolve) => {
    server.close(() => resolve());
  });
}
