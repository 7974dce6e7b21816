import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { type Activity, BURSTS, BURSTS_MAX, burstText } from '../../protocol/activity.js';
import { writeQuery } from '../../protocol/binaryNames.js';
import type { NameSpace } from '../../protocol/records.js';
import { isAttributesEntry } from '../../protocol/treeNames.js';
import { useLive } from '../data/hooks.js';
import { FilterField, focusTitle, Problem, StaleWarning, Table } from '../data/parts.js';
import { clockTime } from '../format.js';
import { ActivityChart, type Row } from './activityChart.js';
import { RevertPanel, type Target } from './revertPanel.js';

/** A summary may read the whole history. */
const REFRESH_MS = 2_000;

/** The recent changes of files and keys. Choosing one replaces the list with the plan of its revert. */
export function HistoryPage({ initialFilter }: { readonly initialFilter: string }): JSX.Element {
  const [prefix, setPrefix] = useState(initialFilter);
  const [target, setTarget] = useState<Target | null>(null);
  const show = (next: Target | null): void => {
    setTarget(next);
    scrollTo(0, 0);
    focusTitle();
  };
  return (
    <section class="card data" aria-labelledby="data-title">
      <h2 id="data-title" class="crumbs" tabIndex={-1}>
        History
      </h2>
      <StaleWarning />
      {target === null ? (
        <>
          <div class="toolbar">
            <FilterField label="Filter by prefix" value={prefix} onInput={setPrefix} />
          </div>
          <Changes prefix={prefix} onChoose={(row) => show(targetOf(row, prefix))} />
        </>
      ) : (
        <RevertPanel key={target.to} target={target} show={show} />
      )}
    </section>
  );
}

function Changes({
  prefix,
  onChoose,
}: {
  readonly prefix: string;
  readonly onChoose: (row: Row) => void;
}): JSX.Element {
  const [limit, setLimit] = useState(BURSTS);
  const pathOf = (of: NameSpace): string => `activity?${writeQuery({ of, prefix, limit: String(limit) })}`;
  const spaces = [
    { of: 'files', ...useLive<Partial<Activity>>(pathOf('files'), REFRESH_MS) },
    { of: 'keys', ...useLive<Partial<Activity>>(pathOf('keys'), REFRESH_MS) },
  ] as const;
  const rows = spaces
    .flatMap(({ of, value }) => (value?.bursts ?? []).map((burst) => ({ of, ...burst })))
    .sort((a, b) => b.before - a.before);
  const isLoading = spaces.some(({ value, problem }) => (value ?? problem) === undefined);
  return (
    <>
      {spaces.map(({ of, problem }) => (
        <Problem key={of} text={problem && `Cannot read the history of ${of}: ${problem}`} />
      ))}
      {rows.length > 0 && <ActivityChart rows={rows} onChoose={onChoose} />}
      <Table
        label="Changes"
        columns={['Change', 'Time', 'Revision before', 'Action']}
        empty={isLoading ? 'Loading…' : 'The history has no changes here.'}
      >
        {rows.map((row) => (
          <tr key={`${row.of} ${row.kind} ${row.before}`}>
            <th scope="row">
              <span class={`kind ${row.kind}`} />
              <bdi>{burstText(row.of, row)}</bdi> <span class="badge">{row.of}</span>
            </th>
            <td>{periodOf(row)}</td>
            <td data-label="Revision before">{row.before}</td>
            <td>
              <button
                type="button"
                aria-label={`Plan a revert: ${burstText(row.of, row)}`}
                onClick={() => onChoose(row)}
              >
                Plan a revert
              </button>
            </td>
          </tr>
        ))}
      </Table>
      {spaces.some(({ value }) => value?.more) && (
        <div class="toolbar">
          {limit < BURSTS_MAX ? (
            <button type="button" onClick={() => setLimit(Math.min(BURSTS_MAX, 4 * limit))}>
              Show older changes
            </button>
          ) : (
            'To see older changes, filter by a longer prefix.'
          )}
        </div>
      )}
      {spaces.map(({ of, value }) => value && <HistoryEnd key={of} of={of} activity={value} />)}
    </>
  );
}

function HistoryEnd({
  of,
  activity: { oldest, truncated },
}: {
  readonly of: NameSpace;
  readonly activity: Partial<Activity>;
}): JSX.Element | null {
  if (oldest === undefined)
    return (
      <p class="muted">{`This cluster keeps no history of ${of}. To turn that on, run: surfstore history keep --for 30d`}</p>
    );
  return truncated === true ? (
    <p class="muted">{`The changes of ${of} before revision ${oldest} have been discarded.`}</p>
  ) : null;
}

/** The narrowest scope that covers the burst. */
function targetOf(row: Row, filter: string): Target {
  const { of, kind, names, folder, before } = row;
  const isPrefix = names.length > 1 || isAttributesEntry(names.join());
  const prefix = filter.startsWith(folder) ? filter : folder;
  return {
    of,
    name: isPrefix ? prefix : names.join(),
    isPrefix,
    isSuggested: true,
    deletesNewer: kind === 'created',
    to: before,
    event: burstText(of, row),
  };
}

function periodOf({ first_time: first, last_time: last }: Row): string {
  if (first === undefined) return 'now';
  const [from, to] = [new Date(first), last === undefined ? undefined : new Date(last)];
  const whole = (date: Date): string => `${date.toLocaleDateString()} ${clockTime(date.getTime())}`;
  if (to === undefined) return `${whole(from)} to now`;
  if (last === first) return whole(from);
  return `${whole(from)} to ${to.toDateString() === from.toDateString() ? clockTime(to.getTime()) : whole(to)}`;
}
