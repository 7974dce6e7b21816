import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ProcessGroup } from '../kit/processes/processGroup.js';

/** The unit of CPU times under Linux. */
const MICROS_PER_TICK = 10_000;

/** Exit code of a program that was interrupted, as shells report it for SIGINT. */
const INTERRUPTED = 130;

const cleanUps: (() => Promise<void> | void)[] = [];

/** Registers a clean-up that runs however the program ends. The last one registered runs first. */
export function atEnd(cleanUp: () => Promise<void> | void): void {
  cleanUps.push(cleanUp);
}

/** Runs a program that starts servers: none of them outlives it, even when it fails or is interrupted. */
export async function runAndCleanUp(program: () => Promise<void>): Promise<void> {
  let interrupt = (): void => undefined;
  const interrupted = new Promise<'interrupted'>((resolve) => {
    interrupt = () => resolve('interrupted');
  });
  // A signal can arrive twice, through the process group and from the parent. Only a second Ctrl-C ends the clean-up.
  process.once('SIGINT', interrupt).on('SIGTERM', interrupt).on('SIGHUP', interrupt);
  try {
    const outcome = await Promise.race([program(), interrupted]);
    if (outcome === 'interrupted') process.exitCode = INTERRUPTED;
  } finally {
    // The program may still be starting something while it is interrupted.
    for (let next = cleanUps.pop(); next !== undefined; next = cleanUps.pop()) {
      try {
        await next();
      } catch (error) {
        process.stderr.write(`${String(error)}\n`);
      }
    }
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.off(signal, interrupt);
  }
  // An interrupted program may wait for servers that are gone.
  if (process.exitCode === INTERRUPTED) process.exit();
}

/** A directory that is removed at the end. */
export function temporaryDirectory(name: string): string {
  const directory = mkdtempSync(join(tmpdir(), `surfstore-bench-${name}-`));
  atEnd(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

/** Starts a server process that is killed at the end. */
export function startProcess(...args: ConstructorParameters<typeof ProcessGroup>): ProcessGroup {
  const server = new ProcessGroup(...args);
  atEnd(() => server.kill());
  return server;
}

/** The CPU time that a process has used so far, in microseconds; in steps of 10,000. */
export function cpuMicros(pid: number): number {
  const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
  // The name, which may hold anything, is in parentheses; user and system time are fields 14 and 15.
  const [user = 0, system = 0] = stat
    .slice(stat.lastIndexOf(')') + 2)
    .split(' ')
    .slice(11, 13)
    .map(Number);
  return (user + system) * MICROS_PER_TICK;
}

/** Memory of a process in MiB: all that is resident, its peak, or without mapped files. */
export function memoryMib(pid: number, field: 'VmRSS' | 'VmHWM' | 'RssAnon'): number {
  const status = readFileSync(`/proc/${pid}/status`, 'utf8');
  return Number(new RegExp(`${field}:\\s+(\\d+)`).exec(status)?.[1] ?? Number.NaN) / 1024;
}

/** The bytes that a process has sent to the disk so far. */
export function writtenBytes(pid: number): number {
  return Number(/^write_bytes: (\d+)/m.exec(readFileSync(`/proc/${pid}/io`, 'utf8'))?.[1]);
}
