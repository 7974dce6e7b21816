import { Gauge, type Registry } from 'prom-client';
import type { CallReading, Readings } from '../../protocol/sample.js';
import { memberStates } from '../peers/members.js';
import type { NodeStatus } from '../../driver/nodeOptions.js';
import { whyNotReady } from '../../driver/readiness.js';
import type { StatusSource, StateCounts } from '../replica/statusSource.js';

/** A server's status at one time. */
interface Look {
  readonly source: StatusSource;
  readonly status: NodeStatus;
  readonly counts: StateCounts;
}

interface SimpleGauge {
  readonly name: string;
  readonly help: string;
  readonly read: (look: Look) => number;
}

const simpleGauges: readonly SimpleGauge[] = [
  {
    name: 'surfstore_server_ready',
    help: 'Whether this server can serve clients, as /readyz says, but without its call to the leader',
    read: ({ status, source }) => Number(whyNotReady(status, source.deniedCalls) === undefined),
  },
  {
    name: 'surfstore_server_has_leader',
    help: 'Whether this server knows who leads',
    read: ({ status }) => Number(status.core.leader !== null),
  },
  {
    name: 'surfstore_server_is_leader',
    help: 'Whether this server leads',
    read: ({ status }) => Number(status.lifecycle === 'running' && status.core.role === 'leader'),
  },
  {
    name: 'surfstore_server_crashed',
    help: 'Whether this server is in the crashed state of its crash hook',
    read: ({ source }) => Number(source.node.isCrashed),
  },
  {
    name: 'surfstore_server_id',
    help: 'Number of this server in the cluster file',
    read: ({ source }) => source.id,
  },
  {
    name: 'surfstore_server_waiting_calls',
    help: 'Proposals and reads that wait for a majority',
    read: ({ status }) => status.waitingCalls,
  },
  {
    name: 'surfstore_server_files',
    help: 'Files in the applied state',
    read: ({ counts }) => counts.files,
  },
  {
    name: 'surfstore_server_keys',
    help: 'Keys in the applied state',
    read: ({ counts }) => counts.keys,
  },
  {
    name: 'surfstore_server_sessions',
    help: 'Clients whose last request is remembered',
    read: ({ counts }) => counts.sessions,
  },
  {
    name: 'surfstore_server_state_bytes',
    help: 'Approximate memory used by files and keys, in bytes; the same on all servers',
    read: ({ counts }) => counts.stateBytes,
  },
  {
    name: 'surfstore_server_state_bytes_max',
    help: 'Limit on the size of files and keys while this server leads; writes beyond it are refused',
    read: ({ counts }) => counts.stateBytesMax,
  },
  { name: 'surfstore_raft_term', help: 'Current term', read: ({ status }) => status.core.term },
  {
    name: 'surfstore_raft_commit_index',
    help: 'Last entry that this server knows to be committed',
    read: ({ status }) => status.core.commitIndex,
  },
  {
    name: 'surfstore_raft_applied_index',
    help: 'Last entry applied to the state, or covered by the snapshot installed',
    read: ({ status }) => status.lastApplied,
  },
  {
    name: 'surfstore_raft_last_index',
    help: 'Last entry of the log',
    read: ({ status }) => status.core.lastIndex,
  },
  {
    name: 'surfstore_raft_first_index',
    help: 'First index of the log; the next index if the log is empty',
    read: ({ status }) => status.core.firstIndex,
  },
  {
    name: 'surfstore_raft_snapshot_index',
    help: 'Last entry that the stored snapshot covers; 0 without one',
    read: ({ status }) => status.core.snapshotIndex,
  },
  {
    name: 'surfstore_raft_configuration_index',
    help: 'Entry of the newest configuration in the log; 0 without one',
    read: ({ status }) => status.core.configuration.index,
  },
];

/**
 * The gauges for a server's status.
 *
 * @returns a function that updates them all from a single status
 */
export function statusGauges(registry: Registry, source: StatusSource): () => void {
  const registers = [registry];
  const gauges = simpleGauges.map(({ name, help, read }) => ({
    gauge: new Gauge({ name, help, registers }),
    read,
  }));
  const reachable = new Gauge({
    name: 'surfstore_network_peer_reachable',
    help: 'Whether the peer answered the last request',
    labelNames: ['peer'],
    registers,
  });
  const matchIndex = new Gauge({
    name: 'surfstore_raft_peer_match_index',
    help: 'On the leader: last entry that the peer is known to hold',
    labelNames: ['peer'],
    registers,
  });
  new Gauge({
    name: 'surfstore_version_info',
    help: 'Always 1; the labels say which version of SurfStore and of Node.js runs',
    labelNames: ['version', 'node'],
    registers,
  }).set({ version: source.version, node: process.version }, 1);
  const members = new Gauge({
    name: 'surfstore_raft_members',
    help: 'Members in the newest configuration of this server, by state',
    labelNames: ['state'],
    registers,
  });
  return () => {
    const { status } = source.node;
    const look: Look = { source, status, counts: source.counts() };
    for (const { gauge, read } of gauges) gauge.set(read(look));
    const { list, peers } = source.members;
    for (const state of memberStates)
      members.set({ state }, list.filter((each) => each.state === state).length);
    reachable.reset();
    for (const peer of peers) reachable.set({ peer }, Number(status.reachablePeers.includes(peer)));
    matchIndex.reset();
    for (const peer of status.core.peers) matchIndex.set({ peer: peer.id }, peer.matchIndex);
  };
}

/** The calls that servers make to each other. */
const PEER_METHODS: ReadonlySet<unknown> = new Set([
  'surfstore.appendEntries',
  'surfstore.installSnapshot',
  'surfstore.requestVote',
  'surfstore.propose',
  'surfstore.proposeAll',
  'surfstore.readIndex',
  'surfstore.sample',
  'surfstore.logTail',
  'surfstore.reached',
  'surfstore.hasTokens',
]);

interface Value {
  readonly metricName?: string;
  readonly labels: Readonly<Record<string, string | number | undefined>>;
  readonly value: number;
}

/** Extracts the dashboard's counters from a registry. */
export async function readingsOf(registry: Registry): Promise<Readings> {
  const valuesOf = async (name: string): Promise<readonly Value[]> => {
    const metric = await registry.getSingleMetric(name)?.get();
    return metric?.values ?? [];
  };
  const [handled, writes, reads] = await Promise.all([
    valuesOf('surfstore_rpc_handled_total'),
    valuesOf('surfstore_server_proposal_duration_seconds'),
    valuesOf('surfstore_server_read_duration_seconds'),
  ]);
  const isFromPeer = ({ labels }: Value): boolean => PEER_METHODS.has(labels['method']);
  return {
    boundsMs: bucketsOf(writes).flatMap(({ bound }) => (Number.isFinite(bound) ? [bound * 1000] : [])),
    writes: callReading(writes),
    reads: callReading(reads),
    fromPeers: sumOf(handled.filter(isFromPeer)),
    fromClients: sumOf(handled.filter((value) => !isFromPeer(value))),
  };
}

function callReading(values: readonly Value[]): CallReading {
  const totals = bucketsOf(values).map(({ total }) => total);
  return {
    answered: totals.at(-1) ?? 0,
    buckets: totals.map((total, bucket) => total - (totals[bucket - 1] ?? 0)),
  };
}

/** The cumulative buckets of a histogram with one series. */
function bucketsOf(values: readonly Value[]): { readonly bound: number; readonly total: number }[] {
  return values
    .filter(({ metricName }) => metricName?.endsWith('_bucket') === true)
    .map(({ labels, value }) => ({
      bound: labels['le'] === '+Inf' ? Infinity : Number(labels['le']),
      total: value,
    }));
}

function sumOf(values: readonly Value[]): number {
  return values.reduce((sum, { value }) => sum + value, 0);
}
