import { LATEST_MS } from '../../protocol/attributeLines.js';
import { NAME_BYTES_MAX, byteLength, foldedName } from '../../protocol/treeNames.js';

/** The hashes of a file's blocks, in order; none for an empty file. */
export type Content = readonly string[];

/** A file in the folder. */
export interface LocalFile {
  readonly content: Content;
  /** When it was last changed; a conflict copy carries it in its name. */
  readonly mtimeMs: number;
}

/** A file in the store; content null: deleted. */
export interface RemoteFile {
  readonly version: number;
  readonly content: Content | null;
}

/** A file as folder and store had it when both last agreed. */
export type BaseFile = RemoteFile;

/** The three trees, by file name. */
export interface Trees {
  readonly local: ReadonlyMap<string, LocalFile>;
  readonly remote: ReadonlyMap<string, RemoteFile>;
  readonly base: ReadonlyMap<string, BaseFile>;
}

/**
 * One action on one file. Operations are independent: they can run in any order, and any of them may be left undone,
 * because the next plan includes whatever is missing. `version` is the file's version in the store afterwards.
 * `replaces` is the content that the local file must still have; otherwise the operation is left to the next plan.
 */
export type SyncOperation =
  /** Both sides already agree; only the base is out of date. */
  | {
      readonly kind: 'adopt';
      readonly name: string;
      readonly version: number;
      readonly content: Content | null;
    }
  | { readonly kind: 'upload'; readonly name: string; readonly version: number; readonly content: Content }
  | {
      readonly kind: 'download';
      readonly name: string;
      readonly version: number;
      readonly content: Content;
      readonly replaces: Content | null;
    }
  /** Both sides changed: the folder's file goes to `copy`, and the store's takes its name. */
  | {
      readonly kind: 'conflict';
      readonly name: string;
      readonly version: number;
      readonly content: Content;
      readonly replaces: Content;
      readonly copy: string;
    }
  | { readonly kind: 'deleteRemote'; readonly name: string; readonly version: number }
  | {
      readonly kind: 'deleteLocal';
      readonly name: string;
      readonly version: number;
      readonly replaces: Content;
    };

/** How plans are made. */
interface PlanOptions {
  /** The name of this machine, for the names of conflict copies. */
  readonly host: string;
}

/** Operations that make bytes available come before those that take them away. */
const order: readonly SyncOperation['kind'][] = [
  'adopt',
  'upload',
  'download',
  'conflict',
  'deleteRemote',
  'deleteLocal',
];

/**
 * The operations that make folder, store and base equal, barring concurrent changes. A change on one side is copied to
 * the other. With two different changes, the store's keeps the name and the folder's becomes a conflict copy, but an
 * edit wins over a deletion. A file without a base is new on the side that has it, so losing the base yields the union
 * of both sides and deletes nothing.
 */
export function plan(trees: Trees, options: PlanOptions): SyncOperation[] {
  const names = new Set([...trees.local.keys(), ...trees.remote.keys(), ...trees.base.keys()]);
  const copies = new Copies(trees, options.host);
  const operations: SyncOperation[] = [];
  for (const name of [...names].sort()) {
    const operation = operationFor(name, trees, copies);
    if (operation !== undefined) operations.push(operation);
  }
  return operations.sort((a, b) => order.indexOf(a.kind) - order.indexOf(b.kind));
}

const nowhere: RemoteFile = { version: 0, content: null };

function operationFor(name: string, trees: Trees, copies: Copies): SyncOperation | undefined {
  const file = trees.local.get(name);
  const local = file?.content ?? null;
  const { version, content } = trees.remote.get(name) ?? nowhere;
  const base = trees.base.get(name) ?? nowhere;
  if (isSame(local, content)) {
    const isKnown = base.version === version && isSame(base.content, content);
    return isKnown ? undefined : { kind: 'adopt', name, version, content };
  }
  const isStoreUnchanged = isSame(content, base.content);
  if (local === null) {
    // A local deletion applies only to the content that the folder has seen.
    if (isStoreUnchanged) return { kind: 'deleteRemote', name, version: version + 1 };
    return content === null ? undefined : { kind: 'download', name, version, content, replaces: null };
  }
  if (isSame(local, base.content)) {
    return content === null
      ? { kind: 'deleteLocal', name, version, replaces: local }
      : { kind: 'download', name, version, content, replaces: local };
  }
  if (isStoreUnchanged || content === null)
    return { kind: 'upload', name, version: version + 1, content: local };
  const copy = copies.nameFor(name, { content: local, mtimeMs: file?.mtimeMs ?? 0 }, base.version + 1);
  return { kind: 'conflict', name, version, content, replaces: local, copy };
}

/** Chooses names for conflict copies that do not collide with other files. */
class Copies {
  private readonly given = new Set<string>();
  /** The contents that folder and store have, by their folded names. */
  private contents: Map<string, Content[]> | undefined;

  constructor(
    private readonly trees: Trees,
    private readonly host: string,
  ) {}

  nameFor(name: string, file: LocalFile, version: number): string {
    for (let count = 1; ; count += 1) {
      const copy = conflictName(name, { host: this.host, atMs: file.mtimeMs, version, count });
      if (!this.given.has(foldedName(copy)) && this.isFree(copy, file.content)) {
        this.given.add(foldedName(copy));
        return copy;
      }
    }
  }

  /** The copy of an earlier attempt that was interrupted is as good as a new one. */
  private isFree(copy: string, content: Content): boolean {
    if (this.contents === undefined) {
      this.contents = new Map();
      for (const [name, file] of [...this.trees.local, ...this.trees.remote]) {
        const folded = foldedName(name);
        if (file.content !== null)
          this.contents.set(folded, [...(this.contents.get(folded) ?? []), file.content]);
      }
    }
    return (this.contents.get(foldedName(copy)) ?? []).every((there) => isSame(there, content));
  }
}

/** Whether two files have the same blocks; null stands for no file. */
export function isSame(a: Content | null, b: Content | null): boolean {
  if (a === null || b === null) return a === b;
  return a === b || (a.length === b.length && a.every((hash, index) => hash === b[index]));
}

/**
 * A change of permissions, of a time, or of an empty folder; a folder's name ends with a slash. `sendAttributes`
 * changes the store; the other kinds change the folder.
 */
export interface AttributeOperation {
  readonly kind: 'sendAttributes' | 'setAttributes' | 'makeFolder' | 'removeFolder';
  readonly name: string;
}

/** One thing that a sync does. */
export type AnyOperation = SyncOperation | AttributeOperation;

/** An event of a sync, for progress reports. */
export type SyncEvent =
  | { readonly kind: 'planned'; readonly operations: readonly AnyOperation[]; readonly bytes: number }
  | { readonly kind: 'bytes'; readonly direction: 'up' | 'down'; readonly bytes: number }
  /** Bytes that did not have to be transferred. */
  | { readonly kind: 'spared'; readonly bytes: number }
  | { readonly kind: 'done'; readonly operation: AnyOperation }
  /** A message for the user that is not about a single file. */
  | { readonly kind: 'note'; readonly text: string };

/** Which version lost, and where it was made. */
interface LosingVersion {
  readonly host: string;
  /** When the file was last changed. */
  readonly atMs: number;
  /** The version it would have become. */
  readonly version: number;
  /** Starts at 1, and increases while the name is taken. */
  readonly count: number;
}

/** The first moment with a four-digit year; a file's time may be earlier. */
const EARLIEST_MS = Date.parse('0000-01-01T00:00:00Z');

/**
 * The name of the copy of a file that lost a conflict: `notes (conflict, lab3, 2026-11-28 14.03, v7).txt`. It depends
 * only on the losing version, not on the clock, so an interrupted attempt and the next one make the same copy. The time
 * is in UTC.
 */
export function conflictName(path: string, { host, atMs, version, count }: LosingVersion): string {
  const at = new Date(Math.min(Math.max(atMs, EARLIEST_MS), LATEST_MS)).toISOString();
  const time = `${at.slice(0, 10)} ${at.slice(11, 13)}.${at.slice(14, 16)}`;
  const again = count === 1 ? '' : `, ${count}`;
  const mark = ` (conflict, ${wordOf(host)}, ${time}, v${version}${again})`;
  const slash = path.lastIndexOf('/') + 1;
  const name = path.slice(slash);
  const dot = name.lastIndexOf('.');
  // A leading dot does not start an extension, and neither does a dot with a long suffix.
  const isExtension = dot > 0 && name.length - dot <= 16;
  const extension = isExtension ? name.slice(dot) : '';
  const stem = isExtension ? name.slice(0, dot) : name;
  const stemBytesMax = NAME_BYTES_MAX - byteLength(mark) - byteLength(extension);
  return `${path.slice(0, slash)}${shortened(stem, stemBytesMax)}${mark}${extension}`;
}

/** A host name can contain anything; in a file name it becomes one plain word. */
function wordOf(host: string): string {
  const word = host.replaceAll(/[^A-Za-z0-9.-]+/g, '-').replaceAll(/^[-.]+|[-.]+$/g, '');
  return word === '' ? 'unknown' : word.slice(0, 40);
}

/** As much of the text as fits, whole characters only. */
export function shortened(text: string, bytesMax: number): string {
  let bytes = 0;
  let result = '';
  for (const character of text) {
    bytes += byteLength(character);
    if (bytes > bytesMax) break;
    result += character;
  }
  return result;
}

/** The name from which {@link conflictName} has made this one; any other name stays as it is. */
export function withoutConflictMark(path: string): string {
  return path.replace(/ \(conflict, [^/()]*\)(?=[^/]*$)/, '');
}
