import type { ChangeResult } from '../../protocol/command.js';
import { LEVEL } from '../../protocol/levels.js';
import { BACKUP_LEVEL, type Feature, hasFeature } from './features.js';
import { NewerVersionError, SnapshotError, type PartLoader, type StatePart } from './statePart.js';

/** The first record of a snapshot. It is omitted at feature level 0. */
export interface LevelRecord {
  readonly level: number;
  /** In a backup, whose `level` names only its form: the higher level of its cluster. */
  readonly reached?: number;
}

/** The cluster's feature level, which determines the commands and records that it may use. It never decreases. */
export class ClusterLevel implements StatePart<LevelRecord> {
  private level = 0;

  /** @param raised called with the previous level */
  constructor(private readonly raised: (from: number) => void) {}

  get current(): number {
    return this.level;
  }

  has(feature: Feature): boolean {
    return hasFeature(this.current, feature);
  }

  /** @throws NewerVersionError for a level that this version does not support */
  raise(level: number): ChangeResult {
    if (level > LEVEL) throw new NewerVersionError(`an entry that begins level ${level}`);
    const from = this.level;
    if (level <= from) return 'refused';
    this.level = level;
    this.raised(from);
    return 'applied';
  }

  records(level = this.level): Iterator<unknown> {
    const isCapped = level === BACKUP_LEVEL && this.level > level;
    const records: LevelRecord[] = level === 0 ? [] : [isCapped ? { level, reached: this.level } : { level }];
    return records.values();
  }

  load(): PartLoader<LevelRecord> {
    let loaded: number | undefined;
    return {
      add: ({ level, reached = level }) => {
        if (
          ![level, reached].every(Number.isSafeInteger) ||
          level < 1 ||
          reached < level ||
          loaded !== undefined
        )
          throw new SnapshotError('a record of the snapshot is not a valid feature level, or is a duplicate');
        if (level > LEVEL) throw new NewerVersionError(`a snapshot of level ${level}`);
        loaded = Math.min(reached, LEVEL);
      },
      install: () => {
        this.level = loaded ?? 0;
      },
    };
  }
}
