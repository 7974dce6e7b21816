import { SnapshotError, type PartLoader, type StatePart } from './statePart.js';

/** The CRC-32 over the results of all entries up to `index`, as eight hex digits. */
export interface StateChecksum {
  readonly index: number;
  readonly crc: string;
}

/** The snapshot record: the running checksum, and the latest completed one. */
export interface ResultsRecord {
  readonly results: number;
  readonly newest?: StateChecksum | undefined;
}

const SUM_EVERY = 1_000;
/** Enough that busy servers, queried at slightly different moments, have an index in common. */
const SUMS_MAX = 16;

/** Node's `crc32` is not available in a browser, and its call overhead exceeds the work for these few characters. */
const CRC_TABLE = Int32Array.from({ length: 256 }, (_, byte) => {
  let crc = byte;
  for (let bit = 0; bit < 8; bit += 1) crc = (crc >>> 1) ^ (crc & 1 ? 0xedb88320 : 0);
  return crc;
});

/**
 * A running checksum over the results of the log's entries. Servers with the same log have the same checksums, so a
 * difference at one index proves that their states have diverged. Snapshots of feature level 0 do not include it: a
 * server that has loaded one keeps no checksums until all servers reset theirs, at the entry that raises the level.
 */
export class StateChecksums implements StatePart<ResultsRecord> {
  private crc = 0;
  private isKnown = true;
  private kept: readonly StateChecksum[] = [];

  /** The most recent checksums, oldest first. */
  get sums(): readonly StateChecksum[] {
    return this.kept;
  }

  add(index: number, result: string): void {
    let crc = ~this.crc;
    for (let at = 0; at < result.length; at += 1)
      crc = (crc >>> 8) ^ (CRC_TABLE[(crc ^ result.charCodeAt(at)) & 0xff] ?? 0);
    this.crc = ~crc;
    if (index % SUM_EVERY !== 0 || !this.isKnown) return;
    const sum = { index, crc: (this.crc >>> 0).toString(16).padStart(8, '0') };
    this.kept = [...this.kept, sum].slice(-SUMS_MAX);
  }

  restart(): void {
    this.install({ results: 0 });
  }

  records(): Iterator<unknown> {
    const records: ResultsRecord[] = [{ results: this.crc, newest: this.kept.at(-1) }];
    return records.values();
  }

  load(): PartLoader<ResultsRecord> {
    let loaded: ResultsRecord | undefined;
    return {
      add: (record) => {
        if (!isRecord(record) || loaded !== undefined)
          throw new SnapshotError('a record of the snapshot is not a valid checksum, or is a duplicate');
        loaded = record;
      },
      install: () => this.install(loaded),
    };
  }

  private install(record: ResultsRecord | undefined): void {
    this.isKnown = record !== undefined;
    this.crc = record?.results ?? 0;
    this.kept = record?.newest === undefined ? [] : [record.newest];
  }
}

function isRecord({ results, newest }: { readonly results: unknown; readonly newest?: unknown }): boolean {
  const { index, crc } = (newest ?? {}) as Partial<Record<keyof StateChecksum, unknown>>;
  const isSum = Number.isSafeInteger(index) && typeof crc === 'string';
  return Number.isSafeInteger(results) && (newest === undefined || isSum);
}
