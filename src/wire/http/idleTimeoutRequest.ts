import { resolverNote } from '../net/addressBook.js';
import { addressOf, endpointOf, type Endpoint } from '../net/connections.js';
import { SilenceWatch, type SilenceLimit } from '../net/silence.js';
import { HttpError, type HttpClient, type HttpRequest } from './client.js';
import type { HttpResponse } from './message.js';

/** The limits of a request with an idle timeout: it may take any time, as long as the server shows signs of life. */
export interface IdleTimeout extends SilenceLimit {
  readonly signal?: AbortSignal;
}

/**
 * Sends a request once. The idle timeout ends it with `ETIMEDOUT`, and the signal with `EABORTED`; it never rejects.
 *
 * @param client must not have `maxSockets`: waiting for a connection would count towards the idle timeout
 */
export function requestWithIdleTimeout(
  client: HttpClient,
  request: HttpRequest,
  { signal, ...limit }: IdleTimeout,
): Promise<HttpResponse | HttpError> {
  return new Promise((resolve) => {
    const abort = (): void => exchange.abort('the request was given up');
    const watch = new SilenceWatch(limit, () => {
      const reason = `silent for ${limit.silenceMs} ms${resolverNote(request.host)}`;
      resolve(new HttpError('ETIMEDOUT', `${addressOf(request)}: ${reason}`, true));
      abort();
    });
    const onBytes = (): void => {
      watch.heard();
      request.onBytes?.();
    };
    // With a spread, Node.js 20 would leave a new hidden class in the old generation for each request.
    const exchange = client.request(Object.assign({}, request, { onBytes }), (outcome) => {
      watch.end();
      signal?.removeEventListener('abort', abort);
      resolve(outcome);
    });
    if (signal?.aborted === true) abort();
    else signal?.addEventListener('abort', abort);
  });
}

/** Whether the server answers the request at all, even with a refusal. */
export async function isAnswered(
  client: HttpClient,
  request: HttpRequest,
  idleTimeout: IdleTimeout,
): Promise<boolean> {
  return !((await requestWithIdleTimeout(client, request, idleTimeout)) instanceof HttpError);
}

/** The size limit of error pages and other short answers. */
const SHORT_BYTES_MAX = 1024 * 1024;

/** A request with a short answer: a GET, or a POST when there is a JSON body. */
export function questionTo(server: Endpoint, path: string, json?: object): HttpRequest {
  const common = { ...endpointOf(server), path, bodyBytesMax: () => SHORT_BYTES_MAX };
  if (json === undefined) return { ...common, method: 'GET', headers: {}, body: [] };
  const body = [Buffer.from(JSON.stringify(json))];
  return { ...common, method: 'POST', headers: { 'Content-Type': 'application/json' }, body };
}

/** The members of the JSON object in a response; none when it is anything else, such as a proxy's error page. */
export function membersOf({ body }: HttpResponse): Readonly<Record<string, unknown>> {
  try {
    const value: unknown = JSON.parse(body.toString('utf8'));
    return typeof value === 'object' && value !== null ? (value as Record<string, unknown>) : {};
  } catch {
    return {};
  }
}

/** One line for the user. Our servers answer in plain text, proxies with whole pages. */
export function reasonIn({ status, body }: HttpResponse): string {
  const text = body.toString('utf8', 0, 2_000).trim();
  if (text !== '' && !text.startsWith('<')) return lineOf(text, 400);
  const title = lineOf(text, 100);
  return `status ${status}${title === '' ? '' : ` with the web page "${title}"`}, as from a proxy`;
}

/** The body of an error response as one line. Of an HTML page, that is its title or its first heading, if it has one. */
export function lineOf(body: string, lengthMax: number): string {
  const text = body.trim();
  const shown = text.startsWith('<') ? (/<(?:title|h1)\b[^<>]*>([^<]+)/i.exec(text)?.[1] ?? '') : text;
  return shown.replaceAll(/\s+/g, ' ').trim().slice(0, lengthMax);
}
