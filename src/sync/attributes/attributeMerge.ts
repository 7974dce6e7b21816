import { type ChangeTime, type Attributes, isEqual } from '../../protocol/attributeLines.js';

/** The attributes of a file or folder when this folder and the store last agreed. */
export interface KnownAttributes {
  /** In the store. */
  readonly stored: Attributes;
  /**
   * The values that were observed locally. They can differ from `stored`, because not every file system can hold every
   * value. A current value that differs from the observed one, or that was never observed, is a local change.
   */
  readonly seen: { readonly mode?: number | undefined; readonly ms?: number | undefined };
  /** The permissions that were sent ahead of a new file, until the two sides agree on its attributes. */
  readonly sent?: number | undefined;
}

/** What this folder has done to a file whose attributes it has not yet agreed with the store. */
interface OwnPart {
  /** This folder uploaded the content, so its modification time is authoritative. */
  readonly isAuthor: boolean;
  /** The user has set the permissions: on a downloaded file, or to something other than the default for a new file. */
  readonly isModeSet: boolean;
}

/** The attributes that this folder wants: the store's, except for those that have since changed locally. */
export function attributesWanted(known: KnownAttributes | undefined, here: Attributes): Attributes {
  if (known === undefined) return here;
  const { stored, seen } = known;
  return {
    mode: here.mode === seen.mode ? stored.mode : here.mode,
    time: here.time?.ms === seen.ms ? stored.time : here.time,
  };
}

/**
 * The attributes of a file after changes on both sides; permissions and time are merged separately. A change on one
 * side only wins. Between two changes, the newer content wins, then the later time, then the store. If the two sides
 * have never agreed on this content, the earlier time wins: it belongs to the original, and the later one to a copy.
 * Permissions that the sender has set on a new file win over those that another folder's copy got by default, and
 * permissions that a user has set on such a copy win over those that the sender publishes later.
 */
export function mergeFile(
  base: Attributes,
  ours: Attributes,
  theirs: Attributes,
  { isAuthor, isModeSet }: OwnPart,
): Attributes {
  const first = ours.time;
  const second = theirs.time;
  let isLater = false;
  if (first !== undefined && second !== undefined) {
    if (first.version !== second.version) isLater = first.version > second.version;
    else if (base.time?.version === first.version) isLater = first.ms > second.ms;
    else isLater = isAuthor || first.ms < second.ms;
  }
  const isOriginal = !isAuthor && first?.version === second?.version;
  // Another folder may have published its copy's permissions before this one could publish those that its user set.
  const isOurs = base.mode === undefined ? isModeSet || (isLater && isOriginal) : isLater;
  return {
    mode: merged(base.mode, ours.mode, theirs.mode, isOurs),
    time: merged(base.time, ours.time, theirs.time, isLater),
  };
}

/**
 * Merges the permissions of a folder; undefined means that the folder does not exist. A change wins over a removal. A
 * folder that was created on both sides gets only the permissions that both sides gave it, so a private folder stays
 * private.
 */
export function mergeFolder(
  base: number | undefined,
  ours: number | undefined,
  theirs: number | undefined,
): number | undefined {
  if (ours === base) return theirs;
  if (theirs === base) return ours;
  return base === undefined && ours !== undefined && theirs !== undefined ? ours & theirs : (theirs ?? ours);
}

function merged<T extends number | ChangeTime>(
  base: T | undefined,
  ours: T | undefined,
  theirs: T | undefined,
  isOursLater: boolean,
): T | undefined {
  if (theirs === undefined || isEqual(theirs, base)) return ours ?? theirs;
  if (ours === undefined || isEqual(ours, base)) return theirs;
  return isOursLater ? ours : theirs;
}
