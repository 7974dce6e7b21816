import type { ServerOptions } from '../../config/options.js';
import { systemClock } from '../../driver/clock.js';
import type { NodeId } from '../../raft/types.js';
import type { ServerBudgets } from '../admission/budgets.js';
import { type Replica, randomSessionDigits } from '../replica/replica.js';
import type { ReplicaBlocks } from '../replica/replicaBlocks.js';
import { LeaseTimer } from '../revisions/leaseTimer.js';
import { BackupService } from './backupService.js';
import { BlockService } from './blockService.js';
import { BrowseService } from './browseService.js';
import { ClusterService } from './clusterService.js';
import { GarbageCollectionService } from './garbageCollectionService.js';
import { ContentService } from './contentService.js';
import type { WaitContext } from './context.js';
import { FileService } from './fileService.js';
import { HistoryService } from './historyService.js';
import { KeyValueService } from './keyValueService.js';
import { LeaseService } from './leaseService.js';
import { LogAdmission } from './logAdmission.js';
import { MemberService, type MemberParts } from './memberService.js';
import { Proposals } from './proposals.js';
import { KeyRangeService } from './keyRangeService.js';
import { ReplicatedLog } from './replicatedLog.js';
import { type RecordService, buildRecordService } from './recordService.js';
import { WatchService } from './watchService.js';
import { type TokenParts, TokenService } from './tokenService.js';

/** Every operation of the product. A transport parses a request, calls one of these, and writes the answer. */
export interface Services {
  readonly files: FileService;
  readonly keys: KeyValueService;
  readonly records: RecordService;
  readonly history: HistoryService;
  readonly leases: LeaseService;
  readonly ranges: KeyRangeService;
  readonly watches: WatchService;
  readonly contents: ContentService;
  readonly browser: BrowseService;
  readonly blocks: BlockService;
  readonly collection: GarbageCollectionService;
  readonly backups: BackupService;
  readonly cluster: ClusterService;
  readonly members: MemberService;
  readonly tokens: TokenService;
  /** Checks no permissions. Outside the services, only peers and the leader's own tasks use it. */
  readonly log: ReplicatedLog;
  readonly caches: ServerBudgets['caches'];
  /** The number of calls that wait for a change. */
  readonly waitingReaders: () => number;
  close(): void;
}

/** What the services need besides the replica. */
interface ServiceParts
  extends MemberParts, Pick<ReplicaBlocks, 'blocks' | 'localStore' | 'backfill' | 'clusterContact'> {
  readonly pingPeer: (server: NodeId) => Promise<boolean>;
  /** Absent without `--tokens`. */
  readonly tokens?: TokenParts | undefined;
  readonly onCollected: (blocks: number, bytes: number) => void;
  readonly budgets: Pick<ServerBudgets, 'entries' | 'touchedKeys' | 'scans' | 'caches' | 'watchers'>;
}

export function buildServices(replica: Replica, parts: ServiceParts, options: ServerOptions): Services {
  const { node, router, state, levels, salt, status } = replica;
  const { blocks, localStore, backfill, clusterContact } = parts;
  const { budgets } = parts;
  const log = new ReplicatedLog({
    node,
    gate: replica.gate,
    router,
    levels,
    proposals: new Proposals(state, options.bodyBytesMax, options.names),
    admission: new LogAdmission({
      budgets,
      keys: state.keys,
      limits: options,
      waitingCalls: () => Math.max(node.waitingCalls, router.waitingCalls),
    }),
    ownDigits: randomSessionDigits() + randomSessionDigits(),
    lastApplied: () => state.lastApplied,
    isRevoked: (digest) => state.tokens.get(digest) === 'revoked',
    gainsFromEarlyCommit: (peer) => replica.linkTimes.isDistant(peer),
    salt,
  });
  const keys = new KeyValueService(log, state.keys, node);
  const { records, waiters, expiry } = buildRecordService(replica, log, keys);
  const leaseTimer = new LeaseTimer(state, node, log.proposeOwn, systemClock);
  replica.onChange(() => leaseTimer.reconsider());
  const watches = new WatchService(replica, log, budgets.watchers);
  replica.watched.countOwn = () => watches.hub.size + waiters.size;
  const collecting = {
    node,
    state,
    scans: budgets.scans,
    log: {
      proposeIdempotent: log.proposeIdempotent.bind(log),
      linearizableRead: ({ caller, principal }: WaitContext) =>
        log.linearizableRead({ caller, principal, deadline: clusterContact.earlyDeadline() }),
    },
  };
  const blockService = new BlockService(replica, blocks, localStore);
  return {
    files: new FileService(replica, log, waiters),
    keys,
    records,
    history: new HistoryService(replica, records, log),
    leases: new LeaseService(replica, log, leaseTimer),
    ranges: new KeyRangeService(replica, log),
    watches,
    browser: new BrowseService({ state, blocks, expiry, leaseTimer }),
    blocks: blockService,
    contents: new ContentService(records, blockService, options),
    collection: new GarbageCollectionService(
      collecting,
      localStore,
      backfill,
      parts.onCollected,
      () => replica.wallClock.now().earliestMs,
    ),
    backups: new BackupService(replica, log, { program: status.version, bucket: blocks.isShared }),
    cluster: new ClusterService(replica, log, parts.pingPeer, options.electionMinMs),
    members: new MemberService(replica, parts, options, log),
    tokens: new TokenService(replica, log, parts.tokens),
    log,
    caches: budgets.caches,
    waitingReaders: () => waiters.size,
    close: () => {
      expiry.close();
      leaseTimer.close();
      watches.close();
    },
  };
}
