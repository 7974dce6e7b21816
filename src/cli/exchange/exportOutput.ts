// An export that fails must not vanish from a pipe: the last line of another export would make the whole input seem
// complete, and `kv import --delete-missing` would delete the keys of the failed one.
import { Watchdog } from '../../process/watchdog.js';

/** The last line of an export that has failed. */
export const FAILURE_LINE = { error: 'surfstore kv export has failed' } as const;

/** Present from the start of an export until its output is complete. It prints the line if this process is killed. */
let watchdog: Watchdog | undefined;

/** To be called before the arguments are parsed, which may fail too. */
export function beginExport(): void {
  if (!process.stdout.isTTY) watchdog = new Watchdog(['echo', JSON.stringify(FAILURE_LINE)], 'inherit');
}

/** Does nothing unless an export is running. */
export function endExport(hasFailed: boolean): void {
  if (watchdog !== undefined && hasFailed) process.stdout.write(`${JSON.stringify(FAILURE_LINE)}\n`);
  watchdog?.dismiss();
  watchdog = undefined;
}
