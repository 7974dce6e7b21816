import type { ServerOptions } from '../../config/options.js';
import {
  BLOCK_BYTES_MAX,
  blockBytesFor,
  BLOCKS_MAX,
  blocksOf,
  keyOf,
  SYNC_BLOCK_BYTES,
} from '../../protocol/blocks.js';
import { ServiceError } from '../../protocol/errors.js';
import { refuseBeyondBmp } from '../../protocol/fileInput.js';
import { contentIn, EMPTY_BLOCK } from '../../protocol/hashLists.js';
import type { Moment } from '../../protocol/history.js';
import { InputError, TooLargeError } from '../../protocol/inputError.js';
import type { FileRecord, TransactionOutcome } from '../../protocol/records.js';
import { isTombstone } from '../stateMachine/fileMetadata.js';
import type { BlockService } from './blockService.js';
import { type RequestContext, untimed } from './context.js';
import { requireName } from './permissions.js';
import type { RecordService } from './recordService.js';

/** A hash takes less than this many bytes of a request to a peer. */
const HASH_BYTES = 100;
/** A transfer holds about this much in memory, or one block if that is larger. */
const WINDOW_BYTES = 1024 * 1024;
const WINDOW_BLOCKS_MAX = 16;
/** What the socket and the streams of an upload buffer while it waits. */
const READ_AHEAD_BYTES = 192 * 1024;

interface Upload {
  readonly chunks: AsyncIterable<Buffer>;
  /** The announced size; 0 if it is not known. */
  readonly bytes: number;
  readonly ifRevision: number | undefined;
}

/** The contents of files, for clients that do not split them into blocks themselves. */
export class ContentService {
  constructor(
    private readonly records: RecordService,
    private readonly blocks: BlockService,
    private readonly options: Pick<ServerOptions, 'bodyBytesMax' | 'names'>,
  ) {}

  /** Undefined for a file that is absent or deleted. */
  async find(name: string, at: Moment | undefined, context: RequestContext): Promise<FileRecord | undefined> {
    const [record] = (await this.records.getRecords({ files: [name], keys: [] }, at, context)).files;
    return record === undefined || 'removed' in record || isTombstone(record.hashlist) ? undefined : record;
  }

  /** The verified blocks of a file that {@link find} has returned. */
  async *read(
    { hashlist }: FileRecord,
    context: RequestContext,
  ): AsyncGenerator<Uint8Array, void, undefined> {
    const content = contentIn(hashlist) ?? [];
    if ('reason' in content) throw new InputError(`this file has no content: ${content.reason}`);
    const hashes = content.filter((hash) => hash !== EMPTY_BLOCK);
    for (let at = 0, largest = 0; at < hashes.length;) {
      const part = hashes.slice(at, at + (at === 0 ? 1 : windowOf(largest)));
      for (const block of await this.readWindow(part, context)) {
        largest = Math.max(largest, block.length);
        at += 1;
        yield block;
      }
      context.caller.ticket?.reply.release();
    }
  }

  /** The first of these blocks, and as many of the following ones as fit into memory and into the window. */
  private async readWindow(hashes: readonly string[], context: RequestContext): Promise<Uint8Array[]> {
    const { blocks } = this;
    // All reads must settle, or a late one would reserve memory after the release.
    const reads = await Promise.allSettled(
      hashes.map(async (hash, at) => {
        const block = await (at === 0
          ? blocks.get(hash, 'cluster', context)
          : blocks.read(hash, 'cluster', context));
        if (block === undefined)
          throw new ServiceError(
            'blockUnavailable',
            'a block of this file is on no server; run surfstore blocks verify',
          );
        if (at === 0) return block;
        return at < windowOf(block.length) && context.caller.ticket?.reply.tryCache(block) !== false
          ? block
          : undefined;
      }),
    );
    const window: Uint8Array[] = [];
    for (const read of reads) {
      if (read.status === 'rejected') throw read.reason;
      if (read.value === undefined) break;
      window.push(read.value);
    }
    return window;
  }

  /** Stores the blocks, and only then writes the file, so an interrupted upload changes nothing. */
  async write(
    name: string,
    { chunks, bytes, ifRevision }: Upload,
    context: RequestContext,
  ): Promise<TransactionOutcome> {
    requireName(context, 'write', 'files', name);
    if (this.options.names === 'bmp') refuseBeyondBmp(name);
    const blocksMax = Math.min(BLOCKS_MAX, Math.floor(this.options.bodyBytesMax / HASH_BYTES));
    if (bytes > blocksMax * BLOCK_BYTES_MAX)
      throw new TooLargeError(`a file can have at most ${blocksMax * BLOCK_BYTES_MAX} bytes`);
    const blockBytes = blockBytesFor(bytes, blocksMax);
    // This read fails early without a majority, and makes the epoch current.
    const reading = this.find(name, undefined, context).then(() => this.blocks.stored([], 'local', context));
    const { epoch } = await whileUnread(reading, context);
    const hashlist = await untimed(this.store({ chunks, bytes }, blockBytes, blocksMax, context), context);
    const steps = [{ file: name, hashlist, ...(ifRevision !== undefined && { ifRevision }) }];
    try {
      return await this.records.transact(steps, epoch, context);
    } catch (error) {
      if (!(error instanceof ServiceError) || error.kind !== 'epochMoved' || context.request !== undefined)
        throw error;
      return this.records.transact(steps, await this.epochWith(hashlist, context), context);
    }
  }

  /** Each block counts from its first chunk until it is stored. */
  private async store(
    { chunks, bytes }: Pick<Upload, 'chunks' | 'bytes'>,
    blockBytes: number,
    blocksMax: number,
    context: RequestContext,
  ): Promise<string[]> {
    const { ticket } = context.caller;
    const length = Math.min(blockBytes, bytes || Infinity);
    async function* counted(): AsyncGenerator<Buffer, void, undefined> {
      let missingBytes = length;
      for await (const chunk of chunks)
        for (let at = 0; at < chunk.length;) {
          const part = chunk.subarray(at, (at += Math.min(missingBytes, chunk.length - at)));
          missingBytes -= part.length;
          // The chunks of a block are joined in a copy.
          await ticket?.receive(part.length, missingBytes + length, READ_AHEAD_BYTES);
          missingBytes ||= length;
          yield part;
        }
    }
    const hashes: string[] = [];
    const inFlight: Promise<unknown>[] = [];
    for await (const block of blocksOf(counted(), blockBytes)) {
      if (hashes.push(keyOf(block)) > blocksMax)
        throw new TooLargeError(
          `without Content-Length, a file can have at most ${blocksMax * SYNC_BLOCK_BYTES} bytes`,
        );
      const stored = this.blocks.put(block, undefined, 'cluster', context).finally(ticket?.completePart());
      // The failure is reported when its turn comes.
      stored.catch(() => undefined);
      if (inFlight.push(stored) >= windowOf(block.length))
        await whileUnread(Promise.resolve(inFlight.shift()), context);
    }
    await Promise.all(inFlight);
    return hashes;
  }

  /** The epoch after a garbage collection has begun, if that has left all these blocks. */
  private async epochWith(hashes: readonly string[], context: RequestContext): Promise<number> {
    await this.records.getRecords({ files: [], keys: [] }, undefined, context);
    const { epoch, stored } = await untimed(
      this.blocks.stored([...new Set(hashes)], 'cluster', context),
      context,
    );
    if (stored.length === new Set(hashes).size) return epoch;
    throw new ServiceError(
      'epochMoved',
      'blocks gc removed blocks during the upload, and nothing was stored; send the file again',
    );
  }
}

function whileUnread<Result>(step: Promise<Result>, { caller }: RequestContext): Promise<Result> {
  return caller.ticket?.whileUnread(step) ?? step;
}

function windowOf(blockBytes: number): number {
  return Math.min(WINDOW_BLOCKS_MAX, Math.ceil(WINDOW_BYTES / blockBytes));
}
