// Where the keys lie that the servers must not get: outside of the directory that is copied to them.
import { existsSync } from 'node:fs';
import { basename, dirname, isAbsolute, join, relative, resolve, sep } from 'node:path';
import { ConfigError } from '../config/clusterFile.js';
import { CA_KEY_FILE, SERVERS_FOLDER } from '../config/serverFolder.js';

/** The whole folder that `setup` writes for the servers is copied, so other keys belong one level further out. */
function privateFolderOf(directory: string): string | undefined {
  const full = resolve(directory);
  const isOfSetup = full.endsWith(join(sep, SERVERS_FOLDER, 'tls')) && !existsSync(`${full}-ca.key`);
  return isOfSetup ? resolve(full, '..', '..') : undefined;
}

/** The path of the CA key file for the directory of `--tls`. @throws ConfigError if the given one lies inside */
export function caKeyPathOf(directory: string, given?: string): string {
  const full = resolve(directory);
  const ofSetup = privateFolderOf(directory);
  const beside = ofSetup === undefined ? `${full}-ca.key` : join(ofSetup, CA_KEY_FILE);
  const path = given ?? (isAbsolute(directory) ? beside : relative('.', beside));
  if (!resolve(path).startsWith(full.endsWith(sep) ? full : full + sep)) return path;
  throw new ConfigError(`${path} would be copied to the servers with ${directory}; choose another --ca-key`);
}

/** The path of a client's certificate and key, without `.crt` and `.key`. */
export function clientStemOf(directory: string, name: string): string {
  const full = resolve(directory);
  return join(privateFolderOf(directory) ?? dirname(full), `${basename(full)}-${name}`);
}
