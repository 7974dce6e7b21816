// Decides which answers a script must see again. They are those on which the failure rests, so a correct server cannot
// give all of them.
import { majorityOf } from '../../../src/raft/config.js';
import { mapProblem, pythonText } from '../subject/reply.js';
import type { Excerpt } from '../timeline/excerpt.js';
import { conditionsAt, type TimedCall } from '../timeline/timeline.js';

/** Whether a call has found an acknowledged update, a version or a leader. */
export function isPositive({ answer }: TimedCall): boolean {
  const value = answer?.reply?.kind === 'value' ? answer.reply.value : undefined;
  return value === true || (typeof value === 'number' && value > 0);
}

/** The file that a call names. */
export function fileOf({ request }: TimedCall): string | undefined {
  const [file] = request?.params ?? [];
  return typeof file === 'string' ? file : undefined;
}

/** By the id of a call, its answer as a Python expression: for the marked calls, and for the updates and versions around them. */
export function expectedAnswers({ calls, marked, timeline, to }: Excerpt): Map<number, string> {
  const files = [...new Set(calls.flatMap((call) => fileOf(call) ?? []))];
  const isSupport = (call: TimedCall): boolean =>
    fileOf(call) !== undefined && isPositive(call) && (call.answer?.at ?? Infinity) <= to;
  // An excerpt leaves out a hook that has worked, even if it is marked.
  const cited = [...marked].flatMap((id) => timeline.calls[id] ?? []);
  return new Map([...calls.filter(isSupport), ...cited].map((call) => [call.id, answerText(call, files)]));
}

/** Whether a majority is up at the end of an excerpt, and each of these servers has last said that it does not lead. */
export function endsWithoutLeader({ timeline, from, to }: Excerpt): boolean {
  const { calls, faults, size } = timeline;
  const polls = calls.filter(
    ({ request, sentAt }) => request?.method === 'isLeader' && sentAt >= from && sentAt <= to,
  );
  const up = conditionsAt(to, faults, size).flatMap((condition, id) => (condition === 'up' ? [id] : []));
  const follows = (id: number): boolean =>
    polls.findLast(({ server }) => server === id)?.answer?.leads === false;
  return up.length >= majorityOf(size) && up.every(follows);
}

function answerText({ request, answer }: TimedCall, files: readonly string[]): string {
  const reply = answer?.reply;
  if (reply === undefined || reply.kind === 'silent') return 'NO_ANSWER';
  if (reply.kind === 'fault') return 'FAULT';
  if (request?.method !== 'getfileinfomap') return pythonText(reply.value);
  if (mapProblem(reply.value) !== undefined) return 'MALFORMED_MAP';
  const entries = new Map(Object.entries(reply.value as object));
  return pythonText(Object.fromEntries(files.map((file) => [file, entries.get(file)])));
}
