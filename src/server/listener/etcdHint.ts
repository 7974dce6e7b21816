// Recognizes the clients of etcd on a server without `--etcd`, whose own errors would not tell the operator what to do.
import type { Logger } from 'pino';
import type { HttpCall } from '../../wire/http/httpCall.js';

const REMINDER_MS = 60_000;
const API_IS_OFF = 'a client seems to use the etcd API, which is off: start this server with --etcd';
/** The ALPN extension of a TLS client that offers only HTTP/2, as gRPC does. */
export const ONLY_HTTP2 = Buffer.from('\x00\x10\x00\x05\x00\x03\x02h2');

/** Patroni gives up after `/version`. */
export function isForEtcd({ path, request }: HttpCall): boolean {
  return (
    path.startsWith('/v3') ||
    (path === '/version' && /patroni|etcd/i.test(request.headers['user-agent'] ?? ''))
  );
}

/** Returns a function that logs a hint, at a limited rate. */
export function etcdHint(log: Pick<Logger, 'warn'>): (text?: string) => void {
  let warnedAt = -Infinity;
  return (text = API_IS_OFF) => {
    if (performance.now() - warnedAt < REMINDER_MS) return;
    warnedAt = performance.now();
    log.warn(text);
  };
}
