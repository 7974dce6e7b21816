import type { IncomingHttpHeaders } from 'node:http';
import type { Socket } from 'node:net';
import { isAtLeast, type AccessLevel, type Principal, type Tokens } from '../../config/tokensFile.js';
import { ANONYMOUS } from '../../protocol/authors.js';
import { RevokedTokenError, ServiceError } from '../../protocol/errors.js';
import { OPERATIONS } from '../../protocol/operations/operations.js';
import { type Right, isGrantedAnywhere } from '../../util/grants.js';
import { digestOfToken } from '../../util/tokenDigest.js';
import type { Caller } from '../../wire/http/clientCall.js';
import { HttpCall } from '../../wire/http/httpCall.js';
import { certifiedNameOf } from '../../wire/net/clientCertificate.js';
import type { Connection } from '../../wire/xmlrpc/index.js';
import { permits, levelText, PermissionError } from '../service/permissions.js';
import { addHeaders } from './addedHeaders.js';
import { PEER_HEADER } from '../peers/peerClient.js';
import { namesRecipient } from '../peers/recipient.js';
import type { TokenUses } from '../service/tokenUses.js';
import type { TokenTable } from '../stateMachine/tokenTable.js';
import { TokenHolders, type TokenProblem } from './tokenHolders.js';
import type { TokenRounds } from './tokenRounds.js';

/** The name under which requests with a token that is not valid are counted. */
const WRONG = '(wrong)';
const HOW = 'send it as the password of Basic, or as Bearer';
const AUDITED_CHARS_MAX = 300;
/** The call that `backup follow` repeats, as it is logged for HTTP and for XML-RPC. */
const POLLS = [`POST ${OPERATIONS.getAllChanges.path}`, 'surfstore.getallchanges(...)'];
const REALM = 'realm="surfstore"';

/**
 * What a method or request requires before it reaches the service. A plain level is one for the whole store, so limited
 * tokens are refused by default. `prefix read` and `prefix write` admit them too; the service then checks each name.
 * `status` admits both limited tokens, whose clients must find the leader, and the level `monitor`.
 */
export type Needs = AccessLevel | `prefix ${Right}` | 'status';

/** What a server has for the tokens of its cluster. */
interface ClusterTokens {
  readonly table: Pick<TokenTable, 'get'>;
  readonly rounds: Pick<TokenRounds, 'join'>;
  readonly uses: Pick<TokenUses, 'note'>;
}

/** Whether the calls that need this are logged with their author. */
export function isAudited(needs: Needs): boolean {
  return needs === 'operate' || needs === 'backup';
}

export function levelOf(needs: Needs): AccessLevel {
  if (needs === 'status') return 'monitor';
  return needs === 'prefix read' ? 'read' : needs === 'prefix write' ? 'write' : needs;
}

/**
 * Token authentication and authorization: checks each request's token against the tokens that are currently valid. A
 * server without `--tokens` has no `Access` object, so its calls pay no overhead.
 */
export class Access {
  private polls = { hour: 0, callers: new Set<string>() };

  /** In-flight calls, each with its principal and the highest level that it has required. */
  private readonly inFlight = new Map<HttpCall, { principal: Principal; level: AccessLevel }>();
  private readonly followers: (() => void)[] = [];
  /** A request is checked up to four times, and equal requests share their headers. */
  private readonly digests = new WeakMap<IncomingHttpHeaders, string>();
  private readonly holders: TokenHolders;

  /** @param counted receives the name of the token of each request */
  constructor(
    private readonly tokens: { readonly current: Tokens },
    private readonly counted: (name: string) => void,
    private readonly log?: { info(fields: object, message: string): void },
    private readonly cluster?: ClusterTokens,
  ) {
    this.holders = new TokenHolders(tokens, cluster?.table);
  }

  get current(): Tokens {
    return this.tokens.current;
  }

  /** The holder of a token, as far as this server knows. */
  find(token: string): Principal | TokenProblem {
    return this.holders.find(digestOfToken(token), Date.now());
  }

  /**
   * Must precede the refusal of an unknown token, because this server may be behind. Never rejects.
   * @returns the error for the caller if the server cannot find out, so that the caller tries again
   */
  catchUp(): Promise<ServiceError | undefined> {
    return this.cluster?.rounds.join() ?? Promise.resolve(undefined);
  }

  /** Whether a request needs {@link catchUp}. That of a peer never does: its token is in the file, and reads depend on it. */
  mayBeNew(headers: IncomingHttpHeaders): boolean {
    if (this.cluster === undefined || this.lookUp(headers) !== 'unknown') return false;
    return tokenIn(headers) !== '' && headers[PEER_HEADER] === undefined && !namesRecipient(headers);
  }

  /** @param headers undefined for a JSON lines connection */
  allows(headers: IncomingHttpHeaders | undefined, needs: Needs): boolean {
    const holder = this.holderOf(headers);
    return holder !== undefined && meets(holder, needs);
  }

  /**
   * Authorizes a call. The call is aborted later if its token loses this permission.
   * @param what describes the call in the error message
   * @returns the caller's principal, or the error if the call is not allowed
   */
  check(call: Caller, needs: Needs, what: string): Principal | ServiceError {
    const isHttp = call instanceof HttpCall;
    const headers = isHttp ? call.request.headers : undefined;
    const principal = this.lookUp(headers);
    if (typeof principal === 'string' || !meets(principal, needs))
      return refusalOf(principal, headers, levelOf(needs), what);
    if (isHttp && !call.isGone) this.follow(call, principal, levelOf(needs));
    return principal;
  }

  /** Logs a call of an operator that has been authorized, before it runs. The polls of a follower are logged once an hour. */
  audit(
    { author }: Principal,
    call: string,
    note: string | undefined,
    { remoteAddress: from }: Connection,
  ): void {
    const fields = { author: author ?? ANONYMOUS, note, from, call: call.slice(0, AUDITED_CHARS_MAX) };
    if (POLLS.includes(call)) {
      const caller = JSON.stringify([author, from]);
      const hour = Math.floor(Date.now() / 3_600_000);
      if (this.polls.hour !== hour) this.polls = { hour, callers: new Set() };
      if (this.polls.callers.has(caller)) return;
      this.polls.callers.add(caller);
    }
    this.log?.info(fields, 'operator call');
  }

  /** The holder of the connection's client certificate, if that is valid and has a line. */
  certifiedHolderOf(connection: Socket): Principal | undefined {
    return this.current.certified.get(certifiedNameOf(connection) ?? '');
  }

  /** Counts a request, or a JSON lines connection, under the name of its token. */
  count(headers: IncomingHttpHeaders | undefined): void {
    this.countAs(this.holderOf(headers));
  }

  /** @param principal undefined for an unknown token */
  countAs(principal: Principal | undefined): void {
    this.counted(principal?.name ?? WRONG);
    if (principal?.credential !== undefined) this.cluster?.uses.note(principal.credential);
  }

  /** Registers a callback for changes of the tokens. */
  onChange(follow: () => void): void {
    this.followers.push(follow);
  }

  /** Call when the tokens have changed. Aborts the streams and waiting calls that are no longer allowed. */
  reconsider(): void {
    for (const [{ request, connection }, { principal, level }] of this.inFlight)
      if (!retains(this.holderOf(request.headers), principal, level)) connection.destroy();
    for (const follow of this.followers) follow();
  }

  private follow(call: HttpCall, principal: Principal, level: AccessLevel): void {
    const before = this.inFlight.get(call);
    if (before === undefined) {
      call.reply.once('close', () => this.inFlight.delete(call));
      this.inFlight.set(call, { principal, level });
    } else {
      before.principal = principal;
      if (isAtLeast(level, before.level)) before.level = level;
    }
  }

  /**
   * Undefined for an unknown token. It is never treated as anonymous, so that its sender notices the mistake while the
   * token file still has a `*` line.
   */
  private holderOf(headers: IncomingHttpHeaders | undefined): Principal | undefined {
    const found = this.lookUp(headers);
    return typeof found === 'string' ? undefined : found;
  }

  private lookUp(headers: IncomingHttpHeaders | undefined): Principal | TokenProblem {
    if (headers?.authorization === undefined) return this.current.everybody;
    let digest = this.digests.get(headers);
    if (digest === undefined) this.digests.set(headers, (digest = digestOfToken(tokenIn(headers) ?? '')));
    return this.holders.find(digest, Date.now());
  }
}

export function meets(principal: Principal, needs: Needs): boolean {
  const level = levelOf(needs);
  return (
    isAtLeast(principal.level, level) ||
    (level !== needs && isGrantedAnywhere(principal.grants, level === 'write' ? level : 'read'))
  );
}

/** Whether a token still has everything that it had for calls of this level. The names of a call are not recorded. */
export function retains(now: Principal | undefined, before: Principal, level: AccessLevel): boolean {
  if (now === undefined) return false;
  if (isAtLeast(now.level, level)) return true;
  return (
    isAtLeast(now.level, before.level) &&
    before.grants.every(({ right, of, prefix }) =>
      permits(now, level === 'read' || level === 'monitor' ? 'read' : right, of, prefix),
    )
  );
}

function refusalOf(
  principal: Principal | TokenProblem,
  headers: IncomingHttpHeaders | undefined,
  level: AccessLevel,
  what: string,
): ServiceError {
  if (principal === 'revoked') return new RevokedTokenError();
  if (principal === 'expired')
    return new ServiceError('notAllowed', 'the token has expired; ask for a new one');
  if (principal === 'unknown')
    return new ServiceError('notAllowed', `this server does not know the token; check it, and ${HOW}`);
  const lack = `${what} needs ${levelText(level, principal)}`;
  return headers?.authorization === undefined
    ? new ServiceError('notAllowed', `${lack}; ${HOW}`)
    : new PermissionError(lack, principal);
}

/** Sends a plain text response to a call that {@link Access.check} or the service has refused. */
export function refuse(call: HttpCall, error: Error): void {
  call.text(markRefused(call, error), error.message);
}

/** Makes the upcoming response a 401 or 403, and closes the connection after it. */
export function markRefused(call: HttpCall, error: Error, message = error.message): 401 | 403 {
  const { request, reply } = call;
  // 401 makes a browser ask for a token, and some libraries send theirs only then.
  const status = error instanceof PermissionError && request.headers.authorization !== undefined ? 403 : 401;
  // Clients such as Python's `xmlrpc.client` show only the status line.
  reply.statusMessage = message.replace(/[^\x20-\x7e]/g, '?');
  addHeaders(reply, { 'WWW-Authenticate': challengesFor(call, status), Connection: 'close' }, status);
  return status;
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
