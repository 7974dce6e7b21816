import type { HashList } from '../../protocol/command.js';
import type { ClusterMember, ClusterMembers } from '../../protocol/members.js';
import { indexOfForbidden, PrebuiltXml, XmlRpcDouble } from '../../wire/xmlrpc/index.js';
import type { ParsedValue, XmlRpcValue } from '../../wire/xmlrpc/types.js';

/**
 * A hash list to write, usually a `string[]`. The servers do not interpret it, and also accept strings, integers,
 * booleans and `Uint8Array`s, and any arrays and `Map`s of these.
 */
export type HashListInput = XmlRpcValue;

/** An entry of the file map. */
export interface FileInfo {
  /** The version of the last update; the first update has version 1. */
  readonly version: number;
  /** The hash list as it was written. {@link hashesOf} reads it as strings. */
  readonly hashList: ParsedValue;
}

/**
 * Reads a hash list as strings. The servers store whatever a client has sent, so the declared type of a hash list is
 * wider than `string[]`. A deleted file has the hash list `['0']`.
 *
 * @param hashList the `hashList` of a {@link FileInfo}, or the `hashlist` of a {@link FileRecord}
 * @throws TypeError if the hash list is not an array of strings
 */
export function hashesOf(hashList: ParsedValue | HashList): string[] {
  const items: unknown = hashList;
  if (!Array.isArray(items))
    throw new TypeError(
      `a hash list must be an array of strings, such as file.hashList, not ${described(items)}`,
    );
  return items.map((item: unknown, at) => {
    if (typeof item === 'string') return item;
    throw new TypeError(`item ${at} of the hash list is ${described(item)}, not a string`);
  });
}

/** Selects the keys of a page. */
export interface KeyPageQuery {
  /** Only keys that begin with this. @default all keys */
  readonly prefix?: string | undefined;
  /** Only keys that come after this one, which need not exist: the `next` of the previous page. */
  readonly after?: string | undefined;
  /** At most this many, from 1 to 10,000; a page of long keys has fewer. @default 1000 */
  readonly limit?: number | undefined;
}

/** Another server, as the leader sees it. */
export interface PeerInfo {
  readonly id: number;
  readonly address: string;
  /** The last log index that the peer is known to have. */
  readonly matchIndex: number;
  /** The next log index to send to the peer. */
  readonly nextIndex: number;
  /** The time since the leader last heard from the peer, in any term; -1 if it never has. */
  readonly lastContactMs: number;
}

/** The result of {@link SurfStoreClient.status}. */
export interface ServerStatus {
  readonly id: number;
  readonly address: string;
  /** The Raft role, such as `follower`, `candidate` or `leader`. */
  readonly role: string;
  /** Whether the server was crashed by {@link SurfStoreClient.crash}. */
  readonly crashed: boolean;
  readonly lifecycle: string;
  readonly term: number;
  /** The id of the leader; -1 if it is unknown. */
  readonly leader: number;
  /** Whether the server is the leader and hears from a majority. */
  readonly hasQuorum: boolean;
  /** The id of the server that got this server's vote in this term; -1 for none. */
  readonly votedFor: number;
  /** The last log index that is known to be committed. */
  readonly commitIndex: number;
  /** The last log index that the state machine has applied. */
  readonly lastApplied: number;
  /** The index of the last log entry. */
  readonly lastIndex: number;
  /** The last entry that the server's snapshot covers, 0 without one. */
  readonly snapshotIndex: number;
  /** The number of entries in the log: those after the snapshot, and a tail of those that it covers. */
  readonly logLength: number;
  /** The number of client calls that are waiting for an answer. */
  readonly waitingCalls: number;
  /** The peers that this server ignores because of `makeUnreachableFrom`. */
  readonly unreachableFrom: readonly number[];
  /** The peers that this server rejects because they do not belong to its cluster, and why. */
  readonly estranged: readonly { readonly id: number; readonly reason: string }[];
  readonly files: number;
  readonly uptimeSeconds: number;
  /** The release of SurfStore. */
  readonly version: string;
  /** The replication progress of the other servers, reported by the leader. */
  readonly peers: readonly PeerInfo[];
  /** Present while the server runs with `--join` and has not yet heard from its cluster. */
  readonly isJoining?: boolean;
  /** Reported by the leader, if there are any: the servers that answer, but do not count towards a majority. */
  readonly learners?: readonly number[];
  /** The feature level of the server's binary. */
  readonly programLevel?: number;
  /** The feature level that its cluster uses. */
  readonly clusterLevel?: number;
  /** Reported by the leader during a rolling upgrade: the servers that are holding back the next feature level. */
  readonly levelHeldBackBy?: readonly number[];
  /** Reported by the leader during a rolling upgrade: the time until the feature level is raised; otherwise -1. */
  readonly levelRisesInSeconds?: number;
  /** State checksums over all results up to an index. A different `crc` at the same `index` means diverged states. */
  readonly resultSums?: readonly { readonly index: number; readonly crc: string }[];
  /**
   * The server's own estimate of its memory use: state, histories, buffers, and old values that snapshots and backups
   * need.
   */
  readonly memoryMiB?: number;
  /** The server's heap limit. */
  readonly heapMiB?: number;
  /** The heap size that the server needs for its state size limit and the history budgets. */
  readonly heapNeededMiB?: number;
  /**
   * The age of the last complete moment of the continuous backup. Absent if no `backup follow` process has reported to
   * this server.
   */
  readonly backupAgeSeconds?: number;
}

/** A summary of the tombstones that a cluster has purged. */
export interface ForgottenNames {
  /** The total number purged so far. */
  readonly names: number;
  /** The highest version of any purged tombstone. */
  readonly version: number;
  /** The id of the cluster, which a restore changes; empty without data directories. */
  readonly cluster: string;
}

/** An action of a server and its reason, from {@link SurfStoreClient.trace}. */
export interface TracedStep {
  /** ISO 8601, by the server's clock. */
  readonly time: string;
  readonly kind: string;
  readonly text: string;
}

/** Values that are nested deeper are not written. */
const DEPTH_MAX = 500;

/**
 * Checks that a value survives a round trip: the XML-RPC writer substitutes values that it cannot write.
 *
 * @param what names the value in the error
 * @throws TypeError
 */
export function requireCarried(value: unknown, what: string, depth = 0): void {
  if (typeof value === 'string') requireCharacters(value, what);
  else if (Array.isArray(value) && depth < DEPTH_MAX) {
    // Not forEach, which skips holes.
    for (let at = 0; at < value.length; at += 1) requireCarried(value[at], `${what}[${at}]`, depth + 1);
  } else if (value instanceof Map && depth < DEPTH_MAX) {
    for (const [name, member] of value as Map<unknown, unknown>) {
      requireCarried(name, `a name in ${what}`);
      requireCarried(member, `${what}[${String(name)}]`, depth + 1);
    }
  } else if (!isScalar(value))
    throw new TypeError(
      `${what} must be text, a whole number of 64 bits, a boolean, bytes, or a list or Map of these, not ${described(value)}`,
    );
}

function requireCharacters(text: string, what: string): void {
  const at = indexOfForbidden(text);
  if (at < 0) return;
  const code = text.charCodeAt(at).toString(16).toUpperCase().padStart(4, '0');
  throw new TypeError(`${what} has the character U+${code}, which XML cannot carry`);
}

function isScalar(value: unknown): boolean {
  if (typeof value === 'number') return Number.isInteger(value) && Math.abs(value) < 2 ** 63;
  if (typeof value === 'bigint') return BigInt.asIntN(64, value) === value;
  return (
    typeof value === 'boolean' ||
    value instanceof Uint8Array ||
    value instanceof XmlRpcDouble ||
    value instanceof PrebuiltXml
  );
}

/**
 * Serializes the value as JSON, without loss.
 *
 * @throws TypeError for a value with a part that JSON cannot carry
 */
export function jsonOf(value: unknown, what = 'the value'): string {
  // JSON.stringify itself throws for cycles and bigints.
  const json = JSON.stringify(value) as string | undefined;
  requireJson(value, what);
  if (json === undefined) throw new TypeError(`${what} must be something that JSON can carry`);
  return json;
}

/** Rejects the values that JSON.stringify would silently omit or replace with null. */
function requireJson(value: unknown, where: string): void {
  if (value === null || typeof value === 'string' || typeof value === 'boolean') return;
  if (typeof value === 'number' && Number.isFinite(value)) return;
  if (Array.isArray(value)) {
    for (let index = 0; index < value.length; index += 1) requireJson(value[index], `${where}[${index}]`);
  } else if (isPlainObject(value)) {
    for (const [name, member] of Object.entries(value))
      requireJson(member, `${where}[${JSON.stringify(name)}]`);
  } else {
    throw new TypeError(`${where} must be something that JSON can carry, not ${described(value)}`);
  }
}

/** An object of any realm whose prototype is null or has no prototype itself. */
export function isPlainObject(value: unknown): value is object {
  if (typeof value !== 'object' || value === null) return false;
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}

/** Names a value, or its kind, in an error. */
export function described(value: unknown): string {
  if (typeof value === 'number' || typeof value === 'bigint' || value === undefined) return String(value);
  if (value === null) return 'null';
  const { constructor: maker } = value as { constructor?: { name: string } };
  const kind = typeof value === 'object' ? (maker?.name ?? 'object') : typeof value;
  return `${/^[aeiou]/i.test(kind) ? 'an' : 'a'} ${kind}`;
}

/** @throws TypeError when the answer is not what the method returns: the server does not belong to this service */
export function asBoolean(value: ParsedValue): boolean {
  if (typeof value !== 'boolean') throw unexpected('a boolean');
  return value;
}

/** @throws TypeError */
export function asText(value: ParsedValue): string {
  if (typeof value !== 'string') throw unexpected('a string');
  return value;
}

/** @throws TypeError */
export function asBytes(value: ParsedValue): Uint8Array {
  if (!(value instanceof Uint8Array)) throw unexpected('base64');
  return value;
}

/** @throws TypeError */
export function asTexts(value: ParsedValue): string[] {
  return asArray(value).map(asText);
}

/** @throws TypeError */
export function asInt(value: ParsedValue): number {
  if (typeof value === 'bigint') return Number(value);
  if (typeof value !== 'number') throw unexpected('an int');
  return value;
}

/** @throws TypeError */
export function asFileMap(value: ParsedValue): Map<string, FileInfo> {
  const files = new Map<string, FileInfo>();
  for (const [name, info] of asStruct(value)) {
    if (!Array.isArray(info) || info[0] === undefined || info[1] === undefined)
      throw unexpected('[version, hashlist]');
    files.set(name, { version: asInt(info[0]), hashList: info[1] });
  }
  return files;
}

/** @throws TypeError */
export function asStatus(value: ParsedValue): ServerStatus {
  const status = asStruct(value);
  const learners = asArray(status.get('learners')).map(asInt);
  return {
    id: int(status, 'id'),
    address: text(status, 'address'),
    role: text(status, 'role'),
    crashed: status.get('crashed') === true,
    lifecycle: text(status, 'lifecycle'),
    term: int(status, 'term'),
    leader: int(status, 'leader'),
    hasQuorum: status.get('hasQuorum') === true,
    votedFor: int(status, 'votedFor'),
    commitIndex: int(status, 'commitIndex'),
    lastApplied: int(status, 'lastApplied'),
    lastIndex: int(status, 'lastIndex'),
    snapshotIndex: int(status, 'snapshotIndex'),
    logLength: int(status, 'logLength'),
    waitingCalls: int(status, 'waitingCalls'),
    unreachableFrom: asArray(status.get('unreachableFrom')).map(asInt),
    estranged: asArray(status.get('estranged')).map(asMismatch),
    files: int(status, 'files'),
    uptimeSeconds: int(status, 'uptimeSeconds'),
    version: text(status, 'version'),
    peers: asArray(status.get('peers')).map(asPeer),
    ...(status.get('isJoining') === true ? { isJoining: true } : {}),
    ...(learners.length > 0 && { learners }),
    programLevel: int(status, 'programLevel'),
    clusterLevel: int(status, 'clusterLevel'),
    levelHeldBackBy: asArray(status.get('levelHeldBackBy')).map(asInt),
    levelRisesInSeconds: int(status, 'levelRisesInSeconds'),
    resultSums: asArray(status.get('resultSums'))
      .map(asStruct)
      .map((sum) => ({ index: int(sum, 'index'), crc: text(sum, 'crc') })),
    ...(status.has('backupAgeSeconds') && { backupAgeSeconds: int(status, 'backupAgeSeconds') }),
    memoryMiB: int(status, 'memoryMiB'),
    heapMiB: int(status, 'heapMiB'),
    heapNeededMiB: int(status, 'heapNeededMiB'),
  };
}

/** @throws TypeError */
export function asForgotten(value: ParsedValue): ForgottenNames {
  const struct = asStruct(value);
  return { names: int(struct, 'names'), version: int(struct, 'version'), cluster: text(struct, 'cluster') };
}

/** @throws TypeError */
export function asTrace(value: ParsedValue): TracedStep[] {
  return asArray(value).map((item) => {
    const step = asStruct(item);
    return { time: text(step, 'time'), kind: text(step, 'kind'), text: text(step, 'text') };
  });
}

/** @throws TypeError */
export function asMembers(value: ParsedValue): ClusterMembers {
  const struct = asStruct(value);
  return {
    index: int(struct, 'index'),
    cluster: text(struct, 'cluster'),
    server: int(struct, 'server'),
    leader: int(struct, 'leader'),
    isCommitted: struct.get('isCommitted') === true,
    hasAllBlocks: struct.get('hasAllBlocks') === true,
    members: asArray(struct.get('members')).map(asMember),
  };
}

/** The members in a server's status, which does not say whether they are committed. @throws TypeError */
export function membersInStatus(value: ParsedValue): ClusterMembers {
  const status = asStruct(value);
  return {
    index: int(status, 'configurationIndex'),
    cluster: text(status, 'cluster'),
    server: int(status, 'id'),
    leader: -1,
    isCommitted: false,
    hasAllBlocks: false,
    members: asArray(status.get('members')).map(asMember),
  };
}

function asMember(value: ParsedValue): ClusterMember {
  const member = asStruct(value);
  const state = text(member, 'state');
  if (state !== 'voter' && state !== 'learner' && state !== 'vacant') throw unexpected('a state of a member');
  return {
    id: int(member, 'id'),
    state,
    address: text(member, 'address'),
    directory: text(member, 'directory'),
    problem: member.has('problem') ? text(member, 'problem') : '',
  };
}

function asMismatch(value: ParsedValue): ServerStatus['estranged'][number] {
  const server = asStruct(value);
  return { id: int(server, 'id'), reason: text(server, 'reason') };
}

function asPeer(value: ParsedValue): PeerInfo {
  const peer = asStruct(value);
  return {
    id: int(peer, 'id'),
    address: text(peer, 'address'),
    matchIndex: int(peer, 'matchIndex'),
    nextIndex: int(peer, 'nextIndex'),
    lastContactMs: int(peer, 'lastContactMs'),
  };
}

function asArray(value: ParsedValue | undefined): readonly ParsedValue[] {
  if (!Array.isArray(value)) throw unexpected('an array');
  return value;
}

function asStruct(value: ParsedValue): Map<string, ParsedValue> {
  if (!(value instanceof Map)) throw unexpected('a struct');
  return value;
}

function int(struct: Map<string, ParsedValue>, name: string): number {
  return asInt(struct.get(name) ?? null);
}

function text(struct: Map<string, ParsedValue>, name: string): string {
  const value = struct.get(name);
  if (typeof value !== 'string') throw unexpected(`a string as ${name}`);
  return value;
}

export function unexpected(what: string): TypeError {
  return new TypeError(`the server's answer is not ${what}; is it a server of this service?`);
}
