// The tokens that a cluster replicates, and the calls that manage them. The calls need the level `peer`.

/** The most tokens or digests that one call takes. */
export const TOKENS_PER_CALL = 200;

/** A client's token in the replicated state. It never has the level `peer`. */
export interface TokenRecord {
  readonly digest: string;
  /** Empty for a token without a name. Several tokens may share one. */
  readonly name: string;
  /** As the first word of a line of the tokens file, without the expiry. */
  readonly permissions: string;
  /** In milliseconds since 1970. */
  readonly expires_at?: number;
}

/** A token of the cluster, or a line of the servers' files. */
export interface ListedToken extends Omit<TokenRecord, 'digest'> {
  /** Absent for the line with `*`, whose name is `*`, and for the line of a certificate. */
  readonly digest?: string;
  readonly in_cluster: boolean;
  /** The servers whose file has the line. */
  readonly in_files_of: readonly number[];
  /** Only the line of a file can be listed although it is revoked. */
  readonly revoked: boolean;
  /** The latest use at any server that has answered, in milliseconds since 1970. */
  readonly last_used_at?: number;
}

/** The answer of `POST /tokens`, which is linearizable. */
export interface TokenList {
  /** False while the feature level is too low, so that the other two calls fail with `levelTooLow`. */
  readonly replicated: boolean;
  readonly tokens: readonly ListedToken[];
  /** The members whose file and uses are missing. */
  readonly unanswered: readonly number[];
}
