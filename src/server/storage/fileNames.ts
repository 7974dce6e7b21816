/**
 * The names in a data directory. A file with any other name, such as `log-0000000001.bak`, is not ours: it is neither
 * read nor deleted.
 */
export const OWNER = 'owner';
export const NEW_OWNER = 'owner.new';
/** A preallocated segment, for the moment in which it changes its number. */
export const NEW_SEGMENT = 'log.new';
export const ACKNOWLEDGED = 'acknowledged';
export const LAST_BACKUP = 'last-backup';
export const TOKEN_USES = 'token-uses';

export function segmentNameOf(number: number): string {
  return `log-${String(number).padStart(10, '0')}`;
}

export function snapshotNameOf(id: number): string {
  return `snapshot-${id}`;
}

/** The numbers of the segments among these names, in order. */
export function segmentsAmong(names: readonly string[]): number[] {
  return numbersAmong(names, segmentNameOf);
}

/** The ids of the snapshots among these names, in order. */
export function snapshotsAmong(names: readonly string[]): number[] {
  return numbersAmong(names, snapshotNameOf);
}

function numbersAmong(names: readonly string[], nameOf: (number: number) => string): number[] {
  return names
    .flatMap((name) => {
      const number = Number(/\d+$/.exec(name)?.[0] ?? 0);
      return number > 0 && nameOf(number) === name ? [number] : [];
    })
    .sort((a, b) => a - b);
}

export function lockNameOf(hexDigits: string): string {
  return `lock-${hexDigits}`;
}

export function isLockName(name: string): boolean {
  return /^lock-[0-9a-f]+$/.test(name);
}

/** Found at the root of a fresh volume, or put into any folder by a system, a file manager or a file server. */
const SYSTEM_NAMES: ReadonlySet<string> = new Set([
  'lost+found',
  'thumbs.db',
  'desktop.ini',
  '$recycle.bin',
  'system volume information',
  '@eadir',
  '#recycle',
  '#snapshot',
  '.ds_store',
  '.directory',
  '.documentrevisions-v100',
  '.fseventsd',
  '.gitignore',
  '.gitkeep',
  '.keep',
  '.localized',
  '.snapshot',
  '.snapshots',
  '.spotlight-v100',
  '.temporaryitems',
  '.zfs',
]);

/** Attributes that macOS keeps beside a file, trash folders, and deleted files that are still open. */
const SYSTEM_PREFIXES = /^\.(?:_|Trash|nfs|fuse_hidden)/;

/** Whether this is a system file that a user would ignore when calling a folder empty. */
export function isSystemName(name: string): boolean {
  return SYSTEM_NAMES.has(name.toLowerCase()) || SYSTEM_PREFIXES.test(name);
}
