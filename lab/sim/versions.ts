// The versions in a rolling upgrade: this one, and a model of an older release, whose logs have a low feature level.
import type { NodeListener } from '../../src/driver/listener.js';
import type { RaftNodeOptions } from '../../src/driver/nodeOptions.js';
import { RaftNode } from '../../src/driver/raftNode.js';
import type { CommandResult } from '../../src/protocol/command.js';
import { LEVEL_MIN } from '../../src/protocol/levels.js';
import type { Entry, NodeId } from '../../src/raft/types.js';
import { levelIn } from '../../src/server/stateMachine/entry/head.js';
import type { ServiceState } from '../../src/server/stateMachine/serviceState.js';
import { LevelGate } from '../../src/server/upgrade/levelGate.js';
import { Levels } from '../../src/server/upgrade/levels.js';
import { SafetyViolation } from './safety.js';
import type { SimHost } from './simHost.js';

/** Builds the parts of a server that differ between versions. */
export type ServerVersion = (options: RaftNodeOptions<CommandResult>) => {
  readonly node: RaftNode<CommandResult>;
  readonly gate: Gate;
};

/** What stands in front of a node, or else the node itself. */
export type Gate = Pick<RaftNode<CommandResult>, 'propose' | 'receive'>;

const CHECK_MS = 1_000;
const SILENCE_MS = 6_000;

/** A cluster that began below this level has no configuration until it has reached it. */
export const CONFIGURATION_LEVEL = 2;

/** Raft alone, for a plan without levels: it reports none, and raises none. */
export const versionWithoutLevels: ServerVersion = (options) => {
  const node = new RaftNode(options);
  return { node, gate: node };
};

/**
 * The version that serves from this feature level on, and raises the level when all servers have been up for `afterMs`.
 * With `LEVEL_MIN`, that is this release.
 */
export function versionServingAt(
  lowest: number,
  { level }: ServiceState,
  host: SimHost,
  afterMs: number,
): ServerVersion {
  return ({ raft, transport, ...options }) => {
    const nowMs = (): number => host.clock.now();
    const raisesNewCluster = lowest === LEVEL_MIN;
    const levels = new Levels({
      raft,
      level,
      lowest,
      afterMs,
      raisesNewCluster,
      silenceMs: SILENCE_MS,
      nowMs,
    });
    const listener: NodeListener = {
      ...options.listener,
      configurationChanged: (configuration) => levels.follow(configuration),
    };
    const node = new RaftNode({
      ...options,
      raft: {
        ...raft,
        level: levels.highest,
        openingCommands: levels.openingCommands,
      },
      transport: levels.watching(transport),
      listener,
    });
    const levelGate = new LevelGate(node, levels);
    const check = (): void => {
      levelGate.raiseIfDue();
      const lacksConfiguration = raft.hasDirectory && node.status.core.configuration.index === 0;
      if (lacksConfiguration && levels.current >= CONFIGURATION_LEVEL) node.upgradeMembership();
      host.after(CHECK_MS, check);
    };
    host.after(CHECK_MS, check);
    const gate: Gate = {
      propose: (...proposal) => levelGate.propose(...proposal),
      receive: levels.receiving((request, reply) => node.receive(request, reply)),
    };
    return { node, gate };
  };
}

/** The rule that a leader of this release breaks by appending these entries, with which its log now ends, if any. */
export function checkLevelOfCommands(
  leader: NodeId,
  entries: readonly Entry[],
  log: readonly Entry[],
): SafetyViolation | undefined {
  const first = entries.find(({ kind, term }) => kind === 'command' && term === log.at(-1)?.term);
  if (first === undefined) return undefined;
  if ((log.find(({ command }) => levelIn(command) >= LEVEL_MIN)?.index ?? Infinity) <= first.index)
    return undefined;
  return new SafetyViolation(
    'a leader raises the level before its first command',
    `server ${leader} appends entry ${first.index} below feature level ${LEVEL_MIN}`,
  );
}
