import { IncrementalState } from '../../../src/sync/watch/incremental.js';
import type { Prng } from '../../kit/prng.js';
import type { SyncFault } from './faults.js';
import { isVisible } from './memoryFileSystem.js';

/** The events of a watched folder on their way to the client. They arrive late and out of order, or not at all. */
export class SimWatch {
  /** A simulated folder is so small that the usual limit would allow no deletion in an incremental round. */
  kept = new IncrementalState(Infinity);
  private late: string[] = [];

  constructor(
    private readonly random: Prng,
    private readonly faultKinds: readonly SyncFault[],
  ) {}

  changed(path: string): void {
    const { random, faultKinds } = this;
    if (!isVisible(path)) return;
    if (faultKinds.includes('lostEvents') && random.chance(0.3)) return;
    if (faultKinds.includes('lateEvents') && random.chance(0.5)) this.late.push(path);
    else this.kept.changedHere(path);
  }

  /** Delivers this share of the late events. */
  deliver(share: number): void {
    for (const path of this.late.splice(0))
      if (this.random.chance(share)) this.kept.changedHere(path);
      else this.late.push(path);
  }

  restart(): void {
    this.kept = new IncrementalState(Infinity);
    this.late = [];
  }
}
