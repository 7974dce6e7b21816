// Turns an excerpt into the rows of a sequence diagram, and adds the messages between the servers.
import { counted } from '../../../src/util/format.js';
import { duration } from '../../format.js';
import { callEvents, faultText, mergeEvents, timeText, type CallEvent, type PeerEvent } from './events.js';
import {
  checkStartOf,
  contextCalls,
  faultsIn,
  networkChangesBefore,
  stateText,
  type Excerpt,
  type Period,
} from './excerpt.js';
import { readPeerCalls, type PeerCall } from './peerCalls.js';
import { mentionTests, rankPeerCalls } from './ranking.js';
import { conditionsAt, GRADER, WAITED_MS, type Condition, type TimedCall } from './timeline.js';

/**
 * The vote or the append that went wrong often precedes the first call that shows its effect. So a diagram begins with its
 * check, but at most this much earlier than its excerpt. The check with many clients is too long and too busy for that.
 */
const LEAD_IN_MS = { oneClient: 10_000, manyClients: 2_000 };
const OPEN_ARROWS = 40;
/** So many of the servers' messages are open even if the clients' calls take all arrows. */
const OPEN_PEER_CALLS_MIN = 12;
/** Limits on the size of the page. */
const CLOSED_ROWS_MAX = 300;
const REPEATS_MAX = 8;
const OTHER_CALLS_MAX = 150;

/** A sequence diagram. Times are in milliseconds, and count from the same moment as those of the proof. */
export interface Diagram {
  readonly clients: readonly string[];
  readonly servers: number;
  readonly rows: readonly DiagramRow[];
}

export type DiagramRow = Note | Arrow;

interface RowBase {
  readonly ms: number;
  /** By server, from this row on. */
  readonly conditions: readonly Condition[];
  /** False for a row that the reader has to unfold. */
  readonly isOpen: boolean;
}

/** A fault, the state at the beginning, or a remark on messages that are missing. */
interface Note extends RowBase {
  readonly type: 'fault' | 'comment';
  readonly text: string;
}

export interface Arrow extends RowBase {
  /** `answer`: the answer to a call of an earlier row. */
  readonly type: 'call' | 'answer';
  /** A client's name, or a server's number. */
  readonly caller: string | number;
  readonly callee: number;
  readonly text: string;
  readonly answer?: string | undefined;
  readonly hasFailed: boolean;
  readonly isMarked: boolean;
  /** The following calls on this link that had the same method and answer. */
  readonly repeats?: Repeats | undefined;
}

export interface Repeats {
  count: number;
  untilMs: number;
  /** The first few of them whose arguments differ from those of the call before. */
  readonly changes: { readonly ms: number; readonly text: string }[];
  /** How many further ones had other arguments. */
  omittedChanges: number;
}

/** A call between servers, and the later calls that are folded into it. */
interface PeerRow extends PeerEvent {
  readonly isOpen: boolean;
  readonly rank: number;
  lastText: string;
  repeats?: Repeats;
}

export async function drawDiagram(excerpt: Excerpt): Promise<Diagram> {
  const { timeline, origin, to } = excerpt;
  const { faults, size } = timeline;
  const period = { from: beginningOf(excerpt), to };
  const { open, closed, omitted } = selectCalls(excerpt, period);
  const mentions = mentionTests(excerpt);
  const { calls: peerCalls, droppedUntil } = await readPeerCalls(timeline.traffic, period, (text) =>
    mentions.some((test) => test(text)),
  );
  const shownFaults = faultsIn(timeline, period);
  const openEvents = callEvents(open, shownFaults, to);
  const room = Math.max(OPEN_PEER_CALLS_MIN, OPEN_ARROWS - openEvents.length);
  const { rows: peerRows, omitted: omittedPeerCalls } = foldPeerCalls(peerCalls, excerpt, room);
  const closedEvents = closed.flatMap((call) => callEvents([call], shownFaults, to));
  const base = (at: number): Omit<RowBase, 'isOpen'> => ({
    ms: Math.round(at - origin),
    conditions: conditionsAt(at, faults, size),
  });
  const rows = mergeEvents(shownFaults, [...openEvents, ...closedEvents, ...peerRows]).map(
    (event): DiagramRow => {
      if (event.type === 'peer') return peerArrow(event, base(event.at));
      if (event.type === 'call')
        return { ...base(event.at), ...callArrow(event, excerpt), isOpen: open.includes(event.call) };
      const { conditions } = base(event.untilAt);
      return { ...base(event.at), conditions, type: 'fault', text: faultText(event, origin), isOpen: true };
    },
  );
  const remarks = [
    stateText(timeline, period.from),
    ...gapTexts(period, origin, droppedUntil, omitted + omittedPeerCalls),
  ];
  return {
    clients: [...new Set([...open, ...closed].map(({ client }) => client))].sort(),
    servers: size,
    rows: [
      ...remarks.map((text): Note => ({ ...base(period.from), type: 'comment', text, isOpen: true })),
      ...rows,
    ],
  };
}

/** The moment at which the diagram of an excerpt begins. It never leaves out a cut link or a held message of its check. */
export function beginningOf({ timeline, origin, from, calls, marked }: Excerpt): number {
  const firstChangeAt = networkChangesBefore(timeline, from)[0]?.at ?? from;
  if (marked.size === 0) return firstChangeAt;
  const leadInMs = calls.every(({ client }) => client === GRADER)
    ? LEAD_IN_MS.oneClient
    : LEAD_IN_MS.manyClients;
  return Math.min(firstChangeAt, Math.max(origin, from - leadInMs, checkStartOf(timeline, from)));
}

/** The calls of the proof are open. The other calls of its period, but not the polls, can be unfolded. */
function selectCalls(
  excerpt: Excerpt,
  period: Period,
): { open: TimedCall[]; closed: TimedCall[]; omitted: number } {
  const { timeline, calls } = excerpt;
  const ids = new Set(calls.map(({ id }) => id));
  const context = contextCalls(timeline, period).filter(({ id }) => !ids.has(id));
  for (const { id } of context) ids.add(id);
  const others = timeline.calls.filter(
    ({ id, kind, sentAt }) => kind === 'call' && !ids.has(id) && sentAt >= period.from && sentAt <= period.to,
  );
  const distance = ({ sentAt }: TimedCall): number =>
    Math.min(...calls.map((call) => Math.abs(call.sentAt - sentAt)));
  const closed = others.sort((one, other) => distance(one) - distance(other)).slice(0, OTHER_CALLS_MAX);
  return { open: [...context, ...calls], closed, omitted: others.length - closed.length };
}

/** Opens the most telling calls, and folds each of the others into the last call of its link and method, if that had the same answer. */
function foldPeerCalls(
  calls: readonly PeerCall[],
  excerpt: Excerpt,
  room: number,
): { rows: PeerRow[]; omitted: number } {
  const { faults } = excerpt.timeline;
  const ranks = rankPeerCalls(calls, excerpt);
  const byRank = <T extends { readonly rank: number; readonly at: number }>(items: readonly T[]): T[] =>
    items.toSorted((one, other) => other.rank - one.rank || other.at - one.at);
  const ranked = calls.map((call, index) => ({ ...call, rank: ranks[index] ?? 0 }));
  const opened = new Set(byRank(ranked.filter(({ rank }) => rank > 0)).slice(0, room));
  const rows: PeerRow[] = [];
  const lastOnLink = new Map<string, PeerRow>();
  for (const call of ranked) {
    const { from, to, at, method, answer, text } = call;
    const link = `${from} ${to} ${method}`;
    const last = lastOnLink.get(link);
    const isAlike = last !== undefined && last.answer === answer && !opened.has(call);
    // A call after a fault of one of its servers belongs below that fault.
    if (
      isAlike &&
      !faults.some((fault) => fault.at > last.at && fault.at < at && [from, to].includes(fault.server))
    )
      addRepeat(last, Math.round(at - excerpt.origin), text);
    else {
      const row: PeerRow = { ...call, type: 'peer', isOpen: opened.has(call), lastText: text };
      rows.push(row);
      lastOnLink.set(link, row);
    }
  }
  const dropped = new Set(byRank(rows.filter(({ isOpen }) => !isOpen)).slice(CLOSED_ROWS_MAX));
  const omitted = [...dropped].reduce((sum, { repeats }) => sum + 1 + (repeats?.count ?? 0), 0);
  return { rows: rows.filter((row) => !dropped.has(row)), omitted };
}

function addRepeat(row: PeerRow, ms: number, text: string): void {
  const repeats = (row.repeats ??= { count: 0, untilMs: ms, changes: [], omittedChanges: 0 });
  repeats.count += 1;
  repeats.untilMs = ms;
  if (text === row.lastText) return;
  row.lastText = text;
  if (repeats.changes.length < REPEATS_MAX) repeats.changes.push({ ms, text });
  else repeats.omittedChanges += 1;
}

function peerArrow(row: PeerRow, base: Omit<RowBase, 'isOpen'>): Arrow {
  const { from, to, text, hasFailed, isOpen, repeats, late } = row;
  const lateText = late === undefined ? '' : ` (the grader delivered this ${late} late)`;
  const answer = row.answer && row.answer + delayText(row, base.conditions[to] === 'paused') + lateText;
  return {
    ...base,
    type: 'call',
    caller: from,
    callee: to,
    text,
    answer,
    hasFailed,
    isMarked: false,
    isOpen,
    repeats,
  };
}

/** A short delay matters only if the callee was paused, which would otherwise seem to have answered. */
function delayText({ response }: PeerCall, wasPaused: boolean): string {
  if (response === undefined) return '';
  const closed = response.hasCallerClosed ? ', when the caller had closed the connection' : '';
  if (response.delayMs > WAITED_MS) return `, after ${duration(response.delayMs)}${closed}`;
  return wasPaused ? ', after the pause' : '';
}

function callArrow({ call, part }: CallEvent, { marked }: Excerpt): Omit<Arrow, keyof RowBase> {
  const { id, client, server, text, sentAt } = call;
  const answer = part === 'sent' ? undefined : call.answer;
  const waitedMs = (answer?.at ?? sentAt) - sentAt;
  return {
    type: part === 'answer' ? 'answer' : 'call',
    caller: client,
    callee: server,
    text,
    answer: answer && `${answer.text}${waitedMs > WAITED_MS ? `, after ${duration(waitedMs)}` : ''}`,
    hasFailed: answer?.isResult === false,
    isMarked: marked.has(id),
  };
}

/** Says which messages the diagram lacks. */
function gapTexts({ from, to }: Period, origin: number, droppedUntil: number, omitted: number): string[] {
  const dropped = `the servers sent more than the grader keeps, so their messages until ${timeText(Math.min(to, droppedUntil) - origin)} were dropped`;
  const tooMany = `this period has too many messages to draw, so ${counted(omitted, 'message')} among the folded ones are left out`;
  return [...(droppedUntil >= from ? [dropped] : []), ...(omitted > 0 ? [tooMany] : [])];
}
