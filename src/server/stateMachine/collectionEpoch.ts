import type { ChangeResult } from '../../protocol/command.js';
import { type PartLoader, SnapshotError, type StatePart } from './statePart.js';

/** The snapshot record of the epoch; omitted while the epoch is 0. */
export interface EpochRecord {
  readonly epoch: number;
}

/**
 * Counts block garbage collections. A client reads the epoch before it asks which blocks are stored, and sends it with
 * the update that refers to them. If a collection has begun a new epoch since, the update is rejected, because the
 * blocks may be gone.
 */
export class CollectionEpoch implements StatePart<EpochRecord> {
  private epoch = 0;

  get current(): number {
    return this.epoch;
  }

  raise(epoch: number): ChangeResult {
    if (epoch !== this.epoch + 1) return 'refused';
    this.epoch = epoch;
    return 'applied';
  }

  records(): Iterator<unknown> {
    const records: EpochRecord[] = this.epoch === 0 ? [] : [{ epoch: this.epoch }];
    return records.values();
  }

  load(): PartLoader<EpochRecord> {
    let loaded: number | undefined;
    return {
      add: ({ epoch }) => {
        if (!Number.isSafeInteger(epoch) || epoch < 1 || loaded !== undefined)
          throw new SnapshotError('a record of the snapshot is not a valid epoch, or is a duplicate');
        loaded = epoch;
      },
      install: () => {
        this.epoch = loaded ?? 0;
      },
    };
  }
}
