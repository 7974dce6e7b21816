import { clearTimeout, performance, setTimeout } from '../../util/realTime.js';
import { type TimeExtension, transferMsOf } from '../../wire/net/silence.js';
import { type Deadline, earnedMsOf } from './deadline.js';

/** A smaller request leaves with the first packets of a connection. */
const UPLOAD_BYTES_MIN = 16 * 1024;
/** A transfer counts as moving for this long after a sign of progress. */
const MOVING_MS = 1_000;
/** A server is asked again when this share of the remaining time has passed. */
const PING_SHARE = 1 / 3;
const PING_MS_MIN = 100;
const PING_MS_MAX = 10_000;
/** The padding of a ping that measures the link. Proxies accept headers of up to 8 KiB. */
export const PADDING_BYTES = 7_000;
/** A request has stalled after this multiple of the time that it would take at the rate of such a ping. */
const STALL_FACTOR = 2;
/** The share of the time that such pings may occupy the link. */
const MEASURING_SHARE = 0.1;

/** Asks the server whether it is ready. Returns the time that a positive answer has taken. */
type Ping = (isPadded: boolean) => Promise<number | undefined>;

/**
 * Follows the bytes of one attempt, and extends its time limits while they move.
 *
 * The progress of a response is visible. That of a request is not, because the kernel and proxies accept megabytes at
 * once. A request therefore counts as moving for as long as a slow link would need for it, provided that the server
 * keeps reporting on another connection that it is ready, which a frozen server or one without a majority does not.
 * If padded pings show that the link would long have carried the request, its own connection has probably died.
 */
export class Transfer implements TimeExtension {
  private headMs = 0;
  private headDueAt = 0;
  private movingUntil = 0;
  private upload: { readonly until: number; readonly bytes: number; readonly ping: Ping } | undefined;
  private sentAt = 0;
  /** How long after the sending the link is measured again. */
  private measuresAfterMs = 0;
  private timer: NodeJS.Timeout | undefined;

  /**
   * @param attemptMs the time for the response to begin
   * @param isAttemptFixed whether the user has set that time, which an upload then does not extend
   * @param onStall if given, the link is measured, and a request that has stalled gets no more time
   */
  constructor(
    private readonly deadline: Deadline,
    private readonly attemptMs = Infinity,
    private readonly isAttemptFixed = true,
    private readonly onStall?: () => void,
  ) {}

  /** The request is sent. @param extraMs what its size adds to `attemptMs` */
  begin(bytes: number, extraMs: number, ping: Ping): void {
    const now = (this.sentAt = performance.now());
    this.headMs = this.attemptMs + extraMs;
    this.headDueAt = now + this.headMs;
    if (bytes < UPLOAD_BYTES_MIN) return;
    this.upload = { until: now + transferMsOf(bytes), bytes, ping };
    this.schedulePing();
  }

  /** The request is no longer in transit. */
  endUpload(): void {
    this.upload = undefined;
    clearTimeout(this.timer);
  }

  received(bytes: number): void {
    this.endUpload();
    const now = performance.now();
    const earnedMs = earnedMsOf(bytes);
    this.movingUntil = Math.min(Math.max(now, this.movingUntil) + earnedMs, now + MOVING_MS);
    this.deadline.earn(earnedMs);
  }

  remainingMs(limit: 'head' | 'total'): number {
    const headLeftMs = limit === 'head' ? this.headDueAt - performance.now() : Infinity;
    return Math.min(headLeftMs, this.deadline.remainingMs());
  }

  /** Whether starting again at another server would discard a transfer that is in progress. */
  async isMoving(): Promise<boolean> {
    if (performance.now() >= this.movingUntil && this.isUploading)
      await Promise.race([this.ping(), new Promise((resolve) => setTimeout(resolve, MOVING_MS).unref())]);
    return performance.now() < this.movingUntil;
  }

  private get isUploading(): boolean {
    return performance.now() < (this.upload?.until ?? 0);
  }

  private schedulePing(): void {
    const delayMs = Math.min(PING_MS_MAX, Math.max(PING_MS_MIN, PING_SHARE * this.remainingMs('head')));
    this.timer = setTimeout(() => {
      if (this.isUploading) void this.ping().then(() => this.isUploading && this.schedulePing());
    }, delayMs).unref();
  }

  private async ping(): Promise<void> {
    const elapsedMs = performance.now() - this.sentAt;
    const isPadded = this.onStall !== undefined && elapsedMs >= this.measuresAfterMs;
    if (isPadded) this.measuresAfterMs = Infinity;
    const tookMs = await this.upload?.ping(isPadded);
    if (isPadded)
      this.measuresAfterMs = elapsedMs + (tookMs === undefined ? elapsedMs : tookMs / MEASURING_SHARE);
    if (tookMs === undefined || this.upload === undefined) return;
    if (isPadded && elapsedMs > (STALL_FACTOR * tookMs * this.upload.bytes) / PADDING_BYTES) {
      this.endUpload();
      this.onStall();
      return;
    }
    const now = performance.now();
    this.movingUntil = now + MOVING_MS;
    if (!this.isAttemptFixed) this.headDueAt = now + this.headMs;
    this.deadline.earn(Infinity);
  }
}
