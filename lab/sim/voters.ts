// Who counts towards a quorum according to a log. The checks do not use the core's code for this, because they would
// then share its mistakes.
import { newIdentity } from '../../src/raft/membership/bootstrap.js';
import type { Change, ConfigurationRecord } from '../../src/raft/membership/configuration.js';
import type { Entry, Identity, NodeId } from '../../src/raft/types.js';

export interface Voters {
  /** The index of the configuration entry; 0 if the log holds none. */
  readonly index: number;
  /** The servers with a voter slot, and the learners. */
  readonly members: readonly NodeId[];
  /** The directory in each voter slot: null if the slot is vacant, and undefined if any directory counts. */
  readonly slots: ReadonlyMap<NodeId, string | null | undefined>;
  readonly retired: readonly string[];
}

const decoded = new WeakMap<Entry, Voters>();

export function votersIn(configuration: Entry): Voters {
  let voters = decoded.get(configuration);
  if (voters === undefined) {
    const { members, retired } = JSON.parse(configuration.command) as ConfigurationRecord;
    const slots = new Map(
      members.filter(({ isVoter }) => isVoter).map(({ id, directory }) => [id, directory]),
    );
    voters = { index: configuration.index, members: members.map(({ id }) => id), slots, retired };
    decoded.set(configuration, voters);
  }
  return voters;
}

export function isConfiguration({ kind }: Entry): boolean {
  return kind === 'configuration';
}

/** The kind of change that an entry makes; undefined for the first configuration, and for other entries. */
export function changeIn(entry: Entry): Change['kind'] | undefined {
  return isConfiguration(entry) ? (JSON.parse(entry.command) as ConfigurationRecord).change?.kind : undefined;
}

/** The newest configuration in the log. Without one, the servers of the cluster file are the voters. */
export function votersOfLog(log: readonly Entry[], servers: number): Voters {
  const configuration = log.findLast(isConfiguration);
  if (configuration !== undefined) return votersIn(configuration);
  const members = Array.from({ length: servers }, (_, id) => id);
  const slots = new Map<NodeId, string | undefined>(members.map((id) => [id, undefined]));
  return { index: 0, members, slots, retired: [] };
}

/** Whether this directory counts for the server. @param directory null for a server in memory */
export function fillsSlot({ slots }: Voters, id: NodeId, directory: string | null): boolean {
  const named = slots.get(id);
  return slots.has(id) && (named === undefined || (named !== null && named === directory));
}

/** Whether the condition holds for more than half of the voter slots. */
export function isQuorum({ slots }: Voters, holds: (id: NodeId) => boolean): boolean {
  return 2 * [...slots.keys()].filter(holds).length > slots.size;
}

/** The identity of an old directory, whose cluster has no configuration. */
export function oldIdentity(directory: string): Identity {
  return { ...newIdentity(directory), cluster: 'old', standing: 'voter' };
}
