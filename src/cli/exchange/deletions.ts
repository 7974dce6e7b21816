// Keeps `--delete-missing` from deleting keys that a file lacks only because it does not cover them.
import type { Plan } from '../../revert/plan.js';
import { counted } from '../../util/format.js';
import { UsageError } from '../shared/command.js';
import type { KeyFile } from './keyFile.js';
import { findCommonPrefix } from './listings.js';

/**
 * Spares the keys that the export has left out.
 *
 * @param isAssumedComplete overrides every doubt, but not the prefix of an unchanged export
 * @throws CommandError if the plan would delete a key that the file may not cover
 */
export function limitDeletions(
  { steps }: Plan,
  file: KeyFile,
  prefix: string,
  isAssumedComplete: boolean,
): void {
  const { coverage, title } = file;
  const { isExact, prefixes } = coverage;
  const deleted: string[] = [];
  for (const [name, step] of steps)
    if (step.delete === true && coverage.isLeftOut(file.originalName(name))) steps.delete(name);
    else if (step.delete === true) deleted.push(name);
  const refuse = (names: readonly string[], reason: string, advice: string, isCertain = false): void => {
    if (names.length === 0 || (isAssumedComplete && !isCertain)) return;
    throw new UsageError(
      `--delete-missing would delete ${counted(names.length, 'key')}, such as ${JSON.stringify(names[0])}, but ${title} ${reason}; ` +
        `${advice}${isCertain ? '' : ', or add --assume-complete'}; nothing was written`,
    );
  };

  if (prefixes !== undefined) {
    const outside = deleted.filter(
      (name) => !prefixes.some((each) => file.originalName(name).startsWith(each)),
    );
    const reason = `is an export of only ${prefixes.map((each) => JSON.stringify(each)).join(', ')}`;
    refuse(outside, reason, 'narrow the prefix of --delete-missing, or export more', isExact);
  }
  if (coverage.doubt !== undefined)
    refuse(deleted, `may be incomplete, because ${coverage.doubt}`, 'repeat the export');
  // The prefix `app` covers `app-admin/password` too. Some files do not record their prefix, so their keys must show it.
  const common = findCommonPrefix([...file.records.keys()].filter((name) => name.startsWith(prefix)));
  const lacksSlash = prefix !== '' && common.startsWith(`${prefix}/`);
  if (!lacksSlash && (isExact || file.hasSettings)) return;
  const folder = isExact || file.hasSettings ? `${prefix}/` : common.slice(0, common.lastIndexOf('/') + 1);
  refuse(
    deleted.filter((name) => !name.startsWith(folder)),
    `has keys only under ${JSON.stringify(folder)}`,
    'give that prefix to --delete-missing',
  );
}
