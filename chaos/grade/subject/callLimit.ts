import { setTimeout as sleep } from 'node:timers/promises';

/** A little more than a second, because calls do not arrive as evenly as they are sent. */
const WINDOW_MS = 1_050;

/** Limits the calls to one server in any second. */
export class CallLimit {
  private sentAt: number[] = [];

  /** Waits until fewer than this many calls were sent in the last second, and counts one more. */
  async take(callsMax: number): Promise<void> {
    for (;;) {
      const now = performance.now();
      this.sentAt = this.sentAt.filter((at) => now - at < WINDOW_MS);
      const blocking = this.sentAt.at(-callsMax);
      if (blocking === undefined) return void this.sentAt.push(now);
      await sleep(blocking + WINDOW_MS - now);
    }
  }
}
