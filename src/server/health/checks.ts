import { isLoopbackOnly } from '../../process/listenAddresses.js';
import { votersOf } from '../../raft/membership/configuration.js';
import type { PeerNetwork } from '../peers/peerNetwork.js';
import { historyCompactor } from '../replica/historyCompaction.js';
import type { Replica } from '../replica/replica.js';
import type { ReplicatedLog } from '../service/replicatedLog.js';
import type { ServerSetup } from '../setup.js';
import type { StateAndStorage } from '../replica/storedState.js';
import type { BudgetWatch } from './budgetWatch.js';
import { CHECK_MS, HealthLog } from './healthLog.js';
import { comparePeerDisks } from './peerDisks.js';

/**
 * Starts the periodic checks, which measure disk space, compare it with the peers', compact the history if it is
 * short, and log problems. Returns a function that stops them.
 */
export function startPeriodicChecks(
  { options, log, server }: ServerSetup,
  { disk, diskLimit, memory }: StateAndStorage,
  { node, state, status }: Pick<Replica, 'node' | 'state' | 'status'>,
  { proposeOwn }: Pick<ReplicatedLog, 'proposeOwn'>,
  peers: PeerNetwork,
  listener: ConstructorParameters<typeof HealthLog>[0]['listener'],
  budgets: BudgetWatch,
): () => void {
  const { electionMaxMs } = options;
  if (disk !== undefined)
    disk.onMeasured = () => {
      if (diskLimit?.isShort === true) node.diskShort();
    };
  if (diskLimit !== undefined) diskLimit.compact = historyCompactor(state, proposeOwn, log);
  const health = new HealthLog({
    log,
    node,
    get servers() {
      return status.members.servers;
    },
    electionMaxMs,
    listensOnLoopbackOnly: isLoopbackOnly(server.host, options.bind),
    lookup: peers.lookup,
    listener,
    disk,
    diskLimit,
    memory,
    budgets,
  });
  const timer = setInterval(() => {
    void disk?.measure();
    if (diskLimit?.mayRetrySnapshot() === true) node.takeSnapshot();
    if (diskLimit !== undefined)
      void comparePeerDisks({
        node,
        servers: votersOf(node.status.core.configuration).length,
        limit: diskLimit,
        sampleOf: (peer) => peers.dashboardCalls.sampleOf(peer),
      }).then(() => diskLimit.limitHistory());
    budgets.check();
    health.check();
  }, CHECK_MS).unref();
  return () => clearInterval(timer);
}
