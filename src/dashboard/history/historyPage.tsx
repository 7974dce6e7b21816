import type { JSX } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { type Activity, type Burst, BURSTS, BURSTS_MAX } from '../../protocol/activity.js';
import { linesOf, lineText, newestLines } from '../../protocol/activityLines.js';
import { writeQuery } from '../../protocol/binaryNames.js';
import type { NameSpace } from '../../protocol/records.js';
import { isAttributesEntry } from '../../protocol/treeNames.js';
import { useLive } from '../data/hooks.js';
import { FilterField, focusTitle, Problem, StaleWarning } from '../data/parts.js';
import { ActivityChart, type Row } from './activityChart.js';
import { ChangeTable, latestWork } from './changeTable.js';
import { findRevisions } from './rowRevisions.js';
import { revertStore } from '../data/reverts.js';
import { RevertPanel, type Target } from './revertPanel.js';
import type { Scope } from '../../revert/plan.js';
import { filterForAuthor } from '../../revert/selection.js';
import { narrowerPrefix } from '../permissions.js';
import { withCluster } from '../store.js';

/** A summary may read the whole history. */
const REFRESH_MS = 2_000;

/** The recent changes of files and keys. Choosing one replaces the list with the plan of its revert. */
export function HistoryPage({ initialFilter }: { readonly initialFilter: string }): JSX.Element {
  const [prefix, setPrefix] = useState(initialFilter);
  const [filter, setFilter] = useState({ author: '', note: '' });
  const [target, setTarget] = useState<Target | null>(null);
  const turnTo = (next: Target | null): void => {
    setTarget(next);
    scrollTo(0, 0);
    focusTitle();
  };
  // A plan has an entry in the browser's history, so that Back returns to the list.
  const show = (next: Target | null): void => {
    if (target === null) history.pushState(null, '');
    if (next === null) history.back();
    else turnTo(next);
  };
  useEffect(() => {
    const showList = (): void => turnTo(null);
    addEventListener('popstate', showList);
    return () => removeEventListener('popstate', showList);
  }, []);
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
            <FilterField
              label="Filter by author"
              value={filter.author}
              onInput={(author) => setFilter({ ...filter, author })}
            />
            <FilterField
              label="Filter by note"
              value={filter.note}
              onInput={(note) => setFilter({ ...filter, note })}
            />
          </div>
          <Changes prefix={prefix} filter={filter} show={show} setPrefix={setPrefix} />
        </>
      ) : (
        <RevertPanel key={target.to} target={target} show={show} />
      )}
    </section>
  );
}

function Changes({
  prefix,
  filter,
  show,
  setPrefix,
}: {
  readonly prefix: string;
  readonly filter: Readonly<Record<'author' | 'note', string>>;
  readonly show: (target: Target) => void;
  readonly setPrefix: (prefix: string) => void;
}): JSX.Element {
  const [limit, setLimit] = useState(BURSTS);
  const query = { prefix, author: filter.author.trim(), note: filter.note.trim() };
  // A row may join many bursts, and must not lack the first of them.
  const pathOf = (of: NameSpace): string =>
    `activity?${writeQuery({ of, ...query, limit: String(BURSTS_MAX) })}`;
  const spaces = [
    { of: 'files', ...useLive<Partial<Activity>>(pathOf('files'), REFRESH_MS) },
    { of: 'keys', ...useLive<Partial<Activity>>(pathOf('keys'), REFRESH_MS) },
  ] as const;
  const all = spaces.map(({ of, value }) => linesOf(value?.bursts ?? []).map((line) => ({ of, ...line })));
  const rows = all.flatMap((lines) => newestLines(lines, limit)).sort((a, b) => b.before - a.before);
  const isCut = rows.length < all.flat().length;
  const burstsOf = ({ of, parts }: Row): Row[] => parts.map((part) => ({ of, ...part, parts: [part] }));
  // A plan reads one prefix. If a row spans several prefixes of the token, the list must be narrowed first.
  const narrowerOf = (row: Row): string | undefined =>
    narrowerPrefix(row.of, scopeOf(row, prefix).name, row.names);
  const onChoose = (row: Row): void => {
    const narrower = narrowerOf(row);
    if (narrower !== undefined) setPrefix(narrower);
    else show(targetOf(row, prefix, spaces.find(({ of }) => of === row.of)?.value?.bursts ?? []));
  };
  const isLoading = spaces.some(({ value, problem }) => (value ?? problem) === undefined);
  return (
    <>
      {spaces.map(({ of, problem }) => (
        <Problem key={of} text={problem && `Cannot read the history of ${of}: ${problem}`} />
      ))}
      {rows.length > 0 && <ActivityChart rows={rows.flatMap(burstsOf)} onChoose={onChoose} />}
      <ChangeTable
        label="Latest work of each author"
        rows={latestWork(all.flat())}
        narrowerOf={narrowerOf}
        onChoose={onChoose}
      />
      <ChangeTable label="Changes" rows={rows} narrowerOf={narrowerOf} onChoose={onChoose} />
      {rows.length === 0 && (
        <p class="muted">{isLoading ? 'Loading…' : 'The history has no changes here.'}</p>
      )}
      {(isCut || spaces.some(({ value }) => value?.more)) && (
        <div class="toolbar">
          {isCut ? (
            <button type="button" onClick={() => setLimit(4 * limit)}>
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
      <p class="muted">
        {withCluster(
          `This cluster keeps no history of ${of}. To turn that on, run: surfstore history keep --${of} 16MiB`,
        )}
      </p>
    );
  return truncated === true ? (
    <p class="muted">{`Some changes of ${of} before revision ${oldest} have been discarded.`}</p>
  ) : null;
}

/** The narrowest scope that covers the changes of a row. */
function scopeOf({ of, names, folder }: Row, filter: string): Scope {
  const isPrefix = names.length > 1 || isAttributesEntry(names.join());
  const prefix = filter.startsWith(folder) ? filter : folder;
  return {
    of,
    name: isPrefix ? prefix : names.join(),
    isPrefix,
    isSuggested: true,
    deletesNewer: true,
  };
}

function targetOf(row: Row, filter: string, bursts: readonly Burst[]): Target {
  const { of, before } = row;
  const scope = scopeOf(row, filter);
  return {
    ...scope,
    findRevisions: () => findRevisions(revertStore(), scope, row, bursts),
    to: before,
    event: lineText(of, row),
    author: filterForAuthor(row),
  };
}
