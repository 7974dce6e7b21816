import { SlotMap } from '../../util/slotMap.js';
import type { Http2Stream } from './stream.js';

/** The open streams by id. A `Map` of the streams themselves would keep closed ones in memory: see {@link SlotMap}. */
export class StreamTable {
  private readonly slots = new SlotMap<Http2Stream>();
  private readonly numbers = new Map<number, number>();

  get size(): number {
    return this.numbers.size;
  }

  add(stream: Http2Stream): void {
    this.numbers.set(stream.id, this.slots.add(stream));
  }

  get(id: number): Http2Stream | undefined {
    return this.slots.get(this.numbers.get(id) ?? 0);
  }

  delete(id: number): void {
    this.slots.take(this.numbers.get(id) ?? 0);
    this.numbers.delete(id);
  }

  values(): Http2Stream[] {
    return [...this.numbers.values()].flatMap((number) => this.slots.get(number) ?? []);
  }
}
