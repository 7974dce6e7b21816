import type { NodeListener, WaitingCall } from '../../src/driver/listener.js';
import { RaftNode } from '../../src/driver/raftNode.js';
import type { SendOutcome, Transport } from '../../src/driver/transport.js';
import type { RaftCore } from '../../src/raft/core.js';
import type { RequestedChange } from '../../src/raft/membership/configuration.js';
import type { Input, StorageBatch } from '../../src/raft/output.js';
import {
  isRequest,
  type EntryId,
  type NodeId,
  type RequestMessage,
  type ResponseMessage,
  type Snapshot,
} from '../../src/raft/types.js';
import type { StateMachine } from '../../src/driver/stateMachine.js';
import type { Storage } from '../../src/driver/storage.js';
import { SafetyViolation } from '../sim/safety.js';
import { ELECTION_TICKS } from './fields.js';
import { COMMAND, Host, type AwaitedRequest } from './host.js';

/** The private parts of a node through which the model triggers what the node would otherwise schedule itself. */
interface NodeInternals {
  post(input: Input): void;
  readonly snapshots: { readonly taker: { take(last: EntryId): void } };
}

/** The first slot of each lane to a peer; heartbeats have several. */
const firstSlots: Readonly<Record<RequestMessage['type'], number>> = {
  appendEntries: 1,
  installSnapshot: 1,
  requestVote: 2,
  preVote: 3,
  heartbeat: 4,
};

/**
 * `RaftNode` with its persist queue, its peer channels, its snapshots and its pending calls. Every completion of the
 * storage or the transport is an action of the model. The node keeps state in closures, so it is rebuilt by replay.
 */
export class NodeHost extends Host {
  private node: RaftNode<null> | undefined;
  private running: RaftCore | undefined;
  private failure: Error | undefined;
  private readonly outcomes = new Map<AwaitedRequest, (outcome: SendOutcome) => void>();
  private readonly lateAnswers = new Map<NodeId, (answer: ResponseMessage) => void>();
  private readonly completions = new Map<StorageBatch | Snapshot, () => void>();
  private readonly deferred = new Set<() => void>();
  /** The newest request of each lane that the core has made and the node has not sent. */
  private unsent: RequestMessage[] = [];
  /** The calls of clients that wait; for a read, the number of entries that it must see. */
  private readonly calls = new Map<WaitingCall, number | null>();

  get core(): RaftCore | undefined {
    return this.running;
  }

  protected boot(isNewProcess: boolean): void {
    if (isNewProcess) {
      this.calls.clear();
      this.node = this.newNode();
      this.node.start();
    } else {
      this.node?.crash();
      this.node?.restore();
    }
    this.unsent = [];
    this.finish();
  }

  protected input(input: Input): void {
    this.internals?.post(input);
  }

  protected receive(request: RequestMessage, number: number): void {
    this.node?.receive(request, (answer) => this.reply(number, answer));
  }

  protected answered(response: ResponseMessage, exchange: AwaitedRequest | undefined): void {
    if (exchange === undefined) this.lateAnswers.get(response.from)?.(response);
    else this.outcomes.get(exchange)?.({ response });
  }

  protected failed(exchange: AwaitedRequest): void {
    this.outcomes.get(exchange)?.({ failure: 'lost' });
  }

  protected call(kind: 'propose' | 'read'): void {
    const call = kind === 'read' ? this.node?.read() : this.node?.propose(COMMAND);
    // The listener checks the outcome, within the action.
    call?.promise.catch(() => undefined);
  }

  protected changeMembers(change: RequestedChange, index: number): void {
    this.node?.changeMembers(change, index).promise.catch(() => undefined);
  }

  protected takeSnapshot(): void {
    this.internals?.snapshots.taker.take(this.applied);
  }

  protected written(batch: StorageBatch): void {
    this.completions.get(batch)?.();
  }

  protected staged(snapshot: Snapshot): void {
    this.completions.get(snapshot)?.();
  }

  /** Long work in pieces is done at once. */
  protected finish(): void {
    for (const piece of this.deferred) {
      this.deferred.delete(piece);
      piece();
    }
    if (this.failure !== undefined) throw this.failure;
  }

  protected driverFacts(): unknown {
    // They are kept in creation order, which distinguishes some states that are equivalent.
    const unsent = this.unsent.map((request) => ({
      ...request,
      sequence: this.sequenceOf({ request, slot: 0 }) > 0,
    }));
    return { unsent, calls: [...this.calls.values()] };
  }

  private get internals(): NodeInternals | undefined {
    return this.node as NodeInternals | undefined;
  }

  private newNode(): RaftNode<null> {
    const nothing = (): void => undefined;
    const node = new RaftNode({
      raft: this.config,
      storage: this.storage(),
      transport: this.transport(),
      stateMachine: this.stateMachine(),
      listener: this.listener(),
      ticker: { start: nothing, stop: nothing, putOff: nothing, catchUp: nothing },
      defer: (piece) => {
        this.deferred.add(piece);
        return () => this.deferred.delete(piece);
      },
      snapshots: { entriesMax: Infinity, bytesMax: Infinity, chunkChars: Infinity },
      randomElectionTicks: () => ELECTION_TICKS,
      generateId: this.idSource(),
      replyAfter: 'majority',
      waitingCallsMax: Infinity,
    });
    // A node makes a new core whenever it is restored.
    return Object.defineProperty(node, 'core', {
      get: () => this.running,
      set: (core: RaftCore | undefined) => (this.running = core && this.watched(core)),
    });
  }

  private watched(core: RaftCore): RaftCore {
    const step = core.step.bind(core);
    core.step = (input) => {
      const output = step(input);
      this.stepped(input, output);
      for (const request of output.messages.filter(isRequest)) {
        const isOlder = ({ to, type }: RequestMessage): boolean =>
          to === request.to && firstSlots[type] === firstSlots[request.type];
        this.unsent = [...this.unsent.filter((each) => !isOlder(each)), request];
      }
      return output;
    };
    return core;
  }

  private storage(): Storage {
    return {
      isSlow: this.model.disks === 'slow',
      persist: (batch, done) => {
        this.completions.set(batch, () => done(null));
        this.submit(batch);
      },
      stage: (snapshot, done) => {
        const staged = { ...snapshot, chunks: [...snapshot.chunks] };
        this.completions.set(staged, () => done(null, staged));
        this.staging.push(staged);
      },
      load: (done) => done(null, this.durable),
      close: (done) => done(),
    };
  }

  private transport(): Transport {
    return {
      send: (request, done, late) => {
        const taken = this.exchanges.filter((open) => open.request.to === request.to).map(({ slot }) => slot);
        let slot = firstSlots[request.type];
        while (taken.includes(slot)) slot += 1;
        const exchange = this.send(request, slot);
        this.unsent = this.unsent.filter((each) => each !== request);
        this.outcomes.set(exchange, done);
        this.lateAnswers.set(request.to, late);
        return () => this.close(exchange);
      },
      disconnect: () => undefined,
      close: () => undefined,
    };
  }

  private stateMachine(): StateMachine<null> {
    const applied = (): EntryId => this.applied;
    return {
      get lastApplied() {
        return applied().index;
      },
      apply: (entry) => {
        this.apply(entry);
        return null;
      },
      snapshot: () => this.chunksOf(this.applied).values(),
      load: () => {
        const chunks: string[] = [];
        return { add: (chunk) => chunks.push(chunk), install: (index) => this.install(chunks, index) };
      },
    };
  }

  private listener(): NodeListener {
    return {
      callStarted: (call) => this.calls.set(call, call.kind === 'write' ? null : this.floor),
      callFailed: (call) => this.calls.delete(call),
      callAnswered: (call) => {
        const floor = this.calls.get(call) ?? 0;
        this.calls.delete(call);
        if (this.applied.index >= floor) return;
        const detail = `server ${this.id} answers a read at index ${this.applied.index}, but index ${floor} was committed when the read began`;
        this.failure ??= new SafetyViolation('linearizability', detail);
      },
      failed: (error) => (this.failure ??= error),
    };
  }
}
