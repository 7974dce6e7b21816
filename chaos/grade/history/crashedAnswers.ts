// Finds the answers in which a crashed server denies its crash, whichever check has asked it.
import type { Proof } from '../scorecard.js';
import { asTruth } from '../subject/reply.js';
import { Excerpt } from '../timeline/excerpt.js';
import type { TimedCall, Timeline } from '../timeline/timeline.js';

/** A wrong answer, and the crash that was certainly in effect when it was given. */
interface Denial {
  readonly crash: TimedCall;
  readonly poll: TimedCall;
  readonly summary: string;
}

/** The first such answer to a call that was sent after this moment. */
export function findDenial(timeline: Timeline, since = -Infinity): Denial | undefined {
  const hooks = timeline.calls.filter(({ kind }) => kind === 'crash' || kind === 'restore');
  const starts = timeline.faults.filter(({ kind }) => kind === 'start');
  for (const poll of timeline.calls) {
    const { server, sentAt, text, answer } = poll;
    if (sentAt < since || answer === undefined || !saysUp(poll)) continue;
    const start = starts.findLast((each) => each.server === server && each.at <= answer.at);
    const own = hooks.filter(
      (hook) => hook.server === server && hook.sentAt >= (start?.at ?? -Infinity) && hook.sentAt <= answer.at,
    );
    const crash = own.findLast(
      (hook) => hook.kind === 'crash' && hook.answer?.isResult === true && hook.answer.at <= sentAt,
    );
    if (crash === undefined || own.some((hook) => hook.kind === 'restore' && endOf(hook) > crash.sentAt))
      continue;
    const summary = `Server ${server} was crashed and not restored, and ${text} gave ${answer.text}.`;
    return { crash, poll, summary };
  }
  return undefined;
}

export function findDenialProofs(timeline: Timeline): Proof[] {
  const denial = findDenial(timeline);
  if (denial === undefined) return [];
  const { crash, poll, summary } = denial;
  const excerpt = new Excerpt(timeline, { calls: [crash, poll], marked: [poll] });
  return [['crash-state', { status: 'fail', summary, details: excerpt.lines(), excerpt, provedBy: 'calls' }]];
}

function saysUp({ request, answer }: TimedCall): boolean {
  if (request?.method !== 'isCrashed') return answer?.leads === true;
  return answer?.reply !== undefined && asTruth(answer.reply) === false;
}

/** A call that got no answer may take effect at any later time. */
function endOf({ answer }: TimedCall): number {
  return answer === undefined || answer.reply?.kind === 'silent' ? Infinity : answer.at;
}
