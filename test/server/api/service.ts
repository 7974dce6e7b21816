import fc from 'fast-check';
import { UNRESTRICTED } from '../../../src/config/tokensFile.js';
import { type JsonOperation, jsonOperations, runOperation } from '../../../src/server/api/jsonOperations.js';
import { ClusterBlocks } from '../../../src/server/blocks/clusterBlocks.js';
import { CollectedStore } from '../../../src/server/blocks/collectedStore.js';
import { FaultTranslator } from '../../../src/server/api/xmlrpc/method.js';
import { memberMethods } from '../../../src/server/api/xmlrpc/memberMethods.js';
import { revisionMethods } from '../../../src/server/api/xmlrpc/revisionMethods.js';
import { surfstoreMethods } from '../../../src/server/api/xmlrpc/surfstoreMethods.js';
import { XmlRpcApi } from '../../../src/server/api/xmlrpc/xmlrpcApi.js';
import { MemoryBlockStore } from '../../../src/server/blocks/blockStore.js';
import { systemClock, systemDefer } from '../../../src/driver/clock.js';
import type { LeaderAddress } from '../../../src/protocol/errors.js';
import { LEVEL } from '../../../src/protocol/levels.js';
import { defaultOptions, type ServerOptions } from '../../../src/config/options.js';
import { ElectionLog } from '../../../src/health/electionLog.js';
import type { Replica } from '../../../src/server/replica/replica.js';
import { LeaderRouter } from '../../../src/driver/leaderRouter.js';
import { TraceRing } from '../../../src/driver/traceRing.js';
import { RaftNode } from '../../../src/driver/raftNode.js';
import { defaultRaftConfig } from '../../../src/raft/config.js';
import type { RefusalReason, RequestMessage, ResponseMessage } from '../../../src/raft/types.js';
import type { CommandResult } from '../../../src/protocol/command.js';
import { WallClock } from '../../../src/server/replica/wallClock.js';
import { buildServices, type Services } from '../../../src/server/service/services.js';
import type { FileMetadata } from '../../../src/server/stateMachine/fileMetadata.js';
import { StateLimit } from '../../../src/driver/stateLimit.js';
import { BYTES_PER_CHAR_MAX } from '../../../src/server/stateMachine/statePart.js';
import { ServiceState } from '../../../src/server/stateMachine/serviceState.js';
import { MemoryStorage } from '../../../src/server/storage/storage.js';
import { Levels } from '../../../src/server/upgrade/levels.js';
import { answerPeer } from '../../../src/server/peers/raftReceiver.js';
import { Members } from '../../../src/server/peers/members.js';
import { peerMethods } from '../../../src/server/api/xmlrpc/peerMethods.js';
import type { SendOutcome, Transport } from '../../../src/driver/transport.js';
import {
  XmlRpcDateTime,
  XmlRpcDouble,
  XmlRpcFault,
  type CallContext,
  type ParsedValue,
  type XmlRpcValue,
} from '../../../src/wire/xmlrpc/index.js';
import { ManualTicker } from '../../support/manualParts.js';
import { ticketOf } from '../../support/tickets.js';
import { xmlText } from '../../support/xmlrpcArbitraries.js';
import { createBudgets } from '../../../src/server/admission/budgets.js';
import { emptyHeap } from '../dashboard/samples.js';

export const servers: readonly LeaderAddress[] = [
  { id: 0, host: 'localhost', port: 9000 },
  { id: 1, host: 'server-one.example', port: 9001 },
  { id: 2, host: '::1', port: 9002 },
];

/** The levels in the status of a new cluster. */
export const levelStatus: Replica['status']['levels'] = () => ({
  programLevel: LEVEL,
  clusterLevel: LEVEL,
  levelHeldBackBy: [],
  levelRisesInSeconds: -1,
  resultSums: [],
});

export const unlimitedMemory: Replica['status']['memory'] = {
  sample: emptyHeap,
  isFull: false,
  historyBytesMax: Infinity,
  hasCompacted: false,
  watchBackup: () => () => undefined,
};

/** Peers that agree with everything, refuse everything, or answer nothing at all. */
export class PuppetPeers implements Transport {
  reachable = true;
  refusal: RefusalReason | null = null;

  send(request: RequestMessage, done: (outcome: SendOutcome) => void): () => void {
    let givenUp = false;
    const { reachable } = this;
    process.nextTick(() => {
      if (!givenUp) done(reachable ? { response: this.answerTo(request) } : { failure: 'out of reach' });
    });
    return () => (givenUp = true);
  }

  disconnect(): void {
    // They keep no connections.
  }

  close(): void {
    this.reachable = false;
  }

  private answerTo(request: RequestMessage): ResponseMessage {
    const { from: to, to: from, term } = request;
    return this.refusal === null ? agree(request) : { type: 'refusal', from, to, term, reason: this.refusal };
  }
}

function agree(request: RequestMessage): ResponseMessage {
  const { from: to, to: from, term } = request;
  if (request.type === 'installSnapshot') throw new Error('no test of a service needs this');
  if (request.type === 'heartbeat') {
    const { sequence, readRound, commit } = request;
    return { type: 'heartbeatResponse', from, to, term, sequence, readRound, commitIndex: commit.index };
  }
  if (request.type !== 'appendEntries')
    return { type: `${request.type}Response`, from, to, term, granted: true };
  const matchIndex = request.prevLogIndex + request.entries.length;
  return {
    type: 'appendEntriesResponse',
    from,
    to,
    term,
    success: true,
    matchIndex,
    commitIndex: Math.min(request.leaderCommit, matchIndex),
    sequence: request.sequence,
    readRound: request.readRound,
    conflict: null,
  };
}

function levelsOf({ level }: ServiceState): Levels {
  return new Levels({ raft: { id: 0, servers: [0] }, level, afterMs: 0, silenceMs: 0, nowMs: () => 0 });
}

/** Server 0 of {@link servers} around this node. It passes no call on. */
export function replicaOf(
  node: RaftNode<CommandResult>,
  state: ServiceState,
  { stateBytesMax }: ServerOptions,
  trace = new TraceRing(10, 10, () => 0),
): Replica {
  const notHere = (): never => {
    throw new Error('this server asks no other one');
  };
  const limits = { callsMax: 100, charsMax: 1_000_000 };
  return {
    ...{ node, gate: node, state, trace, hooks: node, salt: '0000000000', disk: undefined },
    linkTimes: { isDistant: () => false },
    watched: { countOwn: () => 0 },
    router: new LeaderRouter(node, node, { propose: notHere, readIndex: notHere }, systemClock, limits),
    receiver: { answer: (message) => answerPeer(node, message, undefined, state) },
    elections: new ElectionLog(),
    wallClock: new WallClock(),
    onChange: () => undefined,
    levels: levelsOf(state),
    checksums: { differing: [] },
    status: {
      id: 0,
      members: new Members(0, servers),
      node,
      misconfiguredPeers: new Set(),
      tickMs: 10,
      version: '1.2.3',
      counts: () => ({
        files: state.files.size,
        keys: state.keys.size,
        sessions: state.sessions.size,
        stateBytes: state.bytes,
        stateBytesMax,
      }),
      levels: levelStatus,
      uptimeSeconds: () => 7,
      memory: unlimitedMemory,
      bodyBytesMax: 65_536,
    },
  };
}

interface ServiceOptions {
  readonly servers?: 1 | 3;
  readonly bodyBytesMax?: number;
  readonly blockStoreBytesMax?: number;
  readonly chaosHooks?: boolean;
  readonly names?: ServerOptions['names'];
  readonly stateBytesMax?: number;
  readonly blockBytesMax?: number;
  /** Clients that are remembered. */
  readonly sessionsMax?: number;
}

/** Server 0 of a cluster with its whole XML-RPC API; its peers are puppets. */
export class Service {
  readonly peers = new PuppetPeers();
  readonly ticker = new ManualTicker();
  readonly storage = new MemoryStorage();
  readonly trace = new TraceRing(100, 10, () => 0);
  readonly state: ServiceState;
  readonly node: RaftNode<CommandResult>;
  readonly services: Services;
  readonly surface: XmlRpcApi;
  readonly operations: readonly JsonOperation[];

  constructor(options: ServiceOptions = {}) {
    const { servers: size = 3, bodyBytesMax = 100_000, blockStoreBytesMax = 1_000_000 } = options;
    const { chaosHooks = true, names = 'all', stateBytesMax = 1_000_000, blockBytesMax = 1_000 } = options;
    this.state = new ServiceState(options.sessionsMax);
    this.node = new RaftNode<CommandResult>({
      raft: {
        ...defaultRaftConfig,
        id: 0,
        servers: servers.slice(0, size).map(({ id }) => id),
        openingCommands: levelsOf(this.state).openingCommands,
      },
      storage: this.storage,
      transport: this.peers,
      stateMachine: this.state,
      ticker: this.ticker,
      defer: systemDefer,
      snapshots: { entriesMax: 1_000, bytesMax: 1_000_000, chunkChars: 1_000 },
      randomElectionTicks: () => 60,
      replyAfter: 'majority',
      waitingCallsMax: 100,
      stateLimit: new StateLimit(this.state, stateBytesMax, BYTES_PER_CHAR_MAX),
      listener: this.trace,
    });
    const serverOptions = { ...defaultOptions, bodyBytesMax, chaosHooks, names, stateBytesMax };
    const replica = replicaOf(this.node, this.state, serverOptions, this.trace);
    const localStore = new CollectedStore(
      new MemoryBlockStore({ bytesMax: blockStoreBytesMax, blockBytesMax }),
    );
    const services = buildServices(
      replica,
      {
        localStore,
        blocks: new ClusterBlocks(0, localStore, []),
        backfill: { missing: undefined },
        clusterContact: { earlyDeadline: () => undefined },
        hasAllBlocks: () => Promise.resolve(true),
        blockReportOf: () => Promise.resolve({ failure: 'out of reach' }),
        failureOf: () => undefined,
        whyNotAllNew: () => Promise.resolve(undefined),
        pingPeer: () => Promise.resolve(true),
        onCollected: () => undefined,
        budgets: createBudgets(),
      },
      serverOptions,
    );
    // The expiry timer would keep the test process alive.
    services.close();
    this.services = services;
    const dashboard = { sampleText: () => Promise.resolve('{}'), logTailText: () => '{}' };
    const forPeers = peerMethods(replica, services, dashboard, {
      members: replica.status.members,
      probes: { hasTokens: () => true },
      reached: { tell: () => '{}' },
      dashboardCalls: { relayedSample: dashboard.sampleText },
    });
    this.operations = jsonOperations(services, names);
    this.surface = new XmlRpcApi(
      [
        ...surfstoreMethods(services, replica.status.members, serverOptions, forPeers),
        ...revisionMethods(this.operations),
        ...memberMethods(services.members),
      ],
      new FaultTranslator(replica.status.members),
    );
    this.node.start();
  }

  get files(): FileMetadata {
    return this.state.files;
  }

  /** A service that leads its cluster. */
  static async leading(options: ConstructorParameters<typeof Service>[0] = {}): Promise<Service> {
    const service = new Service(options);
    await service.lead();
    return service;
  }

  async lead(): Promise<void> {
    this.node.campaign();
    await eventually(() => this.node.isLeader);
  }

  async call(name: string, ...params: ParsedValue[]): Promise<XmlRpcValue> {
    return this.surface.call(name, params, nobody);
  }

  /** Calls an operation in its JSON form. */
  async json<Result = object>(name: string, given: Record<string, unknown>): Promise<Result> {
    const operation = this.operations.find((each) => each.name === name);
    if (operation === undefined) throw new Error(`there is no operation ${name}`);
    return (await runOperation(operation, given, UNRESTRICTED, nobody)) as Result;
  }

  /** The fault that a call ends with. */
  async fault(name: string, ...params: ParsedValue[]): Promise<XmlRpcFault> {
    return faultOf(() => this.call(name, ...params));
  }
}

/** A caller that never hangs up. */
export const nobody: CallContext = {
  onHangUp: () => undefined,
  begin: () => undefined,
  get ticket() {
    return ticketOf();
  },
  connection: { once: () => undefined },
};

/** Resolves when everything that is due now has happened. */
export function turn(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}

/** Resolves once the condition holds; `each` is done before every look at it. */
export async function eventually(
  condition: () => boolean,
  each: () => void = () => undefined,
): Promise<void> {
  for (let turns = 0; !condition(); turns += 1) {
    if (turns === 10_000) throw new Error('it has not come true');
    each();
    await turn();
  }
}

/** The fault that the action ends with, thrown at once or as a rejection; anything else is an error of the test. */
export async function faultOf(action: () => unknown): Promise<XmlRpcFault> {
  let value: unknown;
  try {
    value = await action();
  } catch (error) {
    if (error instanceof XmlRpcFault) return error;
    throw new Error('this is no fault', { cause: error });
  }
  throw new Error(`this should have been a fault, not ${JSON.stringify(value)}`);
}

/** Whatever the parser may hand to a method: every type that can be read, nested a little. */
export const parsedValues: fc.Arbitrary<ParsedValue> = fc.letrec<{ value: ParsedValue }>((tie) => ({
  value: fc.oneof(
    { depthSize: 'small', withCrossShrink: true },
    xmlText,
    fc.integer(),
    fc.boolean(),
    fc.uint8Array({ maxLength: 40 }).map((bytes) => Buffer.from(bytes)),
    fc.constant(null),
    fc.maxSafeInteger().map((number) => (Object.is(number, -0) ? 0 : number)),
    fc.bigInt({ min: 2n ** 53n, max: 2n ** 63n - 1n }).chain((size) => fc.constantFrom(size, -size)),
    fc.double().map((number) => new XmlRpcDouble(number)),
    fc.constant(new XmlRpcDateTime('20240229T12:00:00')),
    fc.array(tie('value'), { maxLength: 4 }),
    fc
      .array(fc.tuple(fc.oneof(xmlText, fc.constant('__proto__')), tie('value')), { maxLength: 4 })
      .map((members) => new Map(members)),
  ),
})).value;
