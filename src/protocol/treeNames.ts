// The names that synced folders have in the store. Browsers import this module too.

/** Which names a profile syncs: one folder without its subfolders as in the course, or a whole tree. */
export type Profile = 'classic' | 'tree';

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

/** The longest file name that common file systems allow. */
export const NAME_BYTES_MAX = 255;

const encoder = new TextEncoder();

export function byteLength(text: string): number {
  return encoder.encode(text).length;
}

/** The form shared by all names that some file systems treat as the same. */
export function foldedName(name: string): string {
  // Most names are ASCII, which has only one Unicode form.
  if (/^[\x20-\x7e]*$/.test(name)) return name.toLowerCase();
  return name.normalize('NFC').toLowerCase().normalize('NFC');
}

/** The parent folder of a path, which may end with a slash. */
export function directoryOf(path: string): string {
  return path.slice(0, Math.max(0, path.lastIndexOf('/', path.length - 2)));
}

/** Notepad saves the rules under this name, and Windows does not show the difference. */
const MISNAMED_FILE = `${IGNORE_FILE}.txt`;

/** The start of the name under which a folder's own rules end up when they conflict with the store's. */
const CONFLICT_COPY = `${IGNORE_FILE} (conflict, `;

/** Whether a file, in any folder, has ignore rules or was meant to have them. */
export function isIgnoreFile(path: string): boolean {
  const name = path.slice(path.lastIndexOf('/') + 1);
  return name === IGNORE_FILE || name === MISNAMED_FILE || name.startsWith(CONFLICT_COPY);
}

/** Up to this many deletions always pass the mass-deletion check. */
export const DELETIONS_FREE = 10;

/** A name up to and including its last slash; empty if it has none. */
export function folderOf(name: string): string {
  return name.slice(0, name.lastIndexOf('/') + 1);
}

/** macOS writes this file into every folder that it shows. Sync skips it unless a rule admits it. */
export const FINDER_FILE = '.DS_Store';

/** The folders above a folder, outermost first: `''` and `a/` for `a/b/`. */
export function foldersAbove(folder: string): string[] {
  if (folder === '') return [];
  const parent = folderOf(folder.slice(0, -1));
  return [...foldersAbove(parent), parent];
}
