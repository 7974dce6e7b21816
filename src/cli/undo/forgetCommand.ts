import type { Command } from 'commander';
import {
  SurfStoreClient,
  type ForgetPreview,
  isUnsupported,
  MetadataClient,
  ClientError,
} from '../../client/index.js';
import { counted } from '../../util/format.js';
import { parseAge } from '../shared/age.js';
import { clientCommand, print, withClientOf, warn } from '../shared/command.js';

interface ForgetFlags {
  readonly olderThan: number;
  readonly dryRun?: boolean;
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
    .action((config: string, { olderThan, dryRun = false, timeout }: ForgetFlags) =>
      withClientOf(SurfStoreClient, config, { timeout }, async ({ client, connection }) => {
        const { versions, retained } = await preview(new MetadataClient(connection), olderThan);
        const count = await client.forgetDeleted(olderThan, { isDryRun: dryRun });
        print(`${dryRun ? 'would forget' : 'forgot'} ${counted(count, 'deleted file')}`);
        if (versions > 0)
          warn(
            `this ${dryRun ? 'would also discard' : 'has also discarded'} the history before these deletions: ${counted(versions, 'old version')}, of any file`,
          );
        if (retained > 0)
          warn(
            `warning: that includes ${counted(retained, 'version')} within the retention time; to keep those, --older-than must be at least as long`,
          );
      }),
    );
}

async function preview(client: MetadataClient, ageMs: number): Promise<ForgetPreview> {
  try {
    return await client.previewForget(ageMs);
  } catch (error) {
    // Older servers purge too, but cannot tell what else goes. The purge itself reports a missing permission.
    if (isUnsupported(error) || (error instanceof ClientError && error.code === 'denied'))
      return { versions: 0, retained: 0 };
    throw error;
  }
}
