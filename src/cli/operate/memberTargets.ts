// The servers that a `member` command names: by their numbers in the cluster file, or by their addresses.
import { existsSync } from 'node:fs';
import { InvalidArgumentError } from 'commander';
import type { ClusterMembers } from '../../client/index.js';
import { AddressError, parseAddress } from '../../config/address.js';
import { addressOf, areSameServers, clusterSizeMax, serverOf } from '../../config/clusterFile.js';
import { isPlaceholder } from '../../config/placeholder.js';
import { readCluster } from '../shared/clusterArgument.js';
import { folderAround, isClusterFolder } from '../shared/clusterFolder.js';
import { UsageError } from '../shared/command.js';
import { type LineChanges, MemberFolder } from './memberFolder.js';

/** A server's number, or its `HOST:PORT`. */
export type Target = number | string;

/** A server number, and the address in its line of the cluster file. */
export interface Line {
  readonly id: number;
  readonly address: string;
}

export function parseId(text: string): number {
  if (/^\d{1,9}$/.test(text) && Number(text) < clusterSizeMax) return Number(text);
  throw new InvalidArgumentError(`Write the number of a server, from 0 to ${clusterSizeMax - 1}.`);
}

export function parseMemberAddress(text: string): string {
  try {
    const address = parseAddress(text);
    if (/^[0.:]+$/.test(address.host))
      throw new InvalidArgumentError('Write the host by which the other servers reach it.');
    return addressOf(address);
  } catch (error) {
    throw error instanceof AddressError ? new InvalidArgumentError(error.message) : error;
  }
}

export function parseTarget(text: string): Target {
  return text.includes(':') ? parseMemberAddress(text) : parseId(text);
}

/**
 * The folder that the command updates. With a cluster file and numbers alone, the user keeps the files.
 *
 * @throws UsageError for an address without a folder
 */
export function folderFor(
  config: string,
  targets: readonly Target[],
  caKey?: string,
): MemberFolder | undefined {
  if (!isClusterFolder(config) && targets.every((target) => typeof target === 'number')) return undefined;
  const paths = folderAround(config);
  if (paths !== undefined) return new MemberFolder(paths, caKey);
  throw new UsageError(
    `${config} is not the folder of setup, which a HOST:PORT needs: name that folder first, or give a cluster file and the numbers of its lines`,
  );
}

/** @throws CommandError, ConfigError */
export function lineOf(config: string, id: number): Line {
  if (!existsSync(config))
    throw new UsageError(
      `${config} is not a cluster file: this command takes the address of server ${id} from its line in that file`,
    );
  const cluster = readCluster(config);
  const server = id < cluster.servers.length ? serverOf(cluster, String(id)) : undefined;
  if (server !== undefined && !isPlaceholder(server)) return { id, address: addressOf(server) };
  throw new UsageError(
    isClusterFolder(config)
      ? `${config} has no address for server ${id}: give its HOST:PORT`
      : `${config} has no address for server ${id}: write "metadata${id}: HOST:PORT" as metadata line ${id + 1}, with M at least ${id + 1}`,
  );
}

/** The members, followed by the other servers of the folder. A copy of the folder may be older than the members. */
export function knownLines({ members }: ClusterMembers, folder: MemberFolder | undefined): Line[] {
  const listed = (folder?.servers ?? []).map((server) => ({ id: server.id, address: addressOf(server) }));
  const known = members.filter(({ address }) => address !== '');
  return [...known, ...listed.filter(({ id }) => !known.some((member) => member.id === id))];
}

export function lineAt(lines: readonly Line[], address: string): Line | undefined {
  return lines.find((line) => areSameServers([line.address], [address]));
}

/** A known address keeps its number, so that the command can be repeated. A new one gets the next number. */
export function numbered(targets: readonly (Line | string)[], known: readonly Line[]): Line[] {
  const lines: Line[] = [];
  for (const target of targets) {
    const all = [...known, ...lines];
    const next = Math.max(...all.map(({ id }) => id)) + 1;
    const line = typeof target === 'string' ? (lineAt(all, target) ?? { id: next, address: target }) : target;
    if (!lines.some(({ id }) => id === line.id)) lines.push(line);
  }
  return lines;
}

/** These lines, and those that the folder lacks because another copy of it was used to add or move their members. */
export function changesFor(
  lines: readonly Line[],
  { members }: ClusterMembers,
  folder: MemberFolder,
): LineChanges {
  const listed = folder.servers.map((server) => ({ id: server.id, address: addressOf(server) }));
  const missing = members.filter(({ id, address }) => address !== '' && lineAt(listed, address)?.id !== id);
  return new Map([...missing, ...lines].map(({ id, address }) => [id, address]));
}
