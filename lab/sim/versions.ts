// The versions in a rolling upgrade: this version, and models of releases 0.2, 0.3 and 0.4 (levels 0, 1 and 2).
import type { NodeListener } from '../../src/driver/listener.js';
import type { RaftNodeOptions } from '../../src/driver/nodeOptions.js';
import { RaftNode } from '../../src/driver/raftNode.js';
import type { Entry, Message, NodeId, RequestMessage } from '../../src/raft/types.js';
import { sentEntry } from '../../src/server/upgrade/entryKinds.js';
import { LevelGate } from '../../src/server/upgrade/levelGate.js';
import { levelNeededBy } from '../../src/server/stateMachine/entry/head.js';
import { Levels } from '../../src/server/upgrade/levels.js';
import type { CommandResult } from '../../src/protocol/command.js';
import { withoutOpening } from '../../src/server/stateMachine/entry/opening.js';
import { LEVEL_OF, LEVEL } from '../../src/protocol/levels.js';
import { levelIn } from '../../src/server/stateMachine/entry/head.js';
import { ServiceError } from '../../src/protocol/errors.js';
import { ServiceState, type StateLimits } from '../../src/server/stateMachine/serviceState.js';
import { NewerVersionError } from '../../src/server/stateMachine/statePart.js';
import { listed } from '../../src/util/format.js';
import { SafetyViolation } from './safety.js';
import type { SimHost } from './simHost.js';
import { isConfiguration } from './voters.js';

/** The parts of a server that differ between versions. */
export interface ServerVersion {
  readonly state: ServiceState;
  build(options: RaftNodeOptions<CommandResult>): {
    readonly node: RaftNode<CommandResult>;
    readonly gate: Gate;
  };
}

/** What stands in front of a node, or else the node itself. */
export type Gate = Pick<RaftNode<CommandResult>, 'propose' | 'changeMembers' | 'receive'>;

const CHECK_MS = 1_000;
const SILENCE_MS = 6_000;

/** The entry kinds that every version knows. */
const FIRST_KINDS = ['noop', 'cluster', 'admit', 'command'];

/** This version, in a plan without levels: it reports none, and raises none. */
export function versionWithoutLevels(sessionsMax: number): ServerVersion {
  return {
    state: new ServiceState(sessionsMax),
    build: (options) => {
      const node = new RaftNode(options);
      return { node, gate: node };
    },
  };
}

/**
 * The version that supports this feature level.
 * @param afterMs as `--level-after`
 */
export function versionOfLevel(
  level: number,
  sessionsMax: number,
  host: SimHost,
  afterMs: number,
  limits?: StateLimits,
): ServerVersion {
  if (level === 0)
    return {
      state: new LevelZeroState(sessionsMax, 1),
      build: (options) => {
        const node = new RaftNode(legacyOptions(options));
        return { node, gate: gateOfLevelZero(node) };
      },
    };
  const state =
    level < LEVEL ? new OlderState(sessionsMax, level, limits) : new ServiceState(sessionsMax, limits);
  const nowMs = (): number => host.clock.now();
  return {
    state,
    build: (options) => {
      const levels = new Levels({
        ...{ raft: options.raft, level: state.level, supported: level },
        ...{ afterMs, silenceMs: SILENCE_MS, nowMs },
      });
      const listener: NodeListener = {
        ...options.listener,
        roleChanged: (change) => {
          levelGate.raiseIfBootstrapping();
          options.listener?.roleChanged?.(change);
        },
      };
      const observed = { ...options, listener };
      const levelGate = new LevelGate(level === 1 ? legacyOptions(observed) : observed, levels);
      const { node } = levelGate;
      const gate: Gate = {
        propose: (...proposal) => levelGate.propose(...proposal),
        changeMembers: (change, index) => levelGate.changeMembers(change, index),
        receive: levels.receiving((request, reply) => node.receive(request, reply)),
      };
      const check = (): void => {
        levelGate.raiseIfDue();
        host.after(CHECK_MS, check);
      };
      host.after(CHECK_MS, check);
      return { node, gate: level === 1 ? gateOfLevelOne(gate) : level === 2 ? gateOfLevelTwo(gate) : gate };
    },
  };
}

/** The level of the oldest version that opens a directory with this log. */
export function levelToOpen(log: readonly Entry[]): number {
  return Math.max(log.some(isConfiguration) ? LEVEL_OF.membership : 0, levelOfLog(log));
}

function levelOfLog(log: readonly Entry[]): number {
  return log.reduce((level, { command }) => Math.max(level, levelIn(command)), 0);
}

/** Releases up to 0.3 know no configurations. */
function legacyOptions(options: RaftNodeOptions<CommandResult>): RaftNodeOptions<CommandResult> {
  const { raft, transport } = options;
  return {
    ...options,
    raft: { ...raft, isLegacyRelease: true },
    transport: {
      ...transport,
      send: (request, done, late) =>
        transport.send(
          request,
          (outcome) => done('response' in outcome ? { response: legacyMessage(outcome.response) } : outcome),
          (response) => late(legacyMessage(response)),
        ),
    },
  };
}

/** A message as those releases decode it: without the fields that they do not know. */
function legacyMessage<Received extends Message>(message: Received): Received {
  const sender = message.sender && without(message.sender, 'configuration', 'nameHash', 'isReconfigured');
  return { ...without(message, 'addressee', 'retired', 'configuration'), ...(sender && { sender }) };
}

function without<Fields extends object>(fields: Fields, ...names: readonly string[]): Fields {
  return Object.fromEntries(Object.entries(fields).filter(([name]) => !names.includes(name))) as Fields;
}

/** The state machine of an older release, which stops at anything of a higher level. */
class OlderState extends ServiceState {
  constructor(
    sessionsMax: number,
    private readonly levelMax: number,
    limits?: StateLimits,
  ) {
    super(sessionsMax, { ...limits, levelMax });
  }

  override apply(entry: Entry): CommandResult {
    if (levelNeededBy(entry.command) > this.levelMax) throw new NewerVersionError(`entry ${entry.index}`);
    return super.apply(entry);
  }
}

/** The state machine of release 0.2, which also does not support requests that open their own session. */
class LevelZeroState extends OlderState {
  override apply(entry: Entry): CommandResult {
    return super.apply({ ...entry, command: withoutOpening(entry.command) });
  }
}

/** Release 0.4. */
function gateOfLevelTwo(gate: Gate): Gate {
  const kinds = [...FIRST_KINDS, 'level', 'level2', 'configuration'];
  return {
    changeMembers: gate.changeMembers,
    propose: (command, ...rest) => gate.propose(upToLevel(2, command), ...rest),
    receive: (request, reply) => (canRead(request, 2, kinds) ? gate.receive(request, reply) : reply(null)),
  };
}

/** Release 0.3. It accepts the entry kind `level` for any level. */
function gateOfLevelOne(gate: Gate): Gate {
  const kinds = [...FIRST_KINDS, 'level'];
  return {
    changeMembers: refuseChange,
    propose: (command, ...rest) => gate.propose(upToLevel(1, command), ...rest),
    receive: (request, reply) =>
      canRead(request, 1, kinds) ? gate.receive(legacyMessage(request), reply) : reply(null),
  };
}

/** Release 0.2. It reports no feature level, and cannot read an entry or a snapshot that sets one. */
function gateOfLevelZero(node: Gate): Gate {
  return {
    changeMembers: refuseChange,
    propose: (command, ...rest) => node.propose(withoutOpening(upToLevel(1, command)), ...rest),
    receive: (request, reply) =>
      canRead(request, 0, FIRST_KINDS) ? node.receive(legacyMessage(request), reply) : reply(null),
  };
}

function refuseChange(): never {
  throw olderLeader();
}

/** @throws ServiceError for a command of a higher level, which an older version neither creates nor accepts from a peer */
function upToLevel(level: number, command: string): string {
  if (levelNeededBy(command) > level) throw olderLeader();
  return command;
}

function olderLeader(): ServiceError {
  return new ServiceError('levelTooLow', 'the leader runs an older version');
}

/** Whether a version of this level, which knows these entry kinds on the wire, accepts the request. */
function canRead(request: RequestMessage, level: number, kinds: readonly string[]): boolean {
  if (request.type === 'installSnapshot') return levelIn(request.data) <= level;
  return (
    request.type !== 'appendEntries' ||
    request.entries.every((entry) => kinds.includes(sentEntry(entry).kind))
  );
}

/**
 * Checks that no leader proposes a level before every server has reported it to that leader, except in a cluster that
 * this version has bootstrapped, and that an upgraded cluster gets no configuration before the level has risen.
 */
export class LevelReports {
  /** The highest level that was reported, by `FROM TO`. */
  private readonly reported = new Map<string, number>();
  /** The cluster that each server belongs to or bootstraps. */
  private readonly clusters = new Map<NodeId, string | null>();
  /** The level of the version that bootstrapped each cluster. */
  private readonly bootstrapLevels = new Map<string, number>();

  /** @param excused the servers that an operator moves or removes, which need not report */
  constructor(
    private readonly servers: number,
    private readonly excused: ReadonlySet<NodeId>,
  ) {}

  sent({ from, to, sender }: Message): void {
    if (sender === undefined) return;
    const { cluster, level = 0 } = sender;
    this.clusters.set(from, cluster);
    // The first server to send a cluster id is the leader that generated it.
    if (cluster !== null && !this.bootstrapLevels.has(cluster)) this.bootstrapLevels.set(cluster, level);
    const link = `${from} ${to}`;
    this.reported.set(link, Math.max(level, this.reported.get(link) ?? 0));
  }

  /** The rule that a leader breaks by appending these entries, with which its log now ends, if any. */
  appended(leader: NodeId, entries: readonly Entry[], log: readonly Entry[]): SafetyViolation | undefined {
    if (log[0]?.kind === 'configuration') return undefined;
    if (entries.some(isConfiguration) && levelOfLog(log) < LEVEL_OF.membership)
      return new SafetyViolation(
        'a configuration waits for the level',
        `server ${leader} appends a configuration that older versions in the cluster cannot read`,
      );
    const level = levelOfLog(entries);
    if (level === 0 || this.bootstrapLevels.get(this.clusters.get(leader) ?? '') === LEVEL) return undefined;
    const ids = Array.from({ length: this.servers }, (_, id) => id).filter((id) => !this.excused.has(id));
    const silent = ids.filter((id) => id !== leader && (this.reported.get(`${id} ${leader}`) ?? 0) < level);
    if (silent.length === 0) return undefined;
    return new SafetyViolation(
      'the level waits for all servers',
      `server ${leader} raises the feature level to ${level} before server ${listed(silent)} reported support for it`,
    );
  }
}
