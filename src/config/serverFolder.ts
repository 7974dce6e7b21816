// The folder that `surfstore setup` writes for the servers, and the flags that it stands for.
import { existsSync, lstatSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { dirname, join, relative, resolve } from 'node:path';
import { pathWord } from './advice.js';
import { ConfigError } from './clusterFile.js';
import type { ServerOptions } from './options.js';

/** The name of the servers' folder, beside the files that must stay with the administrator. */
export const SERVERS_FOLDER = 'servers';
export const CA_KEY_FILE = 'ca.key';
export const ADMIN_FILE = 'admin.env';

const DATA_SUFFIX = '-data';

/** The paths of a servers' folder. */
export interface ServerFolder {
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
    data: resolve(folder) + DATA_SUFFIX,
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
  if (flags.dataDir === undefined && flags.inMemory !== true)
    requireOwnData(resolve(dirname(tokens)), dataDir);
  return {
    tokens,
    tls,
    etcd: true,
    chaosHooks: false,
    ...(flags.inMemory !== true && { dataDir }),
    ...flags,
  };
}

/**
 * The data is found by the folder's name, so a folder under another name would start empty servers.
 *
 * @param dataDir the directory of one server, or the parent of all
 * @throws ConfigError if the data may lie under another name
 */
function requireOwnData(folder: string, dataDir: string): void {
  if (lstatSync(folder).isSymbolicLink())
    throw new ConfigError(`${folder} is a symbolic link: give the folder itself, or add --data-dir`);
  if (existsSync(dataDir)) return;
  const server = relative(pathsIn(folder).data, dataDir);
  const former = findFormerNames(folder)
    .map((name) => pathsIn(name).data)
    .find((data) => existsSync(join(data, server || 'server0')));
  if (former === undefined) return;
  const found = join(former, server);
  const parent = server === '' ? '' : `mkdir -p -m 700 ${pathWord(dirname(dataDir))} && `;
  throw new ConfigError(
    `${dataDir} does not exist, but ${found} does, so the folder seems to have been renamed or copied; to start without data, create the first directory; ` +
      `to keep the data, stop its servers, and run: ${parent}mv ${pathWord(found)} ${pathWord(dataDir)}`,
  );
}

/** The folders beside this one that have left data, and that are gone or list the same servers. */
function findFormerNames(folder: string): string[] {
  const serversOf = (path: string): string | undefined =>
    unlessUnreadable(() => readFileSync(pathsIn(path).clusterFile, 'latin1'));
  return (unlessUnreadable(() => readdirSync(dirname(folder))) ?? [])
    .filter((name) => name.endsWith(DATA_SUFFIX) && name !== DATA_SUFFIX)
    .map((name) => join(dirname(folder), name.slice(0, -DATA_SUFFIX.length)))
    .filter((other) => !existsSync(other) || serversOf(other) === serversOf(folder));
}

function unlessUnreadable<Result>(read: () => Result): Result | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}
