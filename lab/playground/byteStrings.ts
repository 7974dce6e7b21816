// What the Raft page uses of src/util/bytes/byteStrings.ts, without Node.js. The bundler substitutes this module.

const CRC_POLYNOMIAL = 0xedb88320;

export function isByteString(text: string): boolean {
  return !/[^\0-\xff]/.test(text);
}

export function copyBytes(bytes: string): string {
  return bytes;
}

export function encodeUtf8(text: string): string {
  return Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join('');
}

export function decodeUtf8(bytes: string): string {
  const decoder = new TextDecoder('utf-8', { ignoreBOM: true });
  return decoder.decode(Uint8Array.from(bytes, (byte) => byte.charCodeAt(0)));
}

export function borrowUtf16(text: string): DataView {
  const view = new DataView(new ArrayBuffer(2 * text.length));
  for (let at = 0; at < text.length; at += 1) view.setUint16(2 * at, text.charCodeAt(at), true);
  return view;
}

export function encodeBase64(bytes: string): string {
  return btoa(bytes);
}

export function decodeBase64(text: string): string | undefined {
  try {
    return btoa(atob(text)) === text ? atob(text) : undefined;
  } catch {
    return undefined;
  }
}

export function computeChecksum(bytes: string, before = 0): number {
  let crc = ~before;
  for (let at = 0; at < bytes.length; at += 1) {
    crc ^= bytes.charCodeAt(at);
    for (let bit = 0; bit < 8; bit += 1) crc = (crc >>> 1) ^ (CRC_POLYNOMIAL & -(crc & 1));
  }
  return ~crc >>> 0;
}
