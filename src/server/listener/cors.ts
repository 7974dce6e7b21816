import type { IncomingHttpHeaders } from 'node:http';
import type { Refusal, ServerReply, ServerRequest } from '../../wire/http/message.js';
import type { HttpCall } from '../../wire/http/httpCall.js';
import { addHeaders } from './addedHeaders.js';

/**
 * Decides which web pages may use this server. A page of any site may send requests from its visitor's browser, and one
 * of them could crash this server. The browser names the page's origin; other programs send no Origin.
 */
export class PageOrigins {
  private readonly allowed: ReadonlySet<string>;

  /** @param allowed origins beside that of this server, such as `http://localhost:3000` */
  constructor(allowed: readonly string[] = []) {
    this.allowed = new Set(allowed.flatMap((origin) => originOf(origin) ?? []));
  }

  /** The refusal of a request from a page that may not use this server. One that may can read the reply. */
  check({ headers }: ServerRequest, reply: ServerReply): Refusal | undefined {
    const { origin, host = '' } = headers;
    if (origin === undefined) return undefined;
    const own = `http://${host}`;
    const from = originOf(origin);
    if (from === undefined || (!isOwnPage(from, headers) && !this.allowed.has(from))) {
      const reason =
        `Requests from web pages of other sites are refused; this one comes from ${origin.slice(0, 100)}. ` +
        'Start the server with --allow-origins to let a page of yours in. A proxy before this server must pass on ' +
        'the host and port that the browser asked for, as Host or X-Forwarded-Host.';
      return { status: 403, reason };
    }
    if (origin !== own) letRead(origin, reply);
    return undefined;
  }
}

/**
 * Whether a page of this origin was loaded from this server, perhaps through a proxy, which has a scheme and a name of
 * its own. A page cannot set Sec-Fetch-Site, nor X-Forwarded-Host without a preflight, which is refused.
 */
function isOwnPage(origin: string, headers: IncomingHttpHeaders): boolean {
  const { host = '', 'sec-fetch-site': site, 'x-forwarded-host': forwarded = '' } = headers;
  if (origin === originOf(`http://${host}`)) return true;
  // Browsers send it over TLS and to the loopback interface only.
  if (site !== undefined) return site === 'same-origin';
  const scheme = origin.startsWith('https:') ? 'https' : 'http';
  // Each further proxy adds to the list.
  const [asked = ''] = String(forwarded).split(',');
  return [host, asked.trim()].some((name) => origin === originOf(`${scheme}://${name}`));
}

/**
 * Answers the preflight request that a browser sends before it lets a page of another origin send a request that no
 * form could send. False for any other request.
 */
export function answersPreflight(call: HttpCall): boolean {
  const { method, headers } = call.request;
  const asked = headers['access-control-request-method'];
  if (method !== 'OPTIONS' || headers.origin === undefined || asked === undefined) return false;
  call.nothing({
    'Access-Control-Allow-Methods': asked,
    'Access-Control-Allow-Headers': headers['access-control-request-headers'] ?? '',
    'Access-Control-Max-Age': PREFLIGHT_SECONDS,
  });
  return true;
}

const PREFLIGHT_SECONDS = 600;

const LOOPBACK_NAMES: ReadonlySet<string> = new Set(['127.0.0.1', '[::1]']);

/** The origin of a URL, the same for all names of the loopback interface; undefined for a text that is not a URL. */
function originOf(text: string): string | undefined {
  if (!URL.canParse(text)) return undefined;
  const url = new URL(text);
  if (LOOPBACK_NAMES.has(url.hostname)) url.hostname = 'localhost';
  return url.origin;
}

/** A browser shows a reply to a page of another origin only when the reply allows it. */
function letRead(origin: string, reply: ServerReply): void {
  addHeaders(reply, {
    'Access-Control-Allow-Origin': origin,
    'Access-Control-Expose-Headers': '*',
    Vary: 'Origin',
  });
}
