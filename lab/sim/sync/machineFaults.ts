import { OWN_FOLDER } from '../../../src/protocol/treeNames.js';
import type { Prng } from '../../kit/prng.js';
import type { VirtualTime } from '../simHost.js';
import type { SyncFault } from './faults.js';
import type { SimFolder } from './simFolder.js';

const WRONG_CLOCK_MS = 40 * 86_400_000;
/** Longer than a tick of any file system: no clock comes back to a moment that it has shown for a file just now. */
const JUMPS_APART_MS = 2_100;

/** Faults of a client's machine, injected while its user and its client work. They end when all other faults end. */
export class MachineFaults {
  /** How far the clock is off now. */
  skewMs = 0;
  private isOver = false;

  constructor(
    private readonly time: VirtualTime,
    private readonly folder: SimFolder,
    private readonly random: Prng,
    private readonly note: (what: string) => void,
  ) {}

  start(faultKinds: readonly SyncFault[]): void {
    const wrongMs = this.random.pick([WRONG_CLOCK_MS, -WRONG_CLOCK_MS]);
    if (faultKinds.includes('clockJumps')) this.repeat(JUMPS_APART_MS, () => this.jump(wrongMs));
    if (faultKinds.includes('fullDisk')) this.repeat(0, () => this.fill());
    if (faultKinds.includes('lockedFiles')) this.repeat(0, () => this.lock());
  }

  end(): void {
    this.isOver = true;
    this.folder.drive.capacityBytes = Infinity;
    this.folder.drive.locked.clear();
  }

  /** The clock is right again, and this much later. No file may be written after this. */
  passTime(ms: number): void {
    this.skewMs = ms;
  }

  private jump(wrongMs: number): string {
    this.skewMs = this.skewMs === 0 ? wrongMs : 0;
    return `the clock is off by ${this.skewMs} ms`;
  }

  /** Other programs take nearly all of the disk, or give it back. */
  private fill(): string {
    const { folder, random } = this;
    const freeBytes = random.pick([Infinity, Infinity, 0, 300, 1_500, 6_000]) * (0.5 + random.next());
    folder.drive.capacityBytes = folder.usedBytes + Math.floor(freeBytes);
    return `the disk has ${Math.floor(freeBytes)} bytes free`;
  }

  private lock(): string {
    const { folder, random } = this;
    folder.drive.locked.clear();
    if (random.chance(0.3)) return 'nothing is locked';
    const path = random.pick([...(folder.hasFolder(OWN_FOLDER) ? [''] : []), ...folder.paths]);
    folder.drive.locked.add(path);
    return `"${path}" is locked`;
  }

  private repeat(pauseMinMs: number, happen: () => string): void {
    this.time.after(pauseMinMs + 3_000 * this.random.next(), () => {
      if (this.isOver) return;
      this.note(happen());
      this.repeat(pauseMinMs, happen);
    });
  }
}
