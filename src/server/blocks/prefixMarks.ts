// Clusters that share a prefix of an object store collect each other's blocks, so each leaves a mark for the others.
import { setTimeout as sleep } from 'node:timers/promises';
import { MARKS_FOLDER, sharedPrefixWarning } from '../../protocol/blockCollection.js';
import { messageOf } from '../../util/errors.js';
import { type S3Location, S3Objects } from './s3Objects.js';

/** How soon a server notices that its cluster has got an id. */
const POLL_MS = 1_000;
const RENEWAL_MS = 10 * 60_000;
const RETRY_MS = 60_000;
/** A cluster that is stopped overnight still needs its blocks. */
const RECENT_MS = 24 * 60 * 60_000;
/** A silent object store must not delay a health check for longer. */
const WAIT_MS = 4_000;

/** The empty objects `PREFIXclusters/ID`. No release takes such a name for a block. */
export class PrefixMarks {
  /** The ids of the other clusters that had a recent mark at the last successful check. */
  others: readonly string[] = [];
  private readonly objects: S3Objects;
  private readonly timer: NodeJS.Timeout;
  private running: Promise<void> | undefined;
  private dueAtMs = 0;
  private quietUntilMs = 0;

  /** @param ownId undefined until it is known, and empty for a cluster in memory, which only reads the marks */
  constructor(
    location: S3Location,
    private readonly ownId: () => string | undefined,
    private readonly log: { warn(fields: object, message: string): void },
  ) {
    this.objects = new S3Objects(location, () => undefined, {});
    this.timer = setInterval(() => {
      if (performance.now() >= this.dueAtMs) void this.check();
    }, POLL_MS).unref();
  }

  /** Renews the own mark, and reads the others. Never rejects. */
  async check(): Promise<readonly string[]> {
    const id = this.ownId();
    if (id === undefined) return this.others;
    this.running ??= this.exchange(id)
      .catch((error: unknown) => this.noteFailure(error))
      .finally(() => (this.running = undefined));
    await Promise.race([this.running, sleep(WAIT_MS, undefined, { ref: false })]);
    return this.others;
  }

  close(): void {
    this.quietUntilMs = Infinity;
    clearInterval(this.timer);
    this.objects.close();
  }

  private noteFailure(error: unknown): void {
    const nowMs = performance.now();
    this.dueAtMs = nowMs + RETRY_MS;
    if (nowMs < this.quietUntilMs) return;
    this.quietUntilMs = nowMs + RECENT_MS;
    this.log.warn(
      { reason: messageOf(error) },
      `another cluster with the same prefix may go unnoticed: check that this server may write and list ${MARKS_FOLDER} in the object store`,
    );
  }

  private async exchange(id: string): Promise<void> {
    this.dueAtMs = performance.now() + RENEWAL_MS;
    // A full bucket refuses the mark, and that is when an operator collects garbage.
    if (id !== '')
      await this.objects
        .put(MARKS_FOLDER + id, new Uint8Array())
        .catch((error: unknown) => this.noteFailure(error));
    const others: string[] = [];
    for await (const { name, writtenAt } of this.objects.list(MARKS_FOLDER)) {
      const other = name.slice(MARKS_FOLDER.length);
      // Another cluster may keep its blocks under the prefix `PREFIXclusters/`.
      const isMark = /^[\w-]+$/.test(other);
      if (isMark && other !== id && Date.now() - writtenAt < RECENT_MS) others.push(other);
    }
    if (others.some((other) => !this.others.includes(other)))
      this.log.warn({ clusters: others }, sharedPrefixWarning(others));
    this.others = others;
  }
}
