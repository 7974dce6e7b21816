// Files whose blocks the cluster could not provide to a backup. A backup cannot tell a block that the cluster has lost
// from a hash that never had one, so only the operator can accept them.
import { Option } from 'commander';
import { counted } from '../../util/format.js';
import { CommandError, warn } from '../shared/command.js';

export interface AbsentFlags {
  readonly allowHashesWithoutBlocks?: boolean;
  readonly allowMissingBlocks?: boolean;
}

export function absentOption(): Option {
  return new Option(
    '--allow-hashes-without-blocks',
    "accept files whose blocks the cluster could not provide to the backup, such as those of the assignment's clients",
  );
}

/** Names the files, unless a flag accepts them. @param done what has succeeded all the same @throws CommandError */
export function requireContents(names: readonly string[], flags: AbsentFlags, done = ''): void {
  if (names.length === 0) return;
  const problem = `the backup lacks the contents of ${counted(names.length, 'file')}, whose blocks the cluster could not provide`;
  const isExpected = flags.allowHashesWithoutBlocks === true;
  if (!isExpected) for (const name of names) warn(`no contents: ${JSON.stringify(name)}`);
  if (isExpected || flags.allowMissingBlocks === true) warn(problem);
  else
    throw new CommandError(
      `${done}${problem}; write those files again, or take them from an earlier backup; ` +
        'if their clients store no blocks in the cluster, add --allow-hashes-without-blocks',
    );
}
