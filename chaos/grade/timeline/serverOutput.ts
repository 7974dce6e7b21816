import type { ServerLog } from '../subject/serverLog.js';

const SAMPLE_MS = 100;

/** Finds what the servers printed in a period. Their lines have no times, so the sizes of their logs are sampled. */
export class ServerOutput {
  private logs: readonly ServerLog[] = [];
  private readonly samples: { readonly at: number; readonly sizes: readonly number[] }[] = [];
  private timer: NodeJS.Timeout | undefined;

  /** @param logs by server */
  watch(logs: readonly ServerLog[]): void {
    this.logs = logs;
    this.timer = setInterval(() => this.sample(), SAMPLE_MS).unref();
  }

  stop(): void {
    clearInterval(this.timer);
  }

  sample(): void {
    this.samples.push({ at: performance.now(), sizes: this.logs.map(({ size }) => size) });
  }

  /** The last lines of each server, as in `server 2 wrote: voted for 0`. */
  lastLinesIn({ from, to }: { readonly from: number; readonly to: number }): string[] {
    const before = this.samples.findLast(({ at }) => at <= from);
    const after = this.samples.find(({ at }) => at >= to);
    return this.logs.flatMap((log, server) =>
      log
        .lastWords(before?.sizes[server] ?? 0, after?.sizes[server] ?? log.size)
        .map((line) => `server ${server} wrote: ${line}`),
    );
  }
}
