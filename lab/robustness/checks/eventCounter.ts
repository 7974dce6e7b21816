// Counts the events of a watch without holding its messages, which can take a hundred megabytes each.
import type { Readable } from 'node:stream';

const PREFIX_BYTES = 5;
const CREATED = 3;
const CANCELED = 4;
const EVENTS = 11;
const LENGTH_DELIMITED = 2;

/** What a watcher has received so far. */
export interface Received {
  created: number;
  events: number;
  /** The messages that had events. */
  messages: number;
  /** A watcher was canceled, or the stream has ended. */
  isBroken: boolean;
}

/** Reads the responses of gRPC. A message counts once its fields have filled its frame exactly. */
export function countEvents(stream: Readable): Received {
  const received = receivedFrom(stream);
  let chunk: Buffer = Buffer.alloc(0);
  let at = 0;
  let before = 0;
  function* byte(): Generator<undefined, number> {
    while (at >= chunk.length) yield;
    return chunk.readUInt8(at++);
  }
  function* varint(): Generator<undefined, number> {
    for (let value = 0, weight = 1; ; weight *= 128) {
      const next = yield* byte();
      value += (next % 128) * weight;
      if (next < 128) return value;
    }
  }
  function* messages(): Generator<undefined> {
    for (;;) {
      let length = 0;
      let events = 0;
      for (let count = 0; count < PREFIX_BYTES; count += 1) length = 256 * length + (yield* byte());
      const end = before + at + length;
      while (before + at < end) {
        const tag = yield* varint();
        const value = yield* varint();
        if (tag % 8 === LENGTH_DELIMITED) at += value;
        if (tag >> 3 === CREATED) received.created += 1;
        if (tag >> 3 === EVENTS) events += 1;
        if (tag >> 3 === CANCELED) received.isBroken = true;
      }
      while (at > chunk.length) yield;
      if (before + at !== end) received.isBroken = true;
      received.events += events;
      if (events > 0) received.messages += 1;
    }
  }
  const parser = messages();
  stream.on('data', (next: Buffer) => {
    before += chunk.length;
    at -= chunk.length;
    chunk = next;
    parser.next();
  });
  return received;
}

/** Reads the lines of the gateway, for a watcher whose events all have a previous value. */
export function countJsonEvents(stream: Readable): Received {
  const received = receivedFrom(stream);
  let tail = '';
  let events = 0;
  stream.on('data', (chunk: Buffer) => {
    for (const [at, part] of chunk.toString('latin1').split('\n').entries()) {
      if (at > 0) {
        received.events += events;
        if (events > 0) received.messages += 1;
        tail = '';
        events = 0;
      }
      const text = tail + part;
      events += text.split('"prev_kv"').length - 1;
      if (text.includes('canceled')) received.isBroken = true;
      tail = text.slice(1 - '"prev_kv"'.length);
    }
  });
  return received;
}

function receivedFrom(stream: Readable): Received {
  const received = { created: 0, events: 0, messages: 0, isBroken: false };
  stream.on('close', () => (received.isBroken = true));
  return received;
}
