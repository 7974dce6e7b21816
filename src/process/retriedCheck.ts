import type { Logger } from 'pino';

const RETRY_MS = 5_000;

/** A check that runs on demand, and is retried automatically until it passes. Logs the failure and the recovery. */
export class RetriedCheck {
  /** Why the last attempt failed; undefined when it passed, or there was none. */
  problem: string | undefined;
  private running: Promise<void> | undefined;
  private timer: NodeJS.Timeout | undefined;
  private isClosed = false;

  constructor(
    private readonly attempt: () => Promise<void>,
    private readonly log: Pick<Logger, 'error' | 'info'>,
    private readonly lines: { readonly failed: string; readonly recovered: string },
  ) {}

  /** Joins the attempt that is in progress, or begins one. Never rejects. */
  run(): Promise<void> {
    return (this.running ??= this.attempt().then(
      () => this.ended(undefined),
      (error: unknown) => this.ended((error as Error).message),
    ));
  }

  /** Runs the check because something suggests a problem, unless a problem is already known. */
  readonly suspect = (): void => {
    if (this.problem === undefined && !this.isClosed) void this.run();
  };

  close(): void {
    this.isClosed = true;
    clearTimeout(this.timer);
  }

  private ended(reason: string | undefined): void {
    const { log, lines, problem } = this;
    this.running = undefined;
    clearTimeout(this.timer);
    if (this.isClosed) return;
    this.problem = reason;
    if (reason === undefined) {
      if (problem !== undefined) log.info(lines.recovered);
      return;
    }
    if (problem === undefined) log.error({ reason }, lines.failed);
    this.timer = setTimeout(() => void this.run(), RETRY_MS).unref();
  }
}
