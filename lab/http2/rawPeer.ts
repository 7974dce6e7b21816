// A client that sends any bytes to an HTTP/2 server over a connection in memory, and records the server's frames.
import { Duplex } from 'node:stream';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { Http2Connection } from '../../src/wire/http2/connection.js';
import { FRAME, HEAD_BYTES, PREFACE } from '../../src/wire/http2/frames.js';
import { encodeFields } from '../../src/wire/http2/hpack.js';

export interface Frame {
  readonly type: number;
  readonly flags: number;
  readonly id: number;
  readonly payload: Buffer;
}

export function word(value: number): Buffer {
  return Buffer.of(value >> 24, value >> 16, value >> 8, value);
}

export function frame(type: number, flags: number, id: number, ...parts: readonly Buffer[]): Buffer {
  const payload = Buffer.concat(parts);
  return Buffer.concat([word((payload.length << 8) | type), Buffer.of(flags), word(id), payload]);
}

export function setting(id: number, value: number): Buffer {
  return frame(FRAME.settings, 0, 0, Buffer.of(0, id), word(value));
}

export const OPENING = Buffer.concat([PREFACE, frame(FRAME.settings, 0, 0)]);

export class RawPeer {
  readonly frames: Frame[] = [];
  /** While false, the first write of the server does not complete. */
  isReading = true;
  readonly socket = new Duplex({
    read: () => undefined,
    write: (chunk: Buffer, _encoding, done) => {
      this.take(chunk);
      if (this.isReading) done();
      else this.finishWrite = done;
    },
  });
  private rest: Buffer = Buffer.alloc(0);
  private finishWrite: (() => void) | undefined;

  /** Resolves when the server has had the turns that it needs to answer. */
  async send(...chunks: readonly Buffer[]): Promise<void> {
    for (const chunk of chunks) this.socket.push(chunk);
    for (let seen = -1, turn = 0; turn < 2 || seen < this.frames.length; turn += 1) {
      seen = this.frames.length;
      await nextTurn();
    }
  }

  resumeReading(): void {
    this.isReading = true;
    this.finishWrite?.();
  }

  of(type: number, id?: number): Frame[] {
    return this.frames.filter((each) => each.type === type && each.id === (id ?? each.id));
  }

  bodyOf(id?: number): Buffer {
    return Buffer.concat(this.of(FRAME.data, id).map(({ payload }) => payload));
  }

  private take(chunk: Buffer): void {
    let rest = Buffer.concat([this.rest, chunk]);
    // The other side is a client while requests are recorded.
    if (PREFACE.equals(rest.subarray(0, PREFACE.length))) rest = rest.subarray(PREFACE.length);
    for (
      let end;
      rest.length >= HEAD_BYTES && (end = HEAD_BYTES + rest.readUIntBE(0, 3)) <= rest.length;
      rest = rest.subarray(end)
    )
      this.frames.push({
        type: rest.readUInt8(3),
        flags: rest.readUInt8(4),
        id: rest.readUInt32BE(5),
        payload: rest.subarray(HEAD_BYTES, end),
      });
    this.rest = rest;
  }
}

export function echoOf(headers: object, body: readonly Buffer[]): Buffer {
  return Buffer.concat([Buffer.from(JSON.stringify(headers)), ...body]);
}

const HEAD = encodeFields({ ':status': '200' });
const TRAILERS = encodeFields({ end: '1' });

/** A peer of our server, which answers each complete request with its headers and its body. */
export class EchoPeer extends RawPeer {
  /** The streams that have not reported their end, and those on which the server has worked. */
  open = 0;
  readonly started = new Set<number>();
  readonly connection = new Http2Connection(this.socket, (stream, headers) => {
    const body: Buffer[] = [];
    let isAnswered = false;
    this.open += 1;
    return {
      data: (chunk) => body.push(chunk),
      received: () => {
        this.started.add(stream.id);
        if (!stream.isComplete || isAnswered) return;
        isAnswered = true;
        stream.respond(HEAD);
        stream.write(echoOf(headers, body));
        stream.end(TRAILERS);
      },
      drained: () => undefined,
      closed: () => (this.open -= 1),
    };
  });
}
