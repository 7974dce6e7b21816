/** The SHA-256 of the bytes, in hex. */
export async function sha256(bytes: Uint8Array<ArrayBuffer>): Promise<string> {
  // Browsers offer `crypto.subtle` only over TLS and on localhost.
  return hexOf(
    'subtle' in crypto ? new Uint8Array(await crypto.subtle.digest('SHA-256', bytes)) : digest(bytes),
  );
}

export function hexOf(bytes: Iterable<number>): string {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('');
}

const PRIMES = Array.from({ length: 310 }, (_, at) => at + 2).filter((number, _at, all) =>
  all.every((divisor) => divisor >= number || number % divisor !== 0),
);
const fraction = (root: number): number => ((root % 1) * 2 ** 32) | 0;
const INITIAL = PRIMES.slice(0, 8).map((prime) => fraction(Math.sqrt(prime)));
const ROUND_CONSTANTS = PRIMES.map((prime) => fraction(Math.cbrt(prime)));

function rotated(word: number, bits: number): number {
  return (word >>> bits) | (word << (32 - bits));
}

/** SHA-256 as in FIPS 180-4, section 6.2. */
export function digest(bytes: Uint8Array): Uint8Array {
  const padded = new Uint8Array(64 * Math.ceil((bytes.length + 9) / 64));
  padded.set(bytes);
  padded[bytes.length] = 0x80;
  const message = new DataView(padded.buffer);
  message.setBigUint64(padded.length - 8, BigInt(8 * bytes.length));
  const schedule = new Int32Array(64);
  const w = (round: number): number => schedule[round] ?? 0;
  let state = INITIAL;
  for (let offset = 0; offset < padded.length; offset += 64) {
    let [a = 0, b = 0, c = 0, d = 0, e = 0, f = 0, g = 0, h = 0] = state;
    for (let t = 0; t < 64; t += 1) {
      if (t < 16) schedule[t] = message.getInt32(offset + 4 * t);
      else {
        const s0 = rotated(w(t - 15), 7) ^ rotated(w(t - 15), 18) ^ (w(t - 15) >>> 3);
        const s1 = rotated(w(t - 2), 17) ^ rotated(w(t - 2), 19) ^ (w(t - 2) >>> 10);
        schedule[t] = w(t - 16) + s0 + w(t - 7) + s1;
      }
      const choice = (e & f) ^ (~e & g);
      const t1 =
        h + (rotated(e, 6) ^ rotated(e, 11) ^ rotated(e, 25)) + choice + (ROUND_CONSTANTS[t] ?? 0) + w(t);
      const t2 = (rotated(a, 2) ^ rotated(a, 13) ^ rotated(a, 22)) + ((a & b) ^ (a & c) ^ (b & c));
      h = g;
      g = f;
      f = e;
      e = (d + t1) | 0;
      d = c;
      c = b;
      b = a;
      a = (t1 + t2) | 0;
    }
    const before = state;
    state = [a, b, c, d, e, f, g, h].map((word, at) => (word + (before[at] ?? 0)) | 0);
  }
  return Uint8Array.from(state.flatMap((word) => [word >>> 24, word >>> 16, word >>> 8, word]));
}
