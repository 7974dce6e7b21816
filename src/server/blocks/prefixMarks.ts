// Clusters that share a prefix of an object store collect each other's blocks, so each leaves a mark for the others.
import { appendFile, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { MARKS_FOLDER, sharedPrefixWarning } from '../../protocol/blockCollection.js';
import { InputError } from '../../protocol/inputError.js';
import { codeOf, messageOf } from '../../util/errors.js';
import { type S3Location, S3Objects } from './s3Objects.js';

/** How soon a server notices that its cluster has got an id. */
const POLL_MS = 1_000;
const RENEWAL_MS = 10 * 60_000;
const RETRY_MS = 60_000;
/** How often a failure is logged. */
const QUIET_MS = 24 * 60 * 60_000;
/** A silent object store must not delay a health check for longer. */
const WAIT_MS = 4_000;

/** The file in a data directory that lists the ids whose marks are still to be removed. */
const FORMER_IDS = 'former-clusters';

/** Has the next server on this directory remove the mark of the id, since only a server knows its object store. */
export function retireMark(dataDir: string, id: string): Promise<void> {
  return appendFile(join(dataDir, FORMER_IDS), `${id}\n`, { mode: 0o600, flush: true });
}

/**
 * The empty objects `PREFIXclusters/ID`. No release takes such a name for a block. A mark never expires, because a
 * cluster that is stopped still needs its blocks.
 */
export class PrefixMarks {
  /** The ids of the other clusters that had a mark at the last successful check. */
  others: readonly string[] = [];
  private readonly objects: S3Objects;
  private readonly timer: NodeJS.Timeout;
  private running: Promise<void> | undefined;
  private dueAtMs = 0;
  private quietUntilMs = 0;

  /** @param ownId undefined until it is known */
  constructor(
    location: S3Location,
    private readonly ownId: () => string | undefined,
    private readonly log: { warn(fields: object, message: string): void },
    private readonly dataDir: string | undefined,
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

  /** Unlike {@link check}, never relies on an earlier listing. @throws InputError, BlocksUnavailableError */
  async requireAlone(): Promise<void> {
    const others = await this.listOthers(this.ownId());
    if (others.length > 0) throw new InputError(sharedPrefixWarning(others));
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
    this.quietUntilMs = nowMs + QUIET_MS;
    this.log.warn(
      { reason: messageOf(error) },
      `another cluster with the same prefix may go unnoticed: check that this server may write and list ${MARKS_FOLDER} in the object store`,
    );
  }

  private async exchange(id: string): Promise<void> {
    this.dueAtMs = performance.now() + RENEWAL_MS;
    // A full bucket refuses the mark, and that is when an operator collects garbage.
    await this.objects
      .put(MARKS_FOLDER + id, new Uint8Array())
      .catch((error: unknown) => this.noteFailure(error));
    await this.removeFormer().catch((error: unknown) => this.noteFailure(error));
    const others = await this.listOthers(id);
    if (others.some((other) => !this.others.includes(other)))
      this.log.warn({ clusters: others }, sharedPrefixWarning(others));
    this.others = others;
  }

  private async listOthers(id: string | undefined): Promise<string[]> {
    const ids: string[] = [];
    for await (const { name } of this.objects.list(MARKS_FOLDER)) ids.push(name.slice(MARKS_FOLDER.length));
    // Another cluster may keep its blocks under the prefix `PREFIXclusters/`.
    return ids.filter((other) => /^[\w-]+$/.test(other) && other !== id);
  }

  /** Only once: if a mark comes back, the former cluster still runs. */
  private async removeFormer(): Promise<void> {
    if (this.dataDir === undefined) return;
    const path = join(this.dataDir, FORMER_IDS);
    const text = await readFile(path, 'utf8').catch((error: unknown) => {
      if (codeOf(error) !== 'ENOENT') throw error;
    });
    if (text === undefined) return;
    for (const id of text.match(/[\w-]+/g) ?? []) await this.objects.remove(MARKS_FOLDER + id);
    await rm(path);
  }
}
