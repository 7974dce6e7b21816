import type { Command } from 'commander';
import { SurfStoreClient } from '../client/index.js';
import { counted } from '../util/format.js';
import { parseAge } from './age.js';
import { clientCommand, print, withClientOf } from './command.js';

interface ForgetFlags {
  readonly olderThan: number;
  readonly dryRun?: boolean;
  readonly timeout: number;
}

export function forgetCommand(program: Command): void {
  clientCommand(program, 'forget', 'remove the names of files that were deleted long ago from the map')
    .requiredOption('--older-than <duration>', 'how long ago at least, such as 90d', parseAge)
    .option('--dry-run', 'only count them')
    .action((config: string, { olderThan, dryRun = false, timeout }: ForgetFlags) =>
      withClientOf(SurfStoreClient, config, timeout, async ({ client }) => {
        const count = await client.forgetDeleted(olderThan, { isDryRun: dryRun });
        print(`${dryRun ? 'would forget' : 'forgot'} ${counted(count, 'deleted file')}`);
      }),
    );
}
