import assert from 'node:assert/strict';
import { ConnectionError, FRAME, HEAD_BYTES } from '../../src/wire/http2/frames.js';
import { HpackDecoder } from '../../src/wire/http2/hpack.js';
import { Prng } from '../kit/prng.js';
import { EchoPeer, frame, OPENING } from './rawPeer.js';
import { randomBytes, splitAtRandom, validTraffic } from './traffic.js';

export const CONNECTIONS_PER_SEED = 50;

function mutated(prng: Prng, original: Buffer): Buffer {
  const bytes = Buffer.from(original);
  const choice = prng.between(0, 4);
  const payload = bytes.subarray(HEAD_BYTES);
  if (choice === 0)
    return frame(
      prng.between(0, 10),
      prng.between(0, 63),
      prng.between(0, 9),
      randomBytes(prng, prng.between(0, 12)),
    );
  if (choice === 1)
    return frame(
      bytes.readUInt8(3),
      bytes.readUInt8(4),
      bytes.readUInt32BE(5),
      payload.subarray(0, prng.between(0, payload.length)),
    );
  // The length stays, so that the probe is still read as a frame.
  if (choice > 2)
    bytes[prng.between(3, Math.min(bytes.length - 1, prng.pick([8, 30, Infinity])))] = prng.pick([
      0,
      0x7f,
      0xff,
      prng.between(0, 255),
    ]);
  return bytes;
}

/**
 * Sends damaged copies of valid traffic. The server must answer a final ping or send GOAWAY, and report the end of
 * each stream once. @returns the number of connections that have survived
 */
export async function fuzz(seed: number): Promise<number> {
  const prng = new Prng(seed);
  const { frames: valid } = await validTraffic(prng);
  const decoder = new HpackDecoder();
  let survivors = 0;
  for (let round = 0; round < CONNECTIONS_PER_SEED; round += 1) {
    const frames = [...valid];
    const peer = new EchoPeer();
    const probe = randomBytes(prng, 8);
    for (let edits = prng.between(1, 3); edits > 0; edits -= 1) {
      const at = prng.between(0, frames.length - 1);
      frames.splice(
        at,
        prng.between(0, 1),
        mutated(prng, (prng.chance(0.7) ? frames[at] : undefined) ?? prng.pick(valid)),
      );
    }
    await peer.send(
      ...splitAtRandom(
        prng,
        Buffer.concat([OPENING, ...frames, frame(FRAME.ping, 0, 0, probe)]),
        prng.between(0, 20),
      ),
    );
    const hasSurvived = peer.of(FRAME.ping).some(({ payload }) => payload.equals(probe));
    assert.equal(peer.of(FRAME.goAway).length, hasSurvived ? 0 : 1, `seed ${seed}: the connection hangs`);
    survivors += Number(hasSurvived);
    peer.connection.receive(Buffer.concat(frames).subarray(prng.between(0, 50)));
    peer.connection.destroy();
    assert.equal(peer.open, 0, `seed ${seed}: a stream has not ended exactly once`);
    try {
      decoder.decode(randomBytes(prng, prng.between(1, 40)));
    } catch (error) {
      if (!(error instanceof ConnectionError)) throw error;
    }
  }
  return survivors;
}
