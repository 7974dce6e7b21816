import { isEqual, noAttributes, type Attributes, syncedTimeMs } from '../../protocol/attributeLines.js';
import { foldedName } from '../../protocol/treeNames.js';
import { FILE_MODE_MIN, FOLDER_MODE_MIN, type Arrivals, type AttributeEntries } from './attributeEntries.js';
import { attributesWanted, mergeFile, mergeFolder, type KnownAttributes } from './attributeMerge.js';
import type { AttributeView, SyncedView } from './attributeView.js';
import { systemCodeOf, reasonOf, type FileSystem, type NewAttributes } from '../folder/fileSystem.js';
import type { LeftFile } from '../plan/names.js';
import type { AttributeOperation } from '../plan/plan.js';
import { precedesUpload } from './privateModes.js';
import type { SyncState } from '../folder/state.js';

type LocalAttributes = KnownAttributes['seen'];

/** The result of a merge: the line that a file or folder gets in the store, and its next local record. */
interface Settlement {
  readonly line: Attributes;
  /**
   * The current local attributes, or `gone` if the path no longer needs a record, `kept` if its record stays unchanged,
   * or `unsettled` if the next sync has to look at the path again.
   */
  readonly seen: LocalAttributes | 'gone' | 'kept' | 'unsettled';
}

interface ChangesOptions extends SyncedView {
  readonly files: FileSystem;
  readonly state: SyncState;
  readonly entries: AttributeEntries;
  readonly arrivals: Arrivals;
  readonly isDryRun: boolean;
  readonly done: (operation: AttributeOperation) => void;
  readonly leave: (file: LeftFile) => void;
}

/**
 * Merges the attributes of one file or folder at a time, and applies the store's changes locally.
 *
 * A merge has three inputs: the attributes on the disk, the line in the store, and the record of the last sync. The
 * record holds what was then `stored` in the store and what was `seen` on the disk, which differ if the file system
 * cannot hold a value. The attributes that this folder wants are the stored ones, with the local changes since then.
 */
export class AttributeChanges {
  constructor(
    private readonly options: ChangesOptions,
    private readonly view: AttributeView,
  ) {}

  /** @param path ends with a slash for a folder @param inStore its line in the store */
  settle(path: string, inStore: Attributes): Promise<Settlement> {
    return path.endsWith('/') ? this.settleFolder(path, inStore) : this.settleFile(path, inStore);
  }

  private async settleFile(name: string, line: Attributes): Promise<Settlement> {
    const onDisk = this.view.localAttributes.get(name);
    const version = this.options.trees.remote.get(name)?.version;
    if (onDisk === undefined || version === undefined)
      return this.view.isInStore(name) || this.isAwaited(name, line)
        ? { line, seen: 'kept' }
        : { line: noAttributes, seen: 'gone' };
    const record = this.options.state.attributes.get(name);
    // Ignore a time that refers to a version that does not exist yet, because that time would win every merge.
    const inStore = (line.time?.version ?? 0) > version ? { mode: line.mode } : line;
    let wanted = attributesWanted(record, onDisk);
    if (this.view.shouldPublish(name)) {
      // The folder that uploaded the file may still publish its permissions, so this folder publishes its own last.
      const isModeUnpublished = inStore.mode === undefined && inStore.time !== undefined;
      wanted = {
        mode: wanted.mode ?? (isModeUnpublished ? onDisk.mode : undefined),
        time: inStore.time?.version === version ? wanted.time : onDisk.time,
      };
    }
    const isAuthor = record !== undefined && record.seen.ms === undefined;
    const previousMode = record?.seen.mode ?? (isAuthor ? await this.options.state.usualMode() : onDisk.mode);
    const ownPart = { isAuthor, isModeSet: onDisk.mode !== previousMode || record?.sent !== undefined };
    const merged = mergeFile(record?.stored ?? noAttributes, wanted, inStore, ownPart);
    const { time } = merged;
    const isTimeNew = time?.version === version && !isEqual(time, wanted.time) && time.ms !== onDisk.time?.ms;
    const mode = modeToSet(merged.mode, wanted.mode, onDisk.mode, FILE_MODE_MIN);
    if (mode === undefined && !isTimeNew)
      return { line: merged, seen: { mode: onDisk.mode, ms: onDisk.time?.ms } };
    const mtimeMs = isTimeNew ? time.ms : undefined;
    const nextRecord = {
      stored: {
        mode: mode === undefined ? record?.stored.mode : inStore.mode,
        time: isTimeNew ? inStore.time : record?.stored.time,
      },
      seen: { mode: mode ?? record?.seen.mode, ms: mtimeMs ?? record?.seen.ms },
    };
    return { line: merged, seen: await this.change(name, { mode, mtimeMs }, nextRecord) };
  }

  /** Whether a private file is about to be uploaded. Its sender has a record without permissions, and drops the line if the file is gone. */
  private isAwaited(name: string, line: Attributes): boolean {
    const record = this.options.state.attributes.get(name);
    if (record === undefined || record.seen.mode !== undefined) return precedesUpload(line);
    return this.options.scan.files.has(name) && record.stored.mode === undefined && line.time === undefined;
  }

  /** @param nextRecord the record that is valid right after the change, in case the client is killed at that point */
  private async change(
    name: string,
    attributes: NewAttributes,
    nextRecord: KnownAttributes,
  ): Promise<LocalAttributes | 'kept' | 'unsettled'> {
    const { files, state, scan, isDryRun } = this.options;
    const scanned = scan.files.get(name);
    const entry = state.base.get(name);
    if (isDryRun) this.options.done({ kind: 'setAttributes', name });
    if (isDryRun || scanned === undefined || entry === undefined) return 'unsettled';
    const { size, inode, mtimeMs } = scanned.stat;
    const stamp = { size, inode, mtimeMs: attributes.mtimeMs ?? mtimeMs };
    await state.beginPlacing(name, { ...entry, stamp }, nextRecord);
    // The user may have changed the file since the scan.
    const stat = await this.attempt(name, () => files.setAttributes(name, attributes, scanned.stat));
    if (stat === undefined || stat === 'missing') return 'unsettled';
    if (stat === 'refused') return { mode: scanned.stat.mode, ms: syncedTimeMs(mtimeMs) };
    // The new ctime would hide an edit made since the scan, so the file is read again.
    state.restamp(name, { ...entry, stamp: undefined });
    const ms = syncedTimeMs(stat.mtimeMs);
    const { stored, seen } = nextRecord;
    state.setAttributes(name, {
      stored,
      seen: {
        mode: attributes.mode === undefined ? seen.mode : stat.mode,
        ms: attributes.mtimeMs === undefined ? seen.ms : ms,
      },
    });
    this.options.done({ kind: 'setAttributes', name });
    return { mode: stat.mode, ms };
  }

  private async settleFolder(path: string, inStore: Attributes): Promise<Settlement> {
    const { state, scan } = this.options;
    const folder = path.slice(0, -1);
    if (scan.isIgnored(path)) {
      // Without this mark, nothing would show that the line still has to be applied once the ignore rule is removed.
      if (!state.attributes.has(path)) state.setIgnored(path, true);
      return { line: inStore, seen: 'kept' };
    }
    const modeOnDisk = this.view.localAttributes.get(path)?.mode;
    const record = state.attributes.get(path);
    const shouldPublish = this.view.shouldPublish(path) && inStore.mode === undefined;
    const wantsFolder = modeOnDisk !== undefined && !(shouldPublish && !this.view.isNeeded(folder));
    const candidate = shouldPublish ? modeOnDisk : attributesWanted(record, { mode: modeOnDisk }).mode;
    const wanted = wantsFolder ? candidate : undefined;
    let mode = mergeFolder(record?.stored.mode, wanted, inStore.mode);
    if (this.view.isNeeded(folder)) mode ??= wanted ?? inStore.mode;
    if (mode !== undefined) this.view.keep(path);
    const line = { mode };
    if (modeOnDisk === undefined) {
      if (mode === undefined) return { line, seen: 'gone' };
      // The user has removed or renamed the folder since the contents were synced. The next sync deletes its files from
      // the store.
      if (this.view.hasLostFiles(folder)) return { line: inStore, seen: 'unsettled' };
      const seen = await this.make(folder);
      return { line: seen === 'gone' ? noAttributes : line, seen };
    }
    if (mode === undefined && (shouldPublish || record?.stored.mode !== undefined))
      return { line, seen: await this.remove(folder) };
    const newMode = modeToSet(mode, wanted, modeOnDisk, FOLDER_MODE_MIN);
    if (newMode === undefined) return { line, seen: { mode: modeOnDisk } };
    return { line, seen: await this.changeFolder(folder, modeOnDisk, newMode, inStore) };
  }

  private async make(folder: string): Promise<'kept' | 'unsettled' | 'gone'> {
    const { isDryRun, arrivals, state } = this.options;
    const obstacle = isDryRun
      ? undefined
      : await this.attempt(folder, () => arrivals.makeFolder(folder), 'it cannot be made');
    if (obstacle === undefined) {
      // A folder without a record was created by the user, not by this client. The next sync must look at it again, or
      // it would not notice if the user removed the folder.
      if (!isDryRun && !state.attributes.has(`${folder}/`)) return 'unsettled';
      this.options.done({ kind: 'makeFolder', name: `${folder}/` });
      return 'kept';
    }
    if (typeof obstacle !== 'object') return 'unsettled';
    const { caseVariant = '', reason } = obstacle;
    // An empty folder gives way to a folder whose name the disk treats as the same. The empty folder is usually left
    // over from a rename that changed only the letter case.
    const isVariantStaying =
      this.view.isNeeded(caseVariant) ||
      (await this.options.entries.lineOf(`${caseVariant}/`)).mode !== undefined;
    if (foldedName(caseVariant) === foldedName(folder) && isVariantStaying && !this.view.isNeeded(folder))
      return 'gone';
    this.options.leave({ name: folder, reason });
    return 'unsettled';
  }

  /** A folder that is not empty stays, and the next sync looks again: its content may have only just arrived. */
  private async remove(folder: string): Promise<'gone' | 'unsettled'> {
    const { files, isDryRun, done } = this.options;
    const isRemoved = isDryRun
      ? (await files.list(folder)).length === 0
      : await this.attempt(folder, () => files.removeDirectory(folder), 'it cannot be removed');
    if (isRemoved !== true) return 'unsettled';
    done({ kind: 'removeFolder', name: `${folder}/` });
    return 'gone';
  }

  private async changeFolder(
    folder: string,
    modeOnDisk: number,
    mode: number,
    stored: Attributes,
  ): Promise<LocalAttributes | 'unsettled'> {
    const { files, state, isDryRun, done } = this.options;
    const path = `${folder}/`;
    if (isDryRun) {
      done({ kind: 'setAttributes', name: path });
      return 'unsettled';
    }
    await state.beginPlacing(path, null, { stored, seen: { mode } });
    const stat = await this.attempt(folder, () =>
      files.setAttributes(folder, { mode }, { mode: modeOnDisk }),
    );
    if (stat === 'refused') return { mode: modeOnDisk };
    if (stat === undefined || stat === 'missing') return 'unsettled';
    state.setAttributes(path, { stored, seen: { mode: stat.mode } });
    done({ kind: 'setAttributes', name: path });
    return { mode: stat.mode };
  }

  /**
   * Runs a step and reports a refusal by the operating system, for example on another user's files. Returns `missing`
   * if the file has disappeared.
   */
  private async attempt<T>(
    name: string,
    action: () => Promise<T>,
    failure?: string,
  ): Promise<T | 'refused' | 'missing'> {
    try {
      return await action();
    } catch (error) {
      const code = systemCodeOf(error);
      if (code === '') throw error;
      if (code === 'ENOENT') return 'missing';
      const reason =
        failure === undefined
          ? `its permissions and time cannot be changed (${code})`
          : reasonOf(failure, error);
      this.options.leave({ name, reason });
      return 'refused';
    }
  }
}

/** The permissions to set here, undefined when there is nothing to change. */
function modeToSet(
  merged: number | undefined,
  wanted: number | undefined,
  modeOnDisk: number | undefined,
  least: number,
): number | undefined {
  if (merged === undefined || merged === wanted) return undefined;
  return (merged | least) === modeOnDisk ? undefined : merged | least;
}
