// A fault that one server gives to another is usually an exception, which its caller swallows and nobody prints.
import { counted } from '../../../src/util/format.js';
import { shortened } from '../shortened.js';
import type { Excerpt } from './excerpt.js';
import { readPeerFaults, type PeerCall } from './peerCalls.js';
import { conditionsAt, type Timeline } from './timeline.js';

/** A restore is dated by the moment at which it was sent, and may take effect this much later. */
const RESTORE_MS = 300;
const CALL_CHARS_MAX = 160;
const FAULT_CHARS_MAX = 300;

/** The calls that ended in a fault at a server that was up. A fault that a crashed server gives too is a refusal. */
export function exceptionsAmong(calls: readonly PeerCall[], { faults, size }: Timeline): PeerCall[] {
  const wasCrashed = ({ at, to, response }: PeerCall): boolean =>
    conditionsAt(at, faults, size)[to] === 'crashed' ||
    faults.some(
      (fault) =>
        fault.server === to &&
        (fault.kind === 'crash' || fault.kind === 'restore') &&
        fault.at > at - RESTORE_MS &&
        fault.at <= at + (response?.delayMs ?? 0),
    );
  const failed = calls.filter(({ hasFailed, response }) => hasFailed && response !== undefined);
  const excused = new Set(failed.filter(wasCrashed));
  const wasRefusal = ({ at, to }: PeerCall): boolean =>
    [at - RESTORE_MS, at].every((moment) => conditionsAt(moment, faults, size)[to] === 'crashed');
  const refusals = new Set([...excused].filter(wasRefusal).map(({ answer }) => answer));
  return failed.filter((call) => !excused.has(call) && !refusals.has(call.answer));
}

/** A sentence on the first exception in the period of an excerpt; undefined if there was none. */
export function exceptionText(excerpt: Excerpt): string | undefined {
  const { timeline } = excerpt;
  const exceptions = exceptionsAmong(readPeerFaults(timeline.traffic, excerpt), timeline);
  const [first] = exceptions;
  if (first === undefined) return undefined;
  const { from, to, text, answer = '' } = first;
  const repeats = exceptions.filter((call) => call.answer === answer).length - 1;
  const more = repeats === 0 ? '' : ` (and so did ${counted(repeats, 'later call')})`;
  return `Server ${from} called ${shortened(text, CALL_CHARS_MAX)} at server ${to}, which gave ${shortened(answer, FAULT_CHARS_MAX)}${more}.`;
}
