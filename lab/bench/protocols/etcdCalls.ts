// The calls of etcd's gRPC API, with just enough of Protocol Buffers. Field numbers are those of etcd's rpc.proto.
import {
  BENCH_KEY,
  LISTED_PREFIX,
  listedKey,
  VALUE_BYTES,
  valueOf,
  WATCHED_KEY,
  type Conversation,
  type FeedProtocol,
} from './conversation.js';
import { GrpcConversation } from './grpc.js';

const TXN = '/etcdserverpb.KV/Txn';
const RANGE = '/etcdserverpb.KV/Range';
/** `Compare.target` for the revision of the last change. */
const MOD = 2;
/** A request is sent as one HTTP/2 frame, which holds 16 KiB. */
const PUTS_PER_TXN = 40;

/** Writes to one key. */
export function putOverGrpc(key: string): Conversation {
  return new GrpcConversation(
    '/etcdserverpb.KV/Put',
    (call) => put(key, call),
    (reply) => reply.length > 0,
  );
}

/** Reads of {@link BENCH_KEY}, which are linearizable unless a request says otherwise. */
export function rangeOverGrpc(): Conversation {
  const message = field(1, BENCH_KEY);
  return new GrpcConversation(
    RANGE,
    () => message,
    (reply) => reply.length >= VALUE_BYTES,
  );
}

/** Writes to one key, each on the condition that the key has the revision of the write before. */
export function swapOverGrpc(key: string): Conversation {
  let revision: number | undefined;
  return new GrpcConversation(
    TXN,
    (call) => {
      const compare =
        revision === undefined ? [] : [field(1, field(2, MOD), field(3, key), field(6, revision))];
      return Buffer.concat([...compare, field(2, field(2, put(key, call)))]);
    },
    (reply) => {
      const fields = new Map(fieldsOf(reply));
      revision = new Map(fieldsOf(fields.get(1))).get(3) as number;
      return fields.get(2) === 1;
    },
  );
}

export const etcdFeed: FeedProtocol = {
  fill: (keys) => {
    const puts = (call: number): Buffer[] =>
      Array.from({ length: PUTS_PER_TXN }, (_, offset) => (call - 1) * PUTS_PER_TXN + offset)
        .filter((number) => number < keys)
        .map((number) => field(2, field(2, put(listedKey(number), number))));
    const conversation = new GrpcConversation(
      TXN,
      (call) => Buffer.concat(puts(call)),
      (reply) => reply.length > 0,
    );
    return [conversation, Math.ceil(keys / PUTS_PER_TXN)];
  },
  list: (limit, progress) => {
    let from = LISTED_PREFIX;
    return new GrpcConversation(
      RANGE,
      () => Buffer.concat([field(1, from), field(2, `${LISTED_PREFIX}~`), field(3, limit)]),
      (reply) => {
        progress.more = false;
        for (const [number, content] of fieldsOf(reply)) {
          if (number === 3) progress.more = true;
          if (number !== 2) continue;
          const pair = new Map(fieldsOf(content));
          from = `${String(pair.get(1))}\0`;
          if (String(pair.get(5)).length === VALUE_BYTES) progress.listed += 1;
        }
        return reply.length > 0;
      },
    );
  },
  write: () => putOverGrpc(WATCHED_KEY),
  watch: () => {
    let isCreated = false;
    const accepts = (reply: Buffer): boolean => {
      const fields = new Map(fieldsOf(reply));
      // The first reply confirms the watch, and each later one has an event.
      const isExpected = fields.has(isCreated ? 11 : 3);
      isCreated = true;
      return isExpected;
    };
    return new GrpcConversation(
      '/etcdserverpb.Watch/Watch',
      () => field(1, field(1, WATCHED_KEY)),
      accepts,
      true,
    );
  },
};

function put(key: string, call: number): Buffer {
  return Buffer.concat([field(1, key), field(2, valueOf(call))]);
}

/** A field of a message: a number, a text, or the fields of a nested message. */
function field(number: number, value: number | string | Buffer, ...more: readonly Buffer[]): Buffer {
  if (typeof value === 'number') return Buffer.from([number << 3, ...varint(value)]);
  const bytes = Buffer.concat([Buffer.from(value), ...more]);
  return Buffer.concat([Buffer.from([(number << 3) | 2, ...varint(bytes.length)]), bytes]);
}

function varint(value: number): readonly number[] {
  return value < 0x80 ? [value] : [(value & 0x7f) | 0x80, ...varint(value >>> 7)];
}

/** The fields of a message with their numbers. etcd's replies hold only varints and bytes. */
function fieldsOf(message: Buffer | number | undefined): (readonly [number, Buffer | number])[] {
  const fields: (readonly [number, Buffer | number])[] = [];
  if (typeof message !== 'object') return fields;
  let at = 0;
  const next = (): number => {
    for (let value = 0, weight = 1; ; weight *= 0x80) {
      const byte = message[at++] ?? 0;
      value += (byte & 0x7f) * weight;
      if (byte < 0x80) return value;
    }
  };
  while (at < message.length) {
    const tag = next();
    const value = next();
    fields.push([tag >> 3, (tag & 7) === 0 ? value : message.subarray(at, (at += value))]);
  }
  return fields;
}
