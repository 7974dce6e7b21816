import { foldedName, OWN_FOLDER } from '../../protocol/treeNames.js';
import { shellWord } from '../../util/shellWord.js';
import { parentOf, readText, replaceText, type FileSystem } from './fileSystem.js';

const UNCOVERED_FILE = `${OWN_FOLDER}/uncovered`;

/** The value of `--allow` that releases all uncovered paths, or with `=PATH` one of them. */
export const RELEASE = 'uncovered';

export type Release = typeof RELEASE | `${typeof RELEASE}=${string}`;

/**
 * The local paths that this folder kept out of the store until rules from the store stopped covering them. Only the
 * folder knows them, so only it can keep another client from publishing them. They are remembered by name, also while
 * nothing has that name, and in a file of their own, which outlives a lost base. A folder's path ends with a slash.
 */
export class UncoveredPaths {
  /** By {@link keyOf}. */
  private readonly paths = new Map<string, string>();
  private isChanged = false;

  constructor(private readonly files: FileSystem) {}

  async load(): Promise<void> {
    const text = (await readText(this.files, UNCOVERED_FILE)) ?? '';
    for (const path of text.split(/[\r\n]/)) if (path !== '') this.paths.set(keyOf(path), path);
  }

  /** The uncovered path that is this one, or a folder above it. */
  find(path: string): string | undefined {
    if (this.paths.size === 0) return undefined;
    for (let at = keyOf(path); at !== ''; at = parentOf(at))
      if (this.paths.has(at)) return this.paths.get(at);
    return undefined;
  }

  /** @returns whether the path is new */
  add(path: string): boolean {
    // A name with a line break is never synced.
    if (this.paths.has(keyOf(path)) || /[\r\n]/.test(path)) return false;
    this.paths.set(keyOf(path), path);
    this.isChanged = true;
    return true;
  }

  forget(isForgotten: (path: string) => boolean): void {
    for (const [key, path] of this.paths) if (isForgotten(path)) this.isChanged = this.paths.delete(key);
  }

  release(releases: readonly Release[]): void {
    const keys = new Set(releases.map((each) => keyOf(each.slice(RELEASE.length + 1))));
    this.forget((path) => releases.includes(RELEASE) || keys.has(keyOf(path)));
  }

  /** Makes the changes durable. */
  async save(): Promise<void> {
    if (!this.isChanged) return;
    const lines = [...this.paths.values()].map((path) => `${path}\n`);
    await replaceText(this.files, UNCOVERED_FILE, lines.join(''));
    this.isChanged = false;
  }
}

export function uncoveredReason(path: string): string {
  return (
    'it is not uploaded, because this folder ignored it until rules from elsewhere uncovered it: ' +
    `to keep it private, add a rule for it; to upload it, sync once with --allow ${shellWord(`${RELEASE}=${path}`)}`
  );
}

/** Rules match in any letter case, and a disk may change the spelling of a name. An editor may add spaces to a line. */
function keyOf(path: string): string {
  return foldedName(path.trimEnd().replace(/\/$/, ''));
}
