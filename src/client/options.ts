import type { CredentialOptions } from './credentials.js';
import type { ServerInfo } from './leaderFinder.js';
import type { BackoffOptions } from './operation.js';

/** The options of a client of a cluster. */
export interface ClusterClientOptions extends CredentialOptions {
  /** All servers of the cluster, in the order of the cluster file. */
  readonly servers: readonly ServerInfo[];
  /**
   * How long one operation may take in total, retries included; `Infinity` to wait for as long as the cluster blocks.
   * @default 30000
   */
  readonly deadlineMs?: number;
  /**
   * How long one attempt waits for a server to begin its answer before the next server is tried: this one may be cut
   * off from the others. A call of more than 64 KiB gets four more seconds per MiB.
   *
   * @default 3000
   */
  readonly attemptMs?: number;
  readonly backoff?: Partial<BackoffOptions>;
}
