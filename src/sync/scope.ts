import { directoryOf } from './fileSystem.js';
import type { Profile } from './names.js';
import { foldedName } from './plan.js';

/** Thrown when an incremental round meets something that only the whole folder can decide. */
export class NeedsFullRound extends Error {
  override readonly name = 'NeedsFullRound';
}

/** A map by path that can list the paths in a directory. The index for that is built at its first use. */
export class PathMap<Value> extends Map<string, Value> {
  private index: Map<string, Set<string>> | undefined;

  override set(path: string, value: Value): this {
    if (this.index !== undefined) addTo(this.index, path);
    return super.set(path, value);
  }

  override delete(path: string): boolean {
    this.index?.get(foldedDirectoryOf(path))?.delete(path);
    return super.delete(path);
  }

  override clear(): void {
    this.index = undefined;
    super.clear();
  }

  pathsIn(foldedDirectory: string): Iterable<string> {
    if (this.index === undefined) {
      this.index = new Map();
      for (const path of this.keys()) addTo(this.index, path);
    }
    return this.index.get(foldedDirectory) ?? [];
  }
}

function addTo(index: Map<string, Set<string>>, path: string): void {
  const directory = foldedDirectoryOf(path);
  index.set(directory, (index.get(directory) ?? new Set<string>()).add(path));
}

function foldedDirectoryOf(path: string): string {
  return foldedName(directoryOf(path));
}

/**
 * The paths that an incremental round examines: the changed names in every letter case and Unicode form, and in a tree
 * their siblings, which share an entry of attributes. A path outside the scope is unknown, not deleted.
 */
export class Scope {
  /** The changed names and their directories, both case-folded. */
  readonly names: ReadonlySet<string>;
  readonly directories: ReadonlySet<string>;

  constructor(
    changed: readonly string[],
    private readonly profile: Profile,
  ) {
    this.names = new Set(changed.map(foldedName));
    this.directories = new Set(changed.map(foldedDirectoryOf));
  }

  /** @param path in one of the {@link directories} */
  has(path: string): boolean {
    return this.profile === 'tree' || this.names.has(foldedName(path));
  }

  restrict<Value>(map: PathMap<Value>): Map<string, Value> {
    const part = new Map<string, Value>();
    for (const directory of this.directories)
      for (const path of map.pathsIn(directory)) if (this.has(path)) part.set(path, map.get(path) as Value);
    return part;
  }
}
