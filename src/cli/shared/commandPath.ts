import type { Command } from 'commander';

/** The words that name a command after `surfstore`, such as `kv put`. */
export function pathOf(command: Command): string {
  return command.parent === null ? '' : `${pathOf(command.parent)} ${command.name()}`.trim();
}
