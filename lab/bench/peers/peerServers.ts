import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { startProcess } from '../processes.js';

/** A cluster of another system has this long to elect a leader. */
const ELECTION_MS = 30_000;
const STEP_MS = 100;

/** Starts a server whose output goes to a file, and returns its pid. */
export function startLogged(logFile: string, command: readonly string[]): number {
  return startProcess(command, { stdout: { logFile }, stderr: { logFile } }).pid;
}

/**
 * Polls until there is an answer.
 * @throws Error with the last failure and the end of the log when there is no answer in time
 */
export async function whenReady<T>(name: string, logFile: string, ask: () => Promise<T>): Promise<T> {
  const endsAt = performance.now() + ELECTION_MS;
  for (;;) {
    try {
      return await ask();
    } catch (error) {
      if (performance.now() < endsAt) {
        await sleep(STEP_MS);
        continue;
      }
      const log = readFileSync(logFile, 'utf8').slice(-2000);
      throw new Error(`${name} is not ready: ${String(error)}\n${log}`, { cause: error });
    }
  }
}
