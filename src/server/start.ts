import { promisify } from 'node:util';
import { Admission } from './admission/admission.js';
import { Members } from './peers/members.js';
import { PEER_HEADER } from './peers/peerClient.js';
import { PeerNetwork } from './peers/peerNetwork.js';
import type { ConnectionLimits } from './listener/connectionLimit.js';
import { HttpListener } from './listener/listener.js';
import { startPeriodicChecks } from './health/checks.js';
import { votersOf } from '../raft/membership/configuration.js';
import { historyCompactor } from './replica/historyCompaction.js';
import { startLeaderTasks } from './replica/leaderTasks.js';
import { awaitTimestamps, drain } from './replica/gracefulShutdown.js';
import { ServerMetrics } from './metrics/serverMetrics.js';
import { assembleApis, type AssembledApis } from './assembly.js';
import { descriptorLimit, sharesOf } from '../process/descriptors.js';
import { buildReplica, type Replica } from './replica/replica.js';
import type { ServerSetup } from './setup.js';
import { openStorage, type StateAndStorage } from './replica/storedState.js';
import { rememberProtection } from './listener/protection.js';
import { followTlsFiles, tlsOfferOf, trustOf } from './listener/tls.js';

/** A server that is listening. */
export interface RunningServer {
  /** Whether the stored log is still being applied. */
  readonly isReplaying: () => boolean;
  /** Waits briefly until the latest changes have a timestamp. Await it first, also when all servers stop together. */
  awaitTimestamps(): Promise<void>;
  /** Begins a graceful shutdown: transfers leadership and drains in-flight calls. Await it before a planned `stop`. */
  drain(): Promise<void>;
  /** Fails pending calls, closes the sockets and the storage, and resolves when everything is closed. */
  stop(): Promise<void>;
}

/** The components of a server that is built but not yet started. */
interface BuiltServer {
  readonly stored: StateAndStorage;
  /** Updated in place when the members change. */
  readonly shares: ConnectionLimits;
  readonly peers: PeerNetwork;
  readonly metrics: ServerMetrics;
  readonly replica: Replica;
  readonly admission: Admission;
  readonly served: AssembledApis;
}

/** A warning is logged if the client connection limit is below this. */
const FEW_CONNECTIONS = 500;

/**
 * Assembles and starts a server. The server begins to listen after it has loaded its storage.
 * @throws ListenError when it cannot listen on its port; StorageError when its data directory is unusable
 */
export async function startServer(setup: ServerSetup): Promise<RunningServer> {
  const stored: StateAndStorage = await openStorage(setup, {
    node: () => replica.node,
    isVoter: (server) => votersOf(peers.members.configuration).includes(server),
    compact: (excessBytes) => compact(excessBytes),
    dropCaches: () => admission.budgets.caches.evictAll(),
    logBytes: () => replica.node.heldLogBytes,
    watcherBytes: () => admission.budgets.watchers.used,
    transientBytes: () => admission.transientBytes,
    isReplying: () => admission.isReplying,
  });
  await rememberProtection(setup);
  const { peers, shares } = connectPeers(setup);
  const metrics = new ServerMetrics();
  const replica = buildReplica(setup, stored, peers, metrics.node);
  const admission = new Admission(stored.memory, replica.node, stored.state);
  const served = await assembleApis(setup, replica, peers, metrics, admission.budgets, stored.storage);
  const compact = historyCompactor(stored.state, served.log.proposeOwn, setup.log, 'memory is short');
  return serve(setup, { stored, shares, peers, metrics, replica, admission, served });
}

/** Divides the file descriptors between peers and clients, and creates a client for each peer. */
function connectPeers(setup: ServerSetup): Pick<BuiltServer, 'peers' | 'shares'> {
  const members = new Members(setup.server.id, setup.cluster.servers);
  const limit = descriptorLimit();
  const shares = { ...sharesOf(limit, members.peers.length), peerHeader: PEER_HEADER };
  members.onChange(() => void Object.assign(shares, sharesOf(limit, members.peers.length)));
  const { clientsMax, forwardedMax } = shares;
  // With a low limit even an idle server may answer `overloaded`, which would surprise the operator.
  setup.log[clientsMax < FEW_CONNECTIONS ? 'warn' : 'debug'](
    { connectionsMax: clientsMax, passedOnMax: forwardedMax },
    'connections are limited by the number of files that a process may open (ulimit -n)',
  );
  const credentials = {
    ...trustOf(setup),
    token: () => setup.tokens?.current.peerToken,
    alternatives: () => setup.tokens?.current.peerTokens ?? [],
  };
  return { peers: new PeerNetwork(setup, members, shares, credentials), shares };
}

/** Starts the node, then listens. If either fails, everything is closed again. */
async function serve(setup: ServerSetup, built: BuiltServer): Promise<RunningServer> {
  const { server, options, log } = setup;
  const { stored, shares, peers, metrics, replica, admission, served } = built;
  const listener = new HttpListener(served.apis, {}, shares, tlsOfferOf(setup));
  metrics.watch(replica.status, () => ({
    connections: listener.connectionCounts,
    disk: stored.disk?.space,
    stateBytesMax: stored.diskLimit?.stateBytesMax,
    memory: stored.memory.sample,
  }));
  const stopChecks = startPeriodicChecks(
    setup,
    stored,
    replica,
    served.log,
    peers,
    listener,
    served.budgetWatch,
  );
  const stopAdmission = admission.start();
  const stopUpkeep = startLeaderTasks(replica, served.log.proposeOwn);
  const stopFollowingTls = followTlsFiles(setup);
  const stop = async (): Promise<void> => {
    stopChecks();
    stopAdmission();
    stopFollowingTls();
    stopUpkeep();
    replica.node.stop();
    peers.close();
    served.close();
    await listener.close();
    const error = await new Promise<Error | undefined>((resolve) => stored.storage.close(resolve));
    if (error !== undefined) log.error({ reason: error.message }, 'the data directory was not closed');
  };
  try {
    // A restarted server's cluster may still have a leader, so it must not vote for another candidate at once.
    const presumeLeader = !stored.isEmpty;
    await promisify(replica.node.start.bind(replica.node))(presumeLeader);
    if (!options.join) void peers.guard.start(() => replica.node.status.core.standing === 'founder');
    await listener.listen(server.host, server.port, options.bind, options.grpcPort);
  } catch (error) {
    await stop();
    throw error;
  }
  const drainCalls = async (): Promise<void> => {
    // gRPC clients resend a call that GOAWAY has refused, but not a write that the draining node has refused.
    await listener.drainGrpc();
    await drain(setup, replica);
  };
  return {
    stop,
    isReplaying: () => replica.node.isReplaying,
    drain: drainCalls,
    awaitTimestamps: () => awaitTimestamps(replica),
  };
}
