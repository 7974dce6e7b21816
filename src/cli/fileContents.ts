import { randomUUID } from 'node:crypto';
import { setMaxListeners } from 'node:events';
import type { Moment, SurfStoreClient } from '../client/index.js';
import type { ClusterConfig } from '../config/clusterFile.js';
import { keyOf } from '../protocol/blocks.js';
import { contentIn } from '../protocol/hashLists.js';
import { Limiter, StoreRefusal } from '../sync/blockTransport.js';
import { ClusterStore } from '../sync/clusterStore.js';
import type { Content } from '../sync/plan.js';
import { storedAmong, type UpdateResult, type Store } from '../sync/store.js';
import { forEachOf } from '../util/concurrency.js';
import { CommandError, EXIT, type Session } from './command.js';
import { getFile } from './fileListing.js';

/** The number of blocks that are held in memory and transferred together. */
const BLOCKS_AT_ONCE = 16;

/**
 * Reads and writes the content of single files, in the same format and through the same store as the sync client. The
 * timeout applies to each request, so a large file may take longer.
 */
export class FileContents {
  readonly cluster: ClusterConfig;
  /** The block store, with the timeout. */
  readonly blocks: Pick<Store, 'storedBlocks' | 'putBlock' | 'getBlock'> = {
    storedBlocks: (hashes) => this.limited(this.store.storedBlocks(hashes)),
    putBlock: (hash, block) => this.limited(this.store.putBlock(hash, block)),
    getBlock: (hash) => this.limited(this.store.getBlock(hash)),
  };
  private readonly store: ClusterStore;
  private readonly timedOut = new AbortController();
  private waitReason: string | undefined;

  constructor(
    private readonly session: Session<SurfStoreClient>,
    private readonly timeoutMs: number,
  ) {
    this.cluster = session.cluster;
    setMaxListeners(0, this.timedOut.signal);
    this.store = new ClusterStore({
      servers: this.cluster.servers,
      signal: this.timedOut.signal,
      limiter: new Limiter(
        undefined,
        () => 0,
        () => Promise.resolve(),
      ),
      onWaiting: (reason) => (this.waitReason = reason),
      newId: randomUUID,
    });
  }

  close(): void {
    this.timedOut.abort();
    this.store.close();
  }

  /** The verified blocks of a file, or undefined if the file does not exist. @throws CommandError */
  async read(name: string, at?: Moment): Promise<AsyncIterable<Uint8Array> | undefined> {
    const file = await getFile(this.session, this.timeoutMs, name, at);
    return file && this.readList(name, file.hashList);
  }

  /** Like {@link read}, for a hash list that is already known. */
  readList(name: string, hashList: unknown): AsyncIterable<Uint8Array> | undefined {
    const content = contentIn(hashList);
    if (content === null) return undefined;
    if ('reason' in content)
      throw new CommandError(
        `${JSON.stringify(name)} has no content: ${content.reason}; get shows that list`,
      );
    return this.blocksOf(name, content);
  }

  /** Stores the blocks and then the file's entry. @returns the new version @throws CommandError */
  async write(name: string, blocks: AsyncIterable<Buffer>): Promise<number> {
    // Read first, so that a missing leader or an invalid name is reported before the upload.
    let version = await this.nextVersion(name);
    const commit = await this.upload(name, blocks);
    while (!(await commit(version))) version = requireNewer(await this.nextVersion(name), version);
    return version;
  }

  /** Writes exactly this version, which is a deletion if there are no blocks. False if another client was faster. */
  async writeVersion(name: string, version: number, blocks: readonly Uint8Array[]): Promise<boolean> {
    if (blocks.length === 0) return (await this.update(name, version, null, undefined)) === 'applied';
    return (await this.upload(name, blocks))(version);
  }

  /** False if the file does not exist. @throws CommandError */
  async delete(name: string): Promise<boolean> {
    for (let version = 0; ;) {
      const file = await getFile(this.session, this.timeoutMs, name);
      if (file === undefined || contentIn(file.hashList) === null) return false;
      version = requireNewer(file.version + 1, version);
      if ((await this.update(name, version, null, undefined)) === 'applied') return true;
    }
  }

  /** Stores the blocks. Returns a function that tries to write the file's entry with a version. */
  private async upload(
    name: string,
    blocks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  ): Promise<(version: number) => Promise<boolean>> {
    const hashes: string[] = [];
    const group = new Map<string, Uint8Array>();
    let epoch: number | undefined;
    const sendGroup = async (): Promise<void> => {
      const known = await this.blocks.storedBlocks([...group.keys()]);
      epoch ??= known.epoch;
      await forEachOf(group, BLOCKS_AT_ONCE, async ([hash, block]) => {
        if (!known.stored.has(hash)) await this.blocks.putBlock(hash, block);
      });
      group.clear();
    };
    for await (const block of blocks) {
      const hash = keyOf(block);
      hashes.push(hash);
      if (group.set(hash, block).size === BLOCKS_AT_ONCE) await sendGroup();
    }
    if (group.size > 0) await sendGroup();
    return async (version) => {
      for (;;) {
        const result = await this.update(name, version, hashes, epoch);
        if (result !== 'epochMoved') return result === 'applied';
        epoch = await this.epochWith(hashes);
      }
    };
  }

  private async *blocksOf(name: string, content: Content): AsyncIterable<Uint8Array> {
    const fetch = async (hash: string): Promise<Uint8Array> => {
      const block = await this.blocks.getBlock(hash);
      if (block !== undefined && keyOf(block) === hash) return block;
      throw new CommandError(
        `block ${hash} of ${JSON.stringify(name)} is ${block === undefined ? 'missing' : 'corrupt'}, so the ` +
          'output is incomplete: run blocks verify, or store the file again',
      );
    };
    for (let at = 0; at < content.length; at += BLOCKS_AT_ONCE)
      yield* await Promise.all(content.slice(at, at + BLOCKS_AT_ONCE).map(fetch));
  }

  private async nextVersion(name: string): Promise<number> {
    return ((await getFile(this.session, this.timeoutMs, name))?.version ?? 0) + 1;
  }

  /** The epoch after a garbage collection has begun. @throws CommandError if the collection removed any of the blocks */
  private async epochWith(hashes: readonly string[]): Promise<number | undefined> {
    const { stored, epoch } = await storedAmong(this.blocks, hashes);
    if (hashes.every((hash) => stored.has(hash))) return epoch;
    throw new CommandError(
      'blocks gc removed blocks during the upload, and nothing was stored: run it again',
    );
  }

  private async update(
    name: string,
    version: number,
    content: Content | null,
    epoch: number | undefined,
  ): Promise<Extract<UpdateResult, string>> {
    const update = this.store.update({ name, version, content, request: randomUUID(), epoch });
    const result = await this.limited(update, '; the change may still take effect');
    if (typeof result === 'string') return result;
    throw new CommandError(result.reason);
  }

  /** Ends a request of the store, which would otherwise retry forever, after the timeout. */
  private async limited<Result>(request: Promise<Result>, consequence = ''): Promise<Result> {
    const timer = setTimeout(() => this.timedOut.abort(), Math.min(this.timeoutMs, 2 ** 31 - 1));
    try {
      return await request;
    } catch (error) {
      if (error instanceof StoreRefusal) throw new CommandError(error.message);
      if (!this.timedOut.signal.aborted) throw error;
      const reason = this.waitReason ?? 'on a slow link, raise --timeout';
      throw new CommandError(`the cluster did not answer in time: ${reason}${consequence}`, EXIT.noLeader);
    } finally {
      clearTimeout(timer);
    }
  }
}

/** An update is refused only if another client was faster. Any other refusal would repeat forever. */
function requireNewer(version: number, refused: number): number {
  if (version !== refused) return version;
  throw new CommandError(`the leader refused version ${version}, although it follows the stored version`);
}
