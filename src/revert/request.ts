import type { AuthorFilter } from '../protocol/authors.js';
import type { RevertRequest } from './reverter.js';

/** The flags of `surfstore revert` that the library has too. */
export interface RevertFlags {
  /** Also deletes the files or keys that did not exist at the target revision. */
  readonly deleteNewer?: boolean;
  /** Also restores keys that were permanent at the target revision, but now have a lease or a time to live. */
  readonly overwriteExpiring?: boolean;
  /** If the target revision is older than the history, restores the versions that are still available. */
  readonly partial?: boolean;
  /** Makes the plan, and changes nothing. */
  readonly dryRun?: boolean;
}

export const REVERT_FLAGS = [
  'deleteNewer',
  'overwriteExpiring',
  'partial',
  'dryRun',
  'by',
  'byKind',
  'byNote',
] as const;

export const NOT_REVERTIBLE = 'sync keeps attributes in this entry; revert the files or their folder instead';

export function requestFor(
  names: Pick<RevertRequest, 'of' | 'name' | 'isPrefix'>,
  flags: RevertFlags & AuthorFilter,
): RevertRequest {
  return {
    ...names,
    ...{ by: flags.by, byKind: flags.byKind, byNote: flags.byNote },
    deletesNewer: flags.deleteNewer ?? false,
    overwritesExpiring: flags.overwriteExpiring ?? false,
    allowsPartial: flags.partial ?? false,
    isDryRun: flags.dryRun ?? false,
  };
}
