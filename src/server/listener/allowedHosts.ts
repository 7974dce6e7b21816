import { isIP } from 'node:net';
import { domainToASCII } from 'node:url';
import type { Refusal, ServerRequest } from '../../wire/http/message.js';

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
  ) {
    this.names = new Set(['localhost', ...names].map((name) => canonical(domainToASCII(name))));
  }

  /** Rejects a request for any other host name. A request without Host is accepted, because browsers always send it. */
  check({ headers: { host } }: ServerRequest): Refusal | undefined {
    if (host === undefined) return undefined;
    const name = canonical(host.replace(/:\d*$/, '').replace(/^\[(.*)\]$/, '$1'));
    if (this.names.has(name) || isIP(name) !== 0) return undefined;
    if (this.changing().some((each) => canonical(domainToASCII(each)) === name)) return undefined;
    const reason = `This server does not accept requests for the host name ${name.slice(0, 100)}; add it to --allowed-hosts.`;
    return { status: 421, reason };
  }
}

function canonical(name: string): string {
  return name.toLowerCase().replace(/\.$/, '');
}
