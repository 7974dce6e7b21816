import type { Proposal } from '../raft/output.js';

/**
 * The replay of the stored log after a process has started. The log is applied page by page, so for a while the state
 * lacks writes that this server has acknowledged. The replay ends at the first commit index that the server learns.
 * Until then, local reads wait unless that would mean waiting for a peer, and a leader holds back its proposals, because
 * it cannot check them against the limit of the state yet.
 */
export class Replay {
  /** Undefined until the server has learned a commit index. */
  private endIndex: number | undefined;
  private waiting: Promise<void> | undefined;
  private wake: () => void = () => undefined;
  private proposals: Proposal[] = [];
  private proposalChars = 0;

  /** The stored log has the entries after `startIndex`, up to `lastIndex`. */
  constructor(
    private readonly startIndex: number,
    private readonly lastIndex: number,
  ) {}

  /** Call after each step of the core. @returns whether the replay is complete */
  advance(commitIndex: number, lastApplied: number): boolean {
    if (commitIndex > this.startIndex) this.endIndex ??= Math.min(commitIndex, this.lastIndex);
    return this.endIndex !== undefined && lastApplied >= this.endIndex;
  }

  /** Undefined if only a peer can tell how much of the log is committed. */
  wait(isSoleVoter: boolean): Promise<void> | undefined {
    if (this.endIndex === undefined && !isSoleVoter) return undefined;
    return (this.waiting ??= new Promise((resolve) => (this.wake = resolve)));
  }

  wakeReaders(): void {
    this.wake();
    this.waiting = undefined;
  }

  /** Whether the proposals that are held back stay within `charsMax`. The first one always fits. */
  hasRoomFor(command: string, charsMax: number): boolean {
    return this.proposalChars === 0 || this.proposalChars + command.length <= charsMax;
  }

  add(proposal: Proposal): void {
    this.proposals.push(proposal);
    this.proposalChars += proposal.command.length;
  }

  takeProposals(): Proposal[] {
    this.proposalChars = 0;
    return this.proposals.splice(0);
  }
}
