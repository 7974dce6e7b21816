// Decides which calls between the servers a diagram opens with. Nothing here knows what a method or an argument means: a
// call is telling if it has raised an exception, if the grader has delayed it, if it is rare, if it differs from the last call
// of its method, or if it carries the data of a marked call.
import { exceptionsAmong } from './exceptions.js';
import type { Excerpt } from './excerpt.js';
import type { PeerCall } from './peerCalls.js';

/** A method is rare if another one is called this many times as often, as heartbeats are beside requests for votes. */
const RARE_FACTOR = 2;
/** Arguments that have grown by more characters than this hold something new, and not only a larger number. */
const GROWTH_CHARS = 5;
/** These two are above every other rank. */
const EXCEPTION_RANK = 20;
const LATE_RANK = 19;

/** For each marked call that has strings among its arguments: whether a text holds all of them. */
export function mentionTests({ calls, marked }: Excerpt): ((text: string) => boolean)[] {
  return calls
    .filter(({ id }) => marked.has(id))
    .map(({ text }) => [...text.matchAll(/"([^"]+)"/g)].map(([, word = '']) => word))
    .filter((words) => words.length > 0)
    .map((words) => (text) => words.every((word) => holdsWord(text, word)));
}

/** For each call, how telling it is. A call with a rank of 0 or less is never opened. */
export function rankPeerCalls(calls: readonly PeerCall[], excerpt: Excerpt): number[] {
  const counts = new Map<string, number>();
  for (const { method } of calls) counts.set(method, (counts.get(method) ?? 0) + 1);
  const countMax = Math.max(...counts.values());
  const mentions = mentionTests(excerpt);
  const seen = new Set<string>();
  const isFirst = (...key: readonly unknown[]): boolean => seen.size < seen.add(JSON.stringify(key)).size;
  const exceptions = new Set(exceptionsAmong(calls, excerpt.timeline));
  const lastOnLink = new Map<string, PeerCall>();
  return calls.map((call) => {
    const { from, to, at, method, text, answer, hasFailed } = call;
    const link = `${from} ${to} ${method}`;
    const last = lastOnLink.get(link);
    lastOnLink.set(link, call);
    if (exceptions.has(call) && isFirst(link, answer)) return EXCEPTION_RANK;
    if (call.late !== undefined && isFirst(link, call.late, text)) return LATE_RANK;
    const isRare = method !== '' && (counts.get(method) ?? 0) * RARE_FACTOR <= countMax;
    const hasChanged = last === undefined || last.answer !== answer;
    const hasGrown = !hasFailed && text.length > (last?.text.length ?? 0) + GROWTH_CHARS;
    const isMention =
      mentions.filter((test, index) => test(text) && isFirst(link, index, hasFailed)).length > 0;
    const novelty = (isMention ? 6 : 0) + (isRare ? 4 : 0) + (hasChanged ? 3 : 0) + (hasGrown ? 1 : 0);
    // Most calls that fail go to a server that is down, which the diagram shows anyway.
    return novelty - (hasFailed ? 5 : 0) - (at < excerpt.from ? 3 : 0);
  });
}

/** `c1-2` is not a word of `c1-23`. */
function holdsWord(text: string, word: string): boolean {
  return text.split(word).some((rest, index) => index > 0 && !/^\d/.test(rest));
}
