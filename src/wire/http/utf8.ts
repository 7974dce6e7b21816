import { SLICE_CHARS, type Sliced } from '../../util/slices/sliced.js';

/** Decodes valid UTF-8 in slices: 8 MiB of non-ASCII characters take 60 ms. */
export function* textOfUtf8(bytes: Buffer): Sliced<string> {
  if (bytes.length <= SLICE_CHARS) return bytes.toString();
  const parts: string[] = [];
  for (let from = 0; from < bytes.length;) {
    yield;
    let to = from + SLICE_CHARS;
    while (continuesCharacter(bytes[to] ?? 0)) to += 1;
    parts.push(bytes.toString('utf8', from, to));
    from = to;
  }
  const text = parts.join('');
  yield;
  return text;
}

function continuesCharacter(byte: number): boolean {
  return (byte & 0xc0) === 0x80;
}
