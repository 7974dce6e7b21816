import { foldedName } from '../../protocol/treeNames.js';
import type { Sliced } from '../../util/slices/sliced.js';
import type { SortedKeys } from '../stateMachine/sortedKeys.js';

export const PAGE_ENTRIES = 100;
/** A page also ends after this many hidden names, which bounds its work. It may then be empty. */
export const HIDDEN_MAX = 10_000;
/** A page of a search ends after this many characters of names, and pauses after each slice of them. */
export const SEARCHED_CHARS = { page: 200_000_000, slice: 100_000 };
/** Appended to a folder's name, this gives a position behind the folder's contents. */
const LAST_CHARACTER = '\u{10ffff}';

interface FolderQuery {
  readonly prefix: string;
  /** A position relative to the prefix: the `next` of the previous page. */
  readonly after: string | undefined;
  /** A folder is listed only if at least one name in it is not hidden. */
  readonly isHidden: (name: string) => boolean;
}

interface FolderNames {
  readonly names: readonly { readonly name: string; readonly isFolder: boolean }[];
  readonly next: string | null;
}

/**
 * One page of the names that begin with a prefix. All names with a further slash are combined into their subfolder,
 * which costs one search in the index, however many names the subfolder has.
 */
export function listFolder(sorted: Pick<SortedKeys, 'after'>, query: FolderQuery): FolderNames {
  const { prefix, after, isHidden } = query;
  const names: { name: string; isFolder: boolean }[] = [];
  let position = after === undefined ? undefined : prefix + after;
  let remaining = sorted.after(prefix, position);
  let hidden = 0;
  for (let found = remaining.next(); found.done !== true; found = remaining.next()) {
    const name = found.value;
    const folder = name.slice(0, name.indexOf('/', prefix.length) + 1);
    // The folder repeats if a name in it begins with the last character, or with a byte that sorts after it.
    const isSkipped = isHidden(name) || (folder !== '' && folder === names.at(-1)?.name);
    if (isSkipped ? hidden === HIDDEN_MAX : names.length === PAGE_ENTRIES)
      return { names, next: position?.slice(prefix.length) ?? null };
    position = name;
    if (isSkipped) hidden += 1;
    else if (folder === '') names.push({ name, isFolder: false });
    else {
      names.push({ name: folder, isFolder: true });
      position = folder + LAST_CHARACTER;
      remaining = sorted.after(prefix, position);
    }
  }
  return { names, next: null };
}

/** The form in which a search compares text. Lower case alone has a final sigma, and keeps the dot of the Turkish capital I. */
export function searchedForm(text: string): string {
  return foldedName(text).replaceAll('ς', 'σ').replaceAll('i\u0307', 'i');
}

/** One page of the names below a folder, at any depth, whose rest contains the text in any letter case. */
export function* searchFolder(
  sorted: Pick<SortedKeys, 'after'>,
  { prefix, after, isHidden }: FolderQuery,
  text: string,
): Sliced<FolderNames> {
  const wanted = searchedForm(text);
  const names: { name: string; isFolder: false }[] = [];
  let position = after === undefined ? undefined : prefix + after;
  const page = (): FolderNames => ({ names, next: position?.slice(prefix.length) ?? null });
  for (let pageChars = 0; pageChars < SEARCHED_CHARS.page; pageChars += SEARCHED_CHARS.slice) {
    // The names may change during a pause, so each slice finds its position again.
    const remaining = sorted.after(prefix, position);
    for (let chars = 0; chars < SEARCHED_CHARS.slice;) {
      const { done, value: name } = remaining.next();
      if (done === true) return { names, next: null };
      if (searchedForm(name.slice(prefix.length)).includes(wanted) && !isHidden(name)) {
        if (names.length === PAGE_ENTRIES) return page();
        names.push({ name, isFolder: false });
      }
      position = name;
      chars += name.length;
    }
    yield;
  }
  return page();
}
