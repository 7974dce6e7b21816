import type { Logger } from 'pino';
import type { ClusterConfig, ServerAddress } from '../config/clusterFile.js';
import type { ServerOptions } from '../config/options.js';
import type { TlsFiles } from '../config/tlsFiles.js';
import type { Tokens } from '../config/tokensFile.js';
import type { WatchedFiles } from '../config/watchedFiles.js';
import type { NodeListener } from '../driver/listener.js';

/** A server's configuration and environment. */
export interface ServerSetup {
  readonly cluster: ClusterConfig;
  /** The path of the cluster file, which a restart would read again. */
  readonly clusterFile?: string;
  readonly server: ServerAddress;
  readonly options: ServerOptions;
  /** Access tokens. If undefined, every caller has every permission. */
  readonly tokens?: WatchedFiles<Tokens> | undefined;
  /** TLS certificates. If undefined, all connections are plaintext. */
  readonly tls?: WatchedFiles<TlsFiles> | undefined;
  readonly log: Logger;
  readonly listener: NodeListener;
}
