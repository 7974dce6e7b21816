import type { RaftState } from '../state.js';
import type { AppendEntries, Identity, Incarnation, Message, NodeId, Sender } from '../types.js';
import type { StoredIdentity } from './storedIdentity.js';

/**
 * Detects a data directory that was rolled back to an older copy of itself, and has thereby lost votes and
 * acknowledgements. No protocol survives that with a bare majority, so detection is best effort: it works if the copy
 * first reaches a peer that remembers a later start or a longer log. The only reactions are to drop a message and to
 * generate a new directory id, which makes the copy a lost disk. Both are always safe.
 */
export class RollbackDetection {
  /** Whether a leader with a quorum has accepted this server's directory since the process started. */
  isRecognised = false;
  /** The last committed index that each voter has acknowledged, as leaders of the current configuration report it. */
  private readonly acknowledgements = new Map<NodeId, number>();

  constructor(
    private readonly state: Readonly<Pick<RaftState, 'id' | 'peers' | 'log' | 'configuration'>>,
    private readonly stored: StoredIdentity,
  ) {}

  /** Whether this directory was used before this start, and no leader has yet confirmed that it is current. */
  get mayBeRolledBack(): boolean {
    return !this.isRecognised && (this.stored.identity?.starts ?? 0) > 1;
  }

  acknowledgedBy(server: NodeId): number {
    return this.acknowledgements.get(server) ?? 0;
  }

  /** After a change of the configuration, the reported acknowledgements may be those of other directories. */
  forgetAcknowledgements(): void {
    this.acknowledgements.clear();
  }

  /**
   * Whether the sender has seen a start of which this directory has no record, or a log that is longer than this one.
   * @param isNamed whether `acknowledged` refers to this directory
   */
  isRolledBack({ directory, starts, run }: Identity, message: Message, isNamed: boolean): boolean {
    const { met, acknowledged = 0 } = message;
    if (isNamed && acknowledged > this.state.log.lastIndex) return true;
    return (
      met?.directory === directory && (met.starts > starts || (met.starts === starts && met.run !== run))
    );
  }

  /**
   * Records a peer's latest incarnation. Returns false if the peer's directory was rolled back or the message is stale.
   *
   * Nothing is persisted for a pre-vote, which is not binding. That write would delay the write of the vote that
   * follows, and on slow disks an election would take twice as long.
   */
  meets({ from, type }: Message, { directory, starts, run }: Sender): boolean {
    const { identity } = this.stored;
    if (identity === null || directory === '') return true;
    const known = identity.met[from];
    if (known?.directory === directory) {
      if (starts === known.starts && run === known.run) return true;
      if (starts <= known.starts) return false;
    }
    if (type !== 'preVote' && type !== 'preVoteResponse')
      this.stored.update({ met: { ...identity.met, [from]: { directory, starts, run } } });
    return true;
  }

  /** Adopts the leader's knowledge of all directories, which this server needs if it becomes the next leader. */
  learnFrom({ acknowledgements, lives, sender }: AppendEntries): void {
    const { peers, configuration } = this.state;
    if (acknowledgements !== undefined && (sender?.configuration ?? 0) === configuration.index)
      for (const peer of peers)
        this.acknowledgements.set(peer, Math.max(this.acknowledgedBy(peer), acknowledgements[peer] ?? 0));
    const { identity } = this.stored;
    if (identity === null || lives === undefined) return;
    const newer = peers.flatMap((peer): [NodeId, Incarnation][] => {
      const incarnation = lives[peer];
      const known = identity.met[peer];
      if (incarnation === undefined) return [];
      const isNewer = known?.directory !== incarnation.directory || incarnation.starts > known.starts;
      return isNewer ? [[peer, incarnation]] : [];
    });
    if (newer.length > 0) this.stored.update({ met: { ...identity.met, ...Object.fromEntries(newer) } });
  }
}
