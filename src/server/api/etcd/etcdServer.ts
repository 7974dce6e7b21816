import { setTimeout as sleep } from 'node:timers/promises';
import { type Principal, UNRESTRICTED } from '../../../config/tokensFile.js';
import { SlotMap } from '../../../util/slotMap.js';
import type { Exchange, ExchangeListener } from '../../../wire/grpc/exchange.js';
import { type Eviction, GrpcServer } from '../../../wire/grpc/server.js';
import { GRPC, GrpcError } from '../../../wire/grpc/status.js';
import type { CallEvents } from '../../../wire/http/clientCall.js';
import type { HttpCall } from '../../../wire/http/httpCall.js';
import type { ServerBudgets } from '../../admission/budgets.js';
import type { DenialLog } from '../../peers/denialLog.js';
import type { Replica } from '../../replica/replica.js';
import type { Services } from '../../service/services.js';
import { type Access, levelOf } from '../access.js';
import type { EtcdApi } from '../apis.js';
import { noteIn } from '../notes.js';
import { admit, certificateProblemOf, holderOf, revocationOf } from './authentication.js';
import { etcdError } from './errors.js';
import type { EtcdMethod, EtcdParts } from './method.js';
import { etcdMethods } from './methodTable.js';
import { EtcdPages } from './pages.js';
import { etcdParts } from './parts.js';
import { encodeFrame } from './transport/binaryMessages.js';
import type { Endpoint, EtcdCall } from './transport/call.js';
import { GatewayExchange } from './transport/gateway.js';
import { encodeJson, encodeJsonResult } from './transport/jsonResponses.js';
import { signatureOf } from './transport/schema.js';
import { SlowStreams } from './transport/slowStreams.js';
import { StreamCall } from './transport/streamCall.js';
import { UnaryCall } from './transport/unaryCall.js';
import { unimplemented } from './unimplemented.js';
import { DelayedCall } from './transport/delayedCall.js';

/** As in etcd, this is above the limit on requests, which has an error of its own. */
const MESSAGE_BYTES_MAX = 2 * 1024 * 1024;
/** For the methods that need no token. */
const OPEN_MESSAGE_BYTES_MAX = 4096;
/** The resolution of deadlines. */
const CHECK_MS = 100;
/** How long a graceful shutdown waits for the calls that clients have sent before they saw its GOAWAY. */
const DRAIN_MS = 1_500;
const DRAIN_STEP_MS = 2;

const NOT_HTTP2 =
  'a gRPC call has arrived over HTTP/1.1, which this port chooses if a TLS client offers both versions: ' +
  'start the server with --grpc-port PORT and send gRPC there, or let the proxy offer only h2';

/** What the operator needs to learn about clients. */
interface EtcdReports {
  readonly denials: Pick<DenialLog, 'refusedClient'>;
  readonly hint: (text: string) => void;
  readonly evicted: (eviction: Eviction) => void;
}

/** The etcd API of one server: routes and authorizes the calls of gRPC and of the JSON gateway. */
export class EtcdServer implements EtcdApi {
  readonly grpc: GrpcServer;
  private readonly parts: EtcdParts;
  private readonly pages: EtcdPages;
  private readonly ofGrpc = new Map<string, Endpoint>();
  private readonly ofGateway = new Map<string, Endpoint>();
  private readonly calls = new SlotMap<EtcdCall>();
  private readonly timer = setInterval(() => {
    const now = performance.now();
    for (const [, call] of this.calls.all()) call.checkTime(now);
  }, CHECK_MS).unref();

  constructor(
    replica: Replica,
    services: Services,
    events: CallEvents,
    private readonly access: Access | undefined,
    limits: { readonly bodyBytesMax: number; readonly budgets: ServerBudgets },
    private readonly reports: EtcdReports,
  ) {
    const { budgets } = limits;
    const streams = new SlowStreams(budgets.streams);
    this.grpc = new GrpcServer(
      (path, exchange) => this.serveGrpc(path, exchange),
      reports.evicted,
      budgets.arriving,
      () => etcdError('tooManyRequests'),
    );
    this.parts = etcdParts(replica, services);
    this.pages = new EtcdPages(replica.status, services.cluster);
    services.watches.start();
    for (const method of etcdMethods(this.parts, access)) {
      const messageBytesMax =
        method.needs === 'open' ? OPEN_MESSAGE_BYTES_MAX : Math.min(MESSAGE_BYTES_MAX, limits.bodyBytesMax);
      const shared = {
        ...signatureOf(method.name),
        method,
        messageBytesMax,
        events,
        budgets,
        streams,
        calls: this.calls,
      };
      this.ofGrpc.set(shared.grpcPath, { ...shared, surface: 'etcd', encode: encodeFrame });
      const encode = 'run' in method ? encodeJson : encodeJsonResult;
      for (const path of method.paths)
        this.ofGateway.set(path, { ...shared, surface: 'etcd-gateway', encode });
    }
    access?.onChange(() => {
      // A server that has dropped its state for a snapshot knows no tokens, and ends its calls as unavailable.
      if (!services.cluster.isRunning) return;
      for (const [, call] of this.calls.all()) {
        const error = revocationOf(access, call.exchange, call.endpoint.method.needs, call.principal);
        if (error !== undefined) call.cancel(mayHaveWritten(call) ? etcdError('timedOut') : error);
      }
    });
  }

  answers(call: HttpCall): boolean {
    if (this.ofGrpc.has(call.path)) {
      this.reports.hint(NOT_HTTP2);
      call.text(404, `Not found: ${NOT_HTTP2}.`, { Connection: 'close' });
      return true;
    }
    const path = /^\/v3(?:beta)?\/(.*)/.exec(call.path)?.[1];
    if (path === undefined) return this.pages.answers(call);
    const found = this.ofGateway.get(path) ?? unimplemented(path);
    if (found === undefined) call.text(404, 'Not Found', { Connection: 'close' });
    else if (call.request.method !== 'POST')
      call.text(405, 'Method Not Allowed', { Allow: 'POST', Connection: 'close' });
    else if (found instanceof GrpcError) new GatewayExchange(call, false).fail(found);
    else if (!call.isGone) {
      const exchange = new GatewayExchange(call, 'open' in found.method);
      const start = (begun: EtcdCall | undefined): void => {
        // Base64 and the names of the fields make JSON longer than protobuf.
        if (begun !== undefined) exchange.start(begun, found.request, 2 * found.messageBytesMax);
      };
      const begun = this.beginOrWait(found, exchange);
      if (begun instanceof Promise) void begun.then((begin) => call.isGone || start(begin()));
      else start(begun);
    }
    return true;
  }

  async drain(): Promise<void> {
    this.grpc.close();
    const isBusy = (): boolean =>
      this.grpc.acceptsCalls || this.calls.all().some(([, call]) => endsSoon(call));
    const endsAt = performance.now() + DRAIN_MS;
    while (isBusy() && performance.now() < endsAt) await sleep(DRAIN_STEP_MS);
  }

  close(): void {
    clearInterval(this.timer);
    for (const [, call] of this.calls.all()) if (call instanceof StreamCall) call.end(etcdError('stopped'));
  }

  private serveGrpc(path: string, exchange: Exchange): ExchangeListener | undefined {
    const endpoint = this.ofGrpc.get(path);
    if (endpoint !== undefined) {
      const begun = this.beginOrWait(endpoint, exchange);
      if (!(begun instanceof Promise)) return begun;
      const delayed = new DelayedCall();
      void begun.then((begin) => delayed.proceed(begin));
      return delayed;
    }
    exchange.fail(
      unimplemented(path) ?? new GrpcError(GRPC.unimplemented, `unknown method ${path.slice(0, 100)}`),
    );
    return undefined;
  }

  /** A call with an unknown token waits until this server has caught up. Its promise gives the function that begins it. */
  private beginOrWait(
    endpoint: Endpoint,
    exchange: Exchange,
  ): EtcdCall | undefined | Promise<() => EtcdCall | undefined> {
    const { access } = this;
    if (access === undefined) return this.begin(endpoint, exchange, UNRESTRICTED);
    const { needs } = endpoint.method;
    const found = holderOf(access, exchange);
    if (found !== 'unknown' || needs === 'open')
      return this.begin(endpoint, exchange, admit(access, found, needs));
    return access.catchUp().then((failure) => () => {
      if (failure === undefined)
        return this.begin(endpoint, exchange, admit(access, holderOf(access, exchange), needs));
      exchange.fail(etcdError('noLeader'));
      return undefined;
    });
  }

  /** Undefined if the call has failed already, in which case its request is never buffered. */
  private begin(
    endpoint: Endpoint,
    exchange: Exchange,
    verdict: Principal | GrpcError,
  ): EtcdCall | undefined {
    const { method, events } = endpoint;
    if (verdict instanceof GrpcError) {
      const refused = { surface: endpoint.surface, method: method.name, startedAt: 0 };
      events.started(refused);
      events.answered(refused, 'permissionDenied');
      const problem = this.access && certificateProblemOf(this.access, exchange);
      if (problem !== undefined)
        this.reports.denials.refusedClient(exchange.connection.remoteAddress, problem);
      exchange.fail(verdict);
      return undefined;
    }
    if (method.needs === 'operate')
      this.access?.audit(verdict, method.name, noteIn(exchange.metadata), exchange.connection);
    const isAnonymous = verdict === this.access?.current.everybody;
    if ('run' in method) return new UnaryCall(endpoint, exchange, verdict, isAnonymous);
    const stream = new StreamCall(endpoint, exchange, verdict, isAnonymous);
    if (stream.open(method)) return stream;
    stream.closed();
    return undefined;
  }
}

function waitsForTurn({ name }: EtcdMethod): boolean {
  return name === 'Lock/Lock' || name === 'Election/Campaign';
}

function endsSoon({ surface, endpoint: { method } }: EtcdCall): boolean {
  return surface === 'etcd' && 'run' in method && !waitsForTurn(method);
}

/** A refusal would tell the client that nothing was done. A lock or campaign that is canceled removes its key again. */
function mayHaveWritten({ deadline, endpoint: { method } }: EtcdCall): boolean {
  const hasBegun = deadline !== undefined;
  if (!hasBegun || waitsForTurn(method)) return false;
  return method.name === 'KV/Txn' || levelOf(method.needs) !== 'read';
}
