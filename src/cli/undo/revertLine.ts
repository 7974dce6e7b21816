import { printableWord } from '../../config/advice.js';
import type { Moment } from '../../protocol/history.js';
import type { RevertRequest } from '../../revert/reverter.js';
import { clusterAccess } from '../shared/advice.js';

/** The arguments of `surfstore revert`. */
export interface RevertArguments extends Partial<RevertRequest> {
  readonly name: string;
  readonly to: Moment | undefined;
  readonly fromBackup?: string | undefined;
  readonly allowOtherCluster?: boolean | undefined;
  readonly note?: string | undefined;
}

/** The complete command for a shell. */
export function revertLine(revert: RevertArguments): string {
  const flags = Object.entries({
    '--prefix': revert.isPrefix,
    '--keys': revert.of === 'keys',
    '--overwrite-expiring': revert.overwritesExpiring,
    '--partial': revert.allowsPartial,
    '--dry-run': revert.isDryRun,
    '--note': revert.note,
    '--from-backup': revert.fromBackup,
    '--allow-other-cluster': revert.allowOtherCluster,
    '--by': revert.by,
    '--by-kind': revert.byKind,
    '--by-note': revert.byNote,
    '--to': revert.to?.toString(),
    '--delete-newer': revert.deletesNewer,
    '--only-revisions': revert.onlyRevisions?.toString(),
  }).flatMap(([flag, value = false]) => (typeof value === 'string' ? [flag, value] : value ? [flag] : []));
  const words = revert.name.startsWith('-') ? [...flags, '--', revert.name] : [revert.name, ...flags];
  const { word, timeout = '' } = clusterAccess();
  return `surfstore revert ${word}${timeout} ${words.map(printableWord).join(' ')}`;
}
