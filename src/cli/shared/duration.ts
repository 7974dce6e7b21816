// The grammar of all lengths of time on the command line.
import { InvalidArgumentError } from 'commander';

const MINUTE_MS = 60_000;
const DAY_MS = 86_400_000;
/** The age in seconds must fit into an XML-RPC int. */
const DAYS_MAX = 20_000;

/** Ages decide what is deleted, so months and years count at their longest. */
const UNITS_MS: ReadonlyMap<string, number> = new Map([
  ['ms', 1],
  ['s', 1_000],
  ['m', MINUTE_MS],
  ['min', MINUTE_MS],
  ['h', 60 * MINUTE_MS],
  ['d', DAY_MS],
  ['w', 7 * DAY_MS],
  ['mo', 31 * DAY_MS],
  ['y', 366 * DAY_MS],
  ['second', 1_000],
  ['minute', MINUTE_MS],
  ['hour', 60 * MINUTE_MS],
  ['day', DAY_MS],
  ['week', 7 * DAY_MS],
]);

/** A length of time such as `500ms`, `90d` or `1h30m`, in milliseconds. NaN if the text is none. */
export function millisecondsOf(text: string): number {
  const parts = text
    .split(/(?<=[a-z]) ?(?=\d)/)
    .map((part) => /^(\d+(?:\.\d+)?) ?([a-z]+)$/.exec(part) ?? []);
  const units = parts.map(([, , unit]) => unit);
  // Beside days or years, as in `1y6m`, the `m` may stand for months.
  if (units.length > 1 && units.includes('m') && !units.includes('h') && !units.includes('s')) return NaN;
  return parts.reduce(
    (sum, [, count, unit = '']) =>
      sum + Number(count) * (UNITS_MS.get(unit.replace(/(?<=...)s$/, '')) ?? NaN),
    0,
  );
}

/** A timeout or a pause, in milliseconds. A bare number counts seconds. */
export function parseDuration(text: string): number {
  const ms = millisecondsOf(/^[\d.]+$/.test(text) ? `${text}s` : text);
  if (Number.isNaN(ms)) throw new InvalidArgumentError('Write a duration such as 500ms, 5s or 2m.');
  return ms;
}

/** An age beyond which data is deleted, in milliseconds. In restic and Borg, `m` stands for months, so it is refused. */
export function parseAge(text: string): number {
  refuseBareMinutes(text);
  return parseInterval(text);
}

/** @throws InvalidArgumentError */
export function refuseBareMinutes(text: string): void {
  const count = /^([\d.]+) ?m ?(?: ago)?$/.exec(text)?.[1];
  if (count !== undefined)
    throw new InvalidArgumentError(
      `This age decides what is deleted: write ${count}min for minutes, or ${count}mo for months.`,
    );
}

/** An age, in milliseconds. A bare 30, or `6ms` as a slip for `6mo`, would remove nearly everything, and is refused. */
export function parseInterval(text: string): number {
  const ms = millisecondsOf(text);
  if (Number.isNaN(ms) || text.includes('ms'))
    throw new InvalidArgumentError(
      'Write an age with its unit, such as 90d or 12h; the units are s, min, h, d, w, mo and y.',
    );
  if (ms > DAYS_MAX * DAY_MS) throw new InvalidArgumentError(`Write at most ${DAYS_MAX}d.`);
  return ms;
}
