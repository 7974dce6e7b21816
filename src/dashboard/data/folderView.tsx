import { signal } from '@preact/signals';
import type { JSX } from 'preact';
import { writeQuery, escapedName } from '../../protocol/binaryNames.js';
import { NOUNS } from '../../protocol/records.js';
import type { FolderEntry, FolderPage } from '../../server/service/browseTypes.js';
import { whole } from '../format.js';
import { ownSample } from '../store.js';
import { useLive } from './hooks.js';
import { Countdown, Problem, FilterField } from './parts.js';
import { hrefOf, type Place } from './place.js';

/** A first listing of more names than this takes long enough to explain. */
const MANY_NAMES = 50_000;
/** A search may read every name. */
const SEARCH_REFRESH_MS = 5_000;

interface Selection {
  readonly href: string;
  readonly filter: string;
  /** The `after` of each page from the second up to the current one. */
  readonly pages: readonly string[];
}

/** The filter and page of the last folder, which are still there when the user returns from a record. */
const selection = signal<Selection | null>(null);
const showsDeleted = signal(false);

/** One page of a folder. */
export function FolderView({ place }: { readonly place: Place }): JSX.Element {
  const { of, path: folder } = place;
  const href = hrefOf(place);
  const { filter, pages } = selection.value?.href === href ? selection.value : { filter: '', pages: [] };
  const after = pages.at(-1);
  const wanted = `folder?${writeQuery({ of, prefix: folder, search: filter, deleted: String(showsDeleted.value), after })}`;
  const {
    value: page,
    path,
    atMs,
    problem,
  } = useLive<FolderPage>(wanted, filter === '' ? 0 : SEARCH_REFRESH_MS);
  const turnTo = (others: readonly string[]): void => {
    if (path !== wanted) return;
    selection.value = { href, filter, pages: others };
    scrollTo(0, 0);
  };
  const next = page?.next ?? null;
  return (
    <>
      <div class="toolbar">
        <FilterField
          label="Search by name"
          value={filter}
          onInput={(text) => (selection.value = { href, filter: text, pages: [] })}
        />
        <label>
          <input
            type="checkbox"
            checked={showsDeleted.value}
            onChange={({ currentTarget }) => (showsDeleted.value = currentTarget.checked)}
          />
          Show deleted
        </label>
      </div>
      {(pages.length > 0 || next !== null) && (
        <nav class="pager" aria-label="Pages">
          <button type="button" aria-disabled={pages.length === 0} onClick={() => turnTo(pages.slice(0, -1))}>
            Previous
          </button>
          <span role="status">{`Page ${pages.length + 1}`}</span>
          <button
            type="button"
            aria-disabled={next === null}
            onClick={() => next !== null && turnTo([...pages, next])}
          >
            Next
          </button>
        </nav>
      )}
      <Problem text={problem && `Cannot list the ${of}: ${problem}`} />
      {page === undefined && problem === undefined && <Loading place={place} />}
      {page?.entries.length === 0 && (
        <p class="empty" role="status">
          {next !== null &&
            `This page has ${filter === '' ? `only deleted ${of}` : 'no match'}. More pages follow.`}
          {next === null &&
            (filter === ''
              ? `No ${of} here.`
              : `No ${NOUNS[of]} here or in a subfolder has this text in its name.`)}
        </p>
      )}
      {page !== undefined && page.entries.length > 0 && (
        <table class="listing" aria-labelledby="data-title" aria-busy={path !== wanted}>
          <thead>
            <tr>
              <th scope="col">Name</th>
              <th scope="col">{of === 'files' ? 'Hash list' : 'Value'}</th>
              <th scope="col">{of === 'files' ? 'Version' : 'Expires'}</th>
              <th scope="col">Revision</th>
            </tr>
          </thead>
          <tbody>
            {page.entries.map((entry) => (
              <Row key={entry.name} place={place} entry={entry} atMs={atMs} />
            ))}
          </tbody>
        </table>
      )}
    </>
  );
}

function Loading({ place: { of } }: { readonly place: Place }): JSX.Element {
  const count = ownSample.value?.[of] ?? 0;
  return (
    <p class="empty" role="status">
      {count < MANY_NAMES
        ? 'Loading…'
        : `Loading… For its first listing, the server sorts ${whole(count)} names. That takes about ten seconds per million.`}
    </p>
  );
}

function Row({
  place: { of, path: folder },
  entry,
  atMs,
}: {
  readonly place: Place;
  readonly entry: FolderEntry;
  readonly atMs: number | undefined;
}): JSX.Element {
  const details = 'isFolder' in entry ? undefined : entry;
  return (
    <tr>
      <th scope="row">
        <a
          class={details === undefined ? 'name folder' : 'name'}
          href={hrefOf({ of, view: details === undefined ? 'folder' : 'name', path: entry.name })}
        >
          {/* A key may have the name of its folder. */}
          <bdi>{escapedName(entry.name.slice(folder.length) || entry.name)}</bdi>
        </a>
      </th>
      <td class={of === 'keys' ? 'summary value' : 'summary'}>{details?.summary}</td>
      <td>
        {details?.version}
        {details?.expiresInMs !== undefined && <Countdown expiresInMs={details.expiresInMs} atMs={atMs} />}
      </td>
      <td>{details?.revision === 0 ? '–' : details?.revision}</td>
    </tr>
  );
}
