import { renameSync, writeFileSync } from 'node:fs';
import { temporaryFile } from './cluster.js';

interface Faults {
  /** The delay of a listing of the block directory. */
  readonly blockListingMs?: number;
  /** The IP address of each name, as in `/etc/hosts`. */
  readonly hosts?: Readonly<Record<string, string>>;
  /** By server id, the ports to which it cannot send. Unlike the hook, this survives restarts and removals. A client counts as server 0. */
  readonly unreachablePorts?: readonly (readonly number[])[];
  /** What is sent to these ports is delayed, and limited to this rate on each connection. */
  readonly slowPorts?:
    { readonly ports: readonly number[]; readonly delayMs: number; readonly bytesPerMs: number } | undefined;
  /** By server id, the error of its wall clock. A change takes up to 100 ms. */
  readonly clockOffsetsMs?: Readonly<Record<number, number>>;
}

/** Faults of disks, links, clocks and name resolution for the programs, of any build, that are started with `env`. */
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
