import { Readable } from 'node:stream';
import { isUint8Array } from 'node:util/types';
import type { FileRecord } from '../../protocol/records.js';
import { onAbort } from '../cluster/operation.js';
import { cancellable } from './cancellation.js';
import type { ClientBlocks } from './clientBlocks.js';
import { Collection, type ReadOptions, type WriteOptions, writeStep } from './collection.js';
import { FILE_BYTES_MAX, readContent, splitContent, writeContent } from './contents.js';
import { abortError, fileNotFound } from '../cluster/errors.js';
import { moveFile } from './move.js';
import type * as Node from './nodeTypes.js';
import type { RecordCalls } from './recordCalls.js';
import { Source } from './source.js';
import { requireName, requireOptions } from './strictOptions.js';
import { described } from '../cluster/values.js';

/** Text, which is stored as UTF-8, bytes, or a stream of either. */
export type FileContent = string | Uint8Array | AsyncIterable<string | Uint8Array>;

/**
 * The files of a cluster. The commands `put`, `cat` and `sync` and the HTTP path `/files` work on the same files.
 * `deadlineMs` applies to each request, so a large file may take longer; `signal` limits the whole call.
 *
 * @group The client
 */
export class Files extends Collection<FileRecord> {
  /** @internal */
  constructor(
    client: RecordCalls,
    private readonly blocks: ClientBlocks,
  ) {
    super(client, 'files');
  }

  /**
   * Replaces a file atomically, and returns its new revision. If the stream or the upload fails, the old version stays.
   * A stream of more than 3 GiB needs the option `size`, its length in bytes or a little less.
   *
   * Pass a new stream or iterable to each call, even when you retry a write. A paused stream is stored from its current
   * position. The `stdout` of a child process ends normally even if the process fails, so wrap the stream in a generator
   * that yields the output and then throws if the exit code is not 0.
   *
   * @throws TypeError if another write, a `data` listener or a pipe has read from the stream, or if the stream ends
   *   before `size`. An iterator, a socket or the output of a process that has no bytes needs `size: 0`
   */
  async write(
    name: string,
    content: FileContent,
    options: WriteOptions & { readonly size?: number | undefined } = {},
  ): Promise<number> {
    const source = new Source(content);
    try {
      const limits = requireOptions(options, ['ifRevision', 'lock', 'size']);
      const length = isUint8Array(content) ? content.length : 0;
      const { size = typeof content === 'string' ? Buffer.byteLength(content) : length, ...conditions } =
        options;
      if (!(size >= 0 && size <= FILE_BYTES_MAX))
        throw new TypeError(`size must be from 0 to ${FILE_BYTES_MAX} bytes, not ${described(size)}`);
      // Reports a missing leader or an invalid name before the upload.
      await this.entry(name, limits);
      const commit = (hashlist: readonly string[], epoch: number | undefined): Promise<number> =>
        writeStep(this.client, { file: name, hashlist }, conditions, epoch);
      const revision = await this.client.connection.operations.run(
        'read',
        { ...limits, deadlineMs: Infinity },
        (operation) =>
          writeContent(
            this.blocks.with(limits),
            splitContent(source.chunks(operation, options.size), size),
            commit,
          ),
      );
      source.release();
      return revision;
    } finally {
      source.close();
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
    const stream = Readable.from(blocks, { objectMode: false });
    const { signal } = options;
    if (signal === undefined) return stream;
    // The generator would notice an abort only at the next read. A reader that starts later still gets the error.
    const abort = (): void => void stream.on('error', () => undefined).destroy(abortError(signal, 'notDone'));
    return stream.once('close', onAbort(signal, abort));
  }

  /**
   * Renames a file atomically, and returns its new revision. If the new name is in use, the call rejects with an error
   * for which {@link isConflict} is true.
   */
  async move(from: string, to: string, options: WriteOptions = {}): Promise<number> {
    return moveFile(this.client, this.blocks, requireName(from, 'files'), requireName(to, 'files'), options);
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
