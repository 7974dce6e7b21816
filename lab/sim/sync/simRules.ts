import type { Prng } from '../../kit/prng.js';
import type { UserNames } from './simUser.js';

/** The ignore rule of one folder, which its user adds and removes between syncs. */
export class SimRules {
  /** The name of a file, or of a folder with a final slash. */
  rule: string | undefined;
  /** A sync has run to its end under the rule. */
  private isSynced = false;
  private readonly earlier = new Set<string>();

  constructor(
    private readonly names: UserNames,
    private readonly random: Prng,
  ) {}

  readonly isIgnored = (path: string): boolean => this.rule !== undefined && matches(this.rule, path);

  wasEverIgnored(name: string): boolean {
    return [...this.earlier].some((rule) => matches(rule, name));
  }

  /** Whether the client knows that the file is ignored, so that deleting it must not affect the store. */
  isLocalOnly(name: string): boolean {
    return this.isSynced && this.isIgnored(name);
  }

  synced(): void {
    this.isSynced = true;
  }

  /**
   * @param synced the folder's files that the store has
   * @returns the change in a few words; undefined when the rule stays
   */
  mayChange(synced: readonly string[]): string | undefined {
    const { names, random } = this;
    if (!random.chance(0.5)) return undefined;
    const files = names.files.filter((name) => synced.includes(name));
    const choices = [
      ...(files.length > 0 ? files : names.files),
      ...names.folders.map((folder) => `${folder}/`),
    ];
    this.rule = this.rule === undefined ? random.pick(choices) : undefined;
    if (this.rule !== undefined) this.earlier.add(this.rule);
    this.isSynced = false;
    return `ignore ${this.rule ?? 'nothing'}`;
  }

  remove(): void {
    this.rule = undefined;
  }
}

export function matches(rule: string, path: string): boolean {
  return rule.endsWith('/') ? path.startsWith(rule) : path === rule;
}
