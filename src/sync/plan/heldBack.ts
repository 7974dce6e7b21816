import { shown } from '../../config/savedText.js';
import { parentOf } from '../folder/fileSystem.js';
import type { IgnoreRules, RuleGuess } from '../folder/ignoreRules.js';
import { ruleFor } from '../folder/nearMisses.js';
import { isSame, type Content } from './plan.js';
import type { Scan } from '../folder/scan.js';
import type { SyncState } from '../folder/state.js';
import type { RemoteMap } from '../remote/store.js';
import { uncoveredWarning } from '../folder/uncoveredPaths.js';

/**
 * Decides which new files and folders stay out of the store because a rule such as `secret.key # private` was probably
 * meant for them: an upload cannot be undone. The rule is valid as it stands, so whatever the store already has is
 * synced as usual. At an uncovered path, edits stay out of the store too. The path of a folder ends with a slash.
 */
export class HeldBack {
  private guess: RuleGuess | undefined;
  private hasMatched = false;
  /** The files of the store, and their folders. */
  private readonly inStore = new Set<string>();

  constructor(
    private readonly rules: IgnoreRules,
    private readonly state: SyncState,
  ) {
    this.guess = rules.guess?.([]);
  }

  ruleMeantFor(path: string): string | undefined {
    const rule = this.guess?.(path);
    this.hasMatched ||= rule !== undefined;
    return rule;
  }

  /** Whether the path may have to be held back, depending on the other names. */
  isSuspect(path: string): boolean {
    const isUncovered = this.state.uncovered.find(path) !== undefined;
    this.hasMatched ||= isUncovered;
    return isUncovered || this.ruleMeantFor(path) !== undefined;
  }

  isHeld(path: string): boolean {
    return this.isCandidate(path) && !this.inStore.has(path);
  }

  /** Takes note of the names that exist on either side. @returns whether the scan has held back too much */
  learn(scan: Scan, map: RemoteMap): boolean {
    const { guess, isIgnored } = this.rules;
    if (!this.hasMatched) return false;
    const existing = [...scan.ignored];
    for (const [name, { content }] of map.files) {
      if (content === null) continue;
      if (isIgnored(name)) existing.push(name);
      this.inStore.add(name);
      for (let at = parentOf(name); at !== ''; at = parentOf(at)) this.inStore.add(`${at}/`);
    }
    this.guess = guess?.(existing);
    return scan.held.some((path) => !this.isHeld(path));
  }

  /** All that is held back. This includes a new file that differs from the store's, whose conflict copy would be sent. */
  pathsIn(scan: Scan, map: RemoteMap): string[] {
    if (!this.hasMatched) return [];
    const { base, uncovered } = this.state;
    const isPrivateEdit = (name: string, content: Content): boolean =>
      uncovered.find(name) !== undefined && !isSame(content, base.get(name)?.content ?? null);
    const unsent = [...scan.files].filter(
      ([name, { content }]) =>
        (this.isCandidate(name) || isPrivateEdit(name, content)) &&
        !isSame(content, map.files.get(name)?.content ?? null),
    );
    return [...scan.held, ...unsent.map(([name]) => name)];
  }

  warningAbout(path: string): string {
    const uncovered = this.state.uncovered.find(path);
    if (uncovered !== undefined) return uncoveredWarning(uncovered);
    return (
      `warning: ${shown(path)} is not uploaded, because the rule ${shown(this.ruleMeantFor(path) ?? '')} may be meant for it: ` +
      `to sync it, change that rule; to ignore it, add the line ${ruleFor(path)}`
    );
  }

  /** Whether a suspect path is one that this folder does not sync yet. */
  private isCandidate(path: string): boolean {
    if (!this.isSuspect(path)) return false;
    const { base, attributes } = this.state;
    return path.endsWith('/') ? !attributes.has(path) : (base.get(path)?.content ?? null) === null;
  }
}
