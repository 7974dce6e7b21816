import type { IncomingHttpHeaders } from 'node:http';
import { isAtLeast, type AccessLevel, type Principal, type Tokens } from '../../config/tokensFile.js';
import { ServiceError } from '../../protocol/errors.js';
import { HttpCall, type Caller } from '../../wire/http/httpCall.js';
import { addHeaders } from './addedHeaders.js';

/** The name under which requests with a token that is not in the file are counted. */
const WRONG = '(wrong)';
const HOW = 'send it as the password of Basic, or as Bearer';
const REALM = 'realm="surfstore"';

/**
 * Token authentication and authorization: checks each request's token against the tokens that are currently valid. A
 * server without `--tokens` has no `Access` object, so its calls pay no overhead.
 */
export class Access {
  /** In-flight calls, each with the highest permission that it has required. */
  private readonly inFlight = new Map<HttpCall, AccessLevel>();
  private readonly followers: (() => void)[] = [];

  /** @param counted receives the name of the token of each request */
  constructor(
    private readonly tokens: { readonly current: Tokens },
    private readonly counted: (name: string) => void,
  ) {}

  /** @param headers undefined for a JSON lines connection */
  allows(headers: IncomingHttpHeaders | undefined, needs: AccessLevel): boolean {
    const holder = this.holderOf(headers);
    return holder !== undefined && isAtLeast(holder.level, needs);
  }

  /**
   * Authorizes a call. The call is aborted later if its token loses this permission.
   * @param what describes the call in the error message
   * @returns the caller's principal, or the error if the call is not allowed
   */
  check(call: Caller, needs: AccessLevel, what: string): Principal | ServiceError {
    const isHttp = call instanceof HttpCall;
    const headers = isHttp ? call.request.headers : undefined;
    const principal = this.holderOf(headers);
    if (principal === undefined || !isAtLeast(principal.level, needs))
      return new ServiceError('notAllowed', this.lack(headers, needs, what));
    if (isHttp && !call.isGone) this.follow(call, needs);
    return principal;
  }

  /** Counts a request, or a JSON lines connection, under the name of its token. */
  count(headers: IncomingHttpHeaders | undefined): void {
    this.counted(this.holderOf(headers)?.name ?? WRONG);
  }

  /** Sends a plain text response to a call that {@link check} has rejected. */
  refuse(call: HttpCall, message: string): void {
    this.markRefused(call, message);
    call.text(this.statusFor(call), message);
  }

  /** Makes the upcoming response a 401 or 403, and closes the connection after it. */
  markRefused(call: HttpCall, message: string): void {
    const { reply } = call;
    const status = this.statusFor(call);
    // Clients such as Python's `xmlrpc.client` show only the status line.
    reply.statusMessage = message.replace(/[^\x20-\x7e]/g, '?');
    addHeaders(reply, { 'WWW-Authenticate': challengesFor(call, status), Connection: 'close' }, status);
  }

  /** 401 makes a browser ask for a token, and some libraries send theirs only then. */
  statusFor({ request: { headers } }: HttpCall): 401 | 403 {
    return headers.authorization === undefined || this.holderOf(headers) === undefined ? 401 : 403;
  }

  /** Registers a callback for changes of the tokens. */
  onChange(follow: () => void): void {
    this.followers.push(follow);
  }

  /** Call when the tokens have changed. Aborts the streams and waiting calls that are no longer allowed. */
  reconsider(): void {
    for (const [{ request, connection }, needs] of this.inFlight)
      if (!this.allows(request.headers, needs)) connection.destroy();
    for (const follow of this.followers) follow();
  }

  private follow(call: HttpCall, needs: AccessLevel): void {
    const before = this.inFlight.get(call);
    if (before === undefined) call.reply.once('close', () => this.inFlight.delete(call));
    if (before === undefined || isAtLeast(needs, before)) this.inFlight.set(call, needs);
  }

  /**
   * Undefined for an unknown token. It is never treated as anonymous, so that its sender notices the mistake while the
   * token file still has a `*` line.
   */
  private holderOf(headers: IncomingHttpHeaders | undefined): Principal | undefined {
    const { current } = this.tokens;
    const token = headers === undefined ? undefined : tokenIn(headers);
    return token === undefined ? current.everybody : current.holderOf(token);
  }

  private lack(headers: IncomingHttpHeaders | undefined, needs: AccessLevel, what: string): string {
    const holder = this.holderOf(headers);
    if (holder === undefined) return `this server does not know the token; check it, and ${HOW}`;
    const need = `${what} needs a token of level ${needs}`;
    return headers?.authorization === undefined
      ? `${need}; ${HOW}`
      : `${need}; ${holder.name} has ${holder.level}`;
  }
}

/** RFC 6750, section 3. Each challenge is a header of its own, because browsers read only one from each. */
function challengesFor({ request: { headers } }: HttpCall, status: 401 | 403): string[] {
  if (status === 403) return [`Bearer ${REALM}, error="insufficient_scope"`];
  const isWrong = /^bearer /i.test(headers.authorization ?? '');
  return [`Basic ${REALM}`, `Bearer ${REALM}${isWrong ? ', error="invalid_token"' : ''}`];
}

/** The token of a request: undefined without an `Authorization` header, and empty if the header is malformed. */
export function tokenIn({ authorization }: IncomingHttpHeaders): string | undefined {
  if (authorization === undefined) return undefined;
  const [, scheme = '', credentials = ''] = /^(\w+) +(\S+)$/.exec(authorization) ?? [];
  if (scheme.toLowerCase() === 'bearer') return credentials;
  if (scheme.toLowerCase() !== 'basic') return '';
  // RFC 7617: a user name holds no colon, but a password may.
  const userAndPassword = Buffer.from(credentials, 'base64').toString();
  const colon = userAndPassword.indexOf(':');
  return colon < 0 ? '' : userAndPassword.slice(colon + 1);
}
