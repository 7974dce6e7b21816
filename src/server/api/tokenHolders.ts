import { type Holder, holderOfRecord, type Principal, type Tokens } from '../../config/tokensFile.js';
import type { TokenRecord } from '../../protocol/tokens.js';
import type { TokenTable } from '../stateMachine/tokenTable.js';

/** Why a token admits nobody. */
export type TokenProblem = 'unknown' | 'expired' | 'revoked';

/**
 * Finds the holder of a token in the file and in the replicated table. The table decides if it has the digest, except
 * for a peer's token: no entry of the log must be able to cut the servers off from each other.
 */
export class TokenHolders {
  private parsed: { readonly file: Tokens; readonly holders: WeakMap<TokenRecord, Holder> } | undefined;

  constructor(
    private readonly file: { readonly current: Tokens },
    private readonly table: Pick<TokenTable, 'get'> | undefined,
  ) {}

  find(digest: string, nowMs: number): Principal | TokenProblem {
    const line = this.file.current.holders.get(digest);
    const record = line?.isPeer === true ? undefined : this.table?.get(digest);
    if (record === 'revoked') return record;
    const holder = record === undefined ? line : this.holderOf(record);
    if (holder === undefined) return 'unknown';
    return (holder.expiresAt ?? Infinity) <= nowMs ? 'expired' : holder.principal;
  }

  /** A principal includes the permissions of everybody, so it lasts only as long as the file. */
  private holderOf(record: TokenRecord): Holder {
    const file = this.file.current;
    if (this.parsed?.file !== file) this.parsed = { file, holders: new WeakMap() };
    const { holders } = this.parsed;
    let holder = holders.get(record);
    if (holder === undefined) holders.set(record, (holder = holderOfRecord(record, file.everybody)));
    return holder;
  }
}
