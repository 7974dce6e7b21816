import { ClientError, type SurfStoreClient } from '../../src/client/index.js';
import type { Prng } from '../kit/prng.js';
import type { Cluster } from './cluster.js';
import { LoadRunner } from './loadRunner.js';
import { until } from './waiting.js';

const FILES_EACH = 5;
const DEADLINE_MS = 20_000;
const WHY_MAX = 10;

interface SteadyWritesOptions {
  /** @default 4 */
  readonly clients?: number;
  /** A client pauses for up to this long after each write. @default 30 */
  readonly pauseMsMax?: number;
}

/** A client's knowledge of a file that no other client writes. */
interface KnownFile {
  version: number;
  content: string;
  /** The content of the next version, if a write without an answer was done. */
  unknown: string | null;
}

/** Clients that write all the time, each to its own files, so the owner of a file knows what it must hold. */
export class SteadyWrites {
  acknowledged = 0;
  unknown = 0;
  /** The last errors of writes without a certain outcome. */
  readonly whyUnknown: string[] = [];
  private readonly files = new Map<string, KnownFile>();
  private readonly runner: LoadRunner;
  private lastAt: number | null = null;
  private gapMs = 0;
  private awake: Promise<void> = Promise.resolve();
  private wake: (() => void) | undefined;

  private constructor(
    private readonly cluster: Cluster,
    prng: Prng,
    { clients = 4, pauseMsMax = 30 }: SteadyWritesOptions,
  ) {
    const acknowledged = (): number => this.acknowledged;
    this.runner = new LoadRunner(cluster, {
      clients,
      pauseMsMax,
      deadlineMs: DEADLINE_MS,
      acknowledged,
      prng,
    });
    this.runner.start((number, own) => {
      const client = this.runner.newClient({ backoff: { minMs: 10, maxMs: 60, random: () => own.next() } });
      return async (count) => {
        await this.awake;
        await this.write(client, `client ${number} file ${count % FILES_EACH}`, `write ${count}`);
      };
    });
  }

  /** Starts the clients, and waits for their first acknowledged writes. */
  static async start(cluster: Cluster, prng: Prng, options: SteadyWritesOptions = {}): Promise<SteadyWrites> {
    const writes = new SteadyWrites(cluster, prng, options);
    await writes.progress(10, 3 * DEADLINE_MS);
    return writes;
  }

  progress(writes: number, deadlineMs = DEADLINE_MS): Promise<void> {
    return this.runner.progress(writes, deadlineMs);
  }

  check(): void {
    this.runner.check();
  }

  /** The longest time between two acknowledged writes, of any clients, since the last call; pauses do not count. */
  takeLongestGapMs(): number {
    const gap = this.gapMs;
    this.gapMs = 0;
    return gap;
  }

  /** The clients start no more writes until {@link resume} is called. */
  pause(): void {
    if (this.wake !== undefined) return;
    this.awake = new Promise((resolve) => (this.wake = resolve));
    this.lastAt = null;
  }

  resume(): void {
    if (this.wake === undefined) return;
    this.lastAt = performance.now();
    this.wake();
    this.wake = undefined;
  }

  end(): Promise<void> {
    this.resume();
    return this.runner.end();
  }

  /**
   * Stops the clients, and checks that a linearizable read and every server have all acknowledged writes.
   *
   * @throws Error that names what is missing
   */
  async verify(): Promise<void> {
    await this.end();
    const reader = this.runner.newClient({});
    for (const file of this.files.keys()) await this.settle(reader, file);
    const expected = [...this.files].map(([file, { version }]) => `${file} ${version}`).join();
    for (const id of this.cluster.ids) {
      await until(`server ${id} has every acknowledged write`, async () => {
        const found: string[] = [];
        for (const file of this.files.keys()) found.push(`${file} ${await this.cluster.version(id, file)}`);
        return found.join() === expected;
      });
    }
  }

  close(): void {
    this.runner.close();
  }

  private async write(client: SurfStoreClient, file: string, content: string): Promise<void> {
    const known = this.files.get(file) ?? { version: 0, content: '', unknown: null };
    this.files.set(file, known);
    if (known.unknown !== null && !(await this.settle(client, file).catch(isClientError))) return;
    try {
      if (!(await client.updateFile(file, known.version + 1, [content])))
        throw new Error(`version ${known.version + 1} of "${file}", which is the next one, was refused`);
      this.done(known, content);
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      this.unknown += 1;
      this.whyUnknown.push(`${error.code}, ${error.outcome}: ${error.message}`);
      if (this.whyUnknown.length > WHY_MAX) this.whyUnknown.shift();
      known.unknown = content;
    }
  }

  private done(known: KnownFile, content: string): void {
    known.version += 1;
    known.content = content;
    this.acknowledged += 1;
    if (this.wake !== undefined) return;
    const now = performance.now();
    if (this.lastAt !== null) this.gapMs = Math.max(this.gapMs, now - this.lastAt);
    this.lastAt = now;
  }

  /** Resolves a write with an unknown outcome. @throws Error when an acknowledged write is missing */
  private async settle(client: SurfStoreClient, file: string): Promise<true> {
    const known = this.files.get(file);
    if (known === undefined) throw new Error(`"${file}" was never written`);
    const stored = (await client.getFileInfoMap()).get(file);
    const { version = 0, hashList } = stored ?? {};
    const [content = ''] = (hashList ?? []) as string[];
    const isLast = version === known.version && content === known.content;
    const isUnknown = version === known.version + 1 && content === known.unknown;
    if (!isLast && !isUnknown)
      throw new Error(`"${file}" is ${version} "${content}", not ${known.version} "${known.content}"`);
    if (isUnknown) {
      known.version = version;
      known.content = content;
    }
    known.unknown = null;
    return true;
  }
}

/** @throws the error, unless it is a ClientError, which says that an outcome is not known */
function isClientError(error: unknown): false {
  if (error instanceof ClientError) return false;
  throw error;
}
