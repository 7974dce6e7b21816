// Random valid traffic of a client. nghttp2 compresses the headers, with Huffman codes and its dynamic table.
import { connect } from 'node:http2';
import { FLAG, FRAME, SETTING } from '../../src/wire/http2/frames.js';
import type { Prng } from '../kit/prng.js';
import { type Frame, frame, RawPeer, setting, word } from './rawPeer.js';

export function randomBytes(prng: Prng, length: number): Buffer {
  return Buffer.from(Array.from({ length }, () => prng.between(0, 255)));
}

export function splitAtRandom(prng: Prng, bytes: Buffer, cuts: number): Buffer[] {
  const ends = Array.from({ length: cuts }, () => prng.between(0, bytes.length)).sort((a, b) => a - b);
  return [0, ...ends].map((from, at) => bytes.subarray(from, ends[at]));
}

async function recordHeaders(prng: Prng, count: number): Promise<Frame[]> {
  const peer = new RawPeer();
  const session = connect('http://localhost', {
    createConnection: () => peer.socket,
    maxDeflateDynamicTableSize: prng.pick([0, 200, 4_096, 4_096]),
  });
  // Mostly letters, because nghttp2 uses the Huffman code only if that is shorter.
  const code = (): number =>
    prng.chance(0.9) ? prng.between(97, 122) : prng.pick([prng.between(32, 126), prng.between(128, 255)]);
  const values = Array.from(
    { length: 8 },
    () => `a${String.fromCharCode(...Array.from({ length: prng.pick([0, 9, 150, 900]) }, code))}z`,
  );
  for (let at = 0; at < count; at += 1) {
    const fields = [0, 1, 2].map(
      () => [prng.pick(['token', 'x-a', 'x-b', 'via', 'accept']), prng.pick(values)] as const,
    );
    session.request({ ':method': 'POST', ':path': `/${prng.between(0, 3)}`, ...Object.fromEntries(fields) });
  }
  while (peer.of(FRAME.headers).length < count) await peer.send();
  session.destroy();
  return peer.of(FRAME.headers);
}

/** The frames that follow the opening, and the ids of the requests that they complete. */
export async function validTraffic(prng: Prng): Promise<{ frames: Buffer[]; completed: number[] }> {
  const unopened = await recordHeaders(prng, prng.between(1, 12));
  const frames = [] as Buffer[];
  const open = new Set<number>();
  const completed = [] as number[];
  const padded = (type: number, flags: number, id: number, ...parts: readonly Buffer[]): void => {
    const padding = prng.pick([-1, -1, 0, 7, 255]);
    frames.push(
      padding < 0
        ? frame(type, flags, id, ...parts)
        : frame(type, flags | FLAG.padded, id, Buffer.of(padding), ...parts, Buffer.alloc(padding)),
    );
  };
  const begin = ({ id, payload }: Frame): void => {
    const priority = Buffer.alloc(prng.pick([0, 5]));
    splitAtRandom(prng, payload, prng.between(0, 3)).forEach((fragment, at, { length }) => {
      const flags = at === length - 1 ? FLAG.endHeaders : 0;
      if (at > 0) frames.push(frame(FRAME.continuation, flags, id, fragment));
      else padded(FRAME.headers, flags | (priority.length > 0 ? FLAG.priority : 0), id, priority, fragment);
    });
    open.add(id);
  };
  while (unopened.length + open.size > 0) {
    if (open.size === 0 || prng.chance(0.3)) unopened.splice(0, 1).forEach(begin);
    const id = prng.pick([...open]);
    const choice = prng.between(0, 12);
    if (choice <= 3) open.delete(id);
    if (choice <= 2) completed.push(id);
    if (choice <= 1) padded(FRAME.data, FLAG.endStream, id, randomBytes(prng, prng.between(0, 20)));
    else if (choice === 2)
      padded(FRAME.headers, FLAG.endStream | FLAG.endHeaders, id, Buffer.from('\0\x01t\x01v'));
    else if (choice === 3) frames.push(frame(FRAME.reset, 0, id, word(8)));
    else if (choice === 4) frames.push(frame(FRAME.ping, 0, 0, randomBytes(prng, 8)));
    else if (choice === 5) frames.push(frame(prng.pick([FRAME.priority, 99]), 0, id, Buffer.alloc(5)));
    else if (choice === 6) frames.push(setting(SETTING.initialWindow, prng.pick([0, 10, 65_535])));
    else if (choice === 7)
      frames.push(frame(FRAME.windowUpdate, 0, prng.pick([0, id]), word(prng.between(1, 99))));
    else padded(FRAME.data, 0, id, randomBytes(prng, prng.pick([1, 50, 1_000])));
  }
  frames.push(setting(SETTING.initialWindow, 2 ** 20), frame(FRAME.windowUpdate, 0, 0, word(2 ** 20)));
  return { frames, completed };
}
