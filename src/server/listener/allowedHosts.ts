import { isIP } from 'node:net';
import { hostname } from 'node:os';
import { domainToASCII } from 'node:url';
import type { HttpCall } from '../../wire/http/httpCall.js';
import { CLIENT_HEADER, type Refusal } from '../../wire/http/message.js';
import { type Access, tokenIn } from '../api/access.js';
import { pageLevels } from '../api/http/pages.js';
import { namesRecipient } from '../peers/recipient.js';

/** Nobody can register a name in these domains. */
const PRIVATE_DOMAIN = /(?:^|\.)localhost$|\.(?:local|internal)$/;

/**
 * Protects against DNS rebinding. A web page whose host name has been pointed at this server passes the CORS origin
 * check, but its requests carry that name in the Host header. An IP address cannot be rebound, so it is always
 * accepted.
 */
export class AllowedHosts {
  private readonly names: ReadonlySet<string>;

  /** @param changing further names, which may change while the server runs */
  constructor(
    names: readonly string[],
    private readonly changing: () => readonly string[] = () => [],
    private readonly access?: Access,
  ) {
    const own = [hostname(), hostname().replace(/\..*/, '')];
    this.names = new Set([...own, ...names].map((name) => canonical(domainToASCII(name))));
  }

  /** Rejects a request for any other host name. A request without Host is accepted, because browsers always send it. */
  check(call: HttpCall, isXmlRpc: boolean): Refusal | undefined {
    const { host } = call.request.headers;
    if (host === undefined || this.isExempt(call, isXmlRpc)) return undefined;
    const name = canonical(host.replace(/:\d*$/, '').replace(/^\[(.*)\]$/, '$1'));
    if (this.names.has(name) || PRIVATE_DOMAIN.test(name) || isIP(name) !== 0) return undefined;
    if (this.changing().some((each) => canonical(domainToASCII(each)) === name)) return undefined;
    const reason = `This server does not accept requests for the host name ${name.slice(0, 100)}; add it to --allowed-hosts.`;
    return { status: 421, reason };
  }

  /** Whether the request cannot come from a web page, or a web page could gain nothing by it. */
  private isExempt({ path, request: { method, headers } }: HttpCall, isXmlRpc: boolean): boolean {
    if (headers[CLIENT_HEADER] !== undefined) return true;
    // Browsers send Origin with every POST, and a page cannot remove User-Agent and Accept-Encoding.
    if (isXmlRpc && method === 'POST' && headers.origin === undefined) return true;
    if (namesRecipient(headers) && (headers['user-agent'] ?? headers['accept-encoding']) === undefined)
      return true;
    if (pageLevels[`GET /${path.slice(1)}`] === 'open' || path === '/health') return true;
    const tokens = this.access?.current;
    if (tokens === undefined) return false;
    // Such a server refuses every request without a valid token, and its 401 makes a browser ask for one.
    if (tokens.everybody.level === 'open' && tokens.everybody.grants.length === 0) return true;
    return [tokenIn(headers), headers.authorization].some(
      (token) => token && typeof this.access?.find(token) === 'object',
    );
  }
}

function canonical(name: string): string {
  return name.toLowerCase().replace(/\.$/, '');
}
