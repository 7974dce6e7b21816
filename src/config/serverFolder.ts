// The folder that `surfstore setup` writes for the servers, and the flags that it stands for.
import { existsSync, lstatSync, statSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { ConfigError } from './clusterFile.js';
import type { ServerOptions } from './options.js';

/** The name of the servers' folder, beside the files that must stay with the administrator. */
export const SERVERS_FOLDER = 'servers';
export const CA_KEY_FILE = 'ca.key';

/** The paths of a servers' folder. */
interface ServerFolder {
  readonly clusterFile: string;
  readonly tokens: string;
  readonly tls: string;
  /** The variables for the health check of a supervisor. */
  readonly environment: string;
  /** The parent of the data directories. It lies beside the folder, so that a copy of the folder holds no data. */
  readonly data: string;
}

export function pathsIn(folder: string): ServerFolder {
  return {
    clusterFile: join(folder, 'cluster.txt'),
    tokens: join(folder, 'tokens'),
    tls: join(folder, 'tls'),
    environment: join(folder, 'environment'),
    data: `${resolve(folder)}-data`,
  };
}

/**
 * @param path the servers' folder, or the directory in which `setup` has written it
 * @returns undefined unless the path is a directory
 * @throws ConfigError for any other directory
 */
export function findServerFolder(path: string): ServerFolder | undefined {
  if (!existsSync(path) || !statSync(path).isDirectory()) return undefined;
  const found = [path, join(path, SERVERS_FOLDER)]
    .map(pathsIn)
    .find(({ clusterFile }) => existsSync(clusterFile));
  if (found !== undefined) return found;
  throw new ConfigError(
    `${path} is a directory without a readable cluster.txt: give a cluster file, or the folder that surfstore setup has written`,
  );
}

/** The flags of a server that runs from a folder. Those that were given take precedence. */
export function withFolderDefaults(
  flags: Partial<ServerOptions>,
  { tokens, tls }: ServerFolder,
  dataDir: string,
): Partial<ServerOptions> {
  const folder = resolve(dirname(tokens));
  // The data could lie beside the link or beside its target, and the wrong guess would start an empty server.
  if (flags.dataDir === undefined && flags.inMemory !== true && lstatSync(folder).isSymbolicLink())
    throw new ConfigError(`${folder} is a symbolic link: give the folder itself, or add --data-dir`);
  return {
    tokens,
    tls,
    etcd: true,
    chaosHooks: false,
    ...(flags.inMemory !== true && { dataDir }),
    ...flags,
  };
}
