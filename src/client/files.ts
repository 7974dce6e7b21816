import { Readable } from 'node:stream';
import { isUint8Array } from 'node:util/types';
import { SYNC_BLOCK_BYTES } from '../protocol/blocks.js';
import type { FileRecord } from '../protocol/records.js';
import { cancellable } from './cancellation.js';
import type { ClientBlocks } from './clientBlocks.js';
import { Collection, type ReadOptions, type WriteOptions, writeStep } from './collection.js';
import { FILE_BYTES_MAX, readContent, splitContent, writeContent } from './contents.js';
import { fileNotFound } from './errors.js';
import { CALLER } from './internals.js';
import type { MetadataClient } from './metadataClient.js';
import { moveFile } from './move.js';
import type * as Node from './nodeTypes.js';
import type { ClientOperation } from './operation.js';
import { requireOptions } from './strictOptions.js';
import { described } from './values.js';

/** Text, which is stored as UTF-8, bytes, or a stream of either. */
export type FileContent = string | Uint8Array | AsyncIterable<string | Uint8Array>;

/**
 * The files of a cluster, which are those of `put`, `cat`, `sync` and `/files`. `deadlineMs` applies to each request, so
 * a large file may take longer; `signal` limits the whole call.
 *
 * @group The client
 */
export class Files extends Collection<FileRecord> {
  /** @internal */
  constructor(
    client: MetadataClient,
    private readonly blocks: ClientBlocks,
  ) {
    super(client, 'files');
  }

  /**
   * Replaces a file atomically, and returns its new revision. If the stream or the upload fails, the old version stays.
   * A stream of more than 3 GiB needs the option `size`, its approximate length in bytes.
   */
  async write(
    name: string,
    content: FileContent,
    options: WriteOptions & { readonly size?: number | undefined } = {},
  ): Promise<number> {
    // The iteration reports an early error, which without a listener would end the process.
    if (content instanceof Readable) content.on('error', () => undefined);
    try {
      const limits = requireOptions(options, ['ifRevision', 'lock', 'size']);
      const source =
        Symbol.asyncIterator in Object(content) ? (content as AsyncIterable<unknown>) : bytesOf(content);
      const { size = isUint8Array(source) ? source.length : 0, ...conditions } = options;
      if (!(size >= 0 && size <= FILE_BYTES_MAX))
        throw new TypeError(`size must be from 0 to ${FILE_BYTES_MAX} bytes, not ${described(size)}`);
      // Reports a missing leader or an invalid name before the upload.
      await this.entry(name, limits);
      const commit = (hashlist: readonly string[], epoch: number | undefined): Promise<number> =>
        writeStep(this.client, { file: name, hashlist }, conditions, epoch);
      return await this.client[CALLER].operate('read', { ...limits, deadlineMs: Infinity }, (operation) =>
        writeContent(this.blocks.with(limits), splitContent(chunksOf(source, operation), size), commit),
      );
    } catch (error) {
      if (content instanceof Readable) content.destroy();
      throw error;
    }
  }

  /** Returns the content of a file, verified against its hashes, or undefined if the file does not exist. */
  async read(name: string, options: ReadOptions = {}): Promise<Node.Buffer | undefined> {
    const file = await this.entry(name, options);
    if (file === undefined) return undefined;
    const blocks: Uint8Array[] = [];
    for await (const block of readContent(this.blocks.with(options), name, file.hashlist)) blocks.push(block);
    return Buffer.concat(blocks);
  }

  /** Streams one version of a file. If the file does not exist, the stream fails; see {@link isNotFound}. */
  createReadStream(name: string, options: ReadOptions = {}): Node.Readable {
    requireOptions(options, ['at']);
    const read = (signal: AbortSignal): AsyncIterable<Uint8Array> =>
      this.contentOf(name, { ...options, signal });
    const blocks = cancellable(read, () => options.signal);
    return Readable.from(blocks, { objectMode: false });
  }

  /** Renames a file atomically, and returns its new revision. If the new name is in use, see {@link isConflict}. */
  move(from: string, to: string, options: WriteOptions = {}): Promise<number> {
    return moveFile(this.client, from, to, options);
  }

  /** @internal */
  protected entryOf({ name, revision, version, hashlist }: FileRecord): FileRecord {
    return { name, revision, version, hashlist };
  }

  private async *contentOf(name: string, options: ReadOptions): AsyncIterable<Uint8Array> {
    const file = await this.entry(name, options);
    if (file === undefined) throw fileNotFound(name);
    yield* readContent(this.blocks.with(options), name, file.hashlist);
  }
}

/** Yields copies, because a source may reuse its buffer. An abort also ends the wait for a source that has stalled. */
async function* chunksOf(
  source: Uint8Array | AsyncIterable<unknown>,
  operation: ClientOperation,
): AsyncIterable<Buffer> {
  const iterator = isUint8Array(source) ? [source].values() : source[Symbol.asyncIterator]();
  try {
    for (;;) {
      const pending = Promise.resolve(iterator.next());
      let next: IteratorResult<unknown> | undefined;
      do next = await operation.within(pending).finally(() => operation.checkAborted());
      while (next === undefined);
      if (next.done === true) return;
      const bytes = bytesOf(next.value);
      for (let at = 0; at < bytes.length; at += SYNC_BLOCK_BYTES)
        yield Buffer.from(bytes.subarray(at, at + SYNC_BLOCK_BYTES));
    }
  } finally {
    Promise.resolve(iterator.return?.()).catch(() => undefined);
  }
}

function bytesOf(content: unknown): Uint8Array {
  if (typeof content === 'string') return Buffer.from(content);
  if (isUint8Array(content)) return content;
  throw new TypeError(`the content must be text, bytes or a stream, not ${described(content)}`);
}
