import { renameSync, writeFileSync } from 'node:fs';
import { temporaryFile } from './cluster.js';

interface Faults {
  /** Delays of the block directory. */
  readonly blockListingMs?: number;
  readonly blockWriteMs?: number;
  /** The IP address of each name, as in `/etc/hosts`. */
  readonly hosts?: Readonly<Record<string, string>>;
  /** By server id, the ports to which it cannot send. Unlike the hook, this survives restarts and removals. */
  readonly unreachablePorts?: readonly (readonly number[])[];
}

/** Slow disks, partitions and name resolution for the servers, of any build, that are started with `env`. */
export class HostFaults {
  private faults: Faults = {};
  private readonly file = temporaryFile('faults.json', '{}');
  readonly env = {
    NODE_OPTIONS: `--import ${new URL('hostFaults.mjs', import.meta.url).href}`,
    HOST_FAULTS: this.file,
  };

  /** Changes the given faults, also for running servers. */
  set(faults: Faults): void {
    this.faults = { ...this.faults, ...faults };
    writeFileSync(`${this.file}.new`, JSON.stringify(this.faults));
    renameSync(`${this.file}.new`, this.file);
  }
}
