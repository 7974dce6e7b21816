// The resources that processes use. Only Linux reports those of a process.
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { codeOf } from '../../src/util/errors.js';

/** The unit of CPU times under Linux. */
const MICROS_PER_TICK = 10_000;
/** The unit of `Stats.blocks`. */
const BLOCK_BYTES = 512;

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

/** Memory of a process in MiB: all that is resident, its peak, or without mapped files. NaN once it has ended. */
export function memoryMib(pid: number, field: 'VmRSS' | 'VmHWM' | 'RssAnon'): number {
  try {
    return (
      Number(new RegExp(`${field}:\\s+(\\d+)`).exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) / 1024
    );
  } catch (error) {
    if (codeOf(error) !== 'ENOENT' && codeOf(error) !== 'ESRCH') throw error;
    return Number.NaN;
  }
}

/** The bytes that a process has sent to the disk so far. */
export function writtenBytes(pid: number): number {
  return Number(/^write_bytes: (\d+)/m.exec(readFileSync(`/proc/${pid}/io`, 'utf8'))?.[1]);
}

/** The system calls with which a process has written so far, to sockets and to files. */
export function writeCalls(pid: number): number {
  return Number(/^syscw: (\d+)/m.exec(readFileSync(`/proc/${pid}/io`, 'utf8'))?.[1]);
}

/** The space that a file or a directory takes. Files may vanish meanwhile. */
export function diskBytes(path: string): number {
  const stats = statSync(path, { throwIfNoEntry: false });
  if (stats?.isDirectory() !== true) return (stats?.blocks ?? 0) * BLOCK_BYTES;
  try {
    return readdirSync(path).reduce((sum, name) => sum + diskBytes(join(path, name)), 0);
  } catch {
    return 0;
  }
}
