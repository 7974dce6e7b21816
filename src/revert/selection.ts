import {
  type Attribution,
  type AuthorFilter,
  filterText,
  isAttributed,
  isFiltering,
  matcherOf,
} from '../protocol/authors.js';
import type { Version } from '../protocol/pagedReads.js';
import type { RevisionSet } from './revisionSet.js';

/** The changes that a revert undoes, if not all. The planner treats them as the changes of one author. */
export interface Selection extends AuthorFilter {
  readonly onlyRevisions?: RevisionSet | undefined;
}

export function isSelective(selection: Selection): boolean {
  return isFiltering(selection) || selection.onlyRevisions !== undefined;
}

export function selectorOf(selection: Selection): (change: Version) => boolean {
  const isByAuthor = matcherOf(selection);
  return (change) => isByAuthor(change) && selection.onlyRevisions?.has(change.revision) !== false;
}

/** Such as `token ci`. */
export function selectionText(selection: Selection): string {
  if (selection.onlyRevisions === undefined) return filterText(selection);
  return `${isFiltering(selection) ? `${filterText(selection)} in ` : ''}the given revisions`;
}

/** Selects the author and the note of a change; undefined if nothing tells that author from others. */
export function filterForAuthor(change: Attribution): AuthorFilter | undefined {
  const { author, note } = change;
  if (!isAttributed(change)) return undefined;
  return { by: author?.name === '' ? undefined : author?.name, byKind: author?.kind, byNote: note };
}
