import type { Logger } from 'pino';
import { mismatchText } from '../../driver/peerProblems.js';
import { type LifecycleState, REPLACED } from '../../driver/lifecycle.js';
import type { NodeListener } from '../../driver/listener.js';
import { type PeerMismatch, type RoleChange, type TraceRecord, traceText } from '../../raft/output.js';
import type { EntryId, NodeId } from '../../raft/types.js';
import { NewerVersionError } from '../stateMachine/statePart.js';
import { StorageError } from '../storage/storage.js';

/**
 * Logs the events of a node. Leader changes are logged at `info`. A peer outage is logged at `warn` when it begins and
 * at `info` when it ends, except for a peer that has not been seen yet (the cluster is starting) or that was crashed on
 * purpose. Routine events are logged at `debug`.
 */
export class NodeLog implements NodeListener {
  /** Called after a failure has been logged. */
  onFailed: ((error: Error) => void) | undefined;
  private readonly seen = new Set<NodeId>();
  private readonly missed = new Set<NodeId>();
  /** The last leader that was heard of, and the last one that was logged. */
  private leadership: RoleChange | undefined;
  private announced: RoleChange | undefined;
  private isHeldBack = false;

  constructor(
    private readonly log: Logger,
    private readonly tickMs: number,
  ) {}

  /** Suppresses messages about leaders until `ready` is called, because the server may still fail to start. */
  holdBack(): void {
    this.isHeldBack = true;
  }

  ready(): void {
    this.isHeldBack = false;
    this.announceLeader();
  }

  roleChanged(change: RoleChange): void {
    const { role, term, leader } = change;
    this.log.debug({ role, term, leader }, 'role changed');
    if (leader !== null) this.leadership = change;
    this.announceLeader();
  }

  traced(records: readonly TraceRecord[]): void {
    if (!this.log.isLevelEnabled('debug')) return;
    for (const record of records)
      if (record.kind !== 'role') this.log.debug(record, traceText(record, this.tickMs));
  }

  private announceLeader(): void {
    if (this.isHeldBack || this.leadership === undefined) return;
    const { role, term, leader } = this.leadership;
    if (this.announced?.term === term && this.announced.leader === leader) return;
    this.announced = this.leadership;
    this.log.info({ leader, term }, role === 'leader' ? 'this server leads' : `server ${leader} leads`);
  }

  lifecycleChanged(state: LifecycleState): void {
    if (state === 'replaced') this.log.warn(REPLACED);
    else this.log.debug({ state }, 'lifecycle changed');
  }

  startedOver(lastApplied: number): void {
    this.log.warn(
      { lastApplied },
      'servers without --data-dir were restarted, and the cluster went on without writes that this server had; it has dropped its files and keys, and copies those of the leader',
    );
  }

  peerUnreachable(peer: NodeId, reason: string): void {
    const isOutage = this.seen.has(peer) && !reason.startsWith('isCrashed');
    if (isOutage) this.missed.add(peer);
    this.log[isOutage ? 'warn' : 'debug']({ peer, reason }, 'peer is unreachable');
  }

  peerReachable(peer: NodeId): void {
    this.seen.add(peer);
    this.log[this.missed.delete(peer) ? 'info' : 'debug']({ peer }, 'peer is reachable');
  }

  peerMismatchChanged({ peer, reason }: PeerMismatch): void {
    if (reason === null) this.log.warn({ peer }, 'the peer belongs to this cluster again');
    else this.log.warn({ peer, reason }, mismatchText(peer, reason));
  }

  diskSlow(): void {
    this.log.warn(
      'a write to the disk has been pending for a second: on disks this slow, elections may time out',
    );
  }

  snapshotTaken({ index, term }: EntryId): void {
    this.log.debug({ index, term }, 'snapshot taken');
  }

  stateDropped({ index, term }: EntryId): void {
    this.log.info(
      { index, term },
      "the heap cannot hold two states: this server serves no clients until it has loaded the leader's snapshot",
    );
  }

  snapshotInstalled({ index, term }: EntryId, chunks: number): void {
    this.log.debug({ index, term, chunks }, 'snapshot of the leader installed');
  }

  snapshotPostponed({ index }: EntryId): void {
    this.log.warn(
      { index },
      'a snapshot is postponed, because the disk has no space for it: make room, or delete keys or files',
    );
  }

  snapshotUnusable(error: Error): void {
    this.log.error({ err: error }, 'the snapshot received from the leader cannot be loaded');
  }

  failed(error: Error): void {
    // A broken disk or a newer version is not a bug in the program: a stack trace would not help.
    if (error instanceof StorageError || error instanceof NewerVersionError)
      this.log.fatal({ reason: error.message }, 'this server cannot continue');
    else this.log.fatal({ err: error }, 'this server cannot continue');
    this.onFailed?.(error);
  }
}
