import { LEVEL, type ChangeResult } from '../../protocol/command.js';
import { NewerVersionError, SnapshotError, type PartLoader, type StatePart } from './stateMachine.js';

/** The first record of a snapshot; there is none at level 0, whose snapshots older programs must read. */
export interface LevelRecord {
  readonly level: number;
}

/** The feature level of the cluster: which commands and records it uses. It never falls. */
export class ClusterLevel implements StatePart<LevelRecord> {
  private level = 0;

  /** @param raised called with the level that was left */
  constructor(private readonly raised: (from: number) => void) {}

  get current(): number {
    return this.level;
  }

  /** @throws NewerVersionError for a level that this program does not have */
  raise(level: number): ChangeResult {
    if (level > LEVEL) throw new NewerVersionError(`an entry that begins level ${level}`);
    const from = this.level;
    if (level <= from) return 'refused';
    this.level = level;
    this.raised(from);
    return 'applied';
  }

  records(): Iterator<unknown> {
    const records: LevelRecord[] = this.level === 0 ? [] : [{ level: this.level }];
    return records.values();
  }

  load(): PartLoader<LevelRecord> {
    let loaded: number | undefined;
    return {
      add: ({ level }) => {
        if (!Number.isSafeInteger(level) || level < 1 || loaded !== undefined)
          throw new SnapshotError('a record of the snapshot is no level, or a second one');
        if (level > LEVEL) throw new NewerVersionError(`a snapshot of level ${level}`);
        loaded = level;
      },
      install: () => {
        this.level = loaded ?? 0;
      },
    };
  }
}
