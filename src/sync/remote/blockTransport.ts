import type { FileMap } from '../../client/api/fileMap.js';
import type { Deadline } from '../../client/cluster/deadline.js';
import { Rotation } from '../../client/cluster/rounds.js';
import { SILENCE_MS, StoreRefusal, type StoredBlocks } from '../../client/cluster/httpBlocks.js';
import { BLOCK_BYTES_MAX, keyOf } from '../../protocol/blocks.js';
import { ClientError, type ServerInfo } from '../../client/index.js';
import { transferMsOf } from '../../wire/net/silence.js';

/** How blocks reach the servers. Every method tries the servers in turn until the signal is aborted. */
export interface BlockTransport {
  stored(hashes: readonly string[], signal: AbortSignal, deadline?: Deadline): Promise<StoredBlocks>;
  put(hash: string, block: Uint8Array, signal: AbortSignal, deadline?: Deadline): Promise<void>;
  get(hash: string, signal: AbortSignal, deadline?: Deadline): Promise<Uint8Array | undefined>;
  /** Why the last attempt at a call failed, as text for the user. */
  readonly trouble?: string | undefined;
}

/** The number of rounds in which no server has a block before the client gives up on it. */
const MISSING_ROUNDS = 3;

/**
 * Transfers blocks with the XML-RPC calls of the course assignment, for servers that support nothing else. Such servers
 * do not replicate blocks, so a block is sent to every server that answers, and is looked for on all of them.
 */
export class CourseBlocks implements BlockTransport {
  private readonly rotation: Rotation;

  constructor(
    private readonly client: FileMap,
    private readonly servers: readonly ServerInfo[],
    private readonly signal: AbortSignal,
    private readonly limiter: Limiter,
  ) {
    this.rotation = new Rotation(servers);
  }

  async stored(hashes: readonly string[]): Promise<StoredBlocks> {
    if (hashes.length === 0) return { stored: new Set(), epoch: undefined };
    return this.rotation.until(async (_server, { number: round }) => {
      const answers = await this.onAll((id) => this.client.hasBlocks(id, hashes, this.limitsIn(round)));
      return answers.length === 0 ? undefined : { stored: new Set(answers.flat()), epoch: undefined };
    }, this.signal);
  }

  async put(_hash: string, block: Uint8Array): Promise<void> {
    await this.limiter.pass(block.length, this.signal);
    await this.rotation.until(async (_server, { number: round }) => {
      const answers = await this.onAll((id) =>
        this.client.putBlock(id, block, this.limitsIn(round)).then(() => true),
      );
      return answers.length > 0 ? true : undefined;
    }, this.signal);
  }

  async get(hash: string): Promise<Uint8Array | undefined> {
    const found = await this.rotation.until(async (server, { number: round }) => {
      const block = await this.client
        .getBlock(server.id, hash, this.limitsIn(round))
        .catch((error: unknown) => {
          if (!(error instanceof ClientError)) throw error;
          return undefined;
        });
      // Wrong bytes count as a missing block.
      if (block !== undefined && keyOf(block) === hash) return block;
      const isLast = round >= MISSING_ROUNDS && server === this.servers.at(-1);
      return isLast ? new Uint8Array(0) : undefined;
    }, this.signal);
    await this.limiter.pass(found.length, this.signal);
    // There is no empty block: an empty file has none.
    return found.length === 0 ? undefined : found;
  }

  /** The deadline of these calls covers the whole transfer, so it grows until a block gets through a slow link. */
  private limitsIn(round: number): { deadlineMs: number; signal: AbortSignal } {
    return {
      deadlineMs: Math.min(SILENCE_MS * 4 ** round, transferMsOf(BLOCK_BYTES_MAX)),
      signal: this.signal,
    };
  }

  /** The answers of the servers that respond. @throws StoreRefusal when all refuse */
  private async onAll<T>(action: (id: number) => Promise<T>): Promise<T[]> {
    const answers: T[] = [];
    const refusals: string[] = [];
    await Promise.all(
      this.servers.map(async ({ id }) => {
        try {
          answers.push(await action(id));
        } catch (error) {
          if (!(error instanceof ClientError)) throw error;
          if (error.code === 'refused') refusals.push(error.message);
        }
      }),
    );
    if (answers.length === 0 && refusals.length === this.servers.length)
      throw new StoreRefusal(refusals[0] ?? 'every server refuses');
    return answers;
  }
}

/** A rate limiter: each transfer waits until the earlier transfers have used up their share of time. */
export class Limiter {
  private freeAtMs = 0;

  /** @param bytesPerSecond undefined: no limit */
  constructor(
    private readonly bytesPerSecond: number | undefined,
    private readonly nowMs: () => number,
    private readonly sleep: (ms: number, signal: AbortSignal) => Promise<void>,
  ) {}

  /** @param signal ends the waiting, which then fails with its reason */
  async pass(bytes: number, signal: AbortSignal): Promise<void> {
    if (this.bytesPerSecond === undefined) return;
    const now = this.nowMs();
    const startsAt = Math.max(now, this.freeAtMs);
    this.freeAtMs = startsAt + (bytes / this.bytesPerSecond) * 1_000;
    if (this.freeAtMs > now) await this.sleep(this.freeAtMs - now, signal);
  }
}
