import { isDeepStrictEqual } from 'node:util';
import { liveRecord, type NamedRecord, type Step } from '../../../src/protocol/records.js';
import type { DataKind } from './dataKinds.js';

/** The stamp of a batch that is deleted, or was never written. */
export const ABSENT = '';

/**
 * Names that one client always writes together, and what they may hold. Each write is conditional on the last known
 * one, so a lost write is noticed before the next write can hide it.
 */
export class Batch {
  private stamp = ABSENT;
  private revision = 0;
  /** The writes whose outcome is unknown. */
  private readonly unanswered = new Set<string>();

  constructor(
    private readonly kind: DataKind,
    private readonly prefix: string,
  ) {}

  get names(): string[] {
    return Array.from({ length: this.kind.names }, (_none, at) => `${this.prefix}${at}`);
  }

  /** The transaction that gives every name the content of this stamp. */
  steps(stamp: string): Step[] {
    const action = stamp === ABSENT ? { delete: true as const } : this.kind.content(stamp);
    const condition = { ifRevision: this.stamp === ABSENT ? 0 : this.revision };
    return this.names.map((name, at) => ({
      ...(this.kind.of === 'files' ? { file: name } : { key: name }),
      ...(at === 0 && condition),
      ...action,
    }));
  }

  noteAcknowledged(stamp: string, revision: number): void {
    this.stamp = stamp;
    this.revision = revision;
    // An unanswered deletion has failed by now. An unanswered creation can still succeed after a later deletion.
    this.unanswered.delete(ABSENT);
  }

  noteUnanswered(stamp: string): void {
    this.unanswered.add(stamp);
  }

  /**
   * Takes the records of all names as the new known state.
   * @throws Error unless they hold the last acknowledged write, or an unanswered one that was applied after it
   */
  reconcile(records: readonly NamedRecord[]): void {
    const revision = liveRecord(records[0])?.revision;
    const isUnchanged = revision === undefined || revision === this.revision;
    const isNewer = revision === undefined || revision > this.revision;
    const candidates = [...(isUnchanged ? [this.stamp] : []), ...(isNewer ? this.unanswered : [])];
    const stamp = candidates.find((candidate) => this.holds(records, candidate));
    if (stamp === undefined)
      throw new Error(
        `the acknowledged write of ${this.prefix} at revision ${this.revision} is lost or damaged: ` +
          `the store has ${JSON.stringify(records[0]).slice(0, 200)}`,
      );
    if (stamp !== this.stamp) this.noteAcknowledged(stamp, revision ?? this.revision);
  }

  private holds(records: readonly NamedRecord[], stamp: string): boolean {
    if (stamp === ABSENT) return records.every((record) => liveRecord(record) === undefined);
    const content = this.kind.content(stamp);
    return records.every((record) => isDeepStrictEqual(record, { ...record, ...content }));
  }
}
