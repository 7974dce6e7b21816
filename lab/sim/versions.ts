// The versions in a rolling upgrade: this version, and a model of release 0.2.
import type { RaftNodeOptions } from '../../src/node/nodeOptions.js';
import type { PendingCall } from '../../src/node/pendingRequests.js';
import { RaftNode } from '../../src/node/raftNode.js';
import type { ReplyAfter } from '../../src/raft/output.js';
import type { Entry, Message, NodeId, RequestMessage, ResponseMessage } from '../../src/raft/types.js';
import { LevelledNode } from '../../src/server/upgrade/levelledNode.js';
import { Levels } from '../../src/server/upgrade/levels.js';
import { levelIn, withoutOpening, type CommandResult } from '../../src/protocol/command.js';
import { ServiceState } from '../../src/server/stateMachine/serviceState.js';
import { listed } from '../../src/util/format.js';
import { SafetyViolation } from './safety.js';
import type { SimHost } from './simHost.js';

/** The parts of a server that differ between versions. */
export interface ServerVersion {
  readonly state: ServiceState;
  node(options: RaftNodeOptions<CommandResult>): RaftNode<CommandResult>;
}

const CHECK_MS = 1_000;
const SILENCE_MS = 6_000;

/** This version, in a plan without levels: it reports none, and raises none. */
export function versionWithoutLevels(sessionsMax: number): ServerVersion {
  return { state: new ServiceState(sessionsMax), node: (options) => new RaftNode(options) };
}

/** @param afterMs as `--level-after` */
export function currentVersion(sessionsMax: number, host: SimHost, afterMs: number): ServerVersion {
  const state = new ServiceState(sessionsMax);
  const nowMs = (): number => host.clock.now();
  return {
    state,
    node: (options) => {
      const levels = new Levels({
        raft: options.raft,
        level: state.level,
        afterMs,
        silenceMs: SILENCE_MS,
        nowMs,
      });
      const node = new LevelledNode(options, levels);
      const check = (): void => {
        node.raiseIfDue();
        host.after(CHECK_MS, check);
      };
      host.after(CHECK_MS, check);
      return node;
    },
  };
}

export function previousVersion(sessionsMax: number): ServerVersion {
  return { state: new OlderState(sessionsMax), node: (options) => new OlderNode(options) };
}

/** Whether the previous version refuses a directory with this log. */
export function needsCurrentVersion(log: readonly Entry[]): boolean {
  return log.some(({ command }) => levelIn(command) > 0);
}

/** The previous version's state machine, which does not support requests that open their own session. */
class OlderState extends ServiceState {
  override apply(entry: Entry): CommandResult {
    return super.apply({ ...entry, command: withoutOpening(entry.command) });
  }
}

/** The previous version's node. It reports no feature level, and cannot read an entry or a snapshot that sets one. */
class OlderNode extends RaftNode<CommandResult> {
  override propose(command: string, replyAfter?: ReplyAfter): PendingCall<CommandResult> {
    return super.propose(withoutOpening(command), replyAfter);
  }

  override receive(request: RequestMessage, reply: (response: ResponseMessage | null) => void): void {
    const isUnreadable =
      (request.type === 'appendEntries' && needsCurrentVersion(request.entries)) ||
      (request.type === 'installSnapshot' && levelIn(request.data) > 0);
    if (isUnreadable) reply(null);
    else super.receive(request, reply);
  }
}

/** Checks that no leader proposes a level before every server has reported it to that leader. */
export class LevelReports {
  /** As `FROM TO`. */
  private readonly reported = new Set<string>();

  constructor(private readonly servers: number) {}

  sent({ from, to, sender }: Message): void {
    if (sender?.level !== undefined) this.reported.add(`${from} ${to}`);
  }

  /** The rule that a leader breaks by appending these entries, if any. */
  appended(leader: NodeId, entries: readonly Entry[]): SafetyViolation | undefined {
    if (!needsCurrentVersion(entries)) return undefined;
    const ids = Array.from({ length: this.servers }, (_, id) => id);
    const silent = ids.filter((id) => id !== leader && !this.reported.has(`${id} ${leader}`));
    if (silent.length === 0) return undefined;
    return new SafetyViolation(
      'the level waits for all servers',
      `server ${leader} raises the feature level before server ${listed(silent)} reported support for it`,
    );
  }
}
