import type { Moment } from '../../protocol/history.js';
import type { RevertRequest } from '../../revert/reverter.js';
import { commandLine } from '../shared/advice.js';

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
  return commandLine('revert', [revert.name], {
    '--prefix': revert.isPrefix,
    '--keys': revert.of === 'keys',
    '--overwrite-expiring': revert.overwritesExpiring,
    '--partial': revert.allowsPartial,
    '--atomic': revert.isAtomic,
    '--transaction-keys': revert.transactionKeys?.toString(),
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
  });
}
