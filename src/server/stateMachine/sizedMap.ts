import { CopyOnWriteMap } from './copyOnWriteMap.js';
import { estimatePadding, type Footprint } from './footprint.js';

/** A map that incrementally maintains the total size of its records. */
export class SizedMap<Value> extends CopyOnWriteMap<Value> implements Footprint {
  paddingBytes = 0;
  private total = 0;

  /** @param bytesOf the size of a record; must always return the same size for the same record */
  constructor(private readonly bytesOf: (key: string, value: Value) => number) {
    super(bytesOf);
  }

  get bytes(): number {
    return this.total;
  }

  /** Size of the record under a key, 0 when there is none. */
  bytesAt(key: string): number {
    const value = this.get(key);
    return value === undefined ? 0 : this.bytesOf(key, value);
  }

  override set(key: string, value: Value): void {
    const bytes = this.bytesOf(key, value);
    const bytesBefore = this.bytesAt(key);
    this.total += bytes - bytesBefore;
    this.paddingBytes += estimatePadding(key, bytes) - estimatePadding(key, bytesBefore);
    super.set(key, value);
  }

  override delete(key: string): boolean {
    const bytes = this.bytesAt(key);
    this.total -= bytes;
    this.paddingBytes -= estimatePadding(key, bytes);
    return super.delete(key);
  }
}
