import type { Command } from 'commander';
import { serverOf } from '../../config/clusterFile.js';
import { clientCommand, print, withClient } from '../shared/command.js';

const READ_MS = 2_000;

export function transferCommand(program: Command): void {
  clientCommand(program, 'transfer', 'transfer leadership to another server')
    .argument('[id]', 'number of the server that is to lead (default: the first that has caught up)')
    .action((config: string, id: string | undefined, { timeout }: { timeout: number }) =>
      withClient(
        config,
        { timeout },
        async ({ cluster, client }) => {
          const successor = id === undefined ? undefined : serverOf(cluster, id).id;
          // A linearizable read leads the client past a former leader that is cut off. If it fails, the transfer says why.
          await client.fileMap
            .getForgotten({ deadlineMs: Math.min(timeout, READ_MS) })
            .catch(() => undefined);
          const leader = await client.cluster.transfer(successor);
          print(`server ${leader} leads`);
        },
        { requiresAll: false },
      ),
    );
}
