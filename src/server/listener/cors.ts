import type { IncomingHttpHeaders } from 'node:http';
import type { Refusal, ServerReply, ServerRequest } from '../../wire/http/message.js';
import type { HttpCall } from '../../wire/http/httpCall.js';
import { addHeaders } from '../api/addedHeaders.js';

/**
 * The CORS policy: decides which web pages may use this server. Any site can send requests from its visitors' browsers,
 * including one that crashes this server. Browsers send the page's origin; other clients send no Origin.
 */
export class CorsPolicy {
  private readonly allowed: ReadonlySet<string>;

  /** @param allowed origins in addition to this server's own, such as `http://localhost:3000` */
  constructor(allowed: readonly string[] = []) {
    this.allowed = new Set(allowed.flatMap((origin) => originOf(origin) ?? []));
  }

  /** Rejects a request from an origin that is not allowed. For an allowed one, adds the CORS response headers. */
  check({ headers }: ServerRequest, reply: ServerReply): Refusal | undefined {
    const { origin, host = '' } = headers;
    if (origin === undefined) return undefined;
    const serverOrigin = `http://${host}`;
    const from = originOf(origin);
    if (from === undefined || (!isOwnPage(from, headers) && !this.allowed.has(from))) {
      const reason =
        `Requests from web pages of other sites are refused; this one comes from ${origin.slice(0, 100)}. ` +
        'Start the server with --allow-origins to allow your page (CORS). A proxy in front of this server must forward ' +
        'the host and port that the browser asked for, as Host or X-Forwarded-Host.';
      return { status: 403, reason };
    }
    if (origin !== serverOrigin) letRead(origin, reply);
    return undefined;
  }
}

/**
 * Whether a page of this origin was loaded from this server, possibly through a proxy with its own scheme and host
 * name. A page cannot set Sec-Fetch-Site, and can set X-Forwarded-Host only after a preflight, which is rejected.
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
 * Answers a CORS preflight request, which a browser sends before any cross-origin request that a form could not send.
 * Returns false for any other request.
 */
export function answersCorsPreflight(call: HttpCall): boolean {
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

/** Adds the CORS headers without which a browser hides the response from a page of another origin. */
function letRead(origin: string, reply: ServerReply): void {
  addHeaders(reply, {
    'Access-Control-Allow-Origin': origin,
    'Access-Control-Expose-Headers': '*',
    Vary: 'Origin',
  });
}
