import { listed } from '../../../src/util/format.js';
import { duration } from '../../format.js';
import { callEvents, faultText, mergeEvents, serversText, timeText, type CallEvent } from './events.js';
import { conditionsAt, GRADER, type Fault, type TimedCall, type Timeline } from './timeline.js';

/** A longer wait at the end of an excerpt is part of the evidence. */
const QUIET_MS = 1_000;

export interface Period {
  readonly from: number;
  readonly to: number;
}

interface Selection {
  /** Calls of the timeline, or copies of them with a more telling text. */
  readonly calls: readonly TimedCall[];
  /** Those of the calls that are wrong, or that contradict each other. */
  readonly marked?: readonly TimedCall[];
  /** The excerpt covers this period as well as its calls. It needs a period or a call. */
  readonly period?: Period | undefined;
  /** Whether it shows what the grader's polls found in that period. @default false */
  readonly showsPolls?: boolean;
  /** The moment from which times are counted. @default the timeline's origin */
  readonly origin?: number;
}

/** The evidence for a failure: some calls of a timeline, with every fault and every new leader between them. */
export class Excerpt implements Period {
  readonly from: number;
  readonly to: number;
  readonly origin: number;
  /** The ids of the marked calls. */
  readonly marked: ReadonlySet<number>;
  /** Everything that is shown, in the order in which it was sent. */
  readonly calls: readonly TimedCall[];

  constructor(
    readonly timeline: Timeline,
    { calls, marked = [], period, showsPolls = false, origin = timeline.origin }: Selection,
  ) {
    const moments = calls.flatMap(({ sentAt, answer }) => [sentAt, answer?.at ?? sentAt]);
    this.from = Math.min(period?.from ?? Infinity, ...moments);
    this.to = Math.max(period?.to ?? -Infinity, ...moments);
    this.origin = origin;
    this.marked = new Set(marked.map(({ id }) => id));
    const polls = period === undefined || !showsPolls ? [] : changedPolls(timeline, period);
    // Of two calls with the same id the later one stays, which is the one that was selected.
    const byId = new Map(
      [...contextCalls(timeline, this), ...polls, ...calls].map((call) => [call.id, call]),
    );
    this.calls = [...byId.values()]
      .filter((call) => !isShownAsFault(call))
      .sort((one, other) => one.id - other.id);
  }

  /** One line for each event, after a line on the state of the servers at the beginning. */
  lines(): string[] {
    const { from, to, origin } = this;
    const faults = faultsIn(this.timeline, this);
    const calls = callEvents(this.calls, faults, to);
    const events = mergeEvents(faults, calls);
    const lastAt = Math.max(
      from,
      ...faults.map(({ at }) => at),
      ...this.calls.map(({ answer }) => answer?.at ?? from),
    );
    const line = (at: number, text: string): string => `${timeText(at - origin)}  ${text}`;
    return [
      line(from, stateText(this.timeline, from)),
      ...events.map((event) =>
        line(event.at, event.type === 'fault' ? faultText(event, origin) : callLine(event)),
      ),
      ...(to - lastAt > QUIET_MS ? [line(to, 'the check ends')] : []),
    ];
  }

  /**
   * Whether the last marked call of one, which reveals its failure, is marked in the other too. An earlier marked call may
   * be right in itself, such as an update that two unrelated failures begin with.
   */
  sharesEvidenceWith(other: Excerpt): boolean {
    const isRevealedIn = (one: Excerpt, another: Excerpt): boolean =>
      another.marked.has(Math.max(...one.marked));
    return this.timeline === other.timeline && (isRevealedIn(this, other) || isRevealedIn(other, this));
  }

  overlaps(other: Excerpt): boolean {
    return this.timeline === other.timeline && this.from <= other.to && other.from <= this.to;
  }
}

/** Whether a line of a failure's details comes from its excerpt. */
export function isEventLine(line: string): boolean {
  return /^-?[\d.]+ s {2}/.test(line);
}

export function faultsIn({ faults }: Timeline, { from, to }: Period): Fault[] {
  return faults.filter(({ at }) => at >= from && at <= to);
}

/** The moment at which the check began that was in progress at this moment. */
export function checkStartOf({ checkStarts, origin }: Timeline, moment: number): number {
  return checkStarts.findLast((start) => start <= moment) ?? origin;
}

/** What the check in progress has done to the network before this moment. */
export function networkChangesBefore(timeline: Timeline, moment: number): Fault[] {
  const from = checkStartOf(timeline, moment);
  return timeline.faults.filter(({ kind, at }) => kind === 'network' && at >= from && at < moment);
}

/** The calls that every excerpt of this period shows: hooks without a result, and polls that found a change of leader. */
export function contextCalls(timeline: Timeline, { from, to }: Period): TimedCall[] {
  const failedHooks = timeline.calls.filter((call) => isHook(call) && !isShownAsFault(call));
  return [...failedHooks, ...leaderChanges(timeline)].filter(({ sentAt }) => sentAt >= from && sentAt <= to);
}

/** For example `server 2 was last seen to lead; servers 0 and 1 are crashed`. */
export function stateText(timeline: Timeline, moment: number): string {
  const { faults, size } = timeline;
  const conditions = conditionsAt(moment, faults, size);
  const clauses = (['crashed', 'paused', 'not running'] as const).flatMap((condition) => {
    const servers = conditions.flatMap((each, server) => (each === condition ? [server] : []));
    return servers.length === 0
      ? []
      : [`${serversText(servers)} ${servers.length === 1 ? 'is' : 'are'} ${condition}`];
  });
  const lastStarts = new Map(
    faults.flatMap(({ server, kind, at }) => (kind === 'start' && at <= moment ? [[server, at]] : [])),
  );
  const hooks = timeline.calls.filter(
    (call) => isHook(call) && call.sentAt < moment && call.sentAt > (lastStarts.get(call.server) ?? 0),
  );
  for (const hook of new Map(hooks.map((call) => [call.server, call])).values())
    if (!isShownAsFault(hook)) clauses.push(`the last ${hook.kind} of server ${hook.server} has failed`);
  const last = leaderChanges(timeline).findLast(
    ({ answer }) => answer?.leads === true && answer.at <= moment,
  );
  const leader = last === undefined ? '' : `; the last leader that was seen is server ${last.server}`;
  const changes = networkChangesBefore(timeline, moment).map(({ text }) => text);
  const network = changes.length === 0 ? '' : `; earlier in the network: ${changes.join(', then ')}`;
  return (clauses.length === 0 ? 'all servers are up' : listed(clauses)) + leader + network;
}

function isHook({ kind }: TimedCall): boolean {
  return kind === 'crash' || kind === 'restore';
}

function isShownAsFault(call: TimedCall): boolean {
  return isHook(call) && call.answer?.isResult !== false;
}

/** The polls in which a server began to claim that it is the leader, or ceased to although it had no fault. */
export function leaderChanges({ calls, faults }: Timeline): TimedCall[] {
  const claimedAt = new Map<number, number>();
  return calls.filter(({ server, sentAt, answer }) => {
    if (answer?.leads === undefined) return false;
    const since = claimedAt.get(server);
    if (answer.leads) claimedAt.set(server, sentAt);
    else claimedAt.delete(server);
    if (since === undefined) return answer.leads;
    const wasInterrupted = faults.some(
      (fault) =>
        fault.server === server &&
        (fault.kind === 'crash' || fault.kind === 'start') &&
        fault.at > since &&
        fault.at < answer.at,
    );
    return wasInterrupted ? answer.leads : !answer.leads;
  });
}

/** The first of each of the grader's polls in the period, and each whose answer differs from the one before. */
function changedPolls({ calls }: Timeline, { from, to }: Period): TimedCall[] {
  const answers = new Map<string, string>();
  return calls.filter(({ kind, client, server, text, sentAt, answer }) => {
    if (kind !== 'poll' || client !== GRADER || answer === undefined || sentAt < from || sentAt > to)
      return false;
    const isChanged = answers.get(`${server} ${text}`) !== answer.text;
    answers.set(`${server} ${text}`, answer.text);
    return isChanged;
  });
}

function callLine({ call: { client, server, text, sentAt, answer }, part }: CallEvent): string {
  const call = `${client === GRADER ? '' : `client ${client}, `}server ${server}: ${text}`;
  if (part === 'sent' || answer === undefined) return `${call} is sent`;
  const waited = duration(answer.at - sentAt);
  const timing = { whole: waited, concurrent: `${waited}, concurrent`, answer: `sent ${waited} before` }[
    part
  ];
  return `${call} -> ${answer.text} (${timing})`;
}
