import type { RaftCore } from '../../src/raft/core.js';
import type { Output, TraceRecord } from '../../src/raft/output.js';
import type { CoreStatus } from '../../src/raft/status.js';
import type { HostInput } from './hostInput.js';

/** One action on one host. */
interface Change {
  readonly input: HostInput;
  readonly before: CoreStatus;
  /** Undefined when the process has stopped. */
  readonly core: RaftCore | undefined;
  readonly outputs: readonly Output[];
}

function traces(kind: TraceRecord['kind']): (change: Change) => boolean {
  return ({ outputs }) => outputs.some(({ trace }) => trace.some((record) => record.kind === kind));
}

function commits({ before, core }: Change): boolean {
  return core !== undefined && core.status.commitIndex > before.commitIndex;
}

/** The events toward which a search can be guided. */
export const goals = {
  election: traces('elected'),
  'election by a late vote': (change) => change.before.role === 'preCandidate' && traces('elected')(change),
  'completed handover': ({ outputs }) =>
    outputs.some(({ leadershipTransferResult }) => leadershipTransferResult?.failure === null),
  'commit of an earlier term': (change) => {
    const { before, core } = change;
    const first = core?.entryAt(before.commitIndex + 1);
    return before.role === 'leader' && commits(change) && first !== undefined && first.term < before.term;
  },
  'commit by a follower': (change) =>
    change.before.role === 'follower' && change.input.kind === 'write' && commits(change),
  'rejected append': traces('appendRejected'),
  truncation: traces('truncated'),
  'answered read': ({ outputs }) => outputs.some(({ readable }) => readable.length > 0),
  'dropped read': ({ before, outputs }) =>
    before.role === 'leader' && outputs.some(({ dropped }) => dropped.length > 0),
  'installed snapshot': traces('snapshotInstalled'),
  'admitted directory': ({ before, core }) =>
    before.standing === 'learner' && core?.status.standing === 'voter',
  'replaced process': ({ core }) => core === undefined,
} as const satisfies Record<string, (change: Change) => boolean>;

export type Goal = keyof typeof goals;
