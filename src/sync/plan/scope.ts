import { attributesEntryOf, foldedName, directoryOf } from '../../protocol/treeNames.js';

/** Thrown when an incremental round meets something that only the whole folder can decide. */
export class NeedsFullRound extends Error {
  override readonly name = 'NeedsFullRound';
}

/** The paths of a map by some key. The index is built at its first use. */
class PathIndex {
  private groups: Map<string, Set<string>> | undefined;

  /** @param keyOf undefined leaves the path out */
  constructor(
    private readonly map: ReadonlyMap<string, unknown>,
    private readonly keyOf: (path: string) => string | undefined,
  ) {}

  get(key: string): Iterable<string> {
    if (this.groups === undefined) {
      this.groups = new Map();
      for (const path of this.map.keys()) this.add(path);
    }
    return this.groups.get(key) ?? [];
  }

  add(path: string): void {
    const key = this.groups && this.keyOf(path);
    if (key !== undefined) this.groups?.set(key, (this.groups.get(key) ?? new Set<string>()).add(path));
  }

  delete(path: string): void {
    const key = this.groups && this.keyOf(path);
    if (key === undefined) return;
    const group = this.groups?.get(key);
    if (group?.delete(path) && group.size === 0) this.groups?.delete(key);
  }

  clear(): void {
    this.groups = undefined;
  }
}

/** A map by path, where a folder's path may end with a slash. */
export class PathMap<Value> extends Map<string, Value> {
  readonly byDirectory: PathIndex = new PathIndex(this, directoryOf);
  /** Only the paths that differ from their folded name. */
  readonly byFoldedName: PathIndex = new PathIndex(this, (path) =>
    foldedPath(path) === path ? undefined : foldedPath(path),
  );

  override set(path: string, value: Value): this {
    this.byDirectory.add(path);
    this.byFoldedName.add(path);
    return super.set(path, value);
  }

  override delete(path: string): boolean {
    this.byDirectory.delete(path);
    this.byFoldedName.delete(path);
    return super.delete(path);
  }

  override clear(): void {
    this.byDirectory.clear();
    this.byFoldedName.clear();
    super.clear();
  }
}

function foldedPath(path: string): string {
  return foldedName(path.endsWith('/') ? path.slice(0, -1) : path);
}

/**
 * The paths that an incremental round examines: the changed names in every letter case and Unicode form, and the entries
 * that hold their attributes. A path outside the scope is unknown, not deleted.
 */
export class Scope {
  /** The names and their directories, both case-folded. */
  readonly names = new Set<string>();
  readonly directories = new Set<string>();

  constructor(changed: Iterable<string>) {
    for (const path of changed) this.add(path);
  }

  add(path: string): void {
    this.names.add(foldedPath(path)).add(foldedName(attributesEntryOf(directoryOf(path))));
    this.directories.add(foldedName(directoryOf(path)));
  }

  has(path: string): boolean {
    return this.names.has(foldedPath(path));
  }

  restrict<Value>(map: PathMap<Value>): Map<string, Value> {
    const part = new Map<string, Value>();
    for (const name of this.names)
      for (const path of [name, ...map.byFoldedName.get(name)]) {
        const value = map.get(path);
        if (value !== undefined) part.set(path, value);
      }
    return part;
  }
}
