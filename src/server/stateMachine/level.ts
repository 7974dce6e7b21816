import type { ChangeResult } from '../../protocol/command.js';
import { BACKUP_LEVEL_MAX, type Feature, hasFeature, LEVEL } from '../../protocol/levels.js';
import { NewerVersionError, SnapshotError, type PartLoader, type StatePart } from './statePart.js';

/** The first record of a snapshot. It is omitted at feature level 0, whose snapshots older versions must read. */
export interface LevelRecord {
  readonly level: number;
  /** In a backup that release 0.7 can read: the higher level of its cluster, which later releases restore. */
  readonly reached?: number;
}

/** The cluster's feature level, which determines the commands and records that it may use. It never decreases. */
export class ClusterLevel implements StatePart<LevelRecord> {
  private level = 0;

  /**
   * @param raised called with the previous level
   * @param levelMax the highest level that this server supports
   */
  constructor(
    private readonly raised: (from: number) => void,
    private readonly levelMax: number = LEVEL,
  ) {}

  get current(): number {
    return this.level;
  }

  has(feature: Feature): boolean {
    return hasFeature(this.current, feature);
  }

  /** @throws NewerVersionError for a level that this version does not support */
  raise(level: number): ChangeResult {
    if (level > this.levelMax) throw new NewerVersionError(`an entry that begins level ${level}`);
    const from = this.level;
    if (level <= from) return 'refused';
    this.level = level;
    this.raised(from);
    return 'applied';
  }

  records(level = this.level): Iterator<unknown> {
    const isCapped = level === BACKUP_LEVEL_MAX && this.level > level;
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
        if (level > this.levelMax) throw new NewerVersionError(`a snapshot of level ${level}`);
        loaded = Math.min(reached, this.levelMax);
      },
      install: () => {
        this.level = loaded ?? 0;
      },
    };
  }
}
