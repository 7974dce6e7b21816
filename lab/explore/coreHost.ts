import { RaftCore } from '../../src/raft/core.js';
import type { RequestedChange } from '../../src/raft/membership/configuration.js';
import { answersRequest, type Input, type ReceivedChunk, type StorageBatch } from '../../src/raft/output.js';
import { isRequest, type RequestMessage, type ResponseMessage, type Snapshot } from '../../src/raft/types.js';
import { ELECTION_TICKS } from './fields.js';
import { COMMAND, Host, type AwaitedRequest } from './host.js';

const REPLICATION = 1;
const VOTE = 2;
/** One slot for each append of a window. */
const WINDOW_SLOTS = [REPLICATION, 3, 4];
const PRE_VOTE = 5;

/** The core hears of a failed append, chunk or request for a vote. That of a pre-vote matters only to a forgetful one. */
const slots: Readonly<Record<RequestMessage['type'], number>> = {
  appendEntries: REPLICATION,
  installSnapshot: REPLICATION,
  requestVote: VOTE,
  preVote: 0,
  heartbeat: 0,
};

/**
 * `RaftCore` with the minimal driver that honours its contract: persist, send, apply. The driver keeps no state in
 * closures, so it can be copied.
 */
export class CoreHost extends Host {
  private running: RaftCore | undefined;
  private calls = 0;
  /** They follow from the core's incoming snapshot. */
  private chunks: readonly string[] = [];

  get core(): RaftCore | undefined {
    return this.running;
  }

  protected boot(isNewProcess: boolean): void {
    const { snapshot } = this.durable;
    if (snapshot !== null && snapshot.last.index > this.applied.index)
      this.install([...snapshot.chunks], snapshot.last.index);
    const provenance = isNewProcess ? undefined : this.running?.provenance;
    const recovered = { ...this.durable, applied: this.applied.index, provenance };
    this.running = new RaftCore(this.config, recovered, randomElectionTicks, this.idSource());
  }

  protected input(input: Input, request?: number): void {
    if (this.running === undefined) return;
    const output = this.running.step(input);
    if (this.running.isReplaced) {
      this.running = undefined;
      return;
    }
    this.stepped(input, output);
    if (output.batch !== null) this.submit(output.batch);
    const leaving =
      this.writes.length === 0 ? [...output.messagesAfterPersist, ...output.messages] : output.messages;
    for (const message of leaving) {
      if (isRequest(message)) this.sendRequest(message);
      else if (request !== undefined) this.reply(request, message);
    }
    if (request !== undefined && !answersRequest(output)) this.reply(request, null);
    if (output.received !== null) this.collect(output.received);
    if (output.installed !== null) this.install([...output.installed.chunks], output.installed.last.index);
    for (const entry of output.committed) this.apply(entry);
  }

  protected receive(message: RequestMessage, number: number): void {
    this.input({ type: 'receive', message }, number);
  }

  protected answered(message: ResponseMessage): void {
    this.input({ type: 'receive', message });
  }

  protected failed({ request }: AwaitedRequest): void {
    this.input({ type: request.type === 'preVote' ? 'preVoteLost' : 'unreachable', peer: request.to });
  }

  protected call(kind: 'propose' | 'read'): void {
    const request = (this.calls += 1);
    const isDiskSlow = this.model.disks === 'slow';
    if (kind === 'read') this.input({ type: 'read', reads: [{ request }] });
    else this.input({ type: 'propose', proposals: [{ request, command: COMMAND }], isDiskSlow });
  }

  protected changeMembers(change: RequestedChange, index: number): void {
    this.input({ type: 'changeMembers', request: (this.calls += 1), change, index });
  }

  protected takeSnapshot(): void {
    const { applied: last } = this;
    const { entries, snapshot } = this.submitted;
    const configuration =
      entries.findLast(({ kind, index }) => kind === 'configuration' && index <= last.index) ??
      snapshot?.configuration;
    this.staging.push({ last, chunks: this.chunksOf(last), ...(configuration && { configuration }) });
  }

  protected written({ number: batch, last }: StorageBatch): void {
    this.input({ type: 'persisted', batch, last });
    if (this.running === undefined) return;
    for (const { number, answer = null } of this.open.filter((request) => request.batch === batch))
      this.reply(number, answer);
  }

  protected staged(snapshot: Snapshot): void {
    this.input({ type: 'snapshotStaged', snapshot });
  }

  /** Stops waiting for requests whose failure would mean nothing to the core; their answers still arrive. */
  protected finish(): void {
    const { role, term } = this.running?.status ?? {};
    const isCampaigning = role === 'candidate' || role === 'preCandidate';
    this.exchanges = this.exchanges.filter((exchange) => {
      if (exchange.slot === PRE_VOTE) return isCampaigning;
      return exchange.slot === VOTE
        ? isCampaigning && exchange.request.term === term
        : this.sequenceOf(exchange) > 0;
    });
  }

  protected driverFacts(): null {
    return null;
  }

  private collect({ snapshot, number, isLast, data }: ReceivedChunk): void {
    this.chunks = [...this.chunks.slice(0, number), data];
    if (isLast) this.staging.push({ ...snapshot, chunks: this.chunks });
  }

  private sendRequest(request: RequestMessage): void {
    const isTaken = (slot: number): boolean =>
      this.exchanges.some(
        (each) => each.request.to === request.to && each.slot === slot && this.sequenceOf(each) > 0,
      );
    const free =
      slots[request.type] === REPLICATION ? WINDOW_SLOTS.find((slot) => !isTaken(slot)) : undefined;
    const slot =
      request.type === 'preVote' && this.model.forgetful ? PRE_VOTE : (free ?? slots[request.type]);
    this.close(
      this.exchanges.find((exchange) => exchange.request.to === request.to && exchange.slot === slot),
    );
    this.send(request, slot);
  }
}

function randomElectionTicks(): number {
  return ELECTION_TICKS;
}
