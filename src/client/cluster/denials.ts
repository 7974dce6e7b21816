import type { FailureOutcome } from '../../protocol/errors.js';
import { HttpError } from '../../wire/http/client.js';
import type { HttpResponse } from '../../wire/http/message.js';
import { reasonIn } from '../../wire/http/idleTimeoutRequest.js';
import { addressOf } from '../../wire/net/connections.js';
import { TOKEN_EXPOSED } from '../../wire/net/credentials.js';
import { ClientError, type Failure } from './errors.js';
import type { ServerInfo } from './leaderFinder.js';

/** Matches a `notAllowed` message, optionally prefixed with the server's address and the HTTP status. */
const DENIAL = /^(?:\S+:\d+: )?(?:HTTP status 40[13]: )?notAllowed: /;

/** Advice, by the code of an `HttpError` or the status of a response. */
const ADVICE: Readonly<Record<string, string>> = {
  ECERT: 'check SURFSTORE_CA (option ca), and the certificate of the server',
  ENOTLS:
    'start the server with --tls; behind a proxy that terminates TLS, list only the addresses of the proxy in a cluster file',
  ETOKEN: 'check the option token',
  401: 'check SURFSTORE_TOKEN (option token)',
};

/** How nginx, and proxies written in Go, answer a plain request on a TLS port. */
const PROXY_NEEDS_TLS = /HTTP request (?:was sent )?to (?:an )?HTTPS/;
const PROXY_ADVICE = `the proxy needs TLS: set SURFSTORE_CA (option ca); if a token was set, ${TOKEN_EXPOSED}`;

/**
 * The failure for an authentication, authorization or certificate error; undefined for any other error. It is retried,
 * because another server may accept the client while tokens or certificates are being rotated.
 *
 * @param status the HTTP status of the response that caused the error, if there was one
 */
export function denialOf(error: Error, status?: number): Failure | undefined {
  const usual = ADVICE[status ?? (error instanceof HttpError ? error.code : '')];
  const isPlainToProxy = status === 400 && PROXY_NEEDS_TLS.test(error.message);
  // Without the `notAllowed` keyword, the status may come from a proxy or from another implementation.
  const isDenied = status === undefined ? usual !== undefined : DENIAL.test(error.message);
  if (!isDenied && !isPlainToProxy) return undefined;
  // The text for an expired certificate has its own advice.
  const advice = isPlainToProxy ? PROXY_ADVICE : error.message.includes('renew it') ? undefined : usual;
  const told =
    advice === undefined
      ? error
      : new Error(`${error.message.replace(/\.$/, '')}; ${advice}`, { cause: error });
  return {
    error: told,
    outcome: 'notDone',
    remedy: 'retry',
    timedOut: false,
    leader: undefined,
    isDenial: true,
  };
}

/** The denials in one round of attempts, one at each server. */
export class Denials {
  private readonly errors: Error[] = [];

  constructor(private readonly servers: number) {}

  add(error: Error): void {
    this.errors.push(error);
  }

  /** Adds the answer to a request if it is a denial, and says whether it is. */
  addIfDenial(server: Omit<ServerInfo, 'id'>, answer: HttpResponse | HttpError): boolean {
    const denial =
      answer instanceof HttpError
        ? denialOf(answer)
        : denialOf(new Error(`${addressOf(server)}: ${reasonIn(answer)}`), answer.status);
    if (denial !== undefined) this.add(denial.error);
    return denial !== undefined;
  }

  /** @throws ClientError `denied` if a majority of the servers denied access, so that waiting for a leader is futile */
  check(outcome: FailureOutcome = 'notDone'): void {
    const [first] = this.errors;
    if (first === undefined || 2 * this.errors.length <= this.servers) return;
    const doubt = outcome === 'unknown' ? '; an earlier attempt may have been done' : '';
    throw new ClientError('denied', `${first.message}${doubt}`, outcome, first);
  }
}
