// Reads and inflates the body of a request, no faster than its call gets memory for it.
import { promisify } from 'node:util';
import { unzip, unzipSync } from 'node:zlib';
import { codeOf } from '../../util/errors.js';
import type { Budgets } from '../budgets.js';
import type { Ticket } from '../ticket.js';
import { readBody } from './body.js';
import type { ServerRequest } from './message.js';

/** A body up to this size is always read, and is inflated synchronously. It is also about one read from a socket. */
const SMALL_BODY_BYTES = 64 * 1024;
const INFLATION_STEP = 4;

/** The part of a call that reads its body. */
interface Receiver {
  readonly request: ServerRequest;
  readonly ticket: Ticket;
  readonly budgets: Budgets;
  bodyStart: Buffer | undefined;
  /** Set while the body is being read. */
  evictBody: (() => void) | undefined;
}

/**
 * Reads a body that has not arrived yet. Once the client has sent more than a small body, the rest stays unread until
 * all of it is reserved, so a length that is only announced takes no memory.
 * @returns `no room` if the body was evicted. Rejects with the refusal of the call. Never settles if the client leaves.
 */
export function receiveBody(call: Receiver, bytesMax: number): Promise<Buffer | 'too large' | 'no room'> {
  const { request, ticket, budgets } = call;
  return new Promise((resolve, reject) => {
    let reservedBytes = 0;
    let hasPaused = false;
    const end = (): void => {
      call.evictBody = undefined;
      request.off('close', end);
      arriving.release();
      stop();
    };
    const evict = (): void => {
      end();
      resolve('no room');
    };
    const count = (bytes: number, chunk: Buffer): void => {
      call.bodyStart ??= chunk;
      if (bytes <= SMALL_BODY_BYTES || isPeer) {
        arriving.hold(bytes);
        return;
      }
      // A body of unknown length reserves its memory in steps.
      const length = Number(request.headers['content-length'] ?? (bytes > reservedBytes ? 2 * bytes : 0));
      if (length <= reservedBytes) return;
      arriving.release();
      // A paused socket still reads one more chunk.
      const wait = ticket.reserveBody(
        length - reservedBytes,
        Math.min(length, bytes - reservedBytes + SMALL_BODY_BYTES),
      );
      reservedBytes = length;
      if (wait === undefined) return;
      hasPaused = true;
      request.pause();
      wait.then(() => request.resume(), reject);
      wait.catch(end);
    };
    const { isPeer } = ticket;
    const arriving = (isPeer ? budgets.arrivingFromPeers : budgets.arriving).open({ evict });
    const finish = (body: Buffer | 'too large'): void => {
      end();
      // A paused socket has not shown that its client has left. A write that nobody waits for must not land late.
      if (hasPaused) setImmediate(() => setImmediate(() => request.socket.readableEnded || resolve(body)));
      else resolve(body);
    };
    const stop = readBody(request, bytesMax, finish, count);
    call.evictBody = evict;
    request.once('close', end);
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
    await ticket.reserveBody(maxOutputLength - reservedBytes, Math.min(body.length, SMALL_BODY_BYTES));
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
