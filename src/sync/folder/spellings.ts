import { isAttributesEntry } from '../../protocol/treeNames.js';
import { parentOf } from './fileSystem.js';
import type { RemoteFile } from '../plan/plan.js';

/** Names that consist of these characters have only one Unicode form. */
const PLAIN = /^[\x20-\x7e]*$/;

/**
 * The Unicode form in which base and store know each path. Some disks list a name in a different form from the one it
 * was created with: HFS+ decomposes `é` into two characters. The form that was added first counts.
 */
export class Spellings {
  private readonly forms = new Map<string, string>();

  addFiles(files: ReadonlyMap<string, RemoteFile>): void {
    for (const [name, { content }] of files) if (content !== null && !isAttributesEntry(name)) this.add(name);
  }

  /** @param paths a folder's path ends with a slash */
  addFolders(paths: Iterable<string>): void {
    for (const path of paths) if (path.endsWith('/')) this.add(path.slice(0, -1));
  }

  /** Undefined when the path is known as it is, or not at all. */
  otherFormOf(path: string): string | undefined {
    const known = PLAIN.test(path) ? undefined : this.forms.get(path.normalize());
    return known === path ? undefined : known;
  }

  private add(name: string): void {
    for (let path = name; !PLAIN.test(path) && !this.forms.has(path.normalize()); path = parentOf(path))
      this.forms.set(path.normalize(), path);
  }
}
