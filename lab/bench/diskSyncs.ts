import { closeSync, fdatasyncSync, openSync, writeSync } from 'node:fs';
import { median } from './rounds.js';
import { temporaryFile } from '../cluster/cluster.js';

const SYNCS = 200;

/** How long it takes to append 300 bytes to a file and sync it: the lower bound for every durable write. */
export class DiskSyncs {
  private readonly times: number[] = [];

  measure(): void {
    const file = openSync(temporaryFile('file', ''), 'w');
    const record = Buffer.alloc(300, 'x');
    for (let sync = 0; sync < SYNCS; sync += 1) {
      const startedAt = performance.now();
      writeSync(file, record);
      fdatasyncSync(file);
      this.times.push(performance.now() - startedAt);
    }
    closeSync(file);
  }

  get medianMs(): number {
    return median(this.times);
  }
}
