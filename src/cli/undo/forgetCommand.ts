import type { Command } from 'commander';
import { counted } from '../../util/format.js';
import { parseAge } from '../shared/duration.js';
import { clientCommand, print, warn, withClient } from '../shared/command.js';

interface ForgetFlags {
  readonly olderThan: number;
  readonly dryRun?: boolean;
  readonly ignoreRetention?: boolean;
  readonly timeout: number;
}

export function forgetCommand(program: Command): void {
  clientCommand(program, 'forget', 'remove the names of files that were deleted long ago from the map')
    .requiredOption(
      '--older-than <duration>',
      'remove only the names that were deleted at least this long ago, such as 90d',
      parseAge,
    )
    .option('--dry-run', 'only count the names that would be removed')
    .option('--ignore-retention', 'also if that discards versions of files within their retention time')
    .action((config: string, { olderThan, dryRun = false, ignoreRetention = false, timeout }: ForgetFlags) =>
      withClient(config, { timeout }, async ({ client }) => {
        const { versions } = await client.call('previewForget', { seconds: Math.ceil(olderThan / 1000) });
        const count = await client.fileMap.forgetDeleted(olderThan, { isDryRun: dryRun, ignoreRetention });
        print(`${dryRun ? 'would forget' : 'forgot'} ${counted(count, 'deleted file')}`);
        if (versions > 0)
          warn(
            `this ${dryRun ? 'would also discard' : 'has also discarded'} the history before these deletions: ${counted(versions, 'old version')}, of any file`,
          );
      }),
    );
}
