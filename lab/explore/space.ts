import { errorOf } from '../../src/util/errors.js';
import type { CoreStatus } from '../../src/raft/status.js';
import { isRequest, type NodeId, type Role } from '../../src/raft/types.js';
import { Checks, type CheckedEvent, type DiskView } from './checks.js';
import { CoreHost } from './coreHost.js';
import { renamingsOf, type Fingerprints } from './digest.js';
import { holdsBackEntries, isTransferring } from './fields.js';
import { goals, type Goal } from './goals.js';
import type { Host } from './host.js';
import { pricesOf, type ClusterModel, type Place, type Prices } from './model.js';
import { NodeHost } from './nodeHost.js';
import { Numbering } from './numbering.js';
import { copyOf } from './objects.js';
import { Packets, type Packet } from './packets.js';
import { localKinds, type LocalKind, type Reaction, type HostInput } from './hostInput.js';

/** One state of one host, with the little that a search reads of it. */
export interface HostState {
  readonly id: number;
  readonly fingerprints: Fingerprints;
  readonly place: Place;
  /** `down`: it has not started, or has stopped since its directory was replaced. */
  readonly role: Role | 'down';
  readonly term: number;
  readonly lastIndex: number;
  readonly applied: number;
  readonly acknowledged: number;
  readonly waitingReads: number;
  readonly isWriting: boolean;
  readonly isStaging: boolean;
  readonly holdsBackEntries: boolean;
  readonly canSnapshot: boolean;
  readonly isTransferring: boolean;
  readonly hasBackup: boolean;
  readonly isDiskless: boolean;
  /** The members according to its log. */
  readonly members: readonly NodeId[];
  readonly isConfigured: boolean;
  readonly disk: DiskView;
  /** The transition by which the state was first reached, and can be rebuilt. */
  readonly origin: { readonly state: HostState; readonly input: HostInput } | undefined;
  readonly steps: Map<number, HostStep>;
  /** The host itself, while it is among the checkpoints. */
  checkpoint: Host | undefined;
}

/** The reaction of one state of a host to one input, in numbers. An answer is its message's number; -1: there is none. */
export interface HostStep extends Pick<Reaction, 'closed' | 'isDisconnected'> {
  readonly input: HostInput;
  readonly next: HostState;
  readonly requests: readonly Packet[];
  /** Undefined when the answer is held: it then is the last of `held`. */
  readonly reply: number | undefined;
  readonly held: number;
  readonly released: readonly { readonly position: number; readonly answer: number }[];
  readonly events: readonly CheckedEvent[];
  /** Whether the checks of other hosts depend on it: it changes a disk, or elects a leader. */
  readonly isVisible: boolean;
  readonly reachesGoal: boolean;
  /** The result of the probe. */
  readonly measured: number;
}

/**
 * Thrown when an action violates a safety property or an invariant of the core, or when the cluster fails to recover.
 */
export class RuleBroken extends Error {
  override readonly name = 'RuleBroken';
  readonly rule: string;

  constructor(cause: unknown) {
    const error = errorOf(cause);
    const hasRule = 'rule' in error && typeof error.rule === 'string';
    super(hasRule ? error.message : `${error.name}: ${error.message}`, { cause });
    this.rule = hasRule ? String(error.rule) : error.name;
  }
}

/** Runs a step of the production code, and says something about it in a number. */
export type Probe = (step: () => void) => number;

/** A core with its disk takes some 6 KB. */
const CHECKPOINTS_MAX = 20_000;
const NONE: readonly never[] = [];
const localKeys = new Map(localKinds.map((kind, position) => [kind, position]));
const READ_KEYS = localKinds.length;
const MESSAGE_KEYS = 256;

/**
 * The states of single hosts and the transitions between them. A host is a function of its inputs, and a cluster has
 * far more states than its hosts, so each transition runs the production code once and is memoized.
 */
export class StateSpace {
  readonly renamings: readonly (readonly number[])[];
  readonly hosts: Numbering<HostState>;
  readonly packets: Packets;
  readonly checks: Checks;
  readonly prices: Prices;
  /** The deliveries before the initial state, which may happen again. */
  readonly echoes: { readonly kind: 'echo'; readonly place: Place; readonly packet: Packet }[] = [];
  /** The number of steps that the production code has made, those of replays left out. */
  computed = 0;
  private readonly checkpoints: HostState[] = [];
  private oldestCheckpoint = 0;
  private readonly unstarted: HostState[] = [];

  constructor(
    readonly model: ClusterModel,
    private readonly goal?: Goal,
    private readonly probe?: Probe,
  ) {
    const renamings = renamingsOf(model.servers);
    this.renamings = model.symmetry ? renamings : renamings.slice(0, 1);
    this.prices = pricesOf(model);
    this.hosts = new Numbering(this.renamings);
    this.packets = new Packets(model.servers, this.renamings);
    this.checks = new Checks(model, this.renamings);
  }

  /** The state of a place before its process starts. */
  emptyAt(place: Place): HostState {
    return (this.unstarted[place] ??= this.stateOf(this.newHost(place), undefined));
  }

  /** @throws RuleBroken, as all steps do */
  local(state: HostState, kind: LocalKind): HostStep {
    const key = localKeys.get(kind) ?? 0;
    return state.steps.get(key) ?? this.compute(state, key, { kind });
  }

  read(state: HostState, floor: number): HostStep {
    const key = READ_KEYS + floor;
    return state.steps.get(key) ?? this.compute(state, key, { kind: 'read', floor });
  }

  /** The call of this packet fails at its caller. */
  failure(state: HostState, { peer: at, slot }: Packet): HostStep {
    const peer = at % this.model.servers;
    const key = -1 - (8 * peer + slot);
    return state.steps.get(key) ?? this.compute(state, key, { kind: 'failure', peer, slot });
  }

  arrival(state: HostState, packet: Packet): HostStep {
    const { stage, message, content, peer, slot } = packet;
    if (message === undefined) return this.failure(state, packet);
    const key = MESSAGE_KEYS + 8 * content + (stage === 'request' ? 0 : slot);
    const known = state.steps.get(key);
    if (known !== undefined) return known;
    return this.compute(
      state,
      key,
      isRequest(message) ? { kind: 'request', message } : { kind: 'answer', peer, slot, message },
    );
  }

  /** A request that breaks a rule counts as granted, so that it is delivered. */
  grantsPreVote(state: HostState, request: Packet): boolean {
    try {
      const { reply = -1 } = this.arrival(state, request);
      const answer = reply < 0 ? undefined : this.packets.messageAt(reply);
      return answer?.type === 'preVoteResponse' && answer.granted;
    } catch (error) {
      if (error instanceof RuleBroken) return true;
      throw error;
    }
  }

  /** A host in this state that the caller may change: a copy of the nearest checkpoint, and a replay from there. */
  hostIn(state: HostState): Host {
    if (state.checkpoint !== undefined) return copyOf(state.checkpoint);
    if (state.origin === undefined) return this.newHost(state.place);
    const host = this.hostIn(state.origin.state);
    host.perform(state.origin.input);
    return host;
  }

  private newHost(place: Place): Host {
    return this.model.driver === 'node' ? new NodeHost(this.model, place) : new CoreHost(this.model, place);
  }

  private get copies(): boolean {
    return this.model.driver === 'core' && !this.model.rebuild;
  }

  private compute(state: HostState, key: number, input: HostInput): HostStep {
    if (this.copies && state.checkpoint === undefined) this.keep(state, this.hostIn(state));
    const host = this.hostIn(state);
    const before = this.goal && host.core?.status;
    const { reaction, measured } = this.run(host, input);
    const next = this.stateOf(host, { state, input });
    const { place } = state;
    const { packets, checks } = this;
    const numberOf = (answer: Reaction['reply']): number => (answer ? packets.numbered(answer).id : -1);
    const step: HostStep = {
      input,
      next,
      requests: shared(
        reaction.requests.map(({ request, slot }) =>
          packets.of('request', place, slot, request.to, packets.numbered(request).id),
        ),
      ),
      reply: reaction.reply === undefined ? undefined : numberOf(reaction.reply),
      held: host.heldAnswers,
      released: shared(
        reaction.released.map(({ position, answer }) => ({ position, answer: numberOf(answer) })),
      ),
      closed: shared(reaction.closed),
      isDisconnected: reaction.isDisconnected,
      events: shared(
        reaction.observations.map(({ observed, ...disk }) =>
          checks.eventOf(checks.diskOf(place, disk), observed),
        ),
      ),
      isVisible:
        input.kind === 'read' || reaction.changesDisk || (next.role === 'leader' && state.role !== 'leader'),
      reachesGoal: this.reaches(input, reaction, before, host),
      measured,
    };
    this.computed += 1;
    state.steps.set(key, step);
    return step;
  }

  private run(host: Host, input: HostInput): { reaction: Reaction; measured: number } {
    try {
      if (this.probe === undefined) return { reaction: host.perform(input), measured: 0 };
      let reaction!: Reaction;
      const measured = this.probe(() => (reaction = host.perform(input)));
      return { reaction, measured };
    } catch (error) {
      throw new RuleBroken(error);
    }
  }

  private reaches(
    input: HostInput,
    { outputs }: Reaction,
    before: CoreStatus | undefined,
    { core }: Host,
  ): boolean {
    if (this.goal === undefined || before === undefined) return false;
    return goals[this.goal]({ input, before, core, outputs });
  }

  private stateOf(host: Host, origin: HostState['origin']): HostState {
    return this.hosts.of(host.digest(), (id, fingerprints) => {
      const { core, place, applied, submitted, staging } = host;
      const { role = 'down', term = 0, lastIndex = 0, acknowledged = 0, configuration } = core?.status ?? {};
      const state: HostState = {
        id,
        fingerprints,
        place,
        role,
        term,
        lastIndex,
        acknowledged,
        origin,
        applied: applied.index,
        waitingReads: core?.waitingReads ?? 0,
        isWriting: host.writes.length > 0,
        isStaging: staging.length > 0,
        holdsBackEntries: core !== undefined && holdsBackEntries(core),
        canSnapshot: [submitted.snapshot, ...staging].every(
          (each) => applied.index > (each?.last.index ?? 0),
        ),
        isTransferring: core !== undefined && isTransferring(core),
        hasBackup: host.backup !== undefined,
        isDiskless: host.unusedDirectory !== undefined,
        members: configuration?.members.map((member) => member.id) ?? NONE,
        isConfigured: (configuration?.index ?? 0) > 0,
        disk: this.checks.diskOf(place, host),
        steps: new Map(),
        checkpoint: undefined,
      };
      if (this.copies) this.keep(state, host);
      return state;
    });
  }

  private keep(state: HostState, host: Host): void {
    const oldest = this.checkpoints[this.oldestCheckpoint];
    if (oldest !== undefined) oldest.checkpoint = undefined;
    this.checkpoints[this.oldestCheckpoint] = state;
    this.oldestCheckpoint = (this.oldestCheckpoint + 1) % CHECKPOINTS_MAX;
    state.checkpoint = host;
  }
}

/** Most lists of a step are empty, and there are millions of steps. */
function shared<Item>(items: readonly Item[]): readonly Item[] {
  return items.length === 0 ? NONE : items;
}
