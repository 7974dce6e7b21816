// The chunks of a snapshot: JSON arrays of records, from feature level 6 on with their long values attached.
import type { SnapshotReader } from '../../driver/stateMachine.js';
import { attach, type Attachment, detach, hasAttachments } from '../../util/bytes/attachments.js';
import type { ByteString } from '../../util/bytes/byteStrings.js';
import { packJson, unpackJson, writeUnlessEscaped } from '../../util/slices/packedJson.js';
import { parseJson } from '../../util/slices/parseJson.js';
import { completed, SLICE_CHARS, type Sliced } from '../../util/slices/sliced.js';
import { writeJson } from '../../util/slices/writeJson.js';
import { fromAttachment, toSnapshotAttachment } from './longValues.js';
import { SnapshotError } from './statePart.js';

interface ReadRecord {
  readonly record: unknown;
  readonly text: string;
  readonly isPacked: boolean;
  /** The value that `text` lacks. */
  readonly bytes: ByteString | undefined;
}

/** The record of a key, or of a past version of one. */
interface ValueRecord {
  v?: unknown;
  readonly encoding?: unknown;
}

/** Packing or unpacking this much text takes about as long as a slice of plain text. */
const PACKED_SLICE_CHARS = SLICE_CHARS / 8;

/** Combines records into chunks. There is always at least one chunk, possibly empty. */
export class ChunkReader implements SnapshotReader {
  private isFirst = true;
  /** A record that was read but did not fit in the previous chunk. */
  private waiting: ReadRecord | undefined;
  private lastRecords: readonly unknown[] = [];
  private isLastPlain = true;
  private packedChars = 0;

  /**
   * @param records their `return` is called when the reading ends early
   * @param mayPack whether a record with many escapes is written as `{"packed":"..."}`, which needs feature level 5
   * @param mayAttach whether long values become attachments, which needs feature level 6
   */
  constructor(
    private readonly records: Iterator<unknown>,
    private readonly chunkChars: number,
    private readonly mayPack = false,
    private readonly mayAttach = false,
  ) {}

  next(): IteratorResult<string, undefined> {
    const value = completed(this.nextInSlices());
    return value === undefined ? { done: true, value } : { done: false, value };
  }

  *nextInSlices(): Sliced<string | undefined> {
    const texts: string[] = [];
    const records: unknown[] = [];
    const attachments: Attachment[] = [];
    let chars = 0;
    let hasPacked = false;
    for (;;) {
      const read = this.waiting ?? (yield* this.nextRecord());
      this.waiting = undefined;
      if (read === undefined) break;
      const { text, bytes } = read;
      const length = text.length + (bytes?.length ?? 0);
      // The first chunk stays JSON, because the storage reads the feature level from its beginning.
      const isFull = chars + length > this.chunkChars || (this.isFirst && bytes !== undefined);
      if (texts.length > 0 && isFull) {
        this.waiting = read;
        break;
      }
      if (bytes !== undefined) attachments.push({ position: texts.length, bytes });
      texts.push(text);
      records.push(read.record);
      hasPacked ||= read.isPacked;
      chars += length + 1;
    }
    this.lastRecords = records;
    this.isLastPlain = !hasPacked && attachments.length === 0;
    if (texts.length === 0 && !this.isFirst) return undefined;
    this.isFirst = false;
    // `join` flattens a long record now, rather than later when the storage encodes the chunk.
    const json = ['[', texts.join(','), ']'].join('');
    return attachments.length === 0 ? json : attach('records', json, attachments);
  }

  remake(): () => string {
    const { lastRecords, mayAttach } = this;
    if (this.isLastPlain) return () => JSON.stringify(lastRecords);
    return () => {
      const reader = new ChunkReader(lastRecords.values(), Infinity, true, mayAttach);
      reader.isFirst = false;
      return reader.next().value ?? '';
    };
  }

  return(): IteratorResult<string, undefined> {
    this.records.return?.();
    this.waiting = undefined;
    this.isFirst = false;
    return { done: true, value: undefined };
  }

  private *nextRecord(): Sliced<ReadRecord | undefined> {
    const step = this.records.next();
    if (step.done === true) return undefined;
    const record = step.value as ValueRecord;
    const bytes = this.mayAttach ? toSnapshotAttachment(record.v, record.encoding) : undefined;
    const head = bytes === undefined ? record : { ...record, v: '' };
    const plain = yield* this.mayPack ? writeUnlessEscaped(head) : writeJson(head);
    if (plain !== undefined) return { record, text: plain, isPacked: false, bytes };
    const packed = yield* packJson(head);
    this.packedChars += packed.length;
    if (this.packedChars >= PACKED_SLICE_CHARS) {
      this.packedChars = 0;
      yield;
    }
    return { record, text: `{"packed":"${packed}"}`, isPacked: true, bytes };
  }
}

/**
 * The records of a chunk, unpacked and with their values.
 *
 * @throws SnapshotError when it is not a JSON array, or its attachments are damaged
 */
export function* recordsOf(chunk: string): Sliced<readonly unknown[]> {
  const { head, attachments } = splitChunk(chunk);
  const records = yield* parse(parseJson(head));
  if (!Array.isArray(records)) throw new SnapshotError('a chunk of the snapshot is not an array');
  for (let at = 0, packedChars = 0; at < records.length; at += 1) {
    const packed = (records[at] as { readonly packed?: unknown } | null)?.packed;
    if (typeof packed !== 'string') continue;
    records[at] = yield* parse(unpackJson(packed));
    packedChars += packed.length;
    if (packedChars < PACKED_SLICE_CHARS) continue;
    packedChars = 0;
    yield;
  }
  for (const { position, bytes } of attachments) {
    const record = records[position] as ValueRecord | null | undefined;
    if (record?.v !== '') throw new SnapshotError('a value of the snapshot belongs to no record');
    record.v = fromAttachment(bytes, record.encoding);
  }
  return records as readonly unknown[];
}

function splitChunk(chunk: string): { readonly head: string; readonly attachments: readonly Attachment[] } {
  if (!hasAttachments(chunk) || !chunk.endsWith('}')) return { head: chunk, attachments: [] };
  try {
    return detach(chunk.slice(0, -1));
  } catch {
    throw new SnapshotError('a chunk of the snapshot is cut or corrupt');
  }
}

function* parse(parsing: Sliced<unknown>): Sliced<unknown> {
  try {
    return yield* parsing;
  } catch {
    throw new SnapshotError('a chunk of the snapshot is not JSON');
  }
}
