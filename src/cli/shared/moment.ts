// A moment in the past on the command line: a revision, a time or an age.
import { InvalidArgumentError, Option } from 'commander';
import type { Moment, NameSpace } from '../../client/index.js';
import { NOUNS } from '../../protocol/records.js';
import { parseInterval } from './duration.js';
import { CommandError } from './command.js';

export const MOMENT_HELP =
  'a revision, a time such as 15:00, "yesterday 15:00" or 2026-12-01T15:00 (local unless it has a zone), or an age such as 1h30m';

const TIME = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:[.,]\d{1,9})?)?) ?(Z|[+-]\d\d:?\d\d)?)?$/;

/** A time from `log` is that of the leader's clock, which may be ahead. */
const CLOCK_SKEW_MS = 60_000;

export function atOption(): Option {
  return new Option('--at <when>', `read the state at a past moment: ${MOMENT_HELP}`).argParser(parseMoment);
}

/** @throws InvalidArgumentError */
export function parseMoment(text: string): Moment {
  if (/^\d+$/.test(text) && Number.isSafeInteger(Number(text))) return Number(text);
  const age = /^((?:[\d.]+ ?[a-z]+ ?)+?)(?: ago)?$/.exec(text)?.[1];
  if (age !== undefined) return new Date(Date.now() - parseInterval(age)).toISOString();
  const [, day = '', clock = '00:00', zone = ''] = TIME.exec(withDate(text)) ?? [];
  const time = new Date(`${day}T${clock.replace(',', '.')}${zone}`);
  // `Date` reads February 30 as a day in March.
  if (Number.isNaN(time.getTime()) || !new Date(day).toISOString().startsWith(day))
    throw new InvalidArgumentError(`Write ${MOMENT_HELP}.`);
  if (time.getTime() > Date.now() + CLOCK_SKEW_MS)
    throw new InvalidArgumentError(
      `That is ${time.toISOString()}, which is in the future${/^\d\d?:/.test(text) ? `; perhaps you mean "yesterday ${text}"` : ''}.`,
    );
  return time.toISOString();
}

/** Completes a time of today or yesterday. */
function withDate(text: string): string {
  const [, word, hour, rest = ''] = /^(?:(today|yesterday) )?(\d\d?)(:.*)$/i.exec(text) ?? [];
  if (hour === undefined) return text;
  const day = new Date();
  if (word?.toLowerCase() === 'yesterday') day.setDate(day.getDate() - 1);
  return `${localTime(day.toISOString()).slice(0, 10)}T${hour.padStart(2, '0')}${rest}`;
}

/** A time in ISO 8601 as `2026-12-01 15:00:00.250`, in the local time zone. `parseMoment` reads it back. */
export function exactLocalTime(time: string): string {
  const date = new Date(time);
  return new Date(date.getTime() - date.getTimezoneOffset() * 60_000)
    .toISOString()
    .slice(0, -1)
    .replace('T', ' ');
}

/** The same, without the milliseconds. */
export function localTime(time: string): string {
  return exactLocalTime(time).slice(0, -4);
}

export function timeText(time: string): string {
  return `${localTime(time)} local time (${time} in UTC)`;
}

export function missingAt(of: NameSpace, name: string, at: Moment): CommandError {
  const moment = typeof at === 'number' ? `revision ${at}` : at;
  return new CommandError(
    `there was no ${NOUNS[of]} ${JSON.stringify(name)} at ${moment}; ${of === 'keys' ? 'kv log' : 'log'} lists its versions, and ${of === 'keys' ? 'cat reads files' : 'kv get reads keys'}`,
  );
}
