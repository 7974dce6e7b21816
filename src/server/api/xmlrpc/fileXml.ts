import type { Principal } from '../../../config/tokensFile.js';
import type { Budget, Share } from '../../../util/budget.js';
import { SLICE_CHARS } from '../../../util/slices/sliced.js';
import type { HashList } from '../../../protocol/command.js';
import type { FileList, StoredFile } from '../../stateMachine/fileMetadata.js';
import {
  escapeText,
  type ParsedValue,
  PrebuiltXml,
  serializeValuePieces,
  XmlRpcDateTime,
  XmlRpcDouble,
} from '../../../wire/xmlrpc/index.js';
import { invalidParams } from './method.js';
import { hashListToXml } from '../../../protocol/hashListXml.js';

/** Files whose XML is cached together. An update rebuilds only one group, and a reply consists of few pieces. */
const FILES_PER_PIECE = 32;

const OPENING = Buffer.from('<value><struct>');
const CLOSING = Buffer.from('</struct></value>');

/** The cached XML of adjacent files. Records are immutable, so it is valid as long as the files have these records. */
interface Piece {
  readonly records: readonly StoredFile[];
  /** One buffer, unless the files are long. */
  readonly bytes: readonly Buffer[];
  readonly length: number;
}

/**
 * The response of getfileinfomap: a struct of file name -> [version, hash list]. All replies share the cached bytes,
 * and a group of files is serialized again only when one of them is updated. The output is emitted in pieces, so that a
 * long listing never delays a heartbeat. Of a map that is larger than the budget, only a part is cached.
 */
export class FileMapXml {
  /** By position in the list: files keep theirs, and new ones come last. */
  private pieces: (Piece | undefined)[] = [];
  private readonly share: Share;

  constructor(private readonly caches: Budget) {
    this.share = caches.open({ evict: () => this.clear() });
  }

  clear(): void {
    this.pieces = [];
    this.share.release();
  }

  /**
   * @param files the contents of the listing, fixed even if it is serialized later
   * @param bytes approximate size of the listing
   */
  write(files: FileList, bytes = 0): PrebuiltXml {
    return new PrebuiltXml(() => this.piecesOf(files), bytes);
  }

  private *piecesOf(files: FileList): Generator<string | Buffer, void, undefined> {
    yield OPENING;
    const count = Math.ceil(files.length / FILES_PER_PIECE);
    let hasRoom = true;
    for (let position = 0; position < count; position += 1) {
      const from = position * FILES_PER_PIECE;
      const known = this.pieces[position];
      if (known !== undefined && isOf(known, files, from)) yield* known.bytes;
      else if (hasRoom || known !== undefined) hasRoom = yield* this.makePiece(files, position);
      else yield* membersXml(files.slice(from, from + FILES_PER_PIECE));
    }
    for (const piece of this.pieces.splice(count)) this.share.force(-(piece?.length ?? 0));
    yield CLOSING;
  }

  /** Returns whether the cache had room for the piece. */
  private *makePiece(files: FileList, position: number): Generator<Buffer, boolean, undefined> {
    const from = position * FILES_PER_PIECE;
    const made = files.slice(from, from + FILES_PER_PIECE);
    const bytes: Buffer[] = [];
    for (const xml of membersXml(made)) {
      const part = Buffer.from(xml);
      bytes.push(part);
      yield part;
    }
    const length = bytes.reduce((sum, part) => sum + part.length, 0);
    const others = this.share.amount() - (this.pieces[position]?.length ?? 0);
    const fits = others + length <= this.caches.capacity;
    this.pieces[position] = fits ? { records: made.map(([, record]) => record), bytes, length } : undefined;
    this.share.hold(fits ? others + length : others);
    return fits;
  }
}

/** Writes file maps with two caches: one for the whole map, and one for the limited token that has listed last. */
export function fileMapWriter(
  caches: Budget,
): (files: FileList, bytes: number, filteredFor?: Principal) => PrebuiltXml {
  const whole = new FileMapXml(caches);
  const filtered = new FileMapXml(caches);
  let last: Principal | undefined;
  return (files, bytes, principal) => {
    if (principal === undefined) return whole.write(files, bytes);
    if (last !== principal) filtered.clear();
    last = principal;
    return filtered.write(files, bytes);
  };
}

/** Yields parts of about `SLICE_CHARS`, because a single file can be long. */
function* membersXml(files: FileList): Generator<string, void, undefined> {
  let xml = '';
  for (const [name, { version, hashList }] of files) {
    xml += `<member><name>${escapeText(name)}</name>`;
    for (const piece of serializeValuePieces([version, hashListToXml(hashList)])) {
      // Only prebuilt values come as bytes.
      xml += piece as string;
      if (xml.length < SLICE_CHARS) continue;
      yield xml;
      xml = '';
    }
    xml += '</member>';
  }
  yield xml;
}

function isOf({ records }: Piece, files: FileList, from: number): boolean {
  if (files.length < from + records.length) return false;
  if (records.length < FILES_PER_PIECE && files.length > from + records.length) return false;
  return records.every((record, offset) => files[from + offset]?.[1] === record);
}

/**
 * A hash list as it came over XML-RPC, in the form in which it is replicated. Clients put strings, ints or base64 in
 * it, or a bare string or int for a deleted file; any value that can be written back is accepted. Clients that guess
 * types send a hash such as `1e5` as a double: it comes back with the text it had.
 *
 * @throws XmlRpcFault -32602 for a value that could not be returned unchanged
 */
export function hashListFromXml(value: ParsedValue): HashList {
  if (typeof value === 'bigint') return { i8: value.toString() };
  if (typeof value !== 'object') return value;
  if (value === null) throw unsupported('nil');
  if (value instanceof XmlRpcDouble) return { double: value.text };
  if (value instanceof XmlRpcDateTime) throw unsupported('dateTime.iso8601');
  if (value instanceof Uint8Array)
    return { base64: (Buffer.isBuffer(value) ? value : Buffer.from(value)).toString('base64') };
  if (Array.isArray(value)) return value.map(hashListFromXml);
  return { struct: [...value].map(([name, member]) => [name, hashListFromXml(member)] as const) };
}

function unsupported(type: string): Error {
  return invalidParams(
    `a hash list holds strings, numbers, booleans or base64, and arrays or structs of them; ${type} is not supported`,
  );
}
