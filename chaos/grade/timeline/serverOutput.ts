import { isErrorLine, type ServerLog } from '../subject/serverLog.js';

const SAMPLE_MS = 100;

type Period = Readonly<Record<'from' | 'to', number>>;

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
  lastLinesIn(period: Period): string[] {
    return this.read('lastWords', period).flat();
  }

  /** The errors with which the output of each server ends. */
  lastErrorsIn(period: Period): string[] {
    return this.read('lastErrors', period).flat();
  }

  /** The last lines of one server, since all run the same program: the first that logged an error, or else anything. */
  lastWordsIn(period: Period): string[] {
    const all = this.read('lastWords', period);
    return all.find((lines) => lines.some(isErrorLine)) ?? all.find(({ length }) => length > 0) ?? [];
  }

  /** By server. */
  private read(selection: 'lastWords' | 'lastErrors', { from, to }: Period): string[][] {
    const before = this.samples.findLast(({ at }) => at <= from);
    const after = this.samples.find(({ at }) => at >= to);
    return this.logs.map((log, server) => {
      const lines = log[selection](before?.sizes[server], after?.sizes[server]);
      return lines.map((line) => `server ${server} wrote: ${line}`);
    });
  }
}
