import { majorityOf } from '../../../src/raft/config.js';
import type { TraceRecord } from '../../../src/raft/output.js';
import { isRequest, type Message, type NodeId } from '../../../src/raft/types.js';
import { seconds } from '../../../src/dashboard/format.js';
import { messageName } from './messageText.js';
import { reasons, type Reason } from './reasons.js';
import { TICK_MS } from './setup.js';
import { listedInOrder, named, type Flight, type LogChange, type RunEvent, type Scene } from './view.js';

/** The weights of sentences. A detail is shown only while stepping; at a key event, a film waits for the reader. */
const DETAIL = 0;
export const NOTABLE = 1;
export const KEY_EVENT = 2;
const BROKEN = 3;

/** A sentence about the run, and the things that it names. */
export interface NarrationLine {
  readonly text: string;
  readonly weight: number;
  readonly atMs: number;
  readonly servers: readonly NodeId[];
  /** The index of the entry that it is about. */
  readonly entry?: number | undefined;
  readonly reason: Reason;
  readonly event?: RunEvent;
}

/** Two sentences of one moment are said together when they fit into this many characters. */
const LINE_CHARS = 170;
/** After this time without events, the narration explains what keeps the cluster stable. */
const QUIET_MS = 400;
/** How far back a sentence is looked for. */
const EVENTS_MAX = 300;

/**
 * The latest thing to say about a moment; undefined when nothing has happened.
 *
 * @param isDetailed single messages are told, too
 * @param hasLogs false while the reader has not been shown any entries
 */
export function lineAt(scene: Scene, isDetailed: boolean, hasLogs = true): NarrationLine | undefined {
  const isWanted = ({ weight, entry }: NarrationLine): boolean =>
    (isDetailed || weight > DETAIL) && (hasLogs || entry === undefined);
  const told = latest(scene, isWanted);
  const since = told?.atMs ?? -1;
  if (!isDetailed) return (scene.nowMs > since + QUIET_MS ? quietLine(scene) : undefined) ?? told;
  return [told, appliedLine(scene), flightLine(scene.flights)]
    .filter((line) => line !== undefined)
    .filter(isWanted)
    .sort((a, b) => b.atMs - a.atMs)[0];
}

/** Like {@link lineAt} without details, except that a later change of a log replaces the sentence of an event. */
export function playedLineAt(scene: Scene, hasLogs: boolean): NarrationLine | undefined {
  const line = lineAt(scene, false, hasLogs);
  const change = scene.logChange;
  if (!hasLogs || change === undefined || line?.weight === BROKEN) return line;
  const told = latest(scene, ({ weight }) => weight > DETAIL);
  if (change.position <= (told?.event?.position ?? -1)) return line;
  return (scene.nowMs > change.atMs + QUIET_MS ? quietLine(scene) : undefined) ?? logLine(scene, change);
}

/** The sentences of these events, the oldest first. */
export function linesOf(events: readonly RunEvent[], size: number): NarrationLine[] {
  return events.flatMap((event) => {
    const moment = events.filter(({ position }) => position === event.position);
    return lineOf(event, moment, size) ?? [];
  });
}

function latest(scene: Scene, isWanted: (line: NarrationLine) => boolean): NarrationLine | undefined {
  const events = scene.events.slice(-EVENTS_MAX);
  const size = scene.views().length;
  while (events.length > 0) {
    const last = events.at(-1)?.position;
    const moment = events.splice(events.findLastIndex(({ position }) => position !== last) + 1);
    const lines = linesOf(moment, size).filter(isWanted);
    const weight = Math.max(...lines.map((line) => line.weight));
    const [line, before] = lines.filter((each) => each.weight === weight).reverse();
    if (line === undefined) continue;
    if (before === undefined || before.text.length + line.text.length > LINE_CHARS) return line;
    return {
      ...line,
      text: `${before.text} ${line.text}`,
      servers: [...before.servers, ...line.servers],
      entry: line.entry ?? before.entry,
    };
  }
  return undefined;
}

/** A sentence, its weight, and the servers that it names beside the one of its event. */
type Sentence = readonly [text: string, weight: number, others?: readonly NodeId[]];

/** Undefined when another event of the moment says it better. */
function lineOf(event: RunEvent, moment: readonly RunEvent[], size: number): NarrationLine | undefined {
  const { record, server, atMs, entry } = event;
  const sentence =
    record === undefined || server === null
      ? sentenceOf(event, moment)
      : sentenceOfRecord(record, server, event, moment, size);
  if (sentence === undefined) return undefined;
  const [words, weight, others = []] = sentence;
  const text = `${words.charAt(0).toUpperCase()}${words.slice(1)}.`;
  const servers = server === null ? others : [server, ...others];
  const isFollowing = record?.kind === 'role' && record.role === 'follower';
  const reason = isFollowing ? reasons.heartbeat : reasons[event.kind];
  return { text, weight, atMs, servers, entry: entry?.index, reason, event };
}

function sentenceOf(event: RunEvent, moment: readonly RunEvent[]): Sentence | undefined {
  const { kind, server, text, link, entry, holders } = event;
  const alike = moment.filter((other) => other.kind === kind && other.link?.kind === link?.kind);
  if (link !== undefined) return event === alike.at(-1) ? linksSentence(alike) : undefined;
  if (kind === 'broken') return [`broken: ${text}`, BROKEN];
  if (kind === 'lost') return [text, DETAIL];
  if (kind === 'commit') {
    const isOpening = alike.every((each) => each.entry?.kind !== 'command');
    const isLast = entry === alike.at(-1)?.entry;
    return isLast ? [text, isOpening ? DETAIL : KEY_EVENT, holders ?? []] : undefined;
  }
  // A leader that steps down or stops fails its calls, and is the more important event.
  if (kind === 'answer' && moment.some((other) => other.kind === 'fault' || other.kind === 'newerTerm'))
    return [text, NOTABLE];
  if (server === null || kind === 'call' || kind === 'answer') return [text, KEY_EVENT];
  const same = alike.filter((other) => other.text === text);
  if (event !== same.at(-1)) return undefined;
  const servers = same.flatMap((other) => other.server ?? []);
  return [`${named(servers)} ${same.length > 1 ? text.replace(/^is /, 'are ') : text}`, KEY_EVENT, servers];
}

/** Cutting a server off changes many links, and is one thing to say. */
function linksSentence(changes: readonly RunEvent[]): Sentence | undefined {
  const links = changes.flatMap(({ link }) => link ?? []);
  const [first] = links;
  if (first === undefined) return undefined;
  if (links.length === 1) return [changes[0]?.text ?? '', KEY_EVENT, [first.from, first.to]];
  const near = links.filter(({ to }) => to === first.to).map(({ from }) => from);
  const far = links.filter(({ from }) => from === first.from).map(({ to }) => to);
  const state = { cut: 'cut', heal: 'working again', slow: 'slow', lossy: 'lossy' }[first.kind];
  const isBetween = links.every(({ from, to }) =>
    near.includes(from) ? far.includes(to) : far.includes(from) && near.includes(to),
  );
  if (!isBetween || links.length !== 2 * near.length * far.length)
    return [`${links.length} links are ${state}`, KEY_EVENT];
  const are = near.length === 1 ? 'is' : 'are';
  if (first.kind === 'cut') return [`${named(near)} ${are} cut off from ${named(far)}`, KEY_EVENT, near];
  return [`the links between ${named(near)} and ${named(far)} are ${state}`, KEY_EVENT, near];
}

function sentenceOfRecord(
  record: TraceRecord,
  id: NodeId,
  { text, change }: RunEvent,
  moment: readonly RunEvent[],
  size: number,
): Sentence | undefined {
  const who = `server ${id}`;
  const { term } = record;
  const own = moment.flatMap((other) => (other.server === id ? (other.record ?? []) : []));
  switch (record.kind) {
    case 'campaign': {
      const isCandidate = own.some((other) => other.kind === 'role' && other.role === 'candidate');
      const asks = isCandidate
        ? `It sends RequestVote to ask the others for their vote in term ${term + 1}`
        : 'Before it raises its term, it asks whether it would win: a pre-vote';
      return [`${who} ${causeOf(record)}. ${asks}`, KEY_EVENT];
    }
    case 'role':
      if (record.role === 'follower' && record.leader !== null)
        return [`${who} hears from leader ${record.leader}, and follows it`, DETAIL, [record.leader]];
      if (record.role !== 'candidate' || own.some(({ kind }) => kind === 'campaign')) return undefined;
      return [`a majority would vote for ${who}. It sends RequestVote for term ${term}`, KEY_EVENT];
    case 'newerTerm': {
      const learns = `${who} learns from server ${record.from} that term ${term} has begun`;
      if (change?.before.role === 'leader') return [`${learns}, and steps down`, KEY_EVENT, [record.from]];
      return own.some(({ kind }) => kind === 'ballot') ? undefined : [learns, DETAIL, [record.from]];
    }
    case 'ballot': {
      const { candidate, refusal } = record;
      const vote = `server ${candidate} its ${record.ballot === 'vote' ? 'vote' : 'pre-vote'} for term ${term}`;
      const why = refusals[refusal ?? ''] ?? text.split('refused, ')[1] ?? '';
      return [
        refusal === null ? `${who} gives ${vote}` : `${who} denies ${vote}: ${why}`,
        NOTABLE,
        [candidate],
      ];
    }
    case 'elected': {
      const { votes } = record;
      const enough = votes.length >= majorityOf(size) ? 'a majority' : 'no majority';
      const count = `${votes.length} of ${size}, ${enough}`;
      return [`${who} has the votes of ${named(votes)}: ${count}. It leads term ${term}`, KEY_EVENT, votes];
    }
    case 'leaderLost':
      return [`${who} finds its connections to leader ${record.leader} closed`, NOTABLE, [record.leader]];
    case 'appendRejected':
      return [
        `${who} rejects AppendEntries: its log has no entry at prevLogIndex ${record.previous.index} with prevLogTerm ${record.previous.term}`,
        KEY_EVENT,
        [record.leader],
      ];
    case 'truncated':
      return [
        `${who} replaces its log from entry ${record.from} on with the leader’s, which differs there`,
        KEY_EVENT,
      ];
    case 'probe':
      return [`${who} lowers nextIndex for server ${record.peer} to ${record.nextIndex}`, DETAIL];
    case 'votesAskedAgain':
    case 'quorum':
      return [`${who} ${text}`, DETAIL];
    case 'handOver':
    case 'snapshotSent':
    case 'snapshotInstalled':
      return [`${who} ${text}`, KEY_EVENT];
  }
}

const refusals: Readonly<Record<string, string>> = {
  votedForOther: 'it has voted already',
  olderLog: 'the candidate’s log is behind its own',
};

function causeOf({ cause, silentTicks }: Extract<TraceRecord, { kind: 'campaign' }>): string {
  if (cause === 'requested') return 'is made to time out';
  if (cause === 'handOver') return 'is asked to take over';
  if (cause === 'leaderLost') return 'has lost its leader';
  if (silentTicks === null) return 'has heard no leader, and its timer has run out';
  return `has heard no leader for ${seconds(silentTicks * TICK_MS)}`;
}

function quietLine(scene: Scene): NarrationLine | undefined {
  const running = scene.views().filter(({ condition }) => condition === 'running');
  const leader = running.find(({ role }) => role === 'leader');
  // Of real servers neither logs nor heartbeats are seen.
  if (leader === undefined || leader.log.length === 0 || running.length < 2) return undefined;
  const isQuiet = running.every(
    ({ id, leader: followed, waitingCalls }) =>
      followed === leader.id && waitingCalls === 0 && !scene.isCut(leader.id, id),
  );
  if (!isQuiet) return undefined;
  const text = `Server ${leader.id} leads term ${leader.term}. Its heartbeats restart the timers of the followers.`;
  return { text, weight: DETAIL, atMs: scene.nowMs, servers: [leader.id], reason: reasons.heartbeat };
}

/** Names all servers that the change is true of, so that the sentence keeps its form while an entry spreads. */
function logLine(scene: Scene, { kind, server, index, atMs }: LogChange): NarrationLine {
  const views = scene.views();
  const term = views[server]?.log[index - 1]?.term;
  const servers = views
    .filter(({ log, commitIndex, condition }) =>
      kind === 'appended' ? log[index - 1]?.term === term : condition === 'running' && commitIndex >= index,
    )
    .map(({ id }) => id);
  const text =
    kind === 'appended'
      ? `Entry ${index} is now in the ${servers.length === 1 ? 'log' : 'logs'} of ${named(servers)}.`
      : `Entry ${index} is now marked as committed on ${named(servers)}.`;
  const reason = kind === 'appended' ? reasons.append : reasons.commit;
  return { text, weight: DETAIL, atMs, servers, entry: index, reason };
}

function appliedLine({ applied }: Scene): NarrationLine | undefined {
  if (applied === undefined) return undefined;
  const { server, index, atMs } = applied;
  const text = `Server ${server} learns that entry ${index} is committed, and applies it.`;
  return { text, weight: DETAIL, atMs, servers: [server], entry: index, reason: reasons.commit };
}

/** The messages that have left last. */
function flightLine(flights: readonly Flight[]): NarrationLine | undefined {
  const newest = flights.at(-1);
  if (newest === undefined) return undefined;
  const { message, leftMs: atMs } = newest;
  const { from, type } = message;
  const to = flights
    .filter((other) => other.leftMs === atMs && other.message.from === from && other.message.type === type)
    .map((other) => other.message.to);
  const [words, reason, entry] = flightWords(message, named(to));
  return { text: `Server ${from} ${words}.`, weight: DETAIL, atMs, servers: [from, ...to], entry, reason };
}

function flightWords(message: Message, to: string): readonly [string, Reason, number?] {
  const sends = `sends ${isRequest(message) ? '' : 'its '}${messageName(message)} to ${to}`;
  if ('granted' in message) return [`${sends}: voteGranted is ${message.granted}`, reasons.ballot];
  if ('lastLogIndex' in message) return [sends, reasons.ballot];
  if (message.type === 'appendEntriesResponse')
    return message.success
      ? [`${sends}: it has stored entry ${message.matchIndex}`, reasons.append, message.matchIndex]
      : [`${sends}: success is false`, reasons.appendRejected];
  const indexes = message.type === 'appendEntries' ? message.entries.map(({ index }) => index) : [];
  const last = indexes.at(-1);
  if (last !== undefined) {
    const entries = indexes.length > 3 ? `${indexes[0] ?? last} to ${last}` : listedInOrder(indexes);
    return [`${sends}, with ${indexes.length === 1 ? 'entry' : 'entries'} ${entries}`, reasons.append, last];
  }
  if (message.type === 'appendEntries') return [`${sends}, without entries: a heartbeat`, reasons.heartbeat];
  if (message.type.startsWith('heartbeat')) return [sends, reasons.heartbeat];
  return [sends, message.type.startsWith('installSnapshot') ? reasons.snapshotSent : reasons.append];
}
