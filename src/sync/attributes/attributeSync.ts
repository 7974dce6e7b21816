import {
  isEqual,
  noAttributes,
  type Attributes,
  formatLines,
  type AttributeLines,
} from '../../protocol/attributeLines.js';
import { attributesEntryOf, directoryOf, problemOfName } from '../../protocol/treeNames.js';
import { Arrivals, AttributeEntries, type FolderEntry } from './attributeEntries.js';
import { AttributeChanges } from './attributeChanges.js';
import type { KnownAttributes } from './attributeMerge.js';
import { AttributeView, type SyncedView } from './attributeView.js';
import type { AttributeOperation, SyncEvent, SyncOperation, RemoteFile } from '../plan/plan.js';
import type { FileSystem } from '../folder/fileSystem.js';
import { forEachOf } from '../../util/concurrency.js';
import { pushAll } from '../../util/arrays.js';
import type { LeftFile } from '../plan/names.js';
import { failureOf } from '../operations.js';
import { publishPrivateModes } from './privateModes.js';
import { BUSY, type Scan } from '../folder/scan.js';
import { NeedsFullRound, type Scope } from '../plan/scope.js';
import type { View } from '../plan/selection.js';
import type { SyncState } from '../folder/state.js';
import type { NextRecords } from '../folder/baseFormat.js';
import type { RemoteMap, Store } from '../remote/store.js';

interface AttributeSyncOptions {
  readonly files: FileSystem;
  readonly store: Store;
  readonly state: SyncState;
  readonly isDryRun: boolean;
  readonly isStopping: () => boolean;
  readonly nowMs: () => number;
  readonly newId: () => string;
  readonly emit: (event: SyncEvent) => void;
}

/** The attribute changes that were made or, in a dry run, that would be made. */
interface SettledAttributes {
  readonly operations: readonly AttributeOperation[];
  readonly left: readonly LeftFile[];
}

/** Other clients may write at the same time; after this many rounds the rest is left to the next sync. */
const ROUNDS_MAX = 10;

const FOLDERS_AT_ONCE = 16;

/** The part of a sync that only the tree profile has: permissions, times and empty folders. */
export class AttributeSync {
  /** The folders that could not be created, changed or removed. */
  readonly unsettledFolders = new Set<string>();
  private readonly entries: AttributeEntries;
  /** The changes of folders that preceded the contents. They are reported with the other attributes. */
  private readonly early: AttributeOperation[] = [];
  /** The damaged entries that those changes have replaced, each with its problem. */
  private readonly replaced = new Map<string, string>();

  /** @param arrived the paths that this sync has downloaded or created */
  constructor(
    private readonly options: AttributeSyncOptions,
    private readonly arrived: Set<string>,
  ) {
    this.entries = new AttributeEntries(options);
  }

  /** Creates the object that supplies attributes to the downloads of one round. */
  arrivalsIn(scan: Scan, map: RemoteMap): Arrivals {
    const { files, state } = this.options;
    this.entries.renew(map);
    return new Arrivals(files, state, scan, this.entries, this.arrived, (name) =>
      this.early.push({ kind: 'setAttributes', name }),
    );
  }

  /** Call before a plan is carried out. @returns the uploads that would not be private */
  protect(operations: readonly SyncOperation[], view: View): Promise<LeftFile[]> {
    const uploads = operations.filter(({ kind }) => kind === 'upload').map(({ name }) => name);
    this.entries.renew(view.map);
    return publishPrivateModes(uploads, view, this.options.state, this.entries, (name, { problem }) => {
      if (name.endsWith('/')) this.early.push({ kind: 'sendAttributes', name });
      if (problem !== undefined) this.replaced.set(attributesEntryOf(directoryOf(name)), problem);
    });
  }

  /**
   * Syncs all attributes, once the contents are in sync.
   *
   * @param last the current view of folder and store; undefined when something has changed since it was taken
   * @param sent the files that this sync has uploaded: to the user, their attributes are part of that upload
   */
  async settle(
    last: SyncedView | undefined,
    takeView: () => Promise<SyncedView>,
    sent: ReadonlySet<string>,
  ): Promise<SettledAttributes> {
    const { options, entries, arrived, unsettledFolders } = this;
    const operations = this.early.splice(0);
    this.report([...operations]);
    let left: readonly LeftFile[] = [];
    let view = last;
    for (let rounds = 0; rounds < ROUNDS_MAX && !options.isStopping(); rounds += 1) {
      view ??= await takeView();
      const arrivals = this.arrivalsIn(view.scan, view.map);
      const round = new AttributeRound({ ...options, ...view, entries, arrivals, arrived, unsettledFolders });
      view = undefined;
      await round.run();
      const reportable = round.operations.filter(
        ({ kind, name }) => kind !== 'sendAttributes' || !sent.has(name),
      );
      this.report(reportable);
      pushAll(operations, reportable);
      left = [...round.left, ...round.entriesToRetry];
      if (round.entriesToRetry.length === 0) break;
    }
    return { operations, left: [...[...this.replaced].map(([name, reason]) => ({ name, reason })), ...left] };
  }

  private report(operations: readonly AttributeOperation[]): void {
    const { emit, isDryRun } = this.options;
    if (operations.length === 0) return;
    emit({ kind: 'planned', operations, bytes: 0 });
    if (!isDryRun) for (const operation of operations) emit({ kind: 'done', operation });
  }
}

interface AttributeRoundOptions extends AttributeSyncOptions, SyncedView {
  readonly entries: AttributeEntries;
  readonly arrivals: Arrivals;
  /** The paths that this sync has downloaded or created. */
  readonly arrived: ReadonlySet<string>;
  readonly unsettledFolders: Set<string>;
}

/**
 * Syncs permissions, times and empty folders, after the contents of files. Each folder has an entry in the store with a
 * line for everything in it. Changes to the entry are applied locally, and then the entry is replaced if there are
 * local changes.
 */
class AttributeRound {
  readonly left: LeftFile[] = [];
  readonly operations: AttributeOperation[] = [];
  /** Entries that another client has changed in the meantime: they need another round. */
  readonly entriesToRetry: LeftFile[] = [];
  private readonly view: AttributeView;
  private readonly changes: AttributeChanges;

  constructor(private readonly options: AttributeRoundOptions) {
    this.view = new AttributeView(options, options.state, options.arrived);
    pushAll(this.left, this.view.refused);
    const done = (operation: AttributeOperation): void => void this.operations.push(operation);
    const leave = (file: LeftFile): void => void this.left.push(file);
    this.changes = new AttributeChanges({ ...options, done, leave }, this.view);
  }

  /** The deepest folders first: what is left in a folder decides whether the folder itself stays. */
  async run(): Promise<void> {
    if (this.options.scope !== undefined) await this.checkScope(this.options.scope);
    if (this.entriesToRetry.length > 0) return;
    const depths = new Map<number, Set<string>>();
    for (const directory of this.view.changedFolders.keys()) {
      const depth = directory === '' ? 0 : directory.split('/').length;
      depths.set(depth, (depths.get(depth) ?? new Set<string>()).add(directory));
    }
    for (const [, directories] of [...depths].sort(([a], [b]) => b - a))
      await forEachOf(directories, FOLDERS_AT_ONCE, (directory) =>
        this.settle(directory).catch((error: unknown) => {
          const reason = failureOf('permissions and times cannot be synced', error);
          this.left.push({ name: attributesEntryOf(directory), reason });
        }),
      );
  }

  /**
   * Widens the scope by the paths whose lines have changed in the store. They need another round.
   *
   * @throws NeedsFullRound if a subfolder may be created or removed, which depends on its content
   */
  private async checkScope(scope: Scope): Promise<void> {
    const { entries, state, scan } = this.options;
    await forEachOf(this.view.changedFolders, FOLDERS_AT_ONCE, async ([directory, paths]) => {
      // A failure is reported when the entry is needed.
      const entry = await entries.in(directory).catch(() => undefined);
      if (typeof entry !== 'object') return;
      const changed: string[] = [];
      for (const path of new Set([
        ...paths,
        ...entry.lines.keys(),
        ...state.attributes.byDirectory.get(directory),
      ])) {
        const line = entry.lines.get(path);
        const stored = state.attributes.get(path)?.stored;
        if (!scope.has(path)) {
          if (!isEqual(line?.mode, stored?.mode) || !isEqual(line?.time, stored?.time)) changed.push(path);
        } else if (
          path.endsWith('/') &&
          !scan.isIgnored(path) &&
          [line, stored, this.view.localAttributes.get(path)].some((side) => side?.mode === undefined)
        )
          throw new NeedsFullRound();
      }
      for (const path of changed) scope.add(path);
      if (changed.length > 0) this.entriesToRetry.push({ name: attributesEntryOf(directory), reason: BUSY });
    });
  }

  private async settle(directory: string): Promise<void> {
    const { entries, state, isDryRun, isStopping, map, scope } = this.options;
    if (isStopping()) return;
    const name = attributesEntryOf(directory);
    const problem = directory === '' ? undefined : problemOfName(directory, 'tree');
    const entry = problem ?? (await entries.in(directory));
    if (typeof entry === 'string') {
      this.left.push({ name, reason: entry });
      return;
    }
    if (entry.problem !== undefined) this.left.push({ name, reason: entry.problem });
    // Paths without a line come first: a folder to be removed may differ only in case from one to be created.
    const unlisted = [...(this.view.changedFolders.get(directory) ?? [])].filter(
      (path) => !entry.lines.has(path),
    );
    const paths = [...unlisted, ...entry.lines.keys()].filter((path) => scope?.has(path) !== false);
    const lines = new Map(entry.lines);
    const records = new Map<string, Awaited<ReturnType<AttributeChanges['settle']>>>();
    for (const path of paths) {
      const settled = await this.changes.settle(path, entry.lines.get(path) ?? noAttributes);
      lines.set(path, settled.line);
      records.set(path, settled);
      if (settled.seen === 'unsettled' && path.endsWith('/'))
        this.options.unsettledFolders.add(path.slice(0, -1));
    }
    const next: [string, KnownAttributes | null][] = [];
    for (const [path, { line, seen }] of records)
      if (seen === 'gone') next.push([path, null]);
      else if (typeof seen === 'object') next.push([path, { stored: line, seen }]);
    const stored = await this.send(directory, lines, entry, next);
    if (isDryRun || stored === 'unsent') return;
    if (stored === undefined) state.takeRecords(next);
    const isWhole = [...records].every(([path, { line, seen }]) =>
      seen === 'kept' ? this.isRecorded(path, line) : seen !== 'unsettled',
    );
    const entryHere = stored ?? map.files.get(name);
    if (isWhole && entryHere !== undefined)
      state.restamp(name, { ...entryHere, blockSize: 1, stamp: undefined });
  }

  /**
   * Whether the existing record is enough for a later sync to notice pending work. The record of an older line is not:
   * a file that was absent or ignored during this sync may come back unchanged, and would then never get the new line.
   */
  private isRecorded(path: string, line: Attributes): boolean {
    const stored = this.options.state.attributes.get(path)?.stored;
    return stored === undefined || (isEqual(stored.mode, line.mode) && isEqual(stored.time, line.time));
  }

  /** @returns the new entry, or undefined if the entry in the store is up to date */
  private async send(
    directory: string,
    lines: AttributeLines,
    entry: FolderEntry,
    next: NextRecords,
  ): Promise<RemoteFile | 'unsent' | undefined> {
    const { entries, isDryRun } = this.options;
    if (formatLines(lines) === entry.text) return undefined;
    const result = isDryRun ? undefined : await entries.write(directory, lines, next);
    if (typeof result === 'string') {
      this.entriesToRetry.push({ name: attributesEntryOf(directory), reason: BUSY });
      return 'unsent';
    }
    if (result !== undefined && 'reason' in result) {
      this.left.push({ name: attributesEntryOf(directory), reason: result.reason });
      return 'unsent';
    }
    for (const [path, { mode, time }] of lines) {
      const before = entry.lines.get(path) ?? noAttributes;
      if (!isEqual(mode, before.mode) || !isEqual(time, before.time))
        this.operations.push({ kind: 'sendAttributes', name: path });
    }
    return result;
  }
}
