import type { JSX } from 'preact';
import { burstText } from '../../protocol/activity.js';
import type { Line } from '../../protocol/activityLines.js';
import type { NameSpace } from '../../protocol/records.js';
import { whole } from '../format.js';
import { duration } from '../../util/format.js';

const COLUMNS = 48;

/** The other kinds are routine writes, which are grey. */
export const COLORED_KINDS = ['created', 'overwritten', 'deleted'] as const;

export type Row = Line & { readonly of: NameSpace };

/**
 * The listed changes over time, as stacked columns; a burst is spread evenly over its duration. A click chooses a burst.
 * The table below has the same data and actions for the keyboard.
 */
export function ActivityChart({
  rows,
  onChoose,
}: {
  readonly rows: readonly Row[];
  readonly onChoose: (row: Row) => void;
}): JSX.Element {
  const nowMs = Date.now();
  const timesOf = (row: Row): number[] =>
    [row.first_time, row.last_time].map((time) => (time === undefined ? nowMs : Date.parse(time)));
  const times = rows.flatMap(timesOf);
  const endMs = Math.max(nowMs, ...times);
  const stepMs = 1_000 * Math.ceil((endMs - Math.min(...times) + 1) / COLUMNS / 1_000);
  const columns = Array.from({ length: COLUMNS }, (): { row: Row; changes: number }[] => []);
  for (const row of rows) {
    const [first = 0, last = 0] = timesOf(row).map((ms) => COLUMNS - 1 - Math.floor((endMs - ms) / stepMs));
    for (const column of columns.slice(first, last + 1))
      column.push({ row, changes: row.changes / (last - first + 1) });
  }
  const most = Math.max(...columns.map((parts) => parts.reduce((sum, { changes }) => sum + changes, 0)));
  const scale = `Changes per ${duration(stepMs)}; the highest column has ${whole(most)}`;
  return (
    <figure class="activity">
      <figcaption class="muted">{scale}</figcaption>
      <div class="columns" role="img" aria-label="Changes over time">
        {columns.map((parts, at) => (
          <div key={at}>
            {parts.map(({ row, changes }, part) => (
              <span
                key={part}
                class={row.kind}
                style={{ height: `${(100 * changes) / most}%` }}
                title={burstText(row.of, row)}
                onClick={() => onChoose(row)}
              />
            ))}
          </div>
        ))}
      </div>
      <div class="axis muted">
        <span>{`${duration(COLUMNS * stepMs)} ago`}</span>
        <span>now</span>
      </div>
      <ul class="kinds muted" aria-label="Legend">
        {[...COLORED_KINDS, 'routine'].map((kind) => (
          <li key={kind}>
            <span class={`kind ${kind}`} />
            {kind === 'routine' ? 'frequent, expiring or attributes' : kind}
          </li>
        ))}
      </ul>
    </figure>
  );
}
