import { figure, labelledTable } from '../../bench/tables.js';
import { memoryMib } from '../../cluster/usage.js';

/** Resident memory of some processes at one moment, in MiB; NaN for a process that does not run. */
interface Sample {
  readonly seconds: number;
  readonly mib: readonly number[];
}

const EVERY_MS = 250;
const ROWS = 16;

/** Watches the memory of processes, which may come and go. Needs Linux. */
export class MemoryCurve {
  private readonly samples: Sample[] = [];
  private readonly timer: NodeJS.Timeout;
  private readonly startedAt = performance.now();

  constructor(
    private readonly names: readonly string[],
    pids: () => readonly (number | undefined)[],
  ) {
    this.timer = setInterval(() => {
      const seconds = (performance.now() - this.startedAt) / 1_000;
      const mib = pids().map((pid) => (pid === undefined ? Number.NaN : memoryMib(pid, 'VmRSS')));
      this.samples.push({ seconds, mib });
    }, EVERY_MS).unref();
  }

  end(): void {
    clearInterval(this.timer);
  }

  /** The highest value in each of some equal parts of the time, as a table. */
  table(): string {
    const lastSeconds = this.samples.at(-1)?.seconds ?? 0;
    const rows: string[][] = [];
    for (let row = 0; row < ROWS; row += 1) {
      const from = (lastSeconds * row) / ROWS;
      const to = (lastSeconds * (row + 1)) / ROWS;
      const within = this.samples.filter(({ seconds }) => seconds > from && seconds <= to);
      const highest = this.names.map((_name, column) => {
        const values = within.flatMap(({ mib }) => mib[column] ?? []).filter(Number.isFinite);
        return figure(Math.max(...values), 0);
      });
      rows.push([to.toFixed(0), ...highest]);
    }
    return `${labelledTable(['seconds', ...this.names], rows)}\n`;
  }
}
