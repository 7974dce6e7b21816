// Keeps the cluster file and the certificate in the servers' folder in step with a change of the members.
import { readFileSync, realpathSync } from 'node:fs';
import { basename, dirname, resolve } from 'node:path';
import { withFolderLock } from '../../certs/folderLock.js';
import { replaceFile } from '../../certs/ownedFiles.js';
import { caKeyPathOf } from '../../certs/privatePaths.js';
import { pathWord } from '../../config/advice.js';
import { parseClusterFile, readClusterFile, type ServerAddress } from '../../config/clusterFile.js';
import { isPlaceholder, placeholderFor, withoutPlaceholders } from '../../config/placeholder.js';
import type { ServerFolder } from '../../config/serverFolder.js';
import { isLoopbackOnly } from '../../process/listenAddresses.js';
import { shellWord } from '../../util/shellWord.js';
import { asCommandError } from '../shared/command.js';

/** The new address of each server; undefined for one that is removed. */
export type LineChanges = ReadonlyMap<number, string | undefined>;

const SERVER_LINE = /^\s*metadata\s*\d*\s*:/i;

/** The cluster file with these changes. Other lines and comments stay. @throws ConfigError */
export function withLines(text: string, name: string, changes: LineChanges): string {
  const { servers } = parseClusterFile(text, name);
  const isUsed = (id: number): boolean => {
    const server = servers[id];
    return changes.has(id) ? changes.get(id) !== undefined : server !== undefined && !isPlaceholder(server);
  };
  const size = Math.max(0, ...[...servers.keys(), ...changes.keys()].filter(isUsed)) + 1;
  const lineOf = (id: number): string =>
    `metadata${id}: ${changes.get(id) ?? `${placeholderFor(id)} # not a member`}`;
  const added = Array.from({ length: size }, (_line, id) => lineOf(id)).slice(servers.length);
  let id = -1;
  const lines = text.split(/\r\n|\n|\r/).flatMap((line) => {
    if (!SERVER_LINE.test(line)) return line.replace(/^(\s*m\s*:\s*)\d+/i, `$1${size}`);
    id += 1;
    if (id >= servers.length) return line;
    if (id >= size) return [];
    return [changes.has(id) ? lineOf(id) : line, ...(id === servers.length - 1 ? added : [])];
  });
  return lines.join('\n');
}

/** The folder of a command that changes the members. Each method can be repeated with the same changes. */
export class MemberFolder {
  /** @param caKey the value of `--ca-key` */
  constructor(
    readonly paths: ServerFolder,
    private readonly caKey: string | undefined,
  ) {}

  get servers(): ServerAddress[] {
    return withoutPlaceholders(readClusterFile(this.paths.clusterFile).servers);
  }

  /** Call before the cluster changes. @throws ConfigError if {@link apply} would refuse these changes */
  async check(changes: LineChanges): Promise<void> {
    await this.prepare(changes).catch(rethrow);
  }

  /** Call after the cluster has changed, so that a refusal leaves the folder alone. @returns the changed files */
  async apply(changes: LineChanges): Promise<string[]> {
    const written: string[] = [];
    // A folder that needs no change may be read-only.
    if ((await this.prepare(changes).catch(rethrow)).length === 0) return written;
    await withFolderLock(this.paths.tls, async () => {
      for (const { path, write } of await this.prepare(changes)) {
        await write();
        written.push(path);
      }
    }).catch(rethrow);
    return written;
  }

  /** How to start a server on its machine. */
  startSteps({ id, host }: Pick<ServerAddress, 'id' | 'host'>): string {
    const folder = pathWord(dirname(this.paths.clusterFile));
    const start = (path: string): string => `  surfstore server ${path} ${id} --join`;
    if (isLoopbackOnly(host)) return `Start server ${id}:\n${start(folder)}`;
    return [
      `Copy the folder to ${host}:`,
      `  scp -rp ${folder} ${shellWord(`${host.includes(':') ? `[${host}]` : host}:`)}`,
      `Start server ${id} there, or install the copy as /etc/surfstore and start the unit surfstore@${id}:`,
      start(pathWord(basename(resolve(dirname(this.paths.clusterFile))))),
    ].join('\n');
  }

  /** The certificate comes first: after an interruption, the cluster file still names the host to drop. */
  private async prepare(changes: LineChanges): Promise<{ path: string; write: () => unknown }[]> {
    const { clusterFile, tls } = this.paths;
    const before = readFileSync(clusterFile, 'utf8');
    const after = withLines(before, clusterFile, changes);
    const serversIn = (text: string): ServerAddress[] =>
      withoutPlaceholders(parseClusterFile(text, clusterFile).servers);
    const hostsOf = (servers: ServerAddress[]): string[] => servers.map(({ host }) => host.toLowerCase());
    const needed = hostsOf(serversIn(after).filter(({ id }) => changes.has(id)));
    const dropped = hostsOf(serversIn(before)).filter((host) => !hostsOf(serversIn(after)).includes(host));
    // Loaded on demand: the certificate library takes longer to load than a server takes to start.
    const { CertificateFolder } = await import('../../certs/certificateFolder.js');
    const certificates = new CertificateFolder(tls, caKeyPathOf(tls, this.caKey));
    const renew = certificates.prepareHosts(needed, dropped);
    const isEdited = JSON.stringify(serversIn(after)) !== JSON.stringify(serversIn(before));
    return [
      ...(renew === undefined ? [] : [{ path: certificates.paths.certificate, write: renew }]),
      ...(isEdited
        ? [{ path: clusterFile, write: () => replaceFile(realpathSync(clusterFile), after) }]
        : []),
    ];
  }
}

function rethrow(error: unknown): never {
  throw asCommandError(error);
}
