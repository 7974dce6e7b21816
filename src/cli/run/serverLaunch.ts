// From a server's arguments to a listening server. Signals and the exit code belong to serverCommand.ts.
import { join } from 'node:path';
import type { Logger } from 'pino';
import { ConfigError, readClusterFile, serverOf } from '../../config/clusterFile.js';
import { spellingOf } from '../../config/flags.js';
import {
  type ServerOptions,
  defaultOptions,
  loweredOptions,
  validateOptions,
  withinBounds,
} from '../../config/options.js';
import { findServerFolder, withFolderDefaults } from '../../config/serverFolder.js';
import { watchTlsFiles } from '../../config/tlsFiles.js';
import { watchedTokens } from '../../config/tokensFile.js';
import { createLogger, type LogSink } from '../../process/logger.js';
import { blockedPortWarning } from '../../server/dashboard/blockedPorts.js';
import { NodeLog } from '../../server/health/nodeLog.js';
import { whySecretsLeak } from '../../server/health/secretChecks.js';
import { requireProtection } from '../../server/listener/protection.js';
import { programVersion } from '../../config/version.js';
import { type RunningServer, startServer } from '../../server/start.js';
import { addressOf } from '../../wire/net/connections.js';
import { withCluster } from '../shared/advice.js';

/** A start that takes longer than this is logged once. */
const SLOW_START_MS = 1_000;
const SLOW_START = 'still starting: reading the data directory';

export interface LaunchedServer {
  readonly running: RunningServer;
  readonly log: Logger;
  /** Resolves if the server cannot continue. */
  readonly failed: Promise<Error>;
  /** Prints that the server is ready, and then logs what has happened during its start. */
  readonly announce: (print: (line: string) => void) => void;
}

/** @param sink receives the log instead of stderr */
export async function launchServer(
  config: string,
  idText: string,
  flags: Partial<ServerOptions>,
  sink?: LogSink,
): Promise<LaunchedServer> {
  const folder = findServerFolder(config);
  const clusterFile = folder?.clusterFile ?? config;
  const cluster = readClusterFile(clusterFile);
  const server = serverOf(cluster, idText);
  const options = serverOptionsFrom(
    folder === undefined ? flags : withFolderDefaults(flags, folder, join(folder.data, `server${server.id}`)),
  );
  requireProtection(server, options);
  const tls = options.tls === undefined ? undefined : watchTlsFiles(options.tls, server.host);
  const tokens = options.tokens === undefined ? undefined : watchedTokens(options.tokens);
  const leak = whySecretsLeak({ server, options, tokens });
  if (leak !== undefined) throw new ConfigError(leak);
  const complete = (text: unknown): unknown => (typeof text === 'string' ? withCluster(text) : text);
  const logger = await createLogger(options, server.id, sink);
  const log = logger.child({}, { serializers: { msg: complete, reason: complete } });
  for (const warning of cluster.warnings ?? []) log.warn(warning);
  for (const name of loweredOptions)
    if (flags[name] !== defaultOptions[name] && flags[name] !== undefined && flags[name] > options[name])
      log.warn(
        `${spellingOf(name)} is ${options[name]}, not ${flags[name]}: a higher value would be of no use`,
      );
  const listener = new NodeLog(log, options.tickMs);
  listener.holdBack();
  const failed = new Promise<Error>((resolve) => (listener.onFailed = resolve));
  const slow = setTimeout(() => log.info(SLOW_START), SLOW_START_MS).unref();
  const running = await startServer({
    cluster,
    clusterFile,
    server,
    options,
    tls,
    tokens,
    log,
    listener,
  }).finally(() => clearTimeout(slow));
  const announce = (print: (line: string) => void): void => {
    print(
      `surfstore ${programVersion}: server ${server.id} of ${cluster.servers.length} is ready at ${addressOf(server)}\n`,
    );
    const portWarning = blockedPortWarning(server.port);
    if (portWarning !== undefined) log.warn(portWarning);
    listener.ready();
  };
  return { running, log, failed, announce };
}

/** @throws ConfigError naming the flag */
export function serverOptionsFrom(flags: Partial<ServerOptions>): ServerOptions {
  const given = Object.fromEntries(Object.entries(flags).filter(([, value]) => value !== undefined));
  return withinBounds(validateOptions({ ...defaultOptions, ...given }));
}
