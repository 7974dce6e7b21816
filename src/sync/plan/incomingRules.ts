import { folderOf, IGNORE_FILE, isIgnoreFile, type Profile } from '../../protocol/treeNames.js';
import type { IgnoreRules } from '../folder/ignoreRules.js';
import { isSame, type BaseFile, type Content } from './plan.js';
import type { Scan } from '../folder/scan.js';
import type { RemoteMap, Store } from '../remote/store.js';
import { fetchContent } from '../remote/storedRules.js';

/**
 * The ignore rules of one sync. In a tree, the sync may download new rules: they apply before anything is uploaded,
 * together with the rules that the folder had at the start. So do those of a file that appears during the sync.
 */
export class IncomingRules {
  current: Pick<IgnoreRules, 'isIgnored' | 'doubtAbout' | 'problem'>;
  /** The store's files whose rules were added. */
  private readonly added = new Map<string, Content>();
  private readonly read: Set<string>;

  constructor(private readonly options: IgnoreRules & { readonly store: Store; readonly profile: Profile }) {
    const { isIgnored, doubtAbout, problem } = options;
    this.current = { isIgnored, doubtAbout, problem };
    this.read = new Set(options.ruleFiles);
  }

  /** Adds the rules that are new to this sync. @returns whether the scan is out of date */
  async follow(map: RemoteMap, scan: Scan, base: ReadonlyMap<string, BaseFile>): Promise<boolean> {
    const { profile, parse, reread } = this.options;
    const before = this.current;
    if (reread !== undefined && scan.ruleFiles.some((name) => !this.read.has(name))) {
      for (const name of scan.ruleFiles) this.read.add(name);
      this.add(await reread());
    }
    if (profile !== 'tree' || parse === undefined) return this.current !== before;
    const incoming = new Map<string, Buffer | undefined>();
    for (const [name, { content }] of map.files) {
      if (content === null || name !== folderOf(name) + IGNORE_FILE || scan.isIgnored(name)) continue;
      const local = scan.files.get(name)?.content ?? null;
      // Without a local file the base proves nothing: a copied folder may have lost the file, and will download it.
      const known = [this.added.get(name), local, local && base.get(name)?.content];
      if (known.some((other) => isSame(other ?? null, content))) continue;
      this.added.set(name, content);
      incoming.set(name, await fetchContent(this.options.store, content));
    }
    if (incoming.size > 0) this.add(await parse(incoming));
    return this.current !== before;
  }

  /** Ignores what either set of rules ignores. New rules hide an ignore file only together with its folder. */
  private add(theirs: IgnoreRules): void {
    const ours = this.current;
    const isIgnored = (name: string): boolean => theirs.isIgnored(isIgnoreFile(name) ? folderOf(name) : name);
    this.current = {
      isIgnored: (name) => ours.isIgnored(name) || isIgnored(name),
      doubtAbout: (name) => (isIgnored(name) ? theirs : ours).doubtAbout?.(name),
      problem: ours.problem ?? theirs.problem,
    };
  }
}
