import type { SortedKeys } from '../stateMachine/sortedKeys.js';

export const PAGE_ENTRIES = 100;
/** A page also ends after this many hidden names, which bounds its work. It may then be empty. */
export const HIDDEN_MAX = 10_000;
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
