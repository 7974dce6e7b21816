// Reads and inflates the body of a request, no faster than its call gets memory for it.
import { promisify } from 'node:util';
import { unzip, unzipSync } from 'node:zlib';
import { codeOf } from '../../util/errors.js';
import type { Budgets } from '../budgets.js';
import type { Ticket } from '../ticket.js';
import { readBody } from './body.js';
import type { ServerReply, ServerRequest } from './message.js';

/** A body up to this size is always read, and is inflated synchronously. It is also about one read from a socket. */
const SMALL_BODY_BYTES = 64 * 1024;
const INFLATION_STEP = 4;

/** The part of a call that reads its body. */
interface Receiver {
  readonly request: ServerRequest;
  readonly reply: ServerReply;
  readonly ticket: Ticket;
  readonly budgets: Budgets;
  bodyStart: Buffer | undefined;
  /** Set while the body is being read. */
  evictBody: (() => void) | undefined;
}

/**
 * Reads a body that has not arrived yet. Beyond a small body, each chunk needs memory before the next is read, so a
 * length that is only announced takes none.
 * @returns `no room` if the body was evicted. Rejects with the refusal of the call. Never settles if the client leaves.
 */
export function receiveBody(call: Receiver, bytesMax: number): Promise<Buffer | 'too large' | 'no room'> {
  const { request, reply, ticket, budgets } = call;
  const length = Number(request.headers['content-length'] ?? bytesMax);
  return new Promise((resolve, reject) => {
    let countedBytes = 0;
    let wait: Promise<void> | undefined;
    const end = (): void => {
      call.evictBody = undefined;
      request.off('close', end);
      reply.off('close', end);
      arriving.release();
      stop();
    };
    const evict = (): void => {
      end();
      resolve('no room');
    };
    const count = (bytes: number, chunk: Buffer, received: number): void => {
      call.bodyStart ??= chunk;
      if (bytes <= SMALL_BODY_BYTES || isPeer) {
        arriving.hold(bytes);
        return;
      }
      arriving.release();
      const added = bytes - countedBytes;
      countedBytes = bytes;
      // The chunks are joined in a copy, and a paused socket still reads one more chunk.
      wait = ticket.receive(
        added,
        2 * length - received,
        added + Math.min(length - received, SMALL_BODY_BYTES),
      );
      if (wait === undefined) return;
      request.pause();
      wait.then(() => request.resume(), reject);
      wait.catch(end);
    };
    const { isPeer } = ticket;
    const arriving = (isPeer ? budgets.arrivingFromPeers : budgets.arriving).open({ evict });
    const finish = (body: Buffer | 'too large'): void => {
      end();
      resolve(wait?.then(() => body) ?? body);
    };
    const stop = readBody(request, bytesMax, finish, count);
    call.evictBody = evict;
    request.once('close', end);
    // A request that was answered before its end never closes.
    reply.once('close', end);
  });
}

type Inflated = Buffer | 'too large' | 'not inflatable';

/**
 * Inflates a gzip or deflate body, such as Python sends with `encode_threshold`. A few kilobytes can expand to the limit
 * instantly, so a large body is inflated only into memory that is reserved, and again into more if that is too little.
 */
export async function inflateBody(
  { ticket, budgets }: Receiver,
  body: Buffer,
  bytesMax: number,
): Promise<Inflated> {
  const small =
    body.length <= SMALL_BODY_BYTES ? inflateNow(body, Math.min(bytesMax, SMALL_BODY_BYTES)) : 'too large';
  if (small !== 'too large') return small;
  for (let reservedBytes = 0; reservedBytes < bytesMax;) {
    const maxOutputLength = Math.min(
      bytesMax,
      INFLATION_STEP * Math.max(reservedBytes, body.length, SMALL_BODY_BYTES),
    );
    // The inflated chunks are joined in a copy too.
    await ticket.receive(
      maxOutputLength - reservedBytes,
      2 * bytesMax - maxOutputLength,
      Math.min(body.length, SMALL_BODY_BYTES),
    );
    reservedBytes = maxOutputLength;
    const inflated = await ticket.during(budgets.inflations, 1, () =>
      promisify(unzip)(body, { maxOutputLength }).catch(failureOf),
    );
    if (inflated !== 'too large') return inflated;
  }
  return 'too large';
}

function inflateNow(body: Buffer, maxOutputLength: number): Inflated {
  try {
    return unzipSync(body, { maxOutputLength });
  } catch (error) {
    return failureOf(error);
  }
}

function failureOf(error: unknown): Inflated {
  return codeOf(error) === 'ERR_BUFFER_TOO_LARGE' ? 'too large' : 'not inflatable';
}
