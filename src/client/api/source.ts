// Reads the content that a caller gives to `files.write`: all of its bytes, or an error.
import { Readable } from 'node:stream';
import type { ReadableStream } from 'node:stream/web';
import { isUint8Array } from 'node:util/types';
import { SYNC_BLOCK_BYTES } from '../../protocol/blocks.js';
import { warnOnce } from '../cluster/ignoredArguments.js';
import type { ClientOperation } from '../cluster/operation.js';
import { described } from '../cluster/values.js';

type Chunks = AsyncIterator<unknown> | Iterator<unknown>;

/** The streams and iterators that a write is reading, or has read from. */
const uses = new WeakMap<object, 'reading' | 'read'>();

/**
 * A Node.js stream emits its data and its errors whether or not anyone listens, so the constructor attaches to it. Other
 * sources are not touched before {@link chunks}, so a write that fails earlier can be repeated with them.
 */
export class Source {
  private iterator: Chunks | undefined;
  /** What can be read only once: the stream, or else the iterator, which an iterable may create afresh. */
  private identity: object = this;
  private wasRead = false;
  private hasChunks = false;
  private hasEnded = false;

  /** @throws TypeError */
  constructor(private readonly content: unknown) {
    if (isNodeStream(content)) this.claim(content, () => attachTo(content));
    else if (!(Symbol.asyncIterator in Object(content))) this.iterator = [requireChunk(content)].values();
  }

  /** Yields copies, because a source may reuse its buffer. An abort also ends the wait for a source that has stalled. */
  async *chunks(operation: ClientOperation): AsyncIterable<Buffer> {
    const iterator = this.iterator ?? this.open();
    /** The first half of a surrogate pair at the end of a string. */
    let held = '';
    for (;;) {
      const pending = Promise.resolve(iterator.next());
      let next: IteratorResult<unknown> | undefined;
      do next = await operation.within(pending).finally(() => operation.checkAborted());
      while (next === undefined);
      if (next.done === true) break;
      this.hasChunks = true;
      const chunk = requireChunk(next.value);
      if (typeof chunk === 'string') {
        const text = held + chunk;
        held = /^[\uD800-\uDBFF]$/.test(text.slice(-1)) ? text.slice(-1) : '';
        yield* copiesOf(Buffer.from(text.slice(0, text.length - held.length)));
      } else {
        yield Buffer.from(held);
        held = '';
        yield* copiesOf(chunk);
      }
    }
    if (this.wasRead && !this.hasChunks) {
      // An iterator that cannot be closed may be one that its iterable has rewound.
      if (isNodeStream(this.content) || iterator.return !== undefined) throw alreadyRead();
      warnOnce('files.write stores an empty file from an iterator that an earlier write has read');
    }
    this.hasEnded = true;
    yield Buffer.from(held);
  }

  /** Ends a source that has been opened. */
  close(): void {
    const { content, identity, iterator } = this;
    if (isNodeStream(content) && !this.hasEnded) content.destroy();
    new Promise((resolve) => resolve(iterator?.return?.())).catch(() => undefined);
    if (this.hasEnded && !this.hasChunks) uses.delete(identity);
    else uses.set(identity, 'read');
  }

  private open(): Chunks {
    const { content } = this;
    if (isWebStream(content)) return this.claim(content, () => readerOf(content));
    const iterator = (content as AsyncIterable<unknown>)[Symbol.asyncIterator]();
    return this.claim(iterator, () => iterator);
  }

  /** A source from which only a header was read is valid, so it counts as read only if it has ended. */
  private claim(identity: object, open: () => Chunks): Chunks {
    if (uses.get(identity) === 'reading') throw alreadyRead();
    const stream = identity as Readable;
    this.wasRead = uses.has(identity) || (Readable.isDisturbed(stream) && !Readable.isReadable(stream));
    this.iterator = open();
    this.identity = identity;
    uses.set(identity, 'reading');
    return this.iterator;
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

/** Starts the iteration, which pauses the stream and records its errors. */
function attachTo(stream: Readable): Chunks {
  // An error after the iteration would otherwise end the process.
  stream.on('error', () => undefined);
  if (stream.readableDidRead && (stream.readableFlowing === true || isPiped(stream))) throw alreadyRead();
  if (stream.readableDidRead && stream.listenerCount('data') > 0)
    warnOnce('files.write stores a paused stream without the bytes that its data listener may have received');
  const iterator = stream[Symbol.asyncIterator]();
  // The stream emits `data` for each chunk that anyone reads, so the count reveals a second reader.
  let unreceived = 0;
  if (stream instanceof Readable) stream.on('data', () => (unreceived += 1));
  let first: Promise<IteratorResult<unknown>> | undefined = iterator.next();
  first.catch(() => undefined);
  return {
    async next() {
      const pending = first ?? iterator.next();
      first = undefined;
      const next = await pending;
      if (next.done !== true) unreceived -= 1;
      if (unreceived > 0) throw alreadyRead();
      return next;
    },
  };
}

/** A pipe pauses its source while the destination is busy. No public property tells that from a pause by the caller. */
function isPiped(stream: Readable & { readonly _readableState?: { readonly pipes?: unknown } }): boolean {
  return [stream._readableState?.pipes ?? []].flat().length > 0;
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
