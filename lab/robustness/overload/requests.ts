// Sends one request through any API, as a client that may stall.
import { request as httpRequest } from 'node:http';
import { connect } from 'node:net';
import type { Readable, Writable } from 'node:stream';
import { RawGrpc } from '../../cluster/rawGrpc.js';

export type Request = { readonly body: Buffer } & (
  | { readonly api: 'http'; readonly method: string; readonly path: string; readonly isZipped?: boolean }
  | { readonly api: 'grpc'; readonly method: string }
  | { readonly api: 'lines' }
);

/** A stalled sender stops in the middle of its request or before its last byte, and a stalled reader reads nothing. */
export type Manner = 'burst' | 'stalled readers' | 'stalled senders' | 'stalled before the end';

/** `answered` includes the errors that blame the request, and `lost` is a connection that ended without an answer. */
export type Outcome = 'answered' | 'overloaded' | 'unavailable' | 'lost' | 'internal error';

export type Outcomes = Partial<Record<Outcome, number>>;

const OF_GRPC: Readonly<Record<string, Outcome>> = { 4: 'unavailable', 8: 'overloaded', 14: 'unavailable' };

/** The clients of one server. All calls of gRPC share a connection, as they do in etcd's clients. */
export class Sender {
  private grpc: RawGrpc | undefined;
  private readonly open = new Set<{ destroy(): unknown }>();

  constructor(private readonly port: number) {}

  /** Settles when the answer has been read, or at {@link close}. */
  send(request: Request, manner: Manner = 'burst', onData?: (chunk: Buffer) => void): Promise<Outcome> {
    return new Promise((resolve) => {
      let start = '';
      let status = '';
      let isComplete = false;
      const read = (stream: Readable): void => {
        if (manner === 'stalled readers') return;
        stream.on('data', (chunk: Buffer) => {
          onData?.(chunk);
          if (start.length < 500) start += chunk.toString('latin1', 0, 500);
          if (request.api !== 'lines' || chunk.at(-1) !== 0x0a) return;
          isComplete = true;
          stream.destroy();
        });
      };
      const stream = this.begin(request, read, (found) => {
        status = found;
        isComplete = true;
      });
      this.open.add(stream);
      stream
        .on('error', () => undefined)
        .on('close', () => resolve(isComplete ? outcomeOf(request, status, start) : 'lost'));
      if (manner === 'stalled senders') stream.write(request.body.subarray(0, request.body.length >> 1));
      else if (manner === 'stalled before the end') stream.write(request.body.subarray(0, -1));
      else if (request.api === 'lines') stream.write(request.body);
      else stream.end(request.body);
    });
  }

  close(): void {
    for (const stream of this.open) stream.destroy();
    this.grpc?.session.destroy();
  }

  private begin(request: Request, read: (stream: Readable) => void, end: (status: string) => void): Writable {
    const { port } = this;
    if (request.api === 'lines') {
      const socket = connect(port, '127.0.0.1');
      read(socket);
      return socket;
    }
    if (request.api === 'grpc') {
      const stream = (this.grpc ??= new RawGrpc(port)).open(request.method);
      for (const event of ['response', 'trailers'])
        stream.on(
          event,
          ({ 'grpc-status': code }: Record<string, string>) => code !== undefined && end(code),
        );
      read(stream);
      return stream;
    }
    const { method, path, body, isZipped } = request;
    const headers = {
      'Content-Length': body.length,
      Connection: 'close',
      ...(isZipped === true && { 'Content-Encoding': 'gzip' }),
    };
    return httpRequest({ host: '127.0.0.1', port, method, path, headers, agent: false }, (response) =>
      read(response.on('error', () => undefined).on('end', () => end(String(response.statusCode)))),
    );
  }
}

/** One call on a connection of its own. It is lost if it has no answer by the deadline. */
export async function sendAlone(
  port: number,
  request: Request,
  deadlineMs: number,
  onData?: (chunk: Buffer) => void,
): Promise<Outcome> {
  const sender = new Sender(port);
  const timer = setTimeout(() => sender.close(), deadlineMs);
  const outcome = await sender.send(request, 'burst', onData);
  clearTimeout(timer);
  sender.close();
  return outcome;
}

export function countOutcomes(outcomes: readonly Outcome[]): Outcomes {
  const counts: Outcomes = {};
  for (const outcome of outcomes) counts[outcome] = (counts[outcome] ?? 0) + 1;
  return counts;
}

function outcomeOf({ api }: Request, status: string, start: string): Outcome {
  if (api === 'grpc') return OF_GRPC[status] ?? 'answered';
  if (/internal error|"error":"internal"/.test(start)) return 'internal error';
  if (status === '429' || /overloaded|too many unfinished/.test(start)) return 'overloaded';
  return status === '503' || /timedOut|noLeader/.test(start) ? 'unavailable' : 'answered';
}
