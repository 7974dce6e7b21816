import { IGNORE_FILE } from '../../../src/protocol/treeNames.js';
import type { IgnoreRules } from '../../../src/sync/folder/ignoreRules.js';
import type { SyncOptions } from '../../../src/sync/syncOptions.js';
import type { Prng } from '../../kit/prng.js';
import type { SimFolder } from './simFolder.js';
import { matches } from './simRules.js';
import type { UserNames } from './simUser.js';

export const UNFETCHED_RULES = 'the rules cannot be fetched';

/** The text of an ignore file, each line of which is the name of a file or folder. */
export function randomRules({ files, folders }: UserNames, random: Prng): string {
  const rules = [...files, ...folders.map((folder) => `${folder}/`)].filter(() => random.chance(0.4));
  return ['# rules', ...rules, ''].join('\n');
}

function parseRules(text: string): IgnoreRules {
  const rules = text.split('\n').filter((line) => line !== '');
  return { source: text, isIgnored: (path) => rules.some((rule) => matches(rule, path)) };
}

/** The ignore file of one folder, which is synced, and the files that the folder must therefore keep to itself. */
export class RuleFile {
  /** The files that were ignored when a sync began, and that the user has not allowed since. */
  private readonly kept = new Set<string>();
  private readonly earlier = new Map<string, IgnoreRules>();
  private isOver = false;

  constructor(
    private readonly folder: SimFolder,
    private readonly names: UserNames,
    private readonly random: Prng,
  ) {}

  get hasUncovered(): boolean {
    const { isIgnored } = this.read();
    return [...this.kept].some((name) => !isIgnored(name));
  }

  isPrivate(name: string): boolean {
    return this.kept.has(name);
  }

  wasEverIgnored(name: string): boolean {
    return [...this.earlier.values()].some(({ isIgnored }) => isIgnored(name));
  }

  /** Whether a sync may skip the folder of this path, because that folder is ignored or uncovered. */
  mayHide(path: string): boolean {
    return !this.isOver && this.wasEverIgnored(path);
  }

  /** Now and then the user releases all uncovered files. */
  beginSync(): IgnoreRules & Pick<SyncOptions, 'releases'> {
    const isReleased = this.isOver || this.random.chance(0.1);
    if (isReleased) this.kept.clear();
    this.forgetMissing();
    const rules = this.read();
    for (const name of this.folder.userNames) if (rules.isIgnored(name)) this.kept.add(name);
    return {
      ...rules,
      releases: isReleased ? ['uncovered'] : [],
      parse: (files) => {
        const bytes = files.get(IGNORE_FILE);
        const unreadable = { isIgnored: () => false, problem: UNFETCHED_RULES };
        return Promise.resolve(bytes === undefined ? unreadable : this.parse(bytes.toString()));
      },
      reread: () => Promise.resolve(this.read()),
    };
  }

  /** A rule that the user removes allows the files that it has covered. @returns undefined if the rules stay */
  mayEdit(): string | undefined {
    const before = this.read();
    if (!this.random.chance(before.source === '' ? 0.3 : 0.03)) return undefined;
    const text = randomRules(this.names, this.random);
    this.folder.write(IGNORE_FILE, text);
    const after = this.read();
    for (const name of this.kept)
      if (before.isIgnored(name) && !after.isIgnored(name)) this.kept.delete(name);
    return `edit the rules: ${JSON.stringify(text)}`;
  }

  /** Only the name of an uncovered file is remembered while the file is missing. */
  forgetMissing(): void {
    for (const name of this.kept)
      if (!this.folder.has(name) && this.read().isIgnored(name)) this.kept.delete(name);
  }

  /** From now on no rule applies and all is released, so that the folders can become equal. */
  end(): void {
    this.isOver = true;
  }

  private read(): IgnoreRules {
    return this.parse(this.folder.has(IGNORE_FILE) ? this.folder.textOf(IGNORE_FILE) : '');
  }

  private parse(text: string): IgnoreRules {
    if (this.isOver) return { source: 'none', isIgnored: () => false };
    const rules = this.earlier.get(text) ?? parseRules(text);
    this.earlier.set(text, rules);
    return rules;
  }
}
