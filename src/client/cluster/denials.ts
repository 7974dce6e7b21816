import type { FailureOutcome } from '../../protocol/errors.js';
import { HttpError } from '../../wire/http/client.js';
import type { HttpResponse } from '../../wire/http/message.js';
import { reasonIn } from '../../wire/http/idleTimeoutRequest.js';
import { addressOf } from '../../wire/net/connections.js';
import { TOKEN_EXPOSED } from '../../wire/net/credentials.js';
import { ClientError } from './errors.js';
import { hasOwnAdvice, isNotAllowedText, isTlsDemand } from './errorText.js';
import type { Failure } from './failures.js';
import type { ServerInfo } from './leaderFinder.js';

/** Advice, by the code of an `HttpError` or the status of a response. */
const ADVICE: Readonly<Record<string, string>> = {
  ECERT: 'check SURFSTORE_CA (option ca), and the certificate of the server',
  ENOTLS:
    'start the server with --tls; behind a proxy that terminates TLS, list only the addresses of the proxy in a cluster file',
  ETOKEN: 'check the option token',
  401: 'check SURFSTORE_TOKEN (option token)',
};

const PROXY_ADVICE = `the proxy needs TLS: set SURFSTORE_CA (option ca); if a token was set, ${TOKEN_EXPOSED}`;

/**
 * The failure for an authentication, authorization or certificate error; undefined for any other error. It is retried,
 * because another server may accept the client while tokens or certificates are being rotated.
 *
 * @param status the HTTP status of the response that caused the error, if there was one
 */
export function denialOf(error: Error, status?: number): Failure | undefined {
  const code = error instanceof HttpError ? error.code : '';
  const usual = ADVICE[status ?? code];
  const isPlainToProxy = status === 400 && isTlsDemand(error.message);
  // Without the `notAllowed` keyword, the status may come from a proxy or from another implementation.
  const isDenied =
    status === undefined ? usual !== undefined || code === 'ECLEAR' : isNotAllowedText(error.message);
  if (!isDenied && !isPlainToProxy) return undefined;
  const advice = isPlainToProxy ? PROXY_ADVICE : hasOwnAdvice(error.message) ? undefined : usual;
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
