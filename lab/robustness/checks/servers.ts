import { memoryMib } from '../../cluster/usage.js';
import type { Program } from '../../cluster/program.js';

/** The memory limit of packaging/kubernetes/servers.yaml. */
const MEMORY_MIB_MAX = 1_024;

/**
 * No server may exit by itself, or exceed its memory bound. Memory is measured only on Linux.
 *
 * @returns the highest peak of resident memory among the running servers, in MiB
 */
export function checkServers(
  servers: readonly Program[],
  mayExit: ReadonlySet<Program>,
  boundMib = MEMORY_MIB_MAX,
): number {
  let highest = 0;
  for (const server of servers) {
    const { deathCause, isRunning, pid, stderr } = server;
    if (deathCause !== undefined && !mayExit.has(server))
      throw new Error(
        `${nameOf(server)} exited by itself with ${deathCause}: ${/FATAL ERROR.*/.exec(stderr)?.[0] ?? stderr.slice(-1_000)}`,
      );
    // A process that is exiting reports no memory.
    const peakMib = isRunning ? Math.round(memoryMib(pid, 'VmHWM')) || 0 : 0;
    if (peakMib > boundMib)
      throw new Error(`${nameOf(server)} took ${peakMib} MiB of memory, and ${boundMib} are allowed`);
    highest = Math.max(highest, peakMib);
  }
  return highest;
}

function nameOf({ command }: Program): string {
  const [, , subcommand, , id] = command;
  return subcommand === 'server' ? `server ${id ?? ''}` : 'a server';
}
