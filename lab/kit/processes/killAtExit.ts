import { Watchdog } from '../../../src/process/watchdog.js';

/** A watchdog that kills a process, or a process group if the id is negative. */
export function killAtExit(pid: number): Watchdog {
  return new Watchdog(['kill', '-s', 'KILL', '--', String(pid)]);
}
