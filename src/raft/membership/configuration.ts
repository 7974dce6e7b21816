// A configuration (dissertation, chapter 4) is the list of members. This file holds the value and its possible changes;
// changes.ts decides when a leader may make one.
import { majorityOf } from '../config.js';
import type { Entry, EntryId, NodeId } from '../types.js';

/** One server of a configuration. */
export interface Member {
  readonly id: NodeId;
  /** A voter has a voter slot, which counts in the size of the cluster. A learner only receives the log. */
  readonly isVoter: boolean;
  /** The only data directory that may vote for this server; null for a learner and for a vacant slot. */
  readonly directory: string | null;
  /** `HOST:PORT`, if a command has given one. Addresses decide who is reached, never who counts. */
  readonly address?: string;
}

/**
 * A change affects one server, and does one thing. Any majority before a change therefore shares a data directory with
 * any majority after it (dissertation, section 4.1).
 */
export type Change =
  | RequestedChange
  /** Gives a learner a voter slot, or fills a vacant slot. */
  | { readonly kind: 'promote'; readonly id: NodeId; readonly directory: string }
  | { readonly kind: 'vacate'; readonly id: NodeId };

/** The changes that only an operator makes. `add` adds a learner. */
export type RequestedChange =
  | { readonly kind: 'add' | 'move'; readonly id: NodeId; readonly address: string }
  | { readonly kind: 'remove'; readonly id: NodeId };

/** The command of a `configuration` entry, as JSON. It holds the whole configuration, never a difference. */
export interface ConfigurationRecord {
  readonly cluster: string;
  /** In ascending order of id. */
  readonly members: readonly Member[];
  /** The directories that have lost their slots, oldest first. */
  readonly retired: readonly string[];
  /** The change that led to this configuration; omitted from the first. */
  readonly change?: Pick<Change, 'kind' | 'id'>;
  /** Whether an operator has changed the members, so that cluster files of different lengths are normal. */
  readonly isReconfigured?: true;
}

export interface Configuration extends ConfigurationRecord {
  /** The index of its entry. 0 if the log holds no configuration, and the cluster file takes its place. */
  readonly index: number;
}

const RETIRED_MAX = 100;

/** The configuration of a cluster whose log holds none: every server of the cluster file is a voter. */
export function configurationOfFile(servers: readonly NodeId[]): Configuration {
  const members = servers.map((id) => ({ id, isVoter: true, directory: null }));
  return { index: 0, cluster: '', members, retired: [] };
}

/** The first configuration of a cluster, in which these servers are voters. A slot without a directory is vacant. */
export function firstConfiguration(
  cluster: string,
  servers: readonly NodeId[],
  directoryOf: (id: NodeId) => string | null,
): ConfigurationRecord {
  const members = servers.map((id) => ({ id, isVoter: true, directory: directoryOf(id) }));
  return { cluster, members, retired: [] };
}

/** The first configuration after a recovery: the surviving directory is the only voter, and the others are learners. */
export function recoveredConfiguration(
  cluster: string,
  servers: readonly NodeId[],
  survivor: NodeId,
  directory: string,
): ConfigurationRecord {
  const memberOf = (id: NodeId): Member =>
    id === survivor ? { id, isVoter: true, directory } : { id, isVoter: false, directory: null };
  return { cluster, members: servers.map(memberOf), retired: [] };
}

export function configurationEntry({ term, index }: EntryId, record: ConfigurationRecord): Entry {
  return { term, index, kind: 'configuration', command: JSON.stringify(record) };
}

/** The entry must be valid: the transport checks what it receives, and the storage has checksums. */
export function readConfiguration({ index, command }: Entry): Configuration {
  return { ...(JSON.parse(command) as ConfigurationRecord), index };
}

/** The configuration of a stored log; undefined if neither its entries nor its snapshot has one. */
export function newestConfiguration(
  entries: readonly Entry[],
  ofSnapshot: Entry | undefined,
): Configuration | undefined {
  const entry = entries.findLast((each) => each.kind === 'configuration') ?? ofSnapshot;
  return entry && readConfiguration(entry);
}

export function memberOf({ members }: ConfigurationRecord, id: NodeId): Member | undefined {
  return members.find((member) => member.id === id);
}

/** Rule C1: only the directory that the configuration names counts, in any quorum. */
export function names(configuration: ConfigurationRecord, id: NodeId, directory: string | null): boolean {
  return directory !== null && memberOf(configuration, id)?.directory === directory;
}

/** The servers with a voter slot, whether or not the slot is vacant. */
export function votersOf({ members }: ConfigurationRecord): NodeId[] {
  return members.filter(({ isVoter }) => isVoter).map(({ id }) => id);
}

/** The quorum size. A vacant slot counts like a voter that is down, so that replacing a disk never lowers the quorum. */
export function quorumOf(configuration: ConfigurationRecord): number {
  return majorityOf(votersOf(configuration).length);
}

/** The configuration after a change. */
export function changed(before: ConfigurationRecord, change: Change): ConfigurationRecord {
  const { kind, id } = change;
  const old = memberOf(before, id) ?? { id, isVoter: false, directory: null };
  const member = changedMember(old, change);
  const others = before.members.filter((each) => each.id !== id);
  // Rule C9: a directory that loses its slot is retired.
  const lost = old.directory === null || old.directory === member?.directory ? [] : [old.directory];
  const isReconfigured = before.isReconfigured === true || (kind !== 'promote' && kind !== 'vacate');
  return {
    cluster: before.cluster,
    members: member === null ? others : [...others, member].sort((a, b) => a.id - b.id),
    retired: [...before.retired, ...lost].slice(-RETIRED_MAX),
    change: { kind, id },
    ...(isReconfigured && { isReconfigured }),
  };
}

function changedMember(member: Member, change: Change): Member | null {
  switch (change.kind) {
    case 'add':
    case 'move':
      return { ...member, address: change.address };
    case 'promote':
      return { ...member, isVoter: true, directory: change.directory };
    case 'vacate':
      return { ...member, directory: null };
    case 'remove':
      return null;
  }
}
