import type { Logger } from 'pino';
import type { Eviction } from '../../wire/grpc/server.js';

/** Anybody can cause evictions, so those of this period share a line. */
const PERIOD_MS = 1_000;

const TEXTS: Readonly<Record<Eviction['kind'], string>> = {
  anonymous: 'gRPC calls without a token were ended to make room: find their sender, or give it a token',
  busiest:
    'the busiest gRPC connection was closed, because too many calls are open: spread the clients over more servers',
};

/** Returns a function that logs evictions, with the number of their calls and the address of the first. */
export function evictionLog(log: Pick<Logger, 'warn'>): (eviction: Eviction) => void {
  const unlogged = new Map<Eviction['kind'], number>();
  return ({ kind, calls, address }) => {
    if (!unlogged.has(kind))
      setTimeout(() => {
        log.warn({ calls: unlogged.get(kind), address }, TEXTS[kind]);
        unlogged.delete(kind);
      }, PERIOD_MS).unref();
    unlogged.set(kind, (unlogged.get(kind) ?? 0) + calls);
  };
}
