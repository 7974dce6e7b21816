import { LINEAGE_MAX } from '../../raft/inMemory/lineage.js';
import type { Mutable } from '../../raft/output.js';
import type {
  AppendEntries,
  AppendEntriesResponse,
  ConflictHint,
  Entry,
  EntryId,
  Heartbeat,
  HeartbeatResponse,
  InstallSnapshot,
  InstallSnapshotResponse,
  Incarnation,
  LogSummary,
  Message,
  RefusalReason,
  RequestMessage,
  ResponseMessage,
  Sender,
  MemberStatus,
} from '../../raft/types.js';
import type { RecentElection, ResultChecksum } from '../../protocol/sample.js';
import { receivedKind } from '../upgrade/entryKinds.js';
import { parseJson } from '../../util/slices/parseJson.js';
import type { Sliced } from '../../util/slices/sliced.js';
import { carriedByXml } from '../../wire/xmlrpc/index.js';

/** The appends of a busy cluster are this long. They consist of strings, which take about a millisecond to parse. */
const PARSED_AT_ONCE_CHARS = 256 * 1024;

/** Thrown for text that is not a valid Raft message. The error message says what is wrong. */
export class MessageError extends Error {
  override readonly name = 'MessageError';
}

/** Encodes a message as one line of JSON that is safe to embed in XML. */
export function encodeMessage(message: Message): string {
  return carriedByXml(JSON.stringify(message));
}

/** @throws MessageError for a text that no correct server would send as a request */
export function decodeRequest(text: string): RequestMessage {
  return requestOf(parseFields(text));
}

/** Like {@link decodeRequest}, but yields to the event loop between slices. */
export function* decodeLongRequest(text: string): Sliced<RequestMessage> {
  let value: unknown;
  try {
    value = text.length <= PARSED_AT_ONCE_CHARS ? JSON.parse(text) : yield* parseJson(text);
  } catch {
    throw new MessageError('not JSON');
  }
  return requestOf(fieldsOf(value, 'message'));
}

/** @throws MessageError */
export function requestOf(fields: Fields): RequestMessage {
  switch (fields['type']) {
    case 'preVote':
    case 'requestVote':
      return addressed(fields, {
        type: fields['type'],
        lastLogIndex: count(fields, 'lastLogIndex'),
        lastLogTerm: count(fields, 'lastLogTerm'),
        ...(isSet(fields, 'isHandedOver') ? { isHandedOver: true } : {}),
      });
    case 'appendEntries':
      return appendEntries(fields);
    case 'heartbeat':
      return heartbeat(fields);
    case 'installSnapshot':
      return installSnapshot(fields);
    default:
      throw new MessageError('type is not that of a request');
  }
}

/** @throws MessageError for a text that no correct server would send as a response */
export function decodeResponse(text: string): ResponseMessage {
  const fields = parseFields(text);
  switch (fields['type']) {
    case 'refusal':
      return addressed(fields, { type: 'refusal', reason: reasonOf(fields['reason']) });
    case 'preVoteResponse':
    case 'requestVoteResponse':
      return addressed(fields, { type: fields['type'], granted: flag(fields, 'granted') });
    case 'appendEntriesResponse':
      return appendEntriesResponse(fields);
    case 'heartbeatResponse':
      return heartbeatResponse(fields);
    case 'installSnapshotResponse':
      return installSnapshotResponse(fields);
    default:
      throw new MessageError('type is not that of a response');
  }
}

const reasons: readonly RefusalReason[] = ['roster', 'cluster', 'history', 'lineage'];

function reasonOf(value: unknown): RefusalReason {
  const known = reasons.find((each) => each === value);
  if (known === undefined) throw new MessageError('reason is unknown');
  return known;
}

type Fields = Readonly<Record<string, unknown>>;

/** @throws MessageError */
export function parseFields(text: string): Fields {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch {
    throw new MessageError('not JSON');
  }
  return fieldsOf(value, 'message');
}

function fieldsOf(value: unknown, what: string): Fields {
  if (typeof value !== 'object' || value === null || Array.isArray(value))
    throw new MessageError(`${what} is not an object`);
  return value as Fields;
}

function isCount(value: unknown): value is number {
  return typeof value === 'number' && Number.isSafeInteger(value) && value >= 0;
}

function count(fields: Fields, name: string): number {
  const value = fields[name];
  if (!isCount(value)) {
    throw new MessageError(`${name} is not a whole number from 0 to 2^53 - 1`);
  }
  return value;
}

function flag(fields: Fields, name: string): boolean {
  const value = fields[name];
  if (typeof value !== 'boolean') throw new MessageError(`${name} is not a boolean`);
  return value;
}

/** Reads an optional flag, which is omitted when false. */
function isSet(fields: Fields, name: string): boolean {
  return fields[name] !== undefined && flag(fields, name);
}

interface Address {
  readonly from: number;
  readonly to: number;
  readonly term: number;
  readonly sender?: Sender;
  readonly acknowledged?: number;
  readonly met?: Incarnation;
  readonly addressee?: string;
  readonly retired?: string;
  readonly log?: LogSummary;
  readonly supersedes?: true;
  readonly report?: PeerReport;
}

/** Adds the members that every message may have. They are assigned one by one, because object spreads are slow. */
function addressed<const Own extends object>(fields: Fields, own: Own): Own & Address {
  const read = own as Mutable<Address>;
  read.from = count(fields, 'from');
  read.to = count(fields, 'to');
  read.term = count(fields, 'term');
  if (fields['sender'] !== undefined) read.sender = senderOf(fields['sender']);
  // A server records its peers' incarnations, and a sender with a configuration need not be one of its members.
  if (read.from >= SERVERS_MAX && (read.sender?.configuration ?? 0) > 0)
    throw new MessageError('from is no server number');
  if (fields['acknowledged'] !== undefined) read.acknowledged = count(fields, 'acknowledged');
  if (fields['met'] !== undefined) read.met = incarnationOf(fieldsOf(fields['met'], 'met'));
  if (fields['addressee'] !== undefined) read.addressee = idOf(fields, 'addressee');
  if (fields['retired'] !== undefined) read.retired = idOf(fields, 'retired');
  if (fields['log'] !== undefined) read.log = logSummaryOf(fieldsOf(fields['log'], 'log'));
  if (isSet(fields, 'supersedes')) read.supersedes = true;
  if (fields['report'] !== undefined) read.report = reportOf(fields['report']);
  return read as Own & Address;
}

function logSummaryOf(fields: Fields): LogSummary {
  const { lineage } = fields;
  if (!Array.isArray(lineage) || lineage.length > LINEAGE_MAX)
    throw new MessageError('lineage is not a short list');
  return {
    lineage: lineage.map((item: unknown) => {
      const first = termAndIndex(item, 'a leadership');
      if (first.index === 0) throw new MessageError('a leadership begins at no entry');
      return { id: idOf(fieldsOf(item, 'a leadership'), 'id'), ...first };
    }),
    last: entryId(fields, 'last'),
    commitIndex: count(fields, 'commitIndex'),
    isCaughtUp: flag(fields, 'isCaughtUp'),
    readyTicks: count(fields, 'readyTicks'),
  };
}

function idOf(fields: Fields, name: string): string {
  const value = fields[name];
  if (!isId(value)) throw new MessageError(`${name} is not an id`);
  return value;
}

/** Monitoring data that a server sends to its peers: see `peerReports.ts`. */
export interface PeerReport {
  /** The sender's latest state checksum. */
  readonly checksum?: ResultChecksum | undefined;
  readonly elections: readonly RecentElection[];
  /** See `SlowDisks`. */
  readonly slowWriteMs?: number | undefined;
  /** The sender's time of day, if the cluster keeps a history: see `WallClock`. */
  readonly timeMs?: number | undefined;
  readonly memory?: MemoryReport | undefined;
  /** See `WatchedServers`. */
  readonly isWatched?: true | undefined;
}

/** What the leader must know about a server's heap: see `MemoryLimit`. */
export interface MemoryReport {
  /** The size up to which state and history together fit. */
  readonly dataBytesMax: number;
  /** The same by measurements alone, without the estimate. */
  readonly measuredBytesMax: number;
  /** Present while the heap is full: `pinned` if a snapshot or backup contributes to that. */
  readonly full?: 'data' | 'pinned';
}

/** Invalid parts are dropped: monitoring must never stop replication. */
function reportOf(report: unknown): PeerReport {
  const membersOf = (value: unknown): Fields => Object(value) as Fields;
  const { checksum, elections, slowWriteMs, timeMs, memory, isWatched } = membersOf(report);
  const { dataBytesMax, measuredBytesMax, full } = membersOf(memory);
  const { index, crc } = membersOf(checksum);
  return {
    ...(isCount(slowWriteMs) && { slowWriteMs }),
    ...(isCount(timeMs) && { timeMs }),
    ...(isWatched === true && { isWatched }),
    ...(isCount(dataBytesMax) &&
      isCount(measuredBytesMax) && {
        memory: {
          dataBytesMax,
          measuredBytesMax,
          ...((full === 'data' || full === 'pinned') && { full }),
        },
      }),
    checksum: isCount(index) && isId(crc) ? { index, crc } : undefined,
    elections: (Array.isArray(elections) ? elections : []).flatMap((election) => {
      const { term, agoMs, isHandedOver } = membersOf(election);
      return isCount(term) && isCount(agoMs) ? { term, agoMs, isHandedOver: isHandedOver === true } : [];
    }),
  };
}

const standings: readonly MemberStatus[] = ['founder', 'learner', 'voter'];

function senderOf(value: unknown): Sender {
  const fields = fieldsOf(value, 'sender');
  const { roster, cluster, standing } = fields;
  const known = standings.find((each) => each === standing);
  if (known === undefined) throw new MessageError('standing of sender is unknown');
  if (cluster !== null && !isId(cluster)) throw new MessageError('cluster of sender is not an id');
  if (!isId(roster)) throw new MessageError('sender has no roster');
  const { directory, starts, run } = incarnationOf(fields);
  const sender: Mutable<Sender> = { roster, cluster, standing: known, directory, starts, run };
  if (fields['level'] !== undefined) sender.level = count(fields, 'level');
  if (fields['leadership'] !== undefined) sender.leadership = idOf(fields, 'leadership');
  if (fields['origin'] !== undefined) sender.origin = count(fields, 'origin');
  if (fields['configuration'] === undefined) return sender;
  sender.configuration = count(fields, 'configuration');
  if (fields['nameHash'] !== undefined) sender.nameHash = idOf(fields, 'nameHash');
  if (isSet(fields, 'isReconfigured')) sender.isReconfigured = true;
  return sender;
}

function incarnationOf(fields: Fields): Incarnation {
  const { directory, run } = fields;
  if (!isId(directory) || !isId(run)) throw new MessageError('an incarnation has no directory id or run id');
  return { directory, starts: count(fields, 'starts'), run };
}

/** The length of ids is limited, so that a message cannot make a server store large ones. */
function isId(value: unknown): value is string {
  return typeof value === 'string' && value.length <= ID_LENGTH_MAX;
}

const ID_LENGTH_MAX = 64;

function appendEntries(fields: Fields): AppendEntries {
  const term = count(fields, 'term');
  const prevLogIndex = count(fields, 'prevLogIndex');
  const prevLogTerm = count(fields, 'prevLogTerm');
  if (prevLogTerm > term) throw new MessageError('prevLogTerm is above the term');
  const read: Mutable<AppendEntries> = addressed(fields, {
    type: 'appendEntries',
    prevLogIndex,
    prevLogTerm,
    entries: entriesAfter(fields['entries'], prevLogIndex, prevLogTerm, term),
    leaderCommit: count(fields, 'leaderCommit'),
    hasQuorum: flag(fields, 'hasQuorum'),
    sequence: count(fields, 'sequence'),
    readRound: count(fields, 'readRound'),
  });
  const { commitOnceStored, acknowledgements, lives } = fields;
  if (commitOnceStored !== undefined) read.commitOnceStored = count(fields, 'commitOnceStored');
  if (acknowledgements !== undefined) read.acknowledgements = acknowledgementsOf(acknowledgements);
  if (lives !== undefined) read.lives = byServer(lives, 'lives', incarnationOf);
  return read;
}

function acknowledgementsOf(value: unknown): readonly number[] {
  if (!Array.isArray(value) || value.length > SERVERS_MAX || !value.every(isCount))
    throw new MessageError('acknowledgements are not a short list of whole numbers');
  return value;
}

function byServer<T>(value: unknown, what: string, read: (fields: Fields) => T): Readonly<Record<number, T>> {
  const named = Object.entries(fieldsOf(value, what));
  if (named.length > SERVERS_MAX || !named.every(([server]) => /^\d{1,4}$/.test(server)))
    throw new MessageError(`${what} has too many or invalid server ids`);
  return Object.fromEntries(named.map(([server, fields]) => [server, read(fieldsOf(fields, what))]));
}

const SERVERS_MAX = 1000;

function isEntryKind(value: unknown): value is Entry['kind'] {
  return value === 'command' || ['noop', 'configuration', 'cluster', 'admit'].includes(value as string);
}

/** The core acts on a configuration as soon as the entry is in the log, so the entry must be valid. */
function requireConfiguration(command: string): void {
  const { cluster, members, retired } = parseFields(command);
  const isMember = (value: unknown, position: number, all: unknown[]): boolean => {
    const { id, isVoter, directory, address = '' } = fieldsOf(value, 'a member');
    const previous = position === 0 ? -1 : count(fieldsOf(all[position - 1], 'a member'), 'id');
    const hasSlot = isVoter === true && (directory === null || (isId(directory) && directory !== ''));
    const isLearner = isVoter === false && directory === null;
    return (
      isCount(id) &&
      id > previous &&
      id < SERVERS_MAX &&
      (hasSlot || isLearner) &&
      typeof address === 'string'
    );
  };
  const hasMembers = Array.isArray(members) && members.length > 0 && members.every(isMember);
  if (!isId(cluster) || !hasMembers || !Array.isArray(retired) || !retired.every(isId))
    throw new MessageError('a configuration is not valid');
}

function snapshotConfiguration(fields: Fields, last: EntryId): Pick<InstallSnapshot, 'configuration'> {
  if (fields['configuration'] === undefined) return {};
  const { index } = entryId(fields, 'configuration');
  const [configuration] = entriesAfter([fields['configuration']], index - 1, 0, last.term);
  if (configuration?.kind !== 'configuration' || index === 0 || index > last.index)
    throw new MessageError('configuration is not that of the snapshot');
  return { configuration };
}

/** Entries must continue the log: indexes are consecutive, and terms never decrease or exceed the sender's term. */
function entriesAfter(value: unknown, prevIndex: number, prevTerm: number, termMax: number): Entry[] {
  if (!Array.isArray(value)) throw new MessageError('entries is not an array');
  let lastTerm = prevTerm;
  return value.map((item: unknown, offset) => {
    const fields = fieldsOf(item, 'entry');
    const { command } = fields;
    const kind = receivedKind(fields['kind']);
    const term = count(fields, 'term');
    const index = count(fields, 'index');
    if (index !== prevIndex + 1 + offset) throw new MessageError('entries leave a gap in the log');
    if (term < lastTerm || term > termMax)
      throw new MessageError('the terms of the entries are out of order');
    if (!isEntryKind(kind)) throw new MessageError('kind of entry is unknown');
    if (typeof command !== 'string') throw new MessageError('command is not a string');
    if (kind === 'configuration') requireConfiguration(command);
    lastTerm = term;
    return { term, index, kind, command };
  });
}

function installSnapshot(fields: Fields): InstallSnapshot {
  const term = count(fields, 'term');
  const chunk = count(fields, 'chunk');
  const chunkCount = count(fields, 'chunkCount');
  const { data } = fields;
  const last = entryId(fields, 'last');
  if (last.index === 0 || last.term > term) throw new MessageError('last names no entry of the sender');
  if (chunkCount === 0 || chunk > chunkCount) throw new MessageError('chunk is beyond the last one');
  if (typeof data !== 'string') throw new MessageError('data is not a string');
  return addressed(fields, {
    type: 'installSnapshot',
    last,
    chunk,
    chunkCount,
    data,
    ...snapshotConfiguration(fields, last),
    hasQuorum: flag(fields, 'hasQuorum'),
    sequence: count(fields, 'sequence'),
    readRound: count(fields, 'readRound'),
  });
}

function heartbeat(fields: Fields): Heartbeat {
  const term = count(fields, 'term');
  const commit = entryId(fields, 'commit');
  if (commit.term > term) throw new MessageError('commit names no entry of the sender');
  const read: Mutable<Heartbeat> = addressed(fields, {
    type: 'heartbeat',
    commit,
    hasQuorum: flag(fields, 'hasQuorum'),
    sequence: count(fields, 'sequence'),
    readRound: count(fields, 'readRound'),
  });
  if (fields['commitOnceStored'] !== undefined) read.commitOnceStored = count(fields, 'commitOnceStored');
  if (fields['handOver'] !== undefined) read.handOver = entryId(fields, 'handOver');
  return read;
}

function heartbeatResponse(fields: Fields): HeartbeatResponse {
  return addressed(fields, {
    type: 'heartbeatResponse',
    ...(isSet(fields, 'takesOver') ? { takesOver: true } : {}),
    commitIndex: count(fields, 'commitIndex'),
    sequence: count(fields, 'sequence'),
    readRound: count(fields, 'readRound'),
  });
}

function installSnapshotResponse(fields: Fields): InstallSnapshotResponse {
  return addressed(fields, {
    type: 'installSnapshotResponse',
    matchIndex: count(fields, 'matchIndex'),
    nextChunk: count(fields, 'nextChunk'),
    commitIndex: count(fields, 'commitIndex'),
    sequence: count(fields, 'sequence'),
    readRound: count(fields, 'readRound'),
  });
}

function appendEntriesResponse(fields: Fields): AppendEntriesResponse {
  return addressed(fields, {
    type: 'appendEntriesResponse',
    success: flag(fields, 'success'),
    matchIndex: count(fields, 'matchIndex'),
    commitIndex: count(fields, 'commitIndex'),
    sequence: count(fields, 'sequence'),
    readRound: count(fields, 'readRound'),
    conflict: conflictHint(fields['conflict']),
  });
}

function conflictHint(value: unknown): ConflictHint | null {
  return value === null ? null : termAndIndex(value, 'conflict');
}

function entryId(fields: Fields, name: string): EntryId {
  return termAndIndex(fields[name], name);
}

function termAndIndex(value: unknown, what: string): { term: number; index: number } {
  const fields = fieldsOf(value, what);
  return { term: count(fields, 'term'), index: count(fields, 'index') };
}
