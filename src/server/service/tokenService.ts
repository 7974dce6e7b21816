import { credentialOf, problemOfRecord, type TokenLine, type Tokens } from '../../config/tokensFile.js';
import { type JsonObject, requireMembers } from '../../protocol/argumentChecks.js';
import { InputError } from '../../protocol/inputError.js';
import type { ExpiringToken } from '../../protocol/sample.js';
import {
  type ListedToken,
  type TokenList,
  type TokenRecord,
  TOKENS_PER_CALL,
} from '../../protocol/tokens.js';
import type { NodeId } from '../../raft/types.js';
import type { Replica } from '../replica/replica.js';
import { definitionOf } from '../stateMachine/commandTable.js';
import { isDigest, isTokenRecord, TOKENS_MAX } from '../stateMachine/tokenTable.js';
import type { RequestContext } from './context.js';
import type { Handlers } from './handlers.js';
import { requireLevel } from './permissions.js';
import type { ReplicatedLog } from './replicatedLog.js';
import type { TokenUses } from './tokenUses.js';

const DAY_MS = 24 * 60 * 60 * 1000;
const EXPIRY_WARNING_MS = 14 * DAY_MS;
/** A token is in use if it was used within this time, which covers a monthly job. */
const IN_USE_MS = 32 * DAY_MS;
/** A sample must stay short. */
const EXPIRING_MAX = 10;
const PERMISSIONS_CHARS_MAX = 4096;
/** The last moment of the year 9999. */
const EXPIRY_MS_MAX = 253_402_300_799_999;

/** What only one server knows: the lines of its file, and when each credential was last used there. */
interface TokenReport {
  readonly lines: readonly TokenLine[];
  readonly uses: readonly (readonly [credential: string, atMs: number])[];
}

export interface TokenParts {
  readonly file: { readonly current: Tokens };
  readonly uses: TokenUses;
  /** False without a data directory: a restart of all servers would then undo each revocation. */
  readonly isDurable: boolean;
  /** Fetches a peer's {@link TokenService.reportText}. */
  readonly reportOf: (peer: NodeId) => Promise<string>;
}

/** Adds, revokes and lists the tokens of the cluster. */
export class TokenService {
  /** @param parts undefined for a server without `--tokens` */
  constructor(
    private readonly replica: Pick<Replica, 'state' | 'status'>,
    private readonly log: Pick<ReplicatedLog, 'linearizableRead' | 'proposeIdempotent'>,
    private readonly parts: TokenParts | undefined,
  ) {}

  /** @throws InputError, ServiceError */
  async add(given: unknown, context: RequestContext): Promise<void> {
    requireLevel(context, 'peer');
    if (this.parts === undefined)
      throw new InputError(
        'this server admits every caller, so a token would protect nothing; first start all servers with --tokens FILE',
      );
    const tokens = checkList('tokens', given).map(checkToken);
    this.refusePeerTokens(tokens.map(({ digest }) => digest));
    const { result } = await this.log.proposeIdempotent({ type: 'addTokens', tokens }, context);
    if (result !== 'applied')
      throw new InputError(`a cluster has at most ${TOKENS_MAX} tokens; first remove those that are unused`);
  }

  /** @throws InputError, ServiceError */
  async remove(given: unknown, context: RequestContext): Promise<void> {
    requireLevel(context, 'peer');
    const digests = checkList('digests', given).map(checkDigest);
    this.refusePeerTokens(digests);
    await this.log.proposeIdempotent({ type: 'revokeTokens', digests }, context);
  }

  /** The tokens of the cluster, and the lines of all files. Where both have a token, the cluster's counts. */
  async list(context: RequestContext): Promise<TokenList> {
    requireLevel(context, 'peer');
    const { state, status } = this.replica;
    const reports = await Promise.all(
      status.members.ids.map(async (id) => ({ id, report: await this.reportOf(id) })),
    );
    await this.log.linearizableRead(context);
    const table = state.requireContents().tokens;
    const listed = new Map<string, Omit<ListedToken, 'in_files_of'> & { in_files_of: NodeId[] }>();
    const lastUses = new Map<string, number>();
    for (const token of table.values())
      listed.set(token.digest, { ...token, in_cluster: true, in_files_of: [], revoked: false });
    for (const { id, report } of reports) {
      for (const line of report?.lines ?? []) {
        const { digest, permissions, expiresAt } = line;
        const credential = credentialOf(line);
        const token = listed.get(credential) ?? {
          ...(digest !== undefined && { digest }),
          name: credential === '*' ? '*' : line.isNamed ? line.name : '',
          permissions,
          ...(expiresAt !== undefined && { expires_at: expiresAt }),
          in_cluster: false,
          in_files_of: [] as NodeId[],
          revoked: permissions.toLowerCase() !== 'peer' && table.get(credential) === 'revoked',
        };
        listed.set(credential, token);
        token.in_files_of.push(id);
      }
      for (const [credential, atMs] of report?.uses ?? [])
        lastUses.set(credential, Math.max(atMs, lastUses.get(credential) ?? 0));
    }
    return {
      replicated:
        this.parts?.isDurable !== false &&
        state.level.current >= (definitionOf({ type: 'revokeTokens', digests: [] }).needsLevel ?? 0),
      tokens: Array.from(listed, ([credential, token]) => {
        const atMs = lastUses.get(credential);
        return atMs === undefined ? token : { ...token, last_used_at: atMs };
      }),
      unanswered: reports.filter(({ report }) => report === undefined).map(({ id }) => id),
    };
  }

  /** This server's part of a listing, as JSON. Only for peers. */
  reportText(): string {
    return JSON.stringify(this.ownReport());
  }

  /** The tokens that are in use at this server and expire soon, the first to expire first. */
  expiring(nowMs = Date.now()): ExpiringToken[] {
    const found: ExpiringToken[] = [];
    for (const [credential, usedAtMs] of this.parts?.uses.all ?? []) {
      const record = this.replica.state.tokens.get(credential);
      if (record === 'revoked' || nowMs - usedAtMs > IN_USE_MS) continue;
      const line = record === undefined ? this.parts?.file.current.holders.get(credential) : undefined;
      const atMs = record?.expires_at ?? line?.expiresAt ?? Infinity;
      if (atMs > nowMs && atMs - nowMs <= EXPIRY_WARNING_MS)
        found.push({ name: record?.name ?? line?.principal.name ?? '', atMs });
    }
    return found.sort((one, other) => one.atMs - other.atMs).slice(0, EXPIRING_MAX);
  }

  private ownReport(): TokenReport {
    return { lines: this.parts?.file.current.lines ?? [], uses: [...(this.parts?.uses.all ?? [])] };
  }

  /** Undefined if the server does not answer, or is too old to know the call. */
  private async reportOf(server: NodeId): Promise<TokenReport | undefined> {
    if (server === this.replica.status.id || this.parts === undefined) return this.ownReport();
    try {
      return JSON.parse(await this.parts.reportOf(server)) as TokenReport;
    } catch {
      return undefined;
    }
  }

  private refusePeerTokens(digests: readonly string[]): void {
    const holders = this.parts?.file.current.holders;
    if (digests.some((digest) => holders?.get(digest)?.isPeer === true))
      throw new InputError(
        'a token of level peer is only in the file of tokens; change it there, on every server',
      );
  }
}

function checkList(name: string, given: unknown): readonly unknown[] {
  if (Array.isArray(given) && given.length > 0 && given.length <= TOKENS_PER_CALL) return given;
  throw new InputError(`${name} must be a list of 1 to ${TOKENS_PER_CALL} items`);
}

function checkDigest(given: unknown): string {
  if (isDigest(given)) return given;
  throw new InputError('a digest is the SHA-256 of a token, as 64 lowercase hexadecimal digits');
}

function checkToken(given: unknown): TokenRecord {
  if (!isTokenRecord(given) || (given.expires_at ?? 0) > EXPIRY_MS_MAX)
    throw new InputError(
      'a token is {digest, name, permissions}, with a SHA-256 in lowercase hexadecimal, and may have expires_at in milliseconds since 1970',
    );
  requireMembers('a token', given as unknown as JsonObject, ['digest', 'name', 'permissions', 'expires_at']);
  const problem =
    given.permissions.length > PERMISSIONS_CHARS_MAX
      ? `its permissions have more than ${PERMISSIONS_CHARS_MAX} characters`
      : problemOfRecord(given);
  if (problem !== undefined) throw new InputError(`a token is not valid: ${problem}`);
  return given;
}

export function tokenHandlers(service: TokenService): Handlers<'tokens'> {
  return {
    getTokens: (_argument, context) => service.list(context),
    addTokens: ({ tokens }, context) => service.add(tokens, context).then(() => ({ applied: true })),
    removeTokens: ({ digests }, context) => service.remove(digests, context).then(() => ({ applied: true })),
  };
}
