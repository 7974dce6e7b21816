import { signal } from '@preact/signals';
import { writeQuery, readQuery } from '../../protocol/binaryNames.js';
import type { NameSpace } from '../../protocol/records.js';
import { folderOf } from '../../protocol/treeNames.js';

/** What the data browser shows: a folder, the form for a new name in a folder, or one file or key. */
export interface Place {
  readonly of: NameSpace;
  readonly view: 'folder' | 'new' | 'name';
  /** A name, or a folder with its final slash. The root folder is empty. */
  readonly path: string;
}

/** The place in the URL's fragment, so that links and the browser's history work; null for the cluster's page. */
export const place = signal(placeIn(location.hash));

/** A page beside the data browser, with the initial text of its filter. */
export const page = signal(pageIn(location.hash));

/** A name, and the revision at which this page has deleted it. */
export interface Deletion {
  readonly place: Place;
  readonly revision: number;
}

/** The confirmation of the last write, the link of the place that shows it, and the deletion that it can undo. */
export const notice = signal<{
  readonly href: string;
  readonly text: string;
  readonly deleted?: Deletion | undefined;
  /** The revision that the text names, and that a later write outdates. */
  readonly saved?: number | undefined;
} | null>(null);

addEventListener('hashchange', () => {
  place.value = placeIn(location.hash);
  page.value = pageIn(location.hash);
  if (place.value === null || notice.value?.href !== hrefOf(place.value)) notice.value = null;
});

export function hrefOf({ of, view, path }: Place): string {
  if (view === 'folder' && path === '') return `#${of}`;
  return `#${of}?${writeQuery({ [view]: path })}`;
}

/** Goes to a place after a write, and confirms the write there. */
export function goTo(
  next: Place,
  text: string,
  write?: { readonly deleted?: Deletion; readonly saved?: number },
): void {
  notice.value = { href: hrefOf(next), text, ...write };
  location.hash = hrefOf(next);
}

export function leaseHref(id: string): string {
  return `#leases?${writeQuery({ filter: id })}`;
}

function pageIn(fragment: string): { readonly id: string; readonly filter: string } | null {
  const [, id, query = ''] = /^#(history|leases)(?:\?(.*))?$/.exec(fragment) ?? [];
  return id === undefined ? null : { id, filter: readQuery(query).get('filter') ?? '' };
}

function placeIn(fragment: string): Place | null {
  const [, of, query] = /^#(files|keys)(?:\?(.*))?$/.exec(fragment) ?? [];
  if (of !== 'files' && of !== 'keys') return null;
  const parameters = readQuery(query ?? '');
  const view = (['name', 'new'] as const).find((each) => parameters.has(each)) ?? 'folder';
  const path = parameters.get(view) ?? '';
  return { of, view, path: view === 'folder' && folderOf(path) !== path ? `${path}/` : path };
}
