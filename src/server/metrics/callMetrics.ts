import type { Registry } from 'prom-client';
import type { CallEvents, CountedCall } from '../../wire/http/clientCall.js';
import { ServiceError, errorKindOf, errorTable } from '../../protocol/errors.js';
import type { NodeListener, RequestInFlight, WaitingCall } from '../../driver/listener.js';
import type { Configuration } from '../../raft/membership/configuration.js';
import type { RoleChange } from '../../raft/output.js';
import type { NodeId, RequestMessage } from '../../raft/types.js';
import { FAULT_CODES, XmlRpcFault } from '../../wire/xmlrpc/index.js';
import {
  type CheapCounter,
  CheapCounters,
  type CheapHistogram,
  type Now,
  type Series,
  TallyHistogram,
  onceForEach,
} from './tallies.js';

/** From half a millisecond to ten seconds: a call waits for a network, maybe for a disk, maybe for an election. */
const CALL_SECONDS = [0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10];

/** The outcome of a call whose client hung up first. */
const ABANDONED = 'abandoned';

/** Counts and times the calls of clients and peers on every API, by listening to their events. */
export class CallMetrics {
  private readonly seriesOf: (surface: string) => (method: string) => Series;

  constructor(
    registry: Registry,
    private readonly now: Now,
  ) {
    const handled = new CheapCounters(
      {
        name: 'surfstore_rpc_handled_total',
        help: 'Calls of clients and peers, by outcome',
        labelNames: ['surface', 'method', 'outcome'],
      },
      registry,
    );
    const durations = new TallyHistogram(
      {
        name: 'surfstore_rpc_duration_seconds',
        help: 'Seconds from receiving a complete call until its response',
        labelNames: ['surface', 'method'],
      },
      CALL_SECONDS,
      registry,
    );
    this.seriesOf = onceForEach((surface) =>
      onceForEach((method) => ({
        countOf: onceForEach((outcome) => handled.labels(surface, method, outcome)),
        durations: durations.labels(surface, method),
      })),
    );
  }

  /** @param internalError receives the errors that clients must not see */
  events(internalError: CallEvents['internalError']): CallEvents {
    return {
      started: (call) => {
        call.startedAt = this.now();
      },
      answered: (call, outcome) => this.answered(call, outcome),
      failed: (call, error) => this.answered(call, outcomeOf(error)),
      abandoned: ({ surface, method }) => this.seriesOf(surface)(method).countOf(ABANDONED).inc(),
      internalError,
    };
  }

  private answered({ surface, method, startedAt }: CountedCall, outcome: string): void {
    const { countOf, durations } = this.seriesOf(surface)(method);
    countOf(outcome).inc();
    durations.observe((this.now() - startedAt) / 1000);
  }
}

/** The label for an error, from a bounded set: its word in the error table, or the kind of fault. */
function outcomeOf(error: unknown): string {
  if (error instanceof ServiceError) return errorTable[error.kind].word;
  if (error instanceof XmlRpcFault) return wordOfFault(error.faultCode);
  return 'internal';
}

function wordOfFault(code: number): string {
  switch (code) {
    case FAULT_CODES.METHOD_NOT_FOUND:
      return 'methodNotFound';
    case FAULT_CODES.INVALID_PARAMS:
      return 'invalid';
    case FAULT_CODES.INTERNAL_ERROR:
      return 'internal';
    default: {
      const kind = errorKindOf(code);
      return kind === undefined ? 'fault' : errorTable[kind].word;
    }
  }
}

const EXCHANGE_SECONDS = [
  0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1,
];
const REQUEST_TYPES: readonly RequestMessage['type'][] = [
  'preVote',
  'requestVote',
  'appendEntries',
  'heartbeat',
  'installSnapshot',
];

/** The counters and histograms of one node. */
export class NodeMetrics implements NodeListener {
  private readonly calls: Readonly<Record<'write' | 'read', Series>>;
  private readonly entriesApplied: CheapCounter;
  private readonly persists: CheapHistogram;
  private readonly requests: RequestSeries;
  private readonly leaderChanges: CheapCounter;
  private readonly electionsWon: CheapCounter;
  private readonly snapshotsTaken: CheapCounter;
  private readonly snapshotsInstalled: CheapCounter;
  private knownLeader: NodeId | null = null;
  private wasLeading = false;

  constructor(
    registry: Registry,
    private readonly now: Now,
  ) {
    this.calls = {
      write: callSeries(registry, 'proposal', 'Commands proposed on this server', ['applied', 'refused']),
      read: callSeries(registry, 'read', 'Linearizable reads confirmed by this server as the leader', ['ok']),
    };
    this.entriesApplied = new CheapCounters(
      { name: 'surfstore_raft_entries_applied_total', help: 'Log entries applied one by one' },
      registry,
    ).labels();
    this.persists = new TallyHistogram(
      {
        name: 'surfstore_storage_persist_duration_seconds',
        help: 'Seconds from handing a batch to the storage until it is durable',
      },
      EXCHANGE_SECONDS,
      registry,
    ).labels();
    this.requests = requestSeries(registry);
    const counter = (name: string, help: string): CheapCounter =>
      new CheapCounters({ name, help }, registry).labels();
    this.leaderChanges = counter(
      'surfstore_server_leader_changes_seen_total',
      'Leader changes seen by this server, including the first leader',
    );
    this.electionsWon = counter(
      'surfstore_server_elections_won_total',
      'Times that this server became leader',
    );
    this.snapshotsTaken = counter(
      'surfstore_raft_snapshots_taken_total',
      'Snapshots that this server has taken and stored',
    );
    this.snapshotsInstalled = counter(
      'surfstore_raft_snapshots_installed_total',
      'Snapshots received from a leader and installed',
    );
  }

  callStarted(call: WaitingCall): void {
    call.startedAt = this.now();
  }

  callAnswered({ kind, startedAt }: WaitingCall, result: unknown): void {
    if (kind === 'whenApplied') return;
    const { countOf, durations } = this.calls[kind];
    countOf(kind === 'read' ? 'ok' : wordOf(result)).inc();
    durations.observe(this.secondsSince(startedAt));
  }

  callFailed({ kind }: WaitingCall, error: unknown): void {
    if (kind !== 'whenApplied') this.callRefused(kind, error);
  }

  callAbandoned({ kind }: WaitingCall): void {
    if (kind !== 'whenApplied') this.calls[kind].countOf(ABANDONED).inc();
  }

  callRefused(kind: 'write' | 'read', error: unknown): void {
    this.calls[kind].countOf(outcomeOf(error)).inc();
  }

  persistStarted(batch: { startedAt: number }): void {
    batch.startedAt = this.now();
  }

  persisted({ startedAt }: { readonly startedAt: number }): void {
    this.persists.observe(this.secondsSince(startedAt));
  }

  requestSent(sent: RequestInFlight): void {
    sent.startedAt = this.now();
    // Create the series now, so that monitoring can see their first increase.
    this.requests.to(sent.request.to)(sent.request.type);
  }

  requestEnded({ request, startedAt }: RequestInFlight, outcome: 'answered' | 'failed' | 'abandoned'): void {
    const { countOf, durations } = this.requests.to(request.to)(request.type);
    countOf(outcome).inc();
    if (outcome === 'answered') durations.observe(this.secondsSince(startedAt));
  }

  applied(entries: number): void {
    this.entriesApplied.inc(entries);
  }

  roleChanged({ role, leader }: RoleChange): void {
    if (leader !== null && leader !== this.knownLeader) this.leaderChanges.inc();
    this.knownLeader = leader;
    const isLeading = role === 'leader';
    if (isLeading && !this.wasLeading) this.electionsWon.inc();
    this.wasLeading = isLeading;
  }

  configurationChanged({ members }: Configuration): void {
    this.requests.keepOnly(members.map(({ id }) => id));
  }

  lifecycleChanged(): void {
    this.knownLeader = null;
    this.wasLeading = false;
  }

  snapshotTaken(): void {
    this.snapshotsTaken.inc();
  }

  snapshotInstalled(): void {
    this.snapshotsInstalled.inc();
  }

  private secondsSince(startedAt: number): number {
    return (this.now() - startedAt) / 1000;
  }
}

/** The label for a command's result. Session ids and revisions are dropped, because each would create a series. */
function wordOf(result: unknown): string {
  const text = String(result);
  const colon = text.indexOf(':');
  return colon === -1 ? text : text.slice(0, colon);
}

function callSeries(
  registry: Registry,
  kind: 'proposal' | 'read',
  what: string,
  outcomes: readonly string[],
): Series {
  const name = `surfstore_server_${kind}`;
  const help = `${what}, by outcome`;
  const counts = new CheapCounters({ name: `${name}s_total`, help, labelNames: ['outcome'] }, registry);
  // Create the series at zero, so that monitoring can see their first increase.
  for (const outcome of outcomes) counts.labels(outcome);
  const durations = new TallyHistogram(
    { name: `${name}_duration_seconds`, help: `${what}: seconds until the result` },
    CALL_SECONDS,
    registry,
  ).labels();
  return { countOf: onceForEach((outcome) => counts.labels(outcome)), durations };
}

/** The series of the requests to peers. */
interface RequestSeries {
  /** The requests to one peer, by their type. */
  to(peer: NodeId): (type: RequestMessage['type']) => Series;
  /** Drops the series of all other servers. */
  keepOnly(members: readonly NodeId[]): void;
}

function requestSeries(registry: Registry): RequestSeries {
  const sent = new CheapCounters(
    {
      name: 'surfstore_network_peer_sent_total',
      help: 'Requests to a peer, by type and outcome',
      labelNames: ['peer', 'type', 'outcome'],
    },
    registry,
  );
  const roundTrips = new TallyHistogram(
    {
      name: 'surfstore_network_peer_round_trip_time_seconds',
      help: 'Seconds from sending a request to a peer until its answer',
      labelNames: ['peer'],
    },
    EXCHANGE_SECONDS,
    registry,
  );
  const known = new Map<NodeId, ReturnType<RequestSeries['to']>>();
  const create = (peer: NodeId): ReturnType<RequestSeries['to']> => {
    const durations = roundTrips.labels(String(peer));
    for (const type of REQUEST_TYPES)
      for (const outcome of ['answered', 'failed', ABANDONED]) sent.labels(String(peer), type, outcome);
    const series = onceForEach((type: RequestMessage['type']) => ({
      countOf: onceForEach((outcome: string) => sent.labels(String(peer), type, outcome)),
      durations,
    }));
    known.set(peer, series);
    return series;
  };
  return {
    to: (peer) => known.get(peer) ?? create(peer),
    keepOnly: (members) => {
      for (const peer of known.keys()) {
        if (members.includes(peer)) continue;
        known.delete(peer);
        for (const metric of [sent, roundTrips]) metric.remove('peer', String(peer));
      }
    },
  };
}
