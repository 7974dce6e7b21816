// Commands pass `--timeout` on as a number, which does not say whether the user has chosen it.
import type { Command } from 'commander';

let isDefault = false;

/** Call before the action of a command. */
export function rememberTimeout(command: Command): void {
  isDefault = command.getOptionValueSource('timeout') === 'default';
}

/** Whether the running command has its default timeout, which follows progress. */
export function hasDefaultTimeout(): boolean {
  return isDefault;
}
