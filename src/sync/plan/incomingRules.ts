import { IGNORE_FILE, type Profile } from '../../protocol/treeNames.js';
import { keyOf } from '../../protocol/blocks.js';
import type { IgnoreRules } from '../folder/ignoreRules.js';
import type { LeftFile } from './names.js';
import { isSame, type BaseFile, type Content } from './plan.js';
import type { Scan } from '../folder/scan.js';
import type { RemoteMap, Store } from '../remote/store.js';

const UNREADABLE = `it is not uploaded while the newer ${IGNORE_FILE} in the store cannot be read`;

/**
 * The ignore rules of one sync. In a tree, the sync may download new rules: they apply before anything is uploaded,
 * together with the rules that the folder had at the start.
 */
export class IncomingRules {
  current: IgnoreRules;
  /** The store's file whose rules were added last. */
  private added: Content | null = null;
  private isUnreadable = false;

  constructor(private readonly options: IgnoreRules & { readonly store: Store; readonly profile: Profile }) {
    const { isIgnored, doubtAbout, guess } = options;
    this.current = { isIgnored, doubtAbout, guess };
  }

  /** Adds the store's rules if they are new to this folder. @returns whether the scan is out of date */
  async follow(map: RemoteMap, scan: Scan, base: ReadonlyMap<string, BaseFile>): Promise<boolean> {
    const { profile, parse } = this.options;
    const content = map.files.get(IGNORE_FILE)?.content ?? null;
    this.isUnreadable = false;
    if (profile !== 'tree' || parse === undefined || content === null || scan.isIgnored(IGNORE_FILE))
      return false;
    const local = scan.files.get(IGNORE_FILE)?.content ?? null;
    // Without a local file the base proves nothing: a copied folder may have lost the file, and will download it.
    const known = [this.added, local, local && (base.get(IGNORE_FILE)?.content ?? null)];
    if (known.some((other) => isSame(other, content))) return false;
    const bytes = await this.fetch(content);
    const theirs = bytes && (await parse(bytes));
    this.isUnreadable = theirs === undefined;
    if (theirs === undefined) return false;
    this.added = content;
    this.current = union(this.current, theirs);
    return true;
  }

  /** The files that must not be uploaded, because the rules for them are unknown. */
  heldBack(scan: Scan, map: RemoteMap): LeftFile[] {
    if (!this.isUnreadable) return [];
    return [...scan.files]
      .filter(([name]) => name !== IGNORE_FILE && (map.files.get(name)?.content ?? null) === null)
      .map(([name]) => ({ name, reason: UNREADABLE }));
  }

  /** Undefined when a block is missing. */
  private async fetch(content: Content): Promise<Buffer | undefined> {
    const blocks: Uint8Array[] = [];
    for (const hash of content) {
      const block = await this.options.store.getBlock(hash);
      if (block === undefined || keyOf(block) !== hash) return undefined;
      blocks.push(block);
    }
    return Buffer.concat(blocks);
  }
}

/** Ignores what either set of rules ignores; the store's file itself is always downloaded. */
function union(ours: IgnoreRules, theirs: IgnoreRules): IgnoreRules {
  return {
    isIgnored: (name) => ours.isIgnored(name) || (name !== IGNORE_FILE && theirs.isIgnored(name)),
    doubtAbout: (name) => (theirs.isIgnored(name) ? theirs : ours).doubtAbout?.(name),
    guess:
      (ours.guess ?? theirs.guess) &&
      ((existing) => {
        const first = ours.guess?.(existing);
        const second = theirs.guess?.(existing);
        return (name) => first?.(name) ?? (name === IGNORE_FILE ? undefined : second?.(name));
      }),
  };
}
