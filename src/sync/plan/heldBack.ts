import { parentOf } from '../folder/fileSystem.js';
import { isSame } from './plan.js';
import type { Scan } from '../folder/scan.js';
import type { SyncState } from '../folder/state.js';
import type { RemoteMap } from '../remote/store.js';

/**
 * Decides what stays out of the store because its path is uncovered: new files and folders, and edits. Whatever the
 * store has there is still downloaded. The path of a folder ends with a slash.
 */
export class HeldBack {
  /** The files of the store, and their folders. */
  private readonly inStore = new Set<string>();

  constructor(private readonly state: SyncState) {}

  /** Whether a path is uncovered, and neither this folder nor the store syncs it yet. */
  isHeld(path: string): boolean {
    const { base, attributes, uncovered } = this.state;
    if (uncovered.find(path) === undefined || this.inStore.has(path)) return false;
    return path.endsWith('/') ? !attributes.has(path) : (base.get(path)?.content ?? null) === null;
  }

  /** Takes note of the names in the store. @returns whether the scan has held back too much */
  learn(scan: Scan, map: RemoteMap): boolean {
    if (scan.held.length === 0) return false;
    for (const [name, { content }] of map.files) {
      if (content === null) continue;
      this.inStore.add(name);
      for (let at = parentOf(name); at !== ''; at = parentOf(at)) this.inStore.add(`${at}/`);
    }
    return scan.held.some((path) => !this.isHeld(path));
  }

  /** All that is held back. This includes a new file that differs from the store's, whose conflict copy would be sent. */
  pathsIn(scan: Scan, map: RemoteMap): string[] {
    const { base, uncovered } = this.state;
    return [...scan.held, ...unsentFiles(scan, map, base, (name) => uncovered.find(name) !== undefined)];
  }
}

/** The chosen files whose content neither the base nor the store has. */
export function unsentFiles(
  scan: Scan,
  map: RemoteMap,
  base: SyncState['base'],
  isChosen: (name: string) => boolean,
): string[] {
  const names: string[] = [];
  for (const [name, { content }] of scan.files)
    if (isChosen(name) && ![base, map.files].some((side) => isSame(content, side.get(name)?.content ?? null)))
      names.push(name);
  return names;
}
