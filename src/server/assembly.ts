import { monkeyProgram } from '../config/builtFiles.js';
import { BODY_BYTES_LIMIT } from '../config/flags.js';
import { tlsPathsIn } from '../config/tlsFiles.js';
import type { Eviction } from '../wire/grpc/server.js';
import { budgetsByName, type ServerBudgets } from './admission/budgets.js';
import { waitPolicyOf } from './admission/waitPolicy.js';
import { BlocksHttp } from './api/http/blocksHttp.js';
import { ChangesHttp } from './api/http/changesHttp.js';
import { CollectionHttp } from './api/http/collectionHttp.js';
import { ContentHttp } from './api/http/contentHttp.js';
import { jsonOperations } from './api/jsonOperations.js';
import { DenialLog } from './peers/denialLog.js';
import { PEER_HEADER } from './peers/peerClient.js';
import { namesRecipient } from './peers/recipient.js';
import { PACKED_GROWTH_MAX } from './service/proposals.js';
import { peerMethods } from './api/xmlrpc/peerMethods.js';
import type { PeerNetwork } from './peers/peerNetwork.js';
import { clusterIdOf } from './peers/recipient.js';
import { openAccessControl } from './listener/accessControl.js';
import { etcdHint } from './listener/etcdHint.js';
import { evictionLog } from './listener/evictionLog.js';
import { tokenIn } from './api/access.js';
import { AdminStatus } from './api/http/adminStatus.js';
import { BackupHttp } from './api/http/backupHttp.js';
import { JsonMessages } from './api/jsonLines/jsonMessages.js';
import { KeyValueHttp } from './api/http/keyValueHttp.js';
import type { BrowseService } from './service/browseService.js';
import { memberMethods } from './api/xmlrpc/memberMethods.js';
import { FaultTranslator } from './api/xmlrpc/method.js';
import { MetricsPage, probePages } from './api/http/pages.js';
import { RevisionHttp } from './api/http/revisionHttp.js';
import { revisionMethods } from './api/xmlrpc/revisionMethods.js';
import type { Apis } from './api/apis.js';
import { surfstoreMethods } from './api/xmlrpc/surfstoreMethods.js';
import { XmlRpcApi } from './api/xmlrpc/xmlrpcApi.js';
import { openReplicaBlocks, type ReplicaBlocks } from './replica/replicaBlocks.js';
import { alertConditionsOf } from './health/alertConditions.js';
import { BudgetWatch } from './health/budgetWatch.js';
import { Dashboard } from './dashboard/dashboard.js';
import type { AlertConditions, FailedCall } from '../protocol/sample.js';
import type { ServerMetrics } from './metrics/serverMetrics.js';
import type { Replica } from './replica/replica.js';
import { RestartCheck } from './health/restartCheck.js';
import { type Services, buildServices } from './service/services.js';
import type { ServerSetup } from './setup.js';
import type { Storage } from '../driver/storage.js';
import { PrefixMarks } from './blocks/prefixMarks.js';
import { blockLocationOf } from '../config/bucketLocation.js';
import { TokenUses } from './service/tokenUses.js';

/** Everything that a server serves on its port: files, keys, blocks, web pages and the peer methods. */
export interface AssembledApis {
  readonly apis: Apis;
  readonly log: Services['log'];
  readonly budgetWatch: BudgetWatch;
  close(): void;
}

/** @throws StorageError when the block directory cannot be created */
export async function assembleApis(
  setup: ServerSetup,
  replica: Replica,
  peers: PeerNetwork,
  metrics: ServerMetrics,
  budgets: ServerBudgets,
  storage?: Storage,
): Promise<AssembledApis> {
  const { options, log } = setup;
  const { node, status } = replica;
  const { members } = status;
  const { bodyBytesMax } = options;
  metrics.watchRevisions(replica.state);
  metrics.watchBudgets(budgetsByName(budgets));
  const blocks = await openReplicaBlocks(setup, replica, () => peers.blockStores, metrics.blocks, budgets);
  const uses = new TokenUses(options.dataDir);
  const services = servicesOf(setup, replica, peers, blocks, metrics, { budgets, uses });
  const table = replica.state.tokens;
  const onFileChanged = (): void => void peers.probes.probeAll([]);
  const control = openAccessControl(setup, metrics, { table, log: services.log, uses, onFileChanged });
  const access = control?.access;
  peers.probes.isInCluster = (digest) => table.get(digest) !== undefined;
  const restart = new RestartCheck(setup, storage, peers.probes, members);
  const marks = openPrefixMarks(setup, replica);
  const budgetWatch = new BudgetWatch(budgetsByName(budgets));
  const concerns = (): AlertConditions => ({
    ...alertConditionsOf(setup, replica, blocks, restart, marks),
    exhaustedBudgets: budgetWatch.exhausted,
    differingTokenPeers: [...peers.probes.differingTokens],
    ...expiringTokensOf(services),
  });
  const checkRestart = async (): Promise<FailedCall[]> =>
    (await Promise.all([restart.run(), blocks.checkStore(), marks?.check()]))[0];
  metrics.watchAlertConditions(concerns, replica.elections);
  const dashboard = buildDashboard(setup, replica, peers, metrics, {
    browser: services.browser,
    concerns,
    checkRestart,
  });
  const messages = new JsonMessages({ service: services.keys, members, bodyBytesMax, access });
  const operations = jsonOperations(services, options.names);
  const forPeers = peerMethods(replica, services, dashboard, peers);
  const xmlrpc = new XmlRpcApi(
    [
      ...surfstoreMethods(services, members, options, forPeers),
      ...revisionMethods(operations),
      ...memberMethods(services.members),
    ],
    new FaultTranslator(members),
    access,
  );
  const events = metrics.calls.events(({ method }, error) =>
    log.error({ err: error, method }, 'internal error'),
  );
  const evicted = evictionReport(setup, metrics);
  const etcd = options.etcd
    ? new (await import('./api/etcd/etcdServer.js')).EtcdServer(
        replica,
        services,
        events,
        access,
        { bodyBytesMax, budgets },
        { denials: new DenialLog(log), hint: etcdHint(log), evicted },
      )
    : undefined;
  const apis: Apis = {
    xmlrpc: {
      dispatch: xmlrpc.dispatch,
      bodyBytesMax: (headers) => {
        // A peer's log may hold entries that were accepted under a higher limit.
        if (headers[PEER_HEADER] !== undefined) return BODY_BYTES_LIMIT;
        return namesRecipient(headers) ? bodyBytesMax * PACKED_GROWTH_MAX : bodyBytesMax;
      },
      requestFault: xmlrpc.requestFault,
      waitFault: xmlrpc.waitFault,
    },
    budgets: {
      ...budgets,
      waitPolicyOf: (request) => waitPolicyOf(request, { xmlrpc, operations }, node, members.self),
    },
    pages: probePages(
      status,
      xmlrpc.methods.map(({ name }) => name),
      options.tls !== undefined && !options.allowPlain ? 'https' : 'http',
      (leader) => peers.dashboardCalls.whyUnreachable(leader),
    ),
    routes: [
      new KeyValueHttp(services.keys, services.records, bodyBytesMax),
      new RevisionHttp(operations, bodyBytesMax),
      new ContentHttp(services, bodyBytesMax),
      messages,
      new CollectionHttp(services.collection, marks),
      new BlocksHttp(services.blocks, node.cutLinks),
      new ChangesHttp(services.files),
      new AdminStatus(services.cluster),
      new BackupHttp(services.backups),
      new MetricsPage(metrics),
      dashboard,
    ],
    lines: messages,
    access,
    allowedHosts: [
      ...(options.allowedHosts?.split(',') ?? []),
      ...setup.cluster.servers.map(({ host }) => host),
    ],
    recipient: { id: members.self, cluster: () => clusterIdOf(members) },
    membersIndex: () => members.announcedIndex,
    memberHosts: () => members.ids.flatMap((id) => members.addressesOf(id).map(({ host }) => host)),
    allowedOrigins: options.allowOrigins?.split(',') ?? [],
    events,
    etcd,
    onEtcdClient: options.etcd ? undefined : etcdHint(log),
  };
  const close = (): void => {
    etcd?.close();
    control?.close();
    restart.close();
    services.close();
    blocks.close();
    marks?.close();
    dashboard.close();
  };
  return { apis, log: services.log, budgetWatch, close };
}

function expiringTokensOf({ tokens }: Services): Pick<AlertConditions, 'expiringTokens'> {
  const expiringTokens = tokens.expiring();
  return expiringTokens.length === 0 ? {} : { expiringTokens };
}

function openPrefixMarks({ options, log }: ServerSetup, { node }: Replica): PrefixMarks | undefined {
  if (options.blocks === undefined) return undefined;
  const ownId = (): string | undefined => {
    const { cluster, leader, commitIndex, configuration } = node.status.core;
    // Clusters in memory share one mark, because each restart would otherwise leave another behind.
    if (options.dataDir === undefined)
      return leader === null ? undefined : configuration.cluster || 'in-memory';
    // The id of a bootstrap that is not committed may still be replaced.
    return commitIndex === 0 ? undefined : (cluster ?? undefined);
  };
  return new PrefixMarks(blockLocationOf(options.blocks, process.env), ownId, log, options.dataDir);
}

function evictionReport({ log }: ServerSetup, metrics: ServerMetrics): (eviction: Eviction) => void {
  const count = metrics.evictedCalls();
  const warn = evictionLog(log);
  return (eviction) => {
    count(eviction);
    warn(eviction);
  };
}

function servicesOf(
  { options, tokens }: ServerSetup,
  replica: Replica,
  peers: PeerNetwork,
  blocks: ReplicaBlocks,
  metrics: ServerMetrics,
  { budgets, uses }: { readonly budgets: ServerBudgets; readonly uses: TokenUses },
): Services {
  const services = buildServices(
    replica,
    {
      ...blocks,
      blockReportOf: (peer) => peers.leaderCalls.blockReportOf(peer),
      failureOf: (peer) => peers.transport.failureOf(peer),
      whyNotAllNew: () => peers.guard.whyNotAllNew(),
      pingPeer: (peer) => peers.leaderCalls.pingPeer(peer),
      tokens: tokens && {
        file: tokens,
        uses,
        isDurable: options.dataDir !== undefined,
        reportOf: (peer) => peers.leaderCalls.tokenReportOf(peer),
      },
      onCollected: metrics.blocks.collected,
      budgets,
    },
    options,
  );
  metrics.blocks.watch(
    () => blocks.localStore.usage(),
    () => replica.state.epoch.current,
    services.waitingReaders,
    () => blocks.backfill.missing,
  );
  return services;
}

function buildDashboard(
  { options, log, tokens }: ServerSetup,
  replica: Replica,
  peers: PeerNetwork,
  metrics: ServerMetrics,
  parts: {
    readonly browser: BrowseService;
    readonly concerns: () => AlertConditions;
    readonly checkRestart: () => Promise<FailedCall[]>;
  },
): Dashboard {
  const { node, router, status, elections, hooks, disk } = replica;
  const dashboard = new Dashboard({
    ...{ node, metrics, elections, hooks, ...parts },
    source: status,
    leaderlessCalls: () => router.leaderlessCalls,
    disk:
      disk &&
      (() => ({
        directory: disk.directory,
        freeBytes: disk.space?.freeBytes ?? null,
        totalBytes: disk.space?.totalBytes ?? null,
      })),
    chaosHooks: options.chaosHooks,
    clusterName: options.clusterName,
    monkey: monkeyProgram,
    tokenIn: tokens && tokenIn,
    caFile: options.tls && tlsPathsIn(options.tls).ca,
    peers: peers.dashboardCalls,
    failed: (error) => log.error({ err: error }, 'the dashboard could not sample this server'),
  });
  replica.onChange(() => dashboard.poke());
  return dashboard;
}
