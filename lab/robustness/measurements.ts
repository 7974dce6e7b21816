import { quantile } from '../../src/util/format.js';

/** Times of one kind, in milliseconds. */
export class Times {
  private readonly values: number[] = [];

  add(ms: number): void {
    this.values.push(ms);
  }

  get count(): number {
    return this.values.length;
  }

  /** 0 when there is none. */
  get medianMs(): number {
    return this.quantileMs(0.5);
  }

  get maxMs(): number {
    return this.quantileMs(1);
  }

  quantileMs(share: number): number {
    const sorted = this.values.toSorted((a, b) => a - b);
    return sorted.length === 0 ? 0 : Math.round(quantile(sorted, share));
  }

  toJSON(): unknown {
    const { count, medianMs, maxMs } = this;
    const [p90Ms, p95Ms, p99Ms] = [0.9, 0.95, 0.99].map((share) => this.quantileMs(share));
    return { count, medianMs, p90Ms, p95Ms, p99Ms, maxMs };
  }
}

/** Writes lines and rows of a table on stdout; the first row sets the widths. */
export class Printer {
  constructor(private readonly widths: readonly number[]) {}

  row(...cells: readonly (string | number)[]): void {
    this.line(cells.map((cell, column) => this.cell(String(cell), column)).join('  '));
  }

  line(text: string): void {
    process.stdout.write(`${text.trimEnd()}\n`);
  }

  private cell(text: string, column: number): string {
    const width = this.widths[column] ?? 0;
    return width < 0 ? text.padStart(-width) : text.padEnd(width);
  }
}
