import { InvalidArgumentError } from 'commander';
import { warn } from './command.js';

const MINUTE_MS = 60_000;
const DAY_MS = 86_400_000;
/** The age in seconds must fit into an XML-RPC int. */
const DAYS_MAX = 20_000;

/** Ages decide what is deleted, so months and years count at their longest. */
const UNITS_MS: ReadonlyMap<string, number> = new Map([
  ['s', 1_000],
  ['m', MINUTE_MS],
  ['min', MINUTE_MS],
  ['h', 60 * MINUTE_MS],
  ['d', DAY_MS],
  ['w', 7 * DAY_MS],
  ['mo', 31 * DAY_MS],
  ['y', 366 * DAY_MS],
]);

/** An age in milliseconds. A unit is required: a bare 30 would mean seconds, and remove nearly everything. */
export function parseAge(text: string): number {
  const [, count = '', unit = ''] = /^(\d+(?:\.\d+)?)([a-z]+)$/.exec(text) ?? [];
  const unitMs = UNITS_MS.get(unit);
  if (unitMs === undefined)
    throw new InvalidArgumentError(
      'Write an age with its unit, such as 90d or 12h; the units are s, min, h, d, w, mo and y.',
    );
  const ms = Number(count) * unitMs;
  if (ms > DAYS_MAX * DAY_MS) throw new InvalidArgumentError(`Write at most ${DAYS_MAX}d.`);
  // In restic and Borg, `m` stands for months.
  if (unit === 'm')
    warn(
      `${text} means minutes, so the cut-off is ${new Date(Date.now() - ms).toISOString()}; ` +
        `write ${count}mo for months, or ${count}min to silence this warning`,
    );
  return ms;
}
