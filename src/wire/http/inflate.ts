import { unzip, unzipSync } from 'node:zlib';
import { codeOf } from '../../util/errors.js';

/** A body up to this size, both compressed and inflated, is inflated synchronously and never queued. */
const SMALL_BYTES = 64 * 1024;
/** No large body is inflated while those that are still being served hold this much. */
const INFLATED_BYTES_MAX = 32 * 1024 * 1024;

export type Inflated = Buffer | 'too large' | 'not inflatable';

interface Job {
  readonly body: Buffer;
  readonly bytesMax: number;
  readonly done: (inflated: Inflated) => void;
  /** The size of the inflated body, once it has been passed to `done`. */
  heldBytes: number;
}

/**
 * Inflates request bodies within a memory limit. The network throttles uncompressed bodies, but a few kilobytes of gzip
 * expand to megabytes instantly. So large bodies are inflated one at a time, and stay compressed while the limit is
 * reached.
 */
export class Inflater {
  private readonly waiting = new Set<Job>();
  private running: Job | undefined;
  private isBusy = false;
  private heldBytes = 0;

  constructor(private readonly heldBytesMax = INFLATED_BYTES_MAX) {}

  /** @returns a function to call when the request has ended; `done` is not called after that */
  inflate(body: Buffer, bytesMax: number, done: (inflated: Inflated) => void): () => void {
    const small =
      body.length <= SMALL_BYTES ? inflateNow(body, Math.min(bytesMax, SMALL_BYTES)) : 'too large';
    if (small !== 'too large') {
      done(small);
      return () => undefined;
    }
    const job: Job = { body, bytesMax, done, heldBytes: 0 };
    this.waiting.add(job);
    this.startNext();
    return () => {
      this.waiting.delete(job);
      if (this.running === job) this.running = undefined;
      this.heldBytes -= job.heldBytes;
      job.heldBytes = 0;
      this.startNext();
    };
  }

  private startNext(): void {
    const [job] = this.waiting;
    if (job === undefined || this.isBusy || this.heldBytes >= this.heldBytesMax) return;
    this.waiting.delete(job);
    this.running = job;
    this.isBusy = true;
    unzip(job.body, { maxOutputLength: job.bytesMax }, (error, inflated) => {
      const isWanted = this.running === job;
      this.running = undefined;
      this.isBusy = false;
      if (isWanted) {
        job.heldBytes = error === null ? inflated.length : 0;
        this.heldBytes += job.heldBytes;
        job.done(error === null ? inflated : failureOf(error));
      }
      this.startNext();
    });
  }
}

function inflateNow(body: Buffer, maxOutputLength: number): Inflated {
  try {
    return unzipSync(body, { maxOutputLength });
  } catch (error) {
    return failureOf(error);
  }
}

function failureOf(error: unknown): Inflated {
  return codeOf(error) === 'ERR_BUFFER_TOO_LARGE' ? 'too large' : 'not inflatable';
}
