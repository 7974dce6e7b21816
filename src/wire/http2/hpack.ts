// Header compression (RFC 7541).
import { type Field, fieldOf } from './fields.js';
import { ConnectionError, ERROR } from './frames.js';
import { decodeHuffman } from './huffman.js';

/** The default of SETTINGS_HEADER_TABLE_SIZE, which this server keeps. */
const TABLE_BYTES_MAX = 4_096;

/** Appendix A. */
const STATIC_TABLE = `
  :authority; :method=GET; :method=POST; :path=/; :path=/index.html; :scheme=http; :scheme=https;
  :status=200; :status=204; :status=206; :status=304; :status=400; :status=404; :status=500; accept-charset;
  accept-encoding=gzip, deflate; accept-language; accept-ranges; accept; access-control-allow-origin; age;
  allow; authorization; cache-control; content-disposition; content-encoding; content-language;
  content-length; content-location; content-range; content-type; cookie; date; etag; expect; expires; from;
  host; if-match; if-modified-since; if-none-match; if-range; if-unmodified-since; last-modified; link;
  location; max-forwards; proxy-authenticate; proxy-authorization; range; referer; refresh; retry-after;
  server; set-cookie; strict-transport-security; transfer-encoding; user-agent; vary; via; www-authenticate`
  .split(';')
  .map((entry) => entry.trim().split('='))
  .map(([name = '', value = '']) => fieldOf(name, value));

const NO_BYTES: Buffer = Buffer.alloc(0);

/** Decodes the field blocks of one connection, in their order. */
export class HpackDecoder {
  /** The dynamic table, oldest first. */
  private readonly table: Field[] = [];
  private bytes = 0;
  private bytesMax = TABLE_BYTES_MAX;
  private source = NO_BYTES;
  private at = 0;
  private end = 0;

  /** Indexed fields are shared, so the work is linear in the length of the block. @throws ConnectionError */
  decode(source: Buffer, from = 0, to = source.length): Field[] {
    const fields: Field[] = [];
    this.source = source;
    this.end = to;
    for (this.at = from; this.at < to;) {
      const first = source[this.at] ?? 0;
      if (first >= 0x80) fields.push(this.entry(this.integer(0x7f)));
      else if (first >= 0x40) fields.push(this.insert(this.literal(0x3f)));
      else if (first < 0x20) fields.push(this.literal(0x0f));
      else {
        this.bytesMax = this.integer(0x1f);
        if (fields.length > 0 || this.bytesMax > TABLE_BYTES_MAX) throw invalid('table size update');
        this.evict();
      }
    }
    this.source = NO_BYTES;
    return fields;
  }

  private entry(index: number): Field {
    const { length } = STATIC_TABLE;
    const field = index <= length ? STATIC_TABLE[index - 1] : this.table[this.table.length + length - index];
    if (field === undefined) throw invalid('index');
    return field;
  }

  private literal(mask: number): Field {
    const index = this.integer(mask);
    return fieldOf(index === 0 ? this.string() : this.entry(index), this.string());
  }

  /** A field that is larger than the table empties the table (section 4.4). */
  private insert(field: Field): Field {
    this.table.push(field);
    this.bytes += field.bytes;
    this.evict();
    return field;
  }

  private evict(): void {
    while (this.bytes > this.bytesMax) this.bytes -= this.table.shift()?.bytes ?? 0;
  }

  /** Section 5.1. @param mask the bits of the first byte that belong to the integer */
  private integer(mask: number): number {
    let value = this.byte() & mask;
    if (value < mask) return value;
    for (let shift = 0; shift <= 28; shift += 7) {
      const byte = this.byte();
      value += (byte & 0x7f) * 2 ** shift;
      if (byte < 0x80) return value;
    }
    throw invalid('integer');
  }

  private string(): string {
    const isHuffman = (this.source[this.at] ?? 0) >= 0x80;
    const length = this.integer(0x7f);
    const { source, at } = this;
    if (at + length > this.end) throw invalid('string length');
    this.at += length;
    return isHuffman ? decodeHuffman(source, at, this.at) : source.toString('latin1', at, this.at);
  }

  private byte(): number {
    if (this.at >= this.end) throw invalid('end of a block');
    return this.source[this.at++] ?? 0;
  }
}

function invalid(what: string): ConnectionError {
  return new ConnectionError(ERROR.compression, `invalid ${what} in HPACK`);
}

/** Begins the first block of a connection. With a table of size 0, no setting of the client needs another update. */
export const NO_TABLE = Buffer.of(0x20);

/** Encodes without the dynamic table, so that one block serves all connections. The texts must be Latin-1. */
export function encodeFields(fields: Readonly<Record<string, string>>): Buffer {
  const string = (text: string): string => integerOf(text.length, 0x7f) + text;
  const lines = Object.entries(fields).map(([name, value]) => {
    const index = STATIC_TABLE.findIndex((field) => field.name === name) + 1;
    if (STATIC_TABLE[index - 1]?.value === value) return String.fromCharCode(0x80 + index);
    return integerOf(index, 0x0f) + (index === 0 ? string(name) : '') + string(value);
  });
  return Buffer.from(lines.join(''), 'latin1');
}

function integerOf(value: number, mask: number): string {
  if (value < mask) return String.fromCharCode(value);
  const bytes = [mask];
  for (value -= mask; value >= 0x80; value >>= 7) bytes.push(0x80 | (value & 0x7f));
  return String.fromCharCode(...bytes, value);
}
