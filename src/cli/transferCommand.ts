import type { Command } from 'commander';
import { SurfStoreClient } from '../client/index.js';
import { serverOf } from '../config/clusterFile.js';
import { clientCommand, print, withClientOf } from './command.js';

export function transferCommand(program: Command): void {
  clientCommand(program, 'transfer', 'transfer leadership to another server')
    .argument('[id]', 'number of the server that is to lead (default: the first that has caught up)')
    .action((config: string, id: string | undefined, { timeout }: { timeout: number }) =>
      withClientOf(
        SurfStoreClient,
        config,
        timeout,
        async ({ cluster, client }) => {
          const leader = await client.transfer(id === undefined ? undefined : serverOf(cluster, id).id);
          print(`server ${leader} leads`);
        },
        { requiresAll: false },
      ),
    );
}
