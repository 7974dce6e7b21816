import { type Attributes, syncedTimeMs } from '../../protocol/attributeLines.js';
import { FINDER_FILE, isAttributesEntry, problemOfName, directoryOf } from '../../protocol/treeNames.js';
import type { LeftFile } from '../plan/names.js';
import { isSame, type Trees } from '../plan/plan.js';
import { foldersWithMissingFiles } from '../folder/scan.js';
import type { View } from '../plan/selection.js';
import type { SyncState } from '../folder/state.js';

/** A view of folder and store, taken after the contents of files were synced. */
export interface SyncedView extends Omit<View, 'heldBack'> {
  /** The three trees, without the skipped files. */
  readonly trees: Trees;
}

/**
 * The attributes of the folder, and which of its subfolders need work: those whose entry in the store, or whose local
 * content, has changed since both sides last agreed. The others cost nothing beyond this scan.
 */
export class AttributeView {
  /** The local attributes of the files that both sides have, and of the local folders. */
  readonly localAttributes = new Map<string, Attributes>();
  /** For each folder that needs work, the paths of everything that is or was in it. */
  readonly changedFolders = new Map<string, Set<string>>();
  /** Folders whose names no other client would accept. */
  readonly refused: LeftFile[] = [];
  /** Folders that cannot be removed, because they are not empty. */
  private readonly needed = new Set<string>();
  private lost: Set<string> | undefined;

  /** @param arrived the paths that this sync has downloaded or created */
  constructor(
    private readonly view: SyncedView,
    private readonly state: SyncState,
    private readonly arrived: ReadonlySet<string>,
  ) {
    this.collectLocalAttributes();
    const records = view.scope?.restrict(state.attributes) ?? state.attributes;
    this.findChangedFolders(records.keys());
    if (this.changedFolders.size === 0) return;
    const { map } = view;
    for (const paths of [this.localAttributes, records])
      for (const path of paths.keys()) this.changedFolders.get(directoryOf(path))?.add(path);
    // No client deletes a stored file that it skips, so the Finder's must not keep a folder alive.
    for (const name of map.files.keys())
      if (!isAttributesEntry(name) && !name.endsWith(`/${FINDER_FILE}`) && this.isInStore(name))
        this.keep(name);
    for (const path of this.localAttributes.keys()) {
      const isSettled = path.endsWith('/') && !this.changedFolders.has(directoryOf(path));
      if (isSettled && state.attributes.get(path)?.stored.mode !== undefined) this.keep(path);
    }
  }

  /** Records that this file or folder exists, so that its ancestors are not removed. */
  keep(path: string): void {
    for (let at = directoryOf(path); at !== '' && !this.needed.has(at); at = directoryOf(at))
      this.needed.add(at);
  }

  /**
   * Whether this folder should publish the attributes of a path that it downloaded in an earlier sync, because the
   * store still has no complete line for that content. The uploader may have lost its record, or may be a client that
   * writes no attributes.
   */
  shouldPublish(path: string): boolean {
    const stored = this.state.attributes.get(path)?.stored;
    const time = this.localAttributes.get(path)?.time;
    if (stored === undefined || this.arrived.has(path)) return false;
    return stored.mode === undefined || (time !== undefined && stored.time?.version !== time.version);
  }

  isNeeded(folder: string): boolean {
    return this.needed.has(folder);
  }

  /** Whether the store has files in this folder that were synced and are now missing locally. */
  hasLostFiles(folder: string): boolean {
    const { local, base } = this.view.trees;
    this.lost ??= foldersWithMissingFiles(new Map([...base].filter(([name]) => this.isInStore(name))), local);
    return this.lost.has(folder);
  }

  isInStore(name: string): boolean {
    return (this.view.map.files.get(name)?.content ?? null) !== null;
  }

  private collectLocalAttributes(): void {
    const { scan, trees } = this.view;
    for (const [name, { content, stat }] of scan.files) {
      const remote = trees.local.has(name) ? trees.remote.get(name) : undefined;
      if (remote === undefined || !isSame(content, remote.content)) continue;
      const ms = syncedTimeMs(stat.mtimeMs);
      const time = ms === undefined ? undefined : { ms, version: remote.version };
      this.localAttributes.set(name, { mode: stat.mode, time });
    }
    for (const [name, mode] of scan.folders) {
      const reason = problemOfName(name, 'tree');
      if (reason === undefined) this.localAttributes.set(`${name}/`, { mode });
      else this.refused.push({ name, reason });
    }
  }

  private findChangedFolders(recorded: Iterable<string>): void {
    const { map, scan } = this.view;
    const { state } = this;
    const markChanged = (directory: string): void => {
      if (!this.changedFolders.has(directory)) this.changedFolders.set(directory, new Set());
    };
    for (const [name, { version, content }] of map.files) {
      if (!isAttributesEntry(name)) continue;
      // Downloads may have used lines of a later version than the base has, so equal contents prove nothing.
      const base = state.base.get(name);
      if (base?.version !== version || !isSame(content, base.content)) markChanged(directoryOf(name));
    }
    for (const [path, { mode, time }] of this.localAttributes) {
      const seen = state.attributes.get(path)?.seen;
      const isKnown = seen?.mode === mode && seen?.ms === time?.ms;
      if (!isKnown || this.shouldPublish(path)) markChanged(directoryOf(path));
    }
    for (const path of recorded) {
      // A path that is ignored or skipped here may still exist in other folders.
      const isElsewhere = path.endsWith('/') ? scan.isIgnored(path) : this.isInStore(path);
      if (!this.localAttributes.has(path) && !isElsewhere) markChanged(directoryOf(path));
    }
  }
}
