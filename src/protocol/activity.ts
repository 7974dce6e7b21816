// The summary of recent changes, in its JSON form and in words. The dashboard imports this module too.
import type { Attribution } from './authors.js';
import { escapedName } from './binaryNames.js';
import { type NameSpace, NOUNS } from './records.js';

/** The default and the highest number of bursts in one answer. */
export const BURSTS = 30;
export const BURSTS_MAX = 1_000;

/**
 * What the changes of a burst have done. The last three kinds keep routine writes apart from the others: the permissions
 * and times that sync records, names that change several times a minute, and keys with a lease or a time to live.
 */
export type BurstKind = 'created' | 'overwritten' | 'deleted' | 'attributes' | 'frequent' | 'expiring';

/** A longer pause ends a burst. */
export const PAUSE_MS = 3_500;

/**
 * A group of changes that were made in quick succession and have the same kind, author and note. Bursts may overlap in
 * time.
 */
export interface Burst extends Attribution {
  readonly kind: BurstKind;
  /** The revision before the first change. A revert to it undoes the burst. */
  readonly before: number;
  /** The revision of the last change. */
  readonly revision: number;
  /**
   * The timestamps of the first and the last change, in ISO 8601. A change gets its timestamp about a second after it
   * is made.
   */
  readonly first_time?: string;
  readonly last_time?: string;
  readonly changes: number;
  /** The longest prefix of all names that ends with a slash; it may be empty. */
  readonly folder: string;
  /** Up to five different names. */
  readonly names: readonly string[];
  /**
   * The highest revision among the versions that these changes replaced; 0 if there is none, or if that revision is
   * older than the history. Present only if the burst has an author.
   */
  readonly replaced?: number;
}

/** The newest bursts under a prefix, in descending order of `before`. */
export interface Activity {
  readonly bursts: readonly Burst[];
  /** Whether the limit has left out older bursts. */
  readonly more: boolean;
  /** The oldest revision at which every name can be read. */
  readonly oldest: number;
  /** Whether the list ends where the history has discarded changes, so that a burst may have begun earlier. */
  readonly truncated: boolean;
}

/** Such as `4,812 files overwritten under photos/`. */
export function burstText(of: NameSpace, { kind, changes, folder, names }: Burst): string {
  const count = changes.toLocaleString('en-US');
  const place = folder === '' ? '' : ` under ${escapedName(folder)}`;
  const only = names.length === 1 ? escapedName(names.join()) : undefined;
  const times = changes === 1 ? '1 change' : `${count} changes`;
  if (kind === 'attributes') return `permissions or times recorded${place}`;
  if (kind === 'frequent') return `${times} of ${only ?? `frequently changed ${of}${place}`}`;
  if (kind === 'expiring')
    return `${times} of ${only === undefined ? `expiring keys${place}` : `the expiring key ${only}`}`;
  return only === undefined ? `${count} ${NOUNS[of]}s ${kind}${place}` : `${only} ${kind}`;
}
