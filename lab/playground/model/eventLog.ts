import { majorityOf } from '../../../src/raft/config.js';
import { traceText, type TraceRecord } from '../../../src/raft/output.js';
import type { Roles } from '../../../src/raft/roles.js';
import type { Entry, Message, NodeId } from '../../../src/raft/types.js';
import type { SimProcess, SimServer } from '../../sim/simServer.js';
import { KEY } from './calls.js';
import { TICK_MS } from './setup.js';
import { messageName } from './messageText.js';
import type { LogChange, RunEvent, ServerPicture, ServerState } from './view.js';
import { unwrapValue } from '../../../src/server/stateMachine/longValues.js';

/** The displayed state of the servers, and the event log, in which each line records what the event changed. */
export class EventLog {
  /** How often something happened that can be seen: clocks tick without it. */
  changes = 0;
  readonly events: RunEvent[] = [];
  logChange: LogChange | undefined;
  /** The states of the servers at the end of the last event, and what has happened since. */
  private states: readonly ServerState[] = [];
  private unexplained: RunEvent[] = [];
  private logLengths: number[] = [];
  /** The logs as they were drawn last, by server: pictures of one that has not changed share it. */
  private readonly logs: { readonly version: number; readonly entries: readonly Entry[] }[] = [];

  /** @param now the moment at which something happens */
  constructor(
    private readonly servers: readonly SimServer[],
    private readonly now: () => { readonly position: number; readonly nowMs: number },
  ) {
    this.states = servers.map((server) => this.stateOf(server));
  }

  note(
    kind: RunEvent['kind'],
    server: NodeId | null,
    text: string,
    details: Pick<RunEvent, 'record' | 'link' | 'entry' | 'holders'> = {},
  ): void {
    this.changes += 1;
    const { position, nowMs: atMs } = this.now();
    const event = { position, atMs, kind, server, text, ...details };
    this.events.push(event);
    this.unexplained.push(event);
  }

  traced(id: NodeId, records: readonly TraceRecord[]): void {
    for (const record of records) this.note(record.kind, id, traceText(record, TICK_MS), { record });
  }

  lost(message: Message): void {
    this.note(
      'lost',
      message.from,
      `the ${messageName(message)} from server ${message.from} to server ${message.to} is lost`,
    );
  }

  committed(id: NodeId, entry: Entry): void {
    const { index } = entry;
    const size = this.servers.length;
    const { leader = null, peers = [] } = this.servers[id]?.process?.node.status.core ?? {};
    const others = peers.filter(({ matchIndex }) => matchIndex >= index).map((peer) => peer.id);
    // Of three servers a follower may be the first to know: it and the leader are a majority.
    const holders = [...new Set([id, leader ?? id, ...others])];
    const count = `${holders.length} of ${size} have entry ${index}${holders.length >= majorityOf(size) ? ', a majority' : ''}`;
    this.note('commit', id, `server ${id} knows that ${count}: it is committed`, { entry, holders });
  }

  snapshotTaken(id: NodeId, index: number): void {
    this.note('snapshotTaken', id, `replaces its log up to ${index} by a snapshot`);
  }

  lifecycle(id: NodeId, state: string): void {
    if (state === 'crashed') this.note('fault', id, 'is crashed: no answers, but log and state stay');
    if (state === 'restoring') this.note('fault', id, 'is restored');
  }

  /** A property is broken. */
  broken(text: string): void {
    this.note('broken', null, text);
  }

  /** Notes what the event that has ended has changed. */
  explain(): void {
    const before = this.states;
    this.states = this.servers.map((server) => this.stateOf(server));
    for (const event of this.unexplained) {
      const was = before[event.server ?? -1];
      const is = this.states[event.server ?? -1];
      if (was !== undefined && is !== undefined && JSON.stringify(was) !== JSON.stringify(is))
        event.change = { before: was, after: is };
    }
    this.unexplained = [];
    for (const [server, { commitIndex }] of this.states.entries())
      if (commitIndex > (before[server]?.commitIndex ?? 0)) this.logChanged('committed', server, commitIndex);
    this.noteAppends();
  }

  /** A follower appends without any other visible event: it replies only after the write to its disk. */
  noteAppends(): void {
    for (const { id, log } of this.servers) {
      const known = Math.max(this.logLengths[id] ?? 0, this.states[id]?.commitIndex ?? 0);
      if (log.length > known) this.logChanged('appended', id, log.length);
      this.logLengths[id] = log.length;
    }
  }

  /** The servers begin in the middle of something; one without a process cannot say its commit index. */
  beginWith(commitIndexes: readonly number[]): void {
    this.logLengths = this.servers.map(({ log }) => log.length);
    this.states = this.servers.map((server) => {
      const state = this.stateOf(server);
      return server.process === undefined ? { ...state, commitIndex: commitIndexes[server.id] ?? 0 } : state;
    });
  }

  pictures(): ServerPicture[] {
    return this.servers.map((server) => this.picture(server));
  }

  private logChanged(kind: LogChange['kind'], server: NodeId, index: number): void {
    const { position, nowMs: atMs } = this.now();
    this.logChange = { kind, server, index, position, atMs };
  }

  private picture(server: SimServer): ServerPicture {
    const { process, id, durableLog, disk } = server;
    const status = process?.node.status;
    const core = status?.core;
    const isRunning = status?.lifecycle === 'running';
    return {
      ...this.stateOf(server),
      id,
      condition: conditionOf(process),
      role: isRunning && core !== undefined ? core.role : 'follower',
      leader: isRunning ? (core?.leader ?? null) : null,
      lastApplied: status?.lastApplied ?? 0,
      timeoutMs: (core?.electionTimeoutTicks ?? 0) * TICK_MS,
      elapsedMs: (core?.electionElapsedTicks ?? 0) * TICK_MS,
      log: this.logOf(server),
      firstIndex: isRunning && core !== undefined ? core.firstIndex : disk.firstIndex,
      snapshotIndex: disk.snapshotIndex,
      value: unwrapValue(process?.state.keys.get(KEY)),
      durable: durableLog.length,
      peers: core?.peers.map((peer) => ({ id: peer.id, match: peer.matchIndex, next: peer.nextIndex })) ?? [],
      waitingCalls: status?.waitingCalls ?? 0,
      votes: isRunning && process !== undefined ? votesOf(process, id) : undefined,
    };
  }

  private logOf({ id, disk }: SimServer): readonly Entry[] {
    const known = this.logs[id];
    if (known?.version === disk.logVersion) return known.entries;
    const entries = [...disk.log];
    this.logs[id] = { version: disk.logVersion, entries };
    return entries;
  }

  private stateOf({ process, log, durableTerm, durableVote, id }: SimServer): ServerState {
    const core = process?.node.status.core;
    return {
      role: core?.role ?? 'follower',
      term: core?.term ?? durableTerm,
      votedFor: core === undefined ? durableVote : core.votedFor,
      // A process that is gone has forgotten it, its picture has not.
      commitIndex: core?.commitIndex ?? this.states[id]?.commitIndex ?? 0,
      lastIndex: log.length,
    };
  }
}

/** The core's status does not report votes. The core counts a candidate's own vote once it is durable. */
function votesOf({ node }: SimProcess, id: NodeId): NodeId[] | undefined {
  const { preCandidacy, candidacy } = (node as unknown as { core: { roles: Roles } }).core.roles;
  const { role } = node.status.core;
  const votes =
    role === 'candidate' ? candidacy?.votes : role === 'preCandidate' ? preCandidacy?.preVotes : undefined;
  return votes && [...new Set([id, ...votes])];
}

function conditionOf(process: SimProcess | undefined): ServerPicture['condition'] {
  if (process === undefined) return 'stopped';
  const { lifecycle } = process.node.status;
  if (lifecycle === 'failed' || lifecycle === 'replaced') return 'halted';
  if (lifecycle !== 'running') return 'crashed';
  return process.host.isPaused ? 'paused' : 'running';
}
