// Keeps `--delete-missing` from deleting keys that a file lacks only because it does not cover them.
import { siblingProblem } from '../../protocol/prefixes.js';
import type { Plan } from '../../revert/plan.js';
import { counted } from '../../util/format.js';
import { UsageError } from '../shared/command.js';
import type { KeyFile } from './keyFile.js';
import { findCommonPrefix } from './listings.js';

/**
 * Spares the keys that the export has left out.
 *
 * @param isAssumedComplete overrides every doubt, but neither the prefix of an unchanged export, nor a prefix that covers a sibling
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
  const problem =
    deleted.length > 0 ? siblingProblem(prefix, [...deleted, ...file.records.keys()]) : undefined;
  if (problem !== undefined) throw new UsageError(`${problem}; nothing was written`);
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
  if (isExact || file.hasSettings) return;
  // The other files do not record their prefix, so their keys must show it.
  const common = findCommonPrefix([...file.records.keys()].filter((name) => name.startsWith(prefix)));
  const folder = common.slice(0, common.lastIndexOf('/') + 1);
  refuse(
    deleted.filter((name) => !name.startsWith(folder)),
    `has keys only under ${JSON.stringify(folder)}`,
    'give that prefix to --delete-missing',
  );
}
