import type { StorageBatch } from '../../src/raft/output.js';
import type { Entry, EntryId, Message, NodeId } from '../../src/raft/types.js';
import { counted } from '../../src/util/format.js';
import { fillsSlot, isConfiguration, isQuorum, votersIn, votersOfLog, type Voters } from './voters.js';

/** The five properties of the paper's figure 3, and linearizability, which they exist to provide. */
export type Property =
  | 'electionSafety'
  | 'leaderAppendOnly'
  | 'logMatching'
  | 'leaderCompleteness'
  | 'stateMachineSafety'
  | 'linearizability';

/** Thrown when the cluster violates a property of the Raft paper's figure 3, or a property that follows from them. */
export class SafetyViolation extends Error {
  override readonly name = 'SafetyViolation';

  constructor(
    /** The rule that is broken, in a few stable words. */
    readonly rule: string,
    detail: string,
  ) {
    super(`${rule}: ${detail}`);
  }
}

/** What a data directory held when it was lost, or got another id. A leader may still count its acknowledgements. */
export interface FormerDirectory {
  readonly directory: string | null;
  readonly durableLog: readonly Entry[];
}

/** The watched parts of a server, which survive its process. */
export interface WatchedServer {
  readonly id: NodeId;
  /** The id of its durable directory; null or left out without one. */
  readonly directory?: string | null;
  /** The log with everything that was submitted to the disk, and its durable part; entry i at position i - 1. */
  readonly log: readonly Entry[];
  readonly durableLog: readonly Entry[];
  readonly durableTerm: number;
  readonly durableVote: NodeId | null;
  /** Whether its crash hook holds it down, or it has no process. */
  readonly isDown: boolean;
  /** Whether its disk was lost, and it has not caught up since. */
  readonly isLost: boolean;
  /** @default none */
  readonly formerDirectories?: readonly FormerDirectory[];
}

/**
 * An entry as it was first written, with the term of the one before: by induction this is the Log Matching Property.
 */
interface WrittenEntry {
  readonly command: string;
  readonly previousTerm: number;
}

/**
 * Checks the safety properties across all servers after every event, with a history that survives crashes and restarts.
 * The checks are incremental: their cost depends only on what the event has changed.
 */
export class Safety {
  /** Called with each entry that turns out to be committed, and the server that says so first. */
  onCommitted: (id: NodeId, entry: Entry) => void = () => undefined;
  private readonly leaders = new Map<number, NodeId>();
  private readonly votes = new Map<number, Map<number, NodeId>>();
  private readonly written = new Map<string, WrittenEntry>();
  private readonly committed: Entry[] = [];
  /** For each committed entry, the term in which it was first known to be committed. */
  private readonly committedIn: number[] = [];
  private readonly applied = new Map<NodeId, number>();

  /** Every configuration entry that was ever written. */
  readonly configurations: Entry[] = [];

  /**
   * @param servers by place: two processes of one server have two, see `AtPlace`
   * @param count the size of the first cluster file, whatever is added to `servers` later
   */
  constructor(
    private readonly servers: readonly WatchedServer[],
    private readonly count = servers.length,
  ) {}

  /** Everything committed so far, in order. */
  get committedEntries(): readonly Entry[] {
    return this.committed;
  }

  /** The servers begin with these entries committed, in this term or earlier. */
  beginsWith(committed: readonly Entry[], term: number): void {
    this.configurations.push(...committed.filter(isConfiguration));
    for (const entry of committed) {
      this.committed.push(entry);
      this.committedIn.push(term);
    }
  }

  /** Election Safety and Leader Completeness. */
  becameLeader(id: NodeId, term: number): void {
    const other = this.leaders.get(term);
    this.require(
      other === undefined || other === id,
      'election safety',
      `servers ${other ?? ''} and ${id} lead term ${term}`,
    );
    this.leaders.set(term, id);
    // A candidate asks for votes while its own is written; it counts, and so must be durable, once it has won.
    this.noteVote(id, term, this.server(id).id);
    const { log } = this.server(id);
    this.committed.forEach((entry, position) => {
      if ((this.committedIn[position] ?? term) >= term) return;
      const holds = log[position]?.term === entry.term;
      this.require(
        holds,
        'leader completeness',
        `leader ${id} of term ${term} lacks committed entry ${entry.index}`,
      );
    });
  }

  /** A batch goes to a disk: Log Matching, and nothing committed is ever overwritten. */
  batchSubmitted(id: NodeId, { snapshot, truncateFrom, compactTo, appended }: StorageBatch): void {
    const server = this.server(id);
    this.require(!server.isDown, 'a crashed server changes nothing', `server ${id} writes while it is down`);
    if (truncateFrom !== null) {
      const applied = Math.min(this.applied.get(id) ?? 0, this.committed.length);
      const lost = applied >= truncateFrom && applied > (compactTo?.index ?? 0);
      this.require(
        !lost,
        'committed entries are immutable',
        `server ${id} truncates at ${truncateFrom}, which it has applied`,
      );
    }
    if (snapshot !== null) this.checkCovered(id, snapshot);
    if (compactTo !== null) this.checkCovered(id, compactTo);
    for (const entry of appended) this.noteWritten(id, entry, server.log[entry.index - 2]?.term ?? 0);
  }

  /**
   * A message is sent: what it promises must be durable, one vote per term, and its commit index must be true.
   *
   * @param place the place of its sender
   */
  sent(message: Message, place: number = message.from): void {
    const sender = this.server(place);
    this.require(
      !sender.isDown,
      'a crashed server sends nothing',
      `server ${message.from} sends ${message.type}`,
    );
    switch (message.type) {
      case 'requestVoteResponse':
        if (message.granted) this.noteVote(place, message.term, message.to);
        break;
      case 'appendEntries':
        this.noteCommitted(sender, message.leaderCommit, message.term);
        break;
      case 'heartbeat':
        this.noteCommitted(sender, message.commit.index, message.term);
        break;
      case 'appendEntriesResponse':
        if (message.success) this.checkAcknowledgement(sender, message.matchIndex);
        break;
      case 'installSnapshot':
        this.checkCovered(message.from, message.last);
        break;
      case 'installSnapshotResponse':
        this.checkAcknowledgement(sender, message.matchIndex);
        break;
      case 'refusal':
      case 'preVote':
      case 'preVoteResponse':
      case 'requestVote':
      case 'heartbeatResponse':
        break;
    }
  }

  /** State Machine Safety: every server applies the same entries in the same order, without gaps. */
  appliedEntry(id: NodeId, entry: Entry, term: number): void {
    const last = this.applied.get(id) ?? 0;
    this.require(
      entry.index === last + 1,
      'state machine safety',
      `server ${id} applies entry ${entry.index} after ${last}`,
    );
    this.applied.set(id, entry.index);
    this.noteCommitted(this.server(id), entry.index, term);
    const known = this.committed[entry.index - 1];
    const same = known?.term === entry.term && known.command === entry.command;
    this.require(
      same,
      'state machine safety',
      `server ${id} applies a different entry at index ${entry.index}`,
    );
  }

  /** A state machine installs a snapshot, which must cover only committed entries and must not go backwards. */
  installedSnapshot(id: NodeId, index: number): void {
    const last = this.applied.get(id) ?? 0;
    this.require(
      index >= last && index <= this.committed.length,
      'state machine safety',
      `server ${id} installs a snapshot up to index ${index}; it has applied ${last} entries, and ${this.committed.length} are committed`,
    );
    this.applied.set(id, index);
  }

  /** A process is found at another place from now on. */
  moved(from: number, to: number): void {
    if (from === to) return;
    this.applied.set(to, this.applied.get(from) ?? 0);
    this.votes.set(to, this.votes.get(from) ?? new Map<number, NodeId>());
    this.applied.delete(from);
    this.votes.delete(from);
  }

  /** A new process begins with an empty state machine. */
  startedAnew(id: NodeId): void {
    this.applied.set(id, 0);
  }

  /** Entries that a snapshot covers, or that are compacted away, must be committed. */
  private checkCovered(id: NodeId, { term, index }: EntryId): void {
    this.require(
      this.committed[index - 1]?.term === term,
      'a snapshot covers committed entries only',
      `server ${id} has a snapshot up to entry ${index} of term ${term}`,
    );
  }

  private noteVote(place: number, term: number, candidate: NodeId): void {
    const { id, durableTerm, durableVote } = this.server(place);
    const votes = this.votes.get(place) ?? new Map<number, NodeId>();
    const earlier = votes.get(term) ?? candidate;
    this.require(
      earlier === candidate,
      'one vote per term',
      `server ${id} votes for ${earlier} and ${candidate} in term ${term}`,
    );
    this.votes.set(place, votes.set(term, candidate));
    const durable = durableTerm > term || (durableTerm === term && durableVote === candidate);
    this.require(durable, 'a vote is durable before it leaves', `server ${id} votes in term ${term}`);
  }

  private checkAcknowledgement({ id, durableLog }: WatchedServer, matchIndex: number): void {
    const holds = durableLog.length >= matchIndex;
    this.require(
      holds,
      'an acknowledgement is durable before it leaves',
      `server ${id} acknowledges index ${matchIndex}, but its durable log ends at ${durableLog.length}`,
    );
  }

  /**
   * A server that reports an entry as committed must hold it. So must a majority of the directories that its log names.
   */
  private noteCommitted({ id, log }: WatchedServer, index: number, term: number): void {
    for (let next = this.committed.length + 1; next <= index; next += 1) {
      const entry = log[next - 1];
      if (entry === undefined)
        throw new SafetyViolation(
          'committed entries are held',
          `server ${id} commits entry ${next} without having it`,
        );
      this.checkMajority(entry, log);
      this.committed.push(entry);
      this.committedIn.push(term);
      this.onCommitted(id, entry);
    }
  }

  /** The configuration that has committed an entry is the one before that entry, or one that was appended since. */
  private checkMajority(entry: Entry, log: readonly Entry[]): void {
    const { index, term } = entry;
    const before = votersOfLog(log.slice(0, index), this.count);
    const later = this.configurations.filter((each) => each.index > index && each.term >= term).map(votersIn);
    const candidates = [before, ...later];
    if (candidates.some((voters) => isQuorum(voters, (id) => this.holds(voters, id, entry, log)))) return;
    const holders = before.members.filter((id) => this.holds(before, id, entry, log)).length;
    throw new SafetyViolation(
      'committed entries are on a majority',
      `entry ${index} of term ${term} is durable on only ${counted(holders, 'server')}`,
    );
  }

  /** Whether the directory in this server's voter slot holds the entry of this log, or held it when it was lost. */
  private holds(voters: Voters, id: NodeId, { index, term }: Entry, log: readonly Entry[]): boolean {
    // Index and term do not tell the entries of two bootstraps apart, but the cluster id in the first entry does.
    const isHolder = ({ directory = null, durableLog }: Partial<FormerDirectory>): boolean =>
      fillsSlot(voters, id, directory) &&
      durableLog?.[index - 1]?.term === term &&
      durableLog[0]?.command === log[0]?.command;
    return this.servers.some(
      (server) =>
        server.id === id &&
        (isHolder(server) ||
          (voters.index === 0 ? server.isLost : server.formerDirectories?.some(isHolder) === true)),
    );
  }

  private noteWritten(id: NodeId, entry: Entry, previousTerm: number): void {
    const key = `${entry.term} ${entry.index}`;
    const known = this.written.get(key);
    if (known === undefined) {
      this.written.set(key, { command: entry.command, previousTerm });
      if (isConfiguration(entry)) this.configurations.push(entry);
      return;
    }
    const same = known.command === entry.command && known.previousTerm === previousTerm;
    this.require(
      same,
      'log matching',
      `server ${id} writes a different entry at index ${entry.index}, term ${entry.term}`,
    );
  }

  private server(id: NodeId): WatchedServer {
    const server = this.servers[id];
    if (server === undefined) throw new Error(`there is no server ${id}`);
    return server;
  }

  private require(holds: boolean, rule: string, detail: string): void {
    if (!holds) throw new SafetyViolation(rule, detail);
  }
}
