// The folder that `surfstore setup` writes, in place of a cluster file: it also supplies the CA and the token.
import { existsSync, readFileSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { type CredentialOptions, setDefaultCredentials } from '../../client/cluster/credentials.js';
import {
  ADMIN_FILE,
  findServerFolder,
  pathsIn,
  type ServerFolder,
  SERVERS_FOLDER,
} from '../../config/serverFolder.js';
import { tlsPathsIn } from '../../config/tlsFiles.js';
import { watchedTokens } from '../../config/tokensFile.js';

/** Whether this is the folder of `setup`, or its subfolder for the servers. */
export function isClusterFolder(path: string): boolean {
  return (
    path !== '' && [path, join(path, SERVERS_FOLDER)].some((each) => existsSync(pathsIn(each).clusterFile))
  );
}

/** The servers' folder that a cluster argument names, or whose cluster file it is, as in admin.env. */
export function folderAround(config: string): ServerFolder | undefined {
  if (isClusterFolder(config)) return findServerFolder(config);
  const paths = pathsIn(dirname(config));
  const isInside = resolve(config) === resolve(paths.clusterFile);
  return isInside && [config, paths.tokens, paths.tls].every((path) => existsSync(path)) ? paths : undefined;
}

/** The cluster file in a folder; any other argument as it is. @throws ConfigError for a directory without one */
export function clusterFileIn(config: string): string {
  return findServerFolder(config)?.clusterFile ?? config;
}

/**
 * The credentials for a cluster argument; none unless it is a folder. A command that needs the level `peer` gets the
 * servers' token. Any other gets SURFSTORE_TOKEN, or else the token of admin.env, or else the servers' token.
 *
 * @throws ConfigError if the servers' token is needed, and cannot be read
 */
function folderCredentials(config: string, needs?: 'peer'): CredentialOptions {
  const folder = isClusterFolder(config) ? findServerFolder(config) : undefined;
  if (folder === undefined) return {};
  const { ca } = tlsPathsIn(folder.tls);
  const personal = needs === 'peer' ? undefined : (chosenToken() ?? adminTokenFor(folder.clusterFile));
  return {
    token:
      personal ?? (existsSync(folder.tokens) ? watchedTokens(folder.tokens).current.peerToken : undefined),
    ca: existsSync(ca) ? ca : undefined,
  };
}

/**
 * Makes {@link folderCredentials} the default of every client that this command opens from now on, such as those of
 * `findCluster` and `withClient`. They stay out of the environment, which other programs inherit.
 */
export function useFolderCredentials(config: string, needs?: 'peer'): void {
  setDefaultCredentials(folderCredentials(config, needs));
}

/** SURFSTORE_TOKEN, unless a sourced admin.env has set it: that file may belong to another cluster. */
function chosenToken(): string | undefined {
  const { SURFSTORE_TOKEN: token = '', SURFSTORE_CLUSTER: cluster = '' } = process.env;
  return token.trim() === '' || (cluster !== '' && token === adminTokenFor(cluster)) ? undefined : token;
}

/** Undefined on a server's machine, which has no admin.env. */
export function adminTokenFor(clusterFile: string): string | undefined {
  const servers = dirname(resolve(clusterFile));
  if (basename(servers) !== SERVERS_FOLDER) return undefined;
  try {
    const text = readFileSync(join(servers, '..', ADMIN_FILE), 'utf8');
    return [...text.matchAll(/^\s*(?:export\s+)?SURFSTORE_TOKEN=["']?([^\s"']+)/gm)].at(-1)?.[1];
  } catch {
    return undefined;
  }
}
