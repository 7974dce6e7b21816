import { monkeyProgram } from '../config/builtFiles.js';
import { BODY_BYTES_LIMIT } from '../config/flags.js';
import { tlsPathsIn } from '../config/tlsFiles.js';
import { ClientSessions } from '../protocol/clientSessions.js';
import { errorTable } from '../protocol/errors.js';
import { PEER_HEADER } from './peers/peerClient.js';
import { peerMethods } from './api/xmlrpc/peerMethods.js';
import type { PeerNetwork } from './peers/peerNetwork.js';
import { clusterIdOf } from './peers/recipient.js';
import { openAccessControl } from './listener/accessControl.js';
import { tokenIn } from './api/access.js';
import { AdminStatus } from './api/http/adminStatus.js';
import { BackupHttp } from './api/http/backupHttp.js';
import { JsonMessages } from './api/jsonLines/jsonMessages.js';
import { KeyValueHttp } from './api/http/keyValueHttp.js';
import { KeyValueService } from './service/keyValueService.js';
import { memberMethods } from './api/xmlrpc/memberMethods.js';
import { FaultTranslator } from './api/xmlrpc/method.js';
import { MetricsPage, probePages } from './api/http/pages.js';
import { RevisionHttp } from './api/http/revisionHttp.js';
import { revisionMethods } from './api/xmlrpc/revisionMethods.js';
import { buildRevisionService } from './service/revisionService.js';
import type { Apis } from './api/apis.js';
import { surfstoreMethods } from './api/xmlrpc/surfstoreMethods.js';
import { XmlRpcApi } from './api/xmlrpc/xmlrpcApi.js';
import { openBlockService } from './replica/replicaBlocks.js';
import { alertConditionsOf } from './health/alertConditions.js';
import { Dashboard } from './dashboard/dashboard.js';
import type { DataOptions } from './dashboard/dataRoutes.js';
import type { AlertConditions, FailedCall } from '../protocol/sample.js';
import type { ServerMetrics } from './metrics/serverMetrics.js';
import { randomSessionDigits, type Replica } from './replica/replica.js';
import { RestartCheck } from './health/restartCheck.js';
import type { ServerSetup } from './setup.js';
import type { Storage } from '../node/storage.js';

/** Everything that a server serves on its port: files, keys, blocks, web pages and the peer methods. */
export interface Services {
  readonly apis: Apis;
  close(): void;
}

/** @throws StorageError when the block directory cannot be created */
export async function buildServices(
  setup: ServerSetup,
  replica: Replica,
  peers: PeerNetwork,
  metrics: ServerMetrics,
  storage?: Storage,
): Promise<Services> {
  const { options, log } = setup;
  const { router, status } = replica;
  const { members } = status;
  const { bodyBytesMax } = options;
  const keys = buildKeyValueService(replica);
  const { revisions, waiters, expiry } = buildRevisionService(replica, keys, options.names);
  metrics.watchRevisions(replica.state);
  const blockService = await openBlockService(
    setup,
    replica,
    () => peers.blockStores,
    metrics.blocks,
    waiters,
  );
  const control = openAccessControl(setup, metrics);
  const access = control?.access;
  const restart = new RestartCheck(setup, storage, peers.probes, members);
  const concerns = (): AlertConditions => alertConditionsOf(setup, replica, blockService, restart);
  const checkRestart = async (): Promise<FailedCall[]> =>
    (await Promise.all([restart.run(), blockService.checkStore()]))[0];
  metrics.watchAlertConditions(concerns, replica.elections);
  const dashboard = buildDashboard(setup, replica, peers, metrics, {
    blocks: blockService.blocks,
    expiry,
    access,
    concerns,
    checkRestart,
  });
  const messages = new JsonMessages({ service: keys, router, members, bodyBytesMax, access });
  const methods = surfstoreMethods(
    replica,
    blockService.blocks,
    options,
    peerMethods(replica, dashboard, peers.reached),
  );
  const xmlrpc = new XmlRpcApi(
    [
      ...methods,
      ...revisionMethods(revisions),
      ...memberMethods(
        replica,
        {
          hasAllBlocks: blockService.hasAllBlocks,
          blockReportOf: (peer) => peers.leaderCalls.blockReportOf(peer),
          failureOf: (peer) => peers.transport.failureOf(peer),
        },
        options,
      ),
    ],
    new FaultTranslator(members),
    access,
  );
  const apis: Apis = {
    xmlrpc: {
      dispatch: xmlrpc.dispatch,
      // A peer's log may hold entries that were accepted under a higher limit.
      bodyBytesMax: (headers) => (headers[PEER_HEADER] === undefined ? bodyBytesMax : BODY_BYTES_LIMIT),
      tooMuchUnreadCode: errorTable.overloaded.code,
    },
    pages: probePages(
      status,
      xmlrpc.methods.map(({ name }) => name),
      options.tlsOnly ? 'https' : 'http',
    ),
    routes: [
      new KeyValueHttp(keys, revisions, bodyBytesMax),
      new RevisionHttp(revisions, bodyBytesMax),
      messages,
      ...blockService.routes,
      new AdminStatus(status, (peer) => peers.leaderCalls.pingPeer(peer)),
      new BackupHttp(replica, { program: status.version, bucket: blockService.blocks.isShared }),
      new MetricsPage(metrics),
      dashboard,
    ],
    lines: messages,
    access,
    allowedHosts: options.allowedHosts?.split(',').concat(setup.cluster.servers.map(({ host }) => host)),
    recipient: { id: members.self, cluster: () => clusterIdOf(members) },
    membersIndex: () => members.announcedIndex,
    memberHosts: () => members.ids.flatMap((id) => members.addressesOf(id).map(({ host }) => host)),
    allowedOrigins: options.allowOrigins?.split(',') ?? [],
    events: metrics.calls.events(({ method }, error) => log.error({ err: error, method }, 'internal error')),
  };
  const close = (): void => {
    control?.close();
    restart.close();
    expiry.close();
    blockService.close();
    dashboard.close();
  };
  return { apis, close };
}

function buildKeyValueService({ node, levels, router, state, salt, proposals }: Replica): KeyValueService {
  return new KeyValueService({
    router,
    keys: state.keys,
    sessions: new ClientSessions(),
    ownDigits: randomSessionDigits() + randomSessionDigits(),
    lastApplied: () => state.lastApplied,
    opensByEntry: () => levels.canDowngrade,
    salt,
    proposals,
    requireRunning: () => node.requireRunning(),
  });
}

function buildDashboard(
  { options, log, tokens }: ServerSetup,
  replica: Replica,
  peers: PeerNetwork,
  metrics: ServerMetrics,
  parts: Omit<DataOptions, 'state'> & {
    readonly concerns: () => AlertConditions;
    readonly checkRestart: () => Promise<FailedCall[]>;
  },
): Dashboard {
  const { node, router, state, status, elections, hooks, disk } = replica;
  const dashboard = new Dashboard({
    ...{ node, state, metrics, elections, hooks, ...parts },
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
    monkey: monkeyProgram,
    tokenIn: tokens && tokenIn,
    caFile: options.tls && tlsPathsIn(options.tls).ca,
    peers: peers.dashboardCalls,
    failed: (error) => log.error({ err: error }, 'the dashboard could not sample this server'),
  });
  replica.onChange(() => dashboard.poke());
  return dashboard;
}
