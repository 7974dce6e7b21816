import type { ChangeResult } from '../../protocol/command.js';
import { bytesOfRecord, bytesOfValue } from '../../protocol/sizes.js';
import type { TokenRecord } from '../../protocol/tokens.js';
import { isWholeNumber } from './revisions.js';
import { SizedMap } from './sizedMap.js';
import { type PartLoader, recordsFrom, SnapshotError, type StatePart } from './statePart.js';

/** The most tokens that a cluster holds. Revoked digests do not count, because a revocation is never refused. */
export const TOKENS_MAX = 100_000;

/** The snapshot record of a token, or of a revoked digest. */
type TokenTableRecord = { readonly token: TokenRecord } | { readonly revoked: string };

type HeldToken = TokenRecord | 'revoked';

/** The clients' tokens by their digests, and the digests that are revoked for ever. No call on keys reaches them. */
export class TokenTable implements StatePart<TokenTableRecord> {
  /** Called after each change, and after a snapshot was installed. Must not change the replicated state. */
  onChanged: (() => void) | undefined;
  private held = new SizedMap<HeldToken>(bytesOfHeld);
  private tokenCount = 0;
  private lastRevision = 0;

  constructor(private readonly currentRevision: () => number = () => 0) {}

  /** The revision of the last change, or of the snapshot that was loaded since. No command may use this. */
  get changedAt(): number {
    return this.lastRevision;
  }

  /** The number of tokens, without the revoked ones. */
  get size(): number {
    return this.tokenCount;
  }

  /** Whether there is neither a token nor a revoked digest. */
  get isEmpty(): boolean {
    return this.held.size === 0;
  }

  get bytes(): number {
    return this.held.bytes;
  }

  get(digest: string): TokenRecord | 'revoked' | undefined {
    return this.held.get(digest);
  }

  /** The tokens that are not revoked, including the expired ones. */
  *values(): IterableIterator<TokenRecord> {
    for (const [, held] of this.held.entries()) if (held !== 'revoked') yield held;
  }

  *revokedDigests(): IterableIterator<string> {
    for (const [digest, held] of this.held.entries()) if (held === 'revoked') yield digest;
  }

  /** Adds or replaces the tokens that are not revoked, or none if the table would exceed {@link TOKENS_MAX}. */
  add(tokens: readonly TokenRecord[]): ChangeResult {
    const admitted = this.admit(tokens);
    if (admitted === undefined) return 'tooLarge';
    for (const token of admitted) {
      if (this.get(token.digest) === undefined) this.tokenCount += 1;
      this.held.set(token.digest, copyToken(token));
    }
    this.noteChange();
    return 'applied';
  }

  /** By how much {@link add} would change {@link bytes}. */
  growthBy(tokens: readonly TokenRecord[]): number {
    return (this.admit(tokens) ?? []).reduce(
      (sum, token) => sum + bytesOfHeld(token.digest, token) - this.held.bytesAt(token.digest),
      0,
    );
  }

  /** A digest need not be in the table: it may be that of a line of the tokens file. */
  revoke(digests: readonly string[]): ChangeResult {
    for (const digest of digests) {
      if (typeof this.get(digest) === 'object') this.tokenCount -= 1;
      this.held.set(digest, 'revoked');
    }
    this.noteChange();
    return 'applied';
  }

  bytesFreedBy(digests: readonly string[]): number {
    return [...new Set(digests)].reduce((sum, digest) => sum + this.held.bytesAt(digest), 0);
  }

  records(): Iterator<unknown> {
    return recordsFrom(this.held.freeze(), (digest, held): TokenTableRecord[] => [
      held === 'revoked' ? { revoked: digest } : { token: held },
    ]);
  }

  load(): PartLoader<TokenTableRecord> {
    const held = new SizedMap<HeldToken>(bytesOfHeld);
    let tokenCount = 0;
    return {
      add: (record) => {
        const isValid = 'token' in record ? isTokenRecord(record.token) : isDigest(record.revoked);
        const digest = isValid && ('token' in record ? record.token.digest : record.revoked);
        if (digest === false || held.get(digest) !== undefined)
          throw new SnapshotError('a record of the snapshot is not a valid token, or is a duplicate');
        held.set(digest, 'token' in record ? copyToken(record.token) : 'revoked');
        if ('token' in record) tokenCount += 1;
      },
      install: () => {
        this.held = held;
        this.tokenCount = tokenCount;
        this.noteChange();
      },
    };
  }

  /** The last token of each digest that is not revoked; undefined if they do not fit. */
  private admit(tokens: readonly TokenRecord[]): readonly TokenRecord[] | undefined {
    const byDigest = new Map(tokens.map((token) => [token.digest, token]));
    const admitted = [...byDigest.values()].filter(({ digest }) => this.get(digest) !== 'revoked');
    const added = admitted.filter(({ digest }) => this.get(digest) === undefined);
    return this.tokenCount + added.length > TOKENS_MAX ? undefined : admitted;
  }

  private noteChange(): void {
    this.lastRevision = this.currentRevision();
    this.onChanged?.();
  }
}

/** Whether a record of a snapshot belongs to the table. Its loader validates the rest. */
export function isTokenTableRecord(record: unknown): record is TokenTableRecord {
  return typeof record === 'object' && record !== null && ('token' in record || 'revoked' in record);
}

export function isDigest(value: unknown): value is string {
  return typeof value === 'string' && /^[0-9a-f]{64}$/.test(value);
}

/** Checks only the form. What permissions mean may change between releases, and the effect of an entry must not. */
export function isTokenRecord(value: unknown): value is TokenRecord {
  const { digest, name, permissions, expires_at = 0 } = (value ?? {}) as Readonly<Record<string, unknown>>;
  return (
    isDigest(digest) &&
    typeof name === 'string' &&
    typeof permissions === 'string' &&
    isWholeNumber(expires_at)
  );
}

/** Only the members of a token, in the order that they have in entries and snapshots. */
export function copyToken({ digest, name, permissions, expires_at }: TokenRecord): TokenRecord {
  return { digest, name, permissions, ...(expires_at !== undefined && { expires_at }) };
}

/** A revoked digest has no size, so that a full store accepts a revocation. */
function bytesOfHeld(digest: string, held: HeldToken): number {
  return held === 'revoked' ? 0 : bytesOfRecord(digest, bytesOfValue([held.name, held.permissions]));
}
