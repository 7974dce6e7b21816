// A moment in the past on the command line: a revision, a time or an age.
import { InvalidArgumentError, Option } from 'commander';
import type { Moment, NameSpace } from '../client/index.js';
import { NOUNS } from '../protocol/records.js';
import { parseAge } from './age.js';
import { CommandError } from './command.js';

export const MOMENT_HELP =
  'a revision, a time such as 2026-12-01T15:00 (local unless it has a zone), or an age such as 2h';

const TIME = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:[.,]\d{1,9})?)?) ?(Z|[+-]\d\d:?\d\d)?)?$/;

/** A time from `log` is that of the leader's clock, which may be ahead. */
const CLOCK_SKEW_MS = 60_000;

export function atOption(): Option {
  return new Option('--at <when>', `read the past: ${MOMENT_HELP}`).argParser(parseMoment);
}

/** @throws InvalidArgumentError */
export function parseMoment(text: string): Moment {
  if (/^\d+$/.test(text) && Number.isSafeInteger(Number(text))) return Number(text);
  if (/^[\d.]+[a-z]+$/.test(text)) return new Date(Date.now() - parseAge(text)).toISOString();
  const [, day = '', clock = '00:00', zone = ''] = TIME.exec(text) ?? [];
  const time = new Date(`${day}T${clock.replace(',', '.')}${zone}`);
  // `Date` reads February 30 as a day in March.
  if (Number.isNaN(time.getTime()) || !new Date(day).toISOString().startsWith(day))
    throw new InvalidArgumentError(`Write ${MOMENT_HELP}.`);
  if (time.getTime() > Date.now() + CLOCK_SKEW_MS)
    throw new InvalidArgumentError(`That is ${time.toISOString()}, which is in the future.`);
  return time.toISOString();
}

export function missingAt(of: NameSpace, name: string, at: Moment): CommandError {
  const moment = typeof at === 'number' ? `revision ${at}` : at;
  return new CommandError(
    `there was no ${NOUNS[of]} ${JSON.stringify(name)} at ${moment}; ${of === 'keys' ? 'kv log' : 'log'} lists its versions`,
  );
}
