import { byteLength, foldedName, isSame, NAME_BYTES_MAX, type Trees } from './plan.js';

/** Which names a profile syncs: one folder without its subfolders as in the course, or a whole tree. */
export type Profile = 'classic' | 'tree';

/** A file that is skipped on both sides, and the reason. */
export interface LeftFile {
  readonly name: string;
  readonly reason: string;
}

/** The client's own subfolder: base, temporary files, trash. */
export const OWN_FOLDER = '.surfstore';

/** The file in which clients of the course keep their base; no client syncs it. */
export const INDEX_FILE = 'index.txt';

/** The user's ignore rules; in a tree the file is synced like any other. */
export const IGNORE_FILE = '.surfignore';

/** The store entry that holds the permissions and times of a folder's content; never a file on disk. */
const ATTRIBUTES_FILE = '.surfattributes';

const PATH_BYTES_MAX = 4096;

/** Windows opens a device for these, whatever the extension. */
const deviceName = /^(?:con|prn|aux|nul|com[0-9¹²³]|lpt[0-9¹²³]|conin\$|conout\$)(?:\.|$)/iu;

/** Whether files of this name are silently ignored on both sides, by the rules of the course. */
export function isOutside(name: string, profile: Profile): boolean {
  if (isAttributesEntry(name) || isTemporary(name)) return true;
  if (profile === 'classic') return name === INDEX_FILE || /^\.[^./][^/]*$/.test(name);
  return name === INDEX_FILE || name === OWN_FOLDER || name.startsWith(`${OWN_FOLDER}/`);
}

/** Whether a path is one of the client's temporary files, not yet moved into place. */
export function isTemporary(path: string): boolean {
  return path.endsWith('.tmp') && /(?:^|\/)\.surfstore-[^/]+-\d+[<>:"|?*]*\.tmp$/.test(path);
}

/**
 * The name of a temporary file for a target. It includes any characters of the target's name that Windows disks reject,
 * so that such a disk fails before anything is fetched.
 */
export function temporaryName(id: string, count: number, target: string): string {
  const doubtful = new Set(target.slice(target.lastIndexOf('/') + 1).match(/[<>:"|?*]/g));
  return `${OWN_FOLDER}-${id}-${count}${[...doubtful].join('')}.tmp`;
}

/** The name of the entry that holds the attributes of a folder's content. */
export function attributesEntryOf(directory: string): string {
  return directory === '' ? ATTRIBUTES_FILE : `${directory}/${ATTRIBUTES_FILE}`;
}

export function isAttributesEntry(name: string): boolean {
  return name.endsWith(ATTRIBUTES_FILE) && (name === ATTRIBUTES_FILE || name.endsWith(`/${ATTRIBUTES_FILE}`));
}

/**
 * Why no file of this name is written or sent; undefined when the name is fine. Names come from other clients, so they
 * may be mistaken or hostile: they may lead out of the folder, or mean something else on another system.
 */
export function problemOfName(name: string, profile: Profile): string | undefined {
  if (name === '') return 'the name is empty';
  if (!name.isWellFormed()) return 'the name is not valid Unicode text';
  if (/\p{Cc}/u.test(name)) return 'the name has control characters';
  if (name.startsWith('/')) return 'the name is an absolute path';
  if (/^[a-z]:/i.test(name)) return 'the name begins like a Windows drive letter';
  if (name.includes('\\')) return 'the name has a backslash, which separates folders on Windows';
  if (profile === 'classic' && name.includes('/')) return 'the name is a path: use --tree';
  if (isLonger(name, PATH_BYTES_MAX)) return `the path has more than ${PATH_BYTES_MAX} bytes`;
  for (const part of name.split('/')) {
    const problem = problemOfPart(part);
    if (problem !== undefined) return problem;
  }
  return undefined;
}

function problemOfPart(part: string): string | undefined {
  if (part === '' || part === '.' || part === '..') return 'the name has an empty part, "." or ".."';
  if (part.endsWith('.') || part.endsWith(' ')) return 'the name ends with a dot or a blank';
  if (deviceName.test(part)) return 'the name is that of a device on Windows';
  if (isLonger(part, NAME_BYTES_MAX)) return `the name has more than ${NAME_BYTES_MAX} bytes`;
  return undefined;
}

function isLonger(text: string, bytes: number): boolean {
  // No UTF-16 code unit takes more than three bytes.
  return text.length * 3 > bytes && byteLength(text) > bytes;
}

/** Removes the files that must be skipped from the trees, and returns them with their reasons. */
export function checkNames(
  trees: Trees,
  profile: Profile,
): { readonly trees: Trees; readonly refused: LeftFile[] } {
  const names = new Set([...trees.local.keys(), ...trees.remote.keys(), ...trees.base.keys()]);
  const reasons = new Map<string, string>();
  const live: string[] = [];
  for (const name of names) {
    // Attribute entries, even deleted ones, are never part of a plan for files.
    if (isAttributesEntry(name)) reasons.set(name, '');
    if (!isLive(name, trees)) continue;
    const reason = isOutside(name, profile) ? '' : problemOfName(name, profile);
    if (reason === undefined) live.push(name);
    else reasons.set(name, reason);
  }
  for (const [name, other] of caseVariants(live, trees)) reasons.set(name, caseVariantReason(other));
  if (profile === 'tree') {
    const staying = live.filter((name) => !isBeingDeleted(name, trees));
    for (const [name, reason] of clashes(staying, trees)) reasons.set(name, reason);
  }
  const refused = [...reasons]
    .filter(([, reason]) => reason !== '')
    .map(([name, reason]) => ({ name, reason }))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
  if (reasons.size === 0) return { trees, refused };
  return { trees: treesOf(trees, (name) => !reasons.has(name)), refused };
}

/** The trees, filtered by name. */
export function treesOf({ local, remote, base }: Trees, isKept: (name: string) => boolean): Trees {
  const kept = <T>(tree: ReadonlyMap<string, T>): Map<string, T> => {
    const part = new Map<string, T>();
    for (const [name, file] of tree) if (isKept(name)) part.set(name, file);
    return part;
  };
  return { local: kept(local), remote: kept(remote), base: kept(base) };
}

function isLive(name: string, { local, remote, base }: Trees): boolean {
  return (
    local.has(name) ||
    (remote.get(name)?.content ?? null) !== null ||
    (base.get(name)?.content ?? null) !== null
  );
}

/** Whether one side has deleted the file and the other has not changed it: its name is free after this round. */
function isBeingDeleted(name: string, { local, remote, base }: Trees): boolean {
  const contents = [local, remote].map((tree) => tree.get(name)?.content ?? null);
  const known = base.get(name)?.content ?? null;
  return contents.includes(null) && contents.every((content) => content === null || isSame(content, known));
}

export function caseVariantReason(other: string): string {
  return `the name differs from ${JSON.stringify(other)} only by case or Unicode form`;
}

export const FOLDER_HERE = 'it is a file in the store and a subfolder here';

/**
 * Names that collide with another name on a disk that ignores case or Unicode form, each with the name that is kept.
 * The kept name is the one that is about to be deleted, else the one that both sides know, else the store's. If that
 * does not decide, the local name is kept, and otherwise the first in sort order.
 */
function* caseVariants(
  names: readonly string[],
  trees: Trees,
): Iterable<readonly [name: string, kept: string]> {
  const groups = new Map<string, string[]>();
  for (const name of names) {
    const folded = foldedName(name);
    const group = groups.get(folded);
    if (group === undefined) groups.set(folded, [name]);
    else group.push(name);
  }
  const rank = (name: string): number => {
    if (isBeingDeleted(name, trees)) return 0;
    if ((trees.base.get(name)?.content ?? null) !== null) return 1;
    return (trees.remote.get(name)?.content ?? null) !== null ? 2 : 3;
  };
  const absence = (name: string): number => (trees.local.has(name) ? 0 : 1);
  for (const group of groups.values()) {
    if (group.length < 2) continue;
    const [kept = '', ...others] = group.sort(
      (a, b) => rank(a) - rank(b) || absence(a) - absence(b) || (a < b ? -1 : 1),
    );
    for (const other of others) yield [other, kept];
  }
}

/** Names that are a file in the store and a subfolder locally, or the other way round. */
function* clashes(names: readonly string[], trees: Trees): Iterable<readonly [name: string, reason: string]> {
  const all = new Set(names);
  for (const name of names) {
    for (let end = name.indexOf('/'); end !== -1; end = name.indexOf('/', end + 1)) {
      const parent = name.slice(0, end);
      if (!all.has(parent)) continue;
      // The local entry stays where it is, and the store's entry is skipped.
      if (trees.local.has(parent)) yield [name, `${JSON.stringify(parent)} is a file in the folder`];
      else if (trees.local.has(name)) yield [parent, FOLDER_HERE];
      else yield [name, `${JSON.stringify(parent)} is also a file in the store`];
    }
  }
}
