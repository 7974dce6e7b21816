// Reads the content that a caller gives to `files.write`: all of its bytes, or an error.
import { ReadStream } from 'node:fs';
import { Socket } from 'node:net';
import { Readable } from 'node:stream';
import type { ReadableStream } from 'node:stream/web';
import { isUint8Array } from 'node:util/types';
import { SYNC_BLOCK_BYTES } from '../../protocol/blocks.js';
import type { ClientOperation } from '../cluster/operation.js';
import { described } from '../cluster/values.js';

type Chunks = AsyncIterator<unknown> | Iterator<unknown>;

/** The sources that a write is reading, or that a failed write has read from. None of them can be rewound. */
const claimedSources = new WeakSet<object>();

/**
 * A Node.js stream emits its data and its errors whether or not anyone listens, so the constructor attaches to it. Other
 * sources are not touched before {@link chunks}, so a write that fails earlier can be repeated with them.
 */
export class Source {
  private iterator: Chunks | undefined;
  /**
   * The object that this write has claimed, because it can be read only once. That is the stream, or else the iterator,
   * since an iterable may create a new one for each write.
   */
  private claimed: object = this;
  /** Whether a content without bytes may be stored. Otherwise it could be a source that has been read already. */
  private mayBeEmpty: boolean;
  private hasEnded = false;

  /** @throws TypeError */
  constructor(private readonly content: unknown) {
    const isStream = Symbol.asyncIterator in Object(content);
    this.mayBeEmpty = !isStream;
    if (isNodeStream(content)) this.claim(content, () => attachTo(content));
    else if (!isStream) this.iterator = [requireChunk(content)].values();
  }

  /**
   * Yields the bytes of the content.
   *
   * @param size the least number of bytes; without it, a stream must not be empty
   * @throws TypeError
   */
  async *chunks(operation: ClientOperation, size: number | undefined): AsyncIterable<Buffer> {
    let length = 0;
    for await (const chunk of this.read(operation)) {
      length += chunk.length;
      yield chunk;
    }
    if (length < (size ?? 0))
      throw new TypeError(
        `the content has ended after ${length} bytes, although size is ${size}, so nothing was stored; give the exact size, or a lower one`,
      );
    if (length === 0 && size === undefined && !this.mayBeEmpty)
      throw new TypeError(
        "the stream is empty or has been read, so nothing was stored; give each write a new stream, and for an empty file pass '' or { size: 0 }",
      );
  }

  /** Yields copies, because a source may reuse its buffer. */
  private async *read(operation: ClientOperation): AsyncIterable<Buffer> {
    const iterator = this.iterator ?? this.open();
    /** The first half of a surrogate pair that has ended a chunk. It is encoded with the next chunk. */
    let surrogate = '';
    for (;;) {
      const next = await readNext(iterator, operation);
      if (next.done === true) break;
      const chunk = requireChunk(next.value);
      if (typeof chunk === 'string') {
        const text = surrogate + chunk;
        surrogate = /^[\uD800-\uDBFF]$/.test(text.slice(-1)) ? text.slice(-1) : '';
        yield* copiesOf(Buffer.from(text.slice(0, text.length - surrogate.length)));
      } else {
        yield Buffer.from(surrogate);
        surrogate = '';
        yield* copiesOf(chunk);
      }
    }
    this.hasEnded = true;
    yield Buffer.from(surrogate);
  }

  /** Lets other writes use the source, once its content is stored. */
  release(): void {
    claimedSources.delete(this.claimed);
  }

  /** Ends a source that has been opened. */
  close(): void {
    const { content, claimed, iterator } = this;
    if (isNodeStream(content) && !this.hasEnded) content.destroy();
    new Promise((resolve) => resolve(iterator?.return?.())).catch(() => undefined);
    // The next iterator of an iterable may continue where this one has stopped.
    if (claimedSources.has(claimed)) claimedSources.add(content as object);
  }

  private open(): Chunks {
    const { content } = this;
    if (claimedSources.has(content as object)) throw alreadyRead();
    if (isWebStream(content)) return this.claim(content, () => readerOf(content));
    const iterator = (content as AsyncIterable<unknown>)[Symbol.asyncIterator]();
    return this.claim(iterator, () => iterator);
  }

  private claim(claimed: object, open: () => Chunks): Chunks {
    if (claimedSources.has(claimed)) throw alreadyRead();
    this.mayBeEmpty = isKnownToBeUnread(claimed);
    this.iterator = open();
    this.claimed = claimed;
    claimedSources.add(claimed);
    return this.iterator;
  }
}

/** Waits for the next chunk. The deadline of the operation does not limit this wait, but an abort ends it. */
async function readNext(iterator: Chunks, operation: ClientOperation): Promise<IteratorResult<unknown>> {
  const pending = Promise.resolve(iterator.next());
  for (;;) {
    const next = await operation.within(pending).finally(() => operation.checkAborted());
    if (next !== undefined) return next;
  }
}

/** Also recognizes the streams of packages such as `readable-stream`. */
function isNodeStream(content: unknown): content is Readable {
  const members = Object(content) as Record<PropertyKey, unknown>;
  return ['on', 'pipe', 'destroy', Symbol.asyncIterator].every((name) => typeof members[name] === 'function');
}

function isWebStream(content: unknown): content is ReadableStream<unknown> {
  return Object.prototype.toString.call(content) === '[object ReadableStream]';
}

/**
 * Whether a source that yields nothing is really empty. An exhausted iterator, a descriptor at its end and the output
 * of a failed process all look like an empty stream.
 */
function isKnownToBeUnread(source: object): boolean {
  if (Readable.isDisturbed(source as Readable)) return false;
  if (source instanceof ReadStream) return Boolean(source.path);
  return isNodeStream(source)
    ? !source.readableObjectMode && !(source instanceof Socket)
    : isWebStream(source);
}

/** Starts the iteration, which pauses the stream and records its errors. */
function attachTo(stream: Readable): Chunks {
  // An error after the iteration would otherwise end the process.
  stream.on('error', () => undefined);
  if (stream.readableDidRead && (stream.readableFlowing === true || stream.listenerCount('data') > 0))
    throw alreadyRead();
  const iterator = stream[Symbol.asyncIterator]();
  // The stream emits `data` for each chunk that anyone reads. Subtracting our own chunks reveals a second reader.
  let chunksReadByOthers = 0;
  if (stream instanceof Readable) stream.on('data', () => (chunksReadByOthers += 1));
  let first: Promise<IteratorResult<unknown>> | undefined = iterator.next();
  first.catch(() => undefined);
  return {
    async next() {
      const pending = first ?? iterator.next();
      first = undefined;
      const next = await pending;
      if (next.done !== true) chunksReadByOthers -= 1;
      if (chunksReadByOthers > 0) throw alreadyRead();
      return next;
    },
  };
}

/** The stream's own iterator could not cancel it while a read is pending. */
function readerOf(stream: ReadableStream<unknown>): Chunks {
  if (stream.locked) throw alreadyRead();
  const reader = stream.getReader();
  return {
    async next() {
      const { done, value } = await reader.read();
      if (done) reader.releaseLock();
      return { done, value };
    },
    async return() {
      await reader.cancel().finally(() => reader.releaseLock());
      return { done: true, value: undefined };
    },
  };
}

function* copiesOf(bytes: Uint8Array): Iterable<Buffer> {
  for (let at = 0; at < bytes.length; at += SYNC_BLOCK_BYTES)
    yield Buffer.from(bytes.subarray(at, at + SYNC_BLOCK_BYTES));
}

function requireChunk(content: unknown): string | Uint8Array {
  if (typeof content === 'string' || isUint8Array(content)) return content;
  throw new TypeError(`the content must be text, bytes or a stream, not ${described(content)}`);
}

function alreadyRead(): TypeError {
  return new TypeError(
    'another call or listener has read from this stream, so nothing was stored; give each write a new stream',
  );
}
