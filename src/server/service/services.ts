import type { ServerOptions } from '../../config/options.js';
import { systemClock } from '../../node/clock.js';
import { ClientSessions } from '../../protocol/clientSessions.js';
import type { NodeId } from '../../raft/types.js';
import { type Replica, randomSessionDigits } from '../replica/replica.js';
import type { ReplicaBlocks } from '../replica/replicaBlocks.js';
import { LeaseTimer } from '../revisions/leaseTimer.js';
import { BackupService } from './backupService.js';
import { BlockService } from './blockService.js';
import { BrowseService } from './browseService.js';
import { ClusterService } from './clusterService.js';
import { CollectionService } from './collectionService.js';
import { ContentService } from './contentService.js';
import { FileService } from './fileService.js';
import { HistoryService } from './historyService.js';
import { KeyValueService } from './keyValueService.js';
import { LeaseService } from './leaseService.js';
import { MemberService, type MemberParts } from './memberService.js';
import { Proposals } from './proposals.js';
import { type RevisionService, type ReserveMemory, buildRevisionService } from './revisionService.js';

/** Every operation of the product. A transport parses a request, calls one of these, and writes the answer. */
export interface Services {
  readonly files: FileService;
  readonly keys: KeyValueService;
  readonly revisions: RevisionService;
  readonly history: HistoryService;
  readonly leases: LeaseService;
  readonly contents: ContentService;
  readonly browser: BrowseService;
  readonly blocks: BlockService;
  readonly collection: CollectionService;
  readonly backups: BackupService;
  readonly cluster: ClusterService;
  readonly members: MemberService;
  /** Admission to the log, which commands that peers have forwarded pass too. */
  readonly proposals: Proposals;
  readonly reserve: ReserveMemory;
  /** The number of calls that wait for a change. */
  readonly waitingReaders: () => number;
  close(): void;
}

/** What the services need besides the replica. */
interface ServiceParts extends MemberParts, Pick<ReplicaBlocks, 'blocks' | 'own' | 'backfill' | 'contact'> {
  readonly pingPeer: (server: NodeId) => Promise<boolean>;
  readonly onCollected: (blocks: number, bytes: number) => void;
  readonly reserve: ReserveMemory;
}

export function buildServices(replica: Replica, parts: ServiceParts, options: ServerOptions): Services {
  const { node, router, state, levels, salt, status } = replica;
  const { blocks, own, backfill, contact } = parts;
  const proposals = new Proposals(state, options.bodyBytesMax, options.names);
  const keys = new KeyValueService({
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
  const { revisions, waiters, expiry } = buildRevisionService(replica, keys, parts.reserve);
  const leaseTimer = new LeaseTimer(state, node, systemClock);
  replica.onChange(() => leaseTimer.reconsider());
  const collecting = {
    node,
    state,
    router: { propose: router.propose.bind(router), read: contact.read.bind(contact) },
  };
  const blockService = new BlockService(replica, blocks, own);
  return {
    files: new FileService(replica, proposals, waiters, options.names),
    keys,
    revisions,
    history: new HistoryService(replica, revisions, keys),
    leases: new LeaseService(replica, revisions, keys, leaseTimer),
    browser: new BrowseService({ state, blocks, expiry, leaseTimer }),
    blocks: blockService,
    contents: new ContentService(revisions, blockService, options),
    collection: new CollectionService(collecting, own, backfill, parts.onCollected),
    backups: new BackupService(replica, { program: status.version, bucket: blocks.isShared }),
    cluster: new ClusterService(replica, parts.pingPeer, options.electionMinMs),
    members: new MemberService(replica, parts, options),
    proposals,
    reserve: parts.reserve,
    waitingReaders: () => waiters.size,
    close: () => {
      expiry.close();
      leaseTimer.close();
    },
  };
}
