// The events of an excerpt, in their order. The text of a proof and its diagram are both made from them.
import type { ServerId } from '../../../lab/kit/runRecord.js';
import { listed } from '../../../src/util/format.js';
import { seconds } from '../../format.js';
import type { PeerCall } from './peerCalls.js';
import { WAITED_MS, type Fault, type TimedCall } from './timeline.js';

/** Faults of one kind are shown together if they happen within this time. */
const TOGETHER_MS = 100;

/** The same fault of one or more servers. */
interface FaultEvent {
  readonly type: 'fault';
  readonly at: number;
  readonly untilAt: number;
  readonly kind: Fault['kind'] | 'crash and restore';
  readonly servers: readonly ServerId[];
  readonly times: number;
  readonly text: Fault['text'];
}

/** A call has two events if a fault happened while it waited, or if it waited long while other calls went on. */
export interface CallEvent {
  readonly type: 'call';
  readonly at: number;
  readonly call: TimedCall;
  /** `concurrent`: the whole of a short call that overlaps another one. */
  readonly part: 'whole' | 'concurrent' | 'sent' | 'answer';
}

export interface PeerEvent extends PeerCall {
  readonly type: 'peer';
}

/** @param until an answer after this moment is left out */
export function callEvents(
  calls: readonly TimedCall[],
  faults: readonly Fault[],
  until: number,
): CallEvent[] {
  return calls.flatMap((call): CallEvent[] => {
    const { sentAt, answer } = call;
    const sent = { type: 'call', at: sentAt, call, part: 'sent' } as const;
    if (answer === undefined || answer.at > until) return [sent];
    const isInside = (moment = Infinity): boolean => moment > sentAt && moment < answer.at;
    const isInterleaved = calls.some((other) => isInside(other.sentAt) || isInside(other.answer?.at));
    if (faults.some(({ at }) => isInside(at)) || (isInterleaved && answer.at - sentAt > WAITED_MS))
      return [sent, { ...sent, at: answer.at, part: 'answer' }];
    return [{ ...sent, part: isInterleaved ? 'concurrent' : 'whole' }];
  });
}

/** Sorts all events by time, and folds the faults between which nothing else is shown. */
export function mergeEvents<E extends CallEvent | PeerEvent>(
  faults: readonly Fault[],
  others: readonly E[],
): (E | FaultEvent)[] {
  const single = faults.map(({ at, server, kind, text }): FaultEvent => ({
    type: 'fault',
    at,
    untilAt: at,
    kind,
    servers: [server],
    times: 1,
    text,
  }));
  const sorted = [...single, ...others].sort((one, other) => one.at - other.at);
  return [joinServers, joinRestore, joinRepeats].reduce(foldFaults, sorted);
}

/** For example `crash servers 0 and 1`. */
export function faultText({ kind, servers, times, untilAt, text }: FaultEvent, origin: number): string {
  if (text !== undefined) return text;
  if (kind === 'exit') return `${serversText(servers)} exited without being killed`;
  const repeats = times > 1 ? `, ${times} times until ${timeText(untilAt - origin)}` : '';
  return `${kind} ${serversText(servers)}${repeats}`;
}

export function serversText(servers: readonly ServerId[]): string {
  return `${servers.length === 1 ? 'server' : 'servers'} ${listed(servers)}`;
}

export function timeText(ms: number): string {
  return seconds(ms, 3);
}

type Join = (first: FaultEvent, second: FaultEvent) => Partial<FaultEvent> | undefined;

function foldFaults<E extends CallEvent | PeerEvent>(
  events: readonly (E | FaultEvent)[],
  join: Join,
): (E | FaultEvent)[] {
  const folded: (E | FaultEvent)[] = [];
  for (const event of events) {
    const last = folded.at(-1);
    if (last?.type === 'fault' && event.type === 'fault') {
      const joined = join(last, event);
      if (joined !== undefined) {
        folded[folded.length - 1] = { ...last, ...joined, untilAt: event.untilAt };
        continue;
      }
    }
    folded.push(event);
  }
  return folded;
}

function joinServers(first: FaultEvent, second: FaultEvent): ReturnType<Join> {
  const isTogether =
    first.kind !== 'network' && first.kind === second.kind && second.at - first.at <= TOGETHER_MS;
  if (!isTogether || second.servers.some((server) => first.servers.includes(server))) return undefined;
  return { servers: [...first.servers, ...second.servers].sort((one, other) => one - other) };
}

/** The restore takes no line of its own only if it follows at once, so that a long crash stays visible. */
function joinRestore(first: FaultEvent, second: FaultEvent): ReturnType<Join> {
  const isRestore = first.kind === 'crash' && second.kind === 'restore' && haveSameServers(first, second);
  return isRestore && second.at - first.at <= 3 * TOGETHER_MS ? { kind: 'crash and restore' } : undefined;
}

function joinRepeats(first: FaultEvent, second: FaultEvent): ReturnType<Join> {
  const isRepeat = first.kind === 'crash and restore' && second.kind === first.kind;
  return isRepeat && haveSameServers(first, second) ? { times: first.times + 1 } : undefined;
}

function haveSameServers(one: FaultEvent, other: FaultEvent): boolean {
  return one.servers.join() === other.servers.join();
}
