import type { Principal } from '../../config/tokensFile.js';
import type { RaftNode } from '../../driver/raftNode.js';
import type { Entry } from '../../raft/types.js';
import { entryLabel } from '../stateMachine/entry/label.js';
import type { ClusterLogs, ServerLog, ShownEntry, ShownLog } from '../../protocol/sample.js';

/** Longer labels are truncated: the view shows the structure of the log, not its contents. */
const LABEL_CHARS_MAX = 24;

/** The tail of a server's log for display, with the rest of its state from figure 2 of the Raft paper. */
export function shownLog({ status, logTail }: Pick<RaftNode<unknown>, 'status' | 'logTail'>): ShownLog {
  const { core, lifecycle, unreachableFrom } = status;
  return {
    id: core.id,
    lifecycle,
    role: core.role,
    term: core.term,
    votedFor: core.votedFor,
    commitIndex: core.commitIndex,
    isLearner: core.standing === 'learner',
    unreachableFrom,
    matches: core.peers.map(({ id, matchIndex }) => ({ id, index: matchIndex })),
    base: { index: logTail.base.index, term: logTail.base.term },
    entries: logTail.entries.map(shownEntry),
  };
}

/**
 * Later entries may follow the revocation of the caller's token, which this server has not applied yet.
 *
 * @param applied the last index that was applied when the token was found valid
 */
export function logFor(principal: Principal | undefined, log: ShownLog, applied: number): ShownLog {
  if (principal?.digest === undefined) return log;
  const isLater = (at: number): boolean => log.base.index + 1 + at > applied;
  return {
    ...log,
    entries: log.entries.map((entry, at) => (isLater(at) ? { ...entry, label: '…' } : entry)),
  };
}

function shownEntry(entry: Entry): ShownEntry {
  const label = entryLabel(entry);
  const isLong = label.length > LABEL_CHARS_MAX;
  return {
    term: entry.term,
    kind: entry.kind,
    label: isLong ? `${label.slice(0, LABEL_CHARS_MAX - 1)}…` : label,
  };
}

interface LogTailsOptions {
  readonly self: number;
  /** The ids of all servers. */
  readonly servers: readonly number[];
  readonly localLog: () => ShownLog;
  /** Fetches a peer's log tail; rejects with a short reason. */
  readonly ask: (server: number) => Promise<ShownLog>;
}

/** One round of fetching all logs. Servers are polled in sequence, so the logs are not from exactly the same time. */
interface Round {
  readonly logs: Map<number, ServerLog>;
  open: number[];
  asking: number;
  isRepeated: boolean;
  readonly done: (logs: ClusterLogs) => void;
  readonly result: Promise<ClusterLogs>;
}

/**
 * Collects the log tails of all servers. It has no timer of its own: the `Collector` gives it some of its polling
 * slots, so the total request rate does not increase.
 */
export class LogTails {
  private round: Round | undefined;

  constructor(private readonly options: LogTailsOptions) {}

  /** Starts a round, or joins the one in progress. Never rejects. */
  collect(): Promise<ClusterLogs> {
    const round = (this.round ??= newRound(this.others));
    // In a single-server cluster the round is already complete.
    this.endIfDone(round);
    return round.result;
  }

  get isInFlight(): boolean {
    return this.round !== undefined;
  }

  /** The next server to poll; undefined if there is none. */
  get next(): number | undefined {
    return this.round?.open[0];
  }

  /** Polls the next server. Never rejects. */
  async askNext(): Promise<void> {
    const { round } = this;
    const server = round?.open.shift();
    if (round === undefined || server === undefined) return;
    round.asking += 1;
    try {
      round.logs.set(server, { id: server, log: await this.options.ask(server), failure: null });
    } catch (error) {
      const failure = error instanceof Error ? error.message : String(error);
      round.logs.set(server, { id: server, log: null, failure });
    }
    round.asking -= 1;
    this.endIfDone(round);
  }

  private get others(): number[] {
    return this.options.servers.filter((id) => id !== this.options.self);
  }

  /**
   * Ends the round once all servers have answered. A server that was polled before an election may have voted in it
   * since, so servers with an older term are polled once more, to be consistent with the new leader's log.
   */
  private endIfDone(round: Round): void {
    if (round.open.length > 0 || round.asking > 0) return;
    const { self, localLog } = this.options;
    round.logs.set(self, { id: self, log: localLog(), failure: null });
    const logs = [...round.logs.values()].sort((a, b) => a.id - b.id);
    const newest = Math.max(...logs.map(({ log }) => log?.term ?? 0));
    const older = logs.filter(({ id, log }) => id !== self && log !== null && log.term < newest);
    if (older.length > 0 && !round.isRepeated) {
      round.isRepeated = true;
      round.open = older.map(({ id }) => id);
      return;
    }
    this.round = undefined;
    round.done({ atMs: Date.now(), servers: logs });
  }
}

function newRound(open: number[]): Round {
  let done: Round['done'] = () => undefined;
  const result = new Promise<ClusterLogs>((resolve) => (done = resolve));
  return { logs: new Map(), open, asking: 0, isRepeated: false, done, result };
}
