import { existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import type { Command } from 'commander';
import { AddressError, parseAddress } from '../../config/address.js';
import { pathWord } from '../../config/advice.js';
import { addressOf, parseClusterFile } from '../../config/clusterFile.js';
import { ADMIN_FILE, CA_KEY_FILE, pathsIn, SERVERS_FOLDER } from '../../config/serverFolder.js';
import { tlsPathsIn } from '../../config/tlsFiles.js';
import { digestLineOf } from '../../config/tokensFile.js';
import { isLoopbackOnly } from '../../process/listenAddresses.js';
import { digestOfToken } from '../../util/tokenDigest.js';
import { shellWord } from '../../util/shellWord.js';
import { asCommandError, print, UsageError } from '../shared/command.js';
import { generateToken } from './tokenFile.js';

const BACKUP_FILE = 'backup.env';

export function setupCommand(program: Command): void {
  program
    .command('setup')
    .description('write the cluster file, the certificates and the tokens of a secure cluster')
    .argument('<folder>', 'a new or empty directory')
    .argument('<servers...>', 'HOST:PORT of each server; three or five are usual')
    .action(async (directory: string, servers: string[]) => {
      if (/^[^/]*:\d+$/.test(directory))
        throw new UsageError(`${directory} is an address: name a new directory first, such as my-cluster`);
      const addresses = servers.map(addressIn);
      if (addresses.some(({ host }) => /^[0.:]+$/.test(host)))
        throw new UsageError(
          '0.0.0.0 and [::] name no machine: give the host by which clients reach each server',
        );
      // Whatever is created here, also by the certificate library, is private from the start.
      const umask = process.umask(0o077);
      try {
        await writeFiles(directory, addresses);
      } catch (error) {
        throw asCommandError(error);
      } finally {
        process.umask(umask);
      }
      print(
        nextSteps(
          directory,
          addresses.every(({ host }) => isLoopbackOnly(host)),
        ),
      );
    });
}

type Address = ReturnType<typeof parseAddress>;

function addressIn(text: string, at: number): Address {
  try {
    return parseAddress(text);
  } catch (error) {
    throw error instanceof AddressError ? new UsageError(`server ${at}: ${error.message}`) : error;
  }
}

async function writeFiles(directory: string, addresses: readonly Address[]): Promise<void> {
  const lines = addresses.map((address, id) => `metadata${id}: ${addressOf(address)}`);
  const clusterText = [`M: ${lines.length}`, ...lines, ''].join('\n');
  parseClusterFile(clusterText, 'cluster.txt');
  if (existsSync(directory) && readdirSync(directory).some((name) => name !== 'lost+found'))
    throw new UsageError(`${directory} is not empty, and nothing was changed: name a new directory`);
  const [folder = '', caKey = '', adminFile = '', backupFile = ''] = [
    SERVERS_FOLDER,
    CA_KEY_FILE,
    ADMIN_FILE,
    BACKUP_FILE,
  ].map((name) => resolve(directory, name));
  const paths = pathsIn(folder);
  const write = (path: string, texts: readonly string[]): void =>
    writeFileSync(path, texts.map((line) => `${line}\n`).join(''), { flag: 'wx', flush: true });
  mkdirSync(directory, { recursive: true });
  // Of two commands that run at the same time, only one creates this folder.
  mkdirSync(folder);
  try {
    const { CertificateFolder } = await import('../../certs/certificateFolder.js');
    await new CertificateFolder(paths.tls, caKey).create(addresses.map(({ host }) => host));
    const tokens = [`peer ${generateToken()} servers`];
    const issue = (name: string, permissions: string): string => {
      const token = generateToken();
      tokens.push(digestLineOf({ digest: digestOfToken(token), name, permissions }));
      return `SURFSTORE_TOKEN=${token}`;
    };
    const exports = (token: string): string[] =>
      [
        `SURFSTORE_CLUSTER=${shellWord(paths.clusterFile)}`,
        `SURFSTORE_CA=${shellWord(tlsPathsIn(paths.tls).ca)}`,
        token,
      ].map((assignment) => `export ${assignment}`);
    write(adminFile, exports(issue('admin', 'operate')));
    write(backupFile, exports(issue('backup', 'backup')));
    write(paths.environment, [issue('monitor', 'monitor')]);
    write(paths.tokens, tokens);
    writeFileSync(paths.clusterFile, clusterText, { flag: 'wx', flush: true });
  } catch (error) {
    for (const path of [folder, caKey, adminFile, backupFile]) rmSync(path, { recursive: true, force: true });
    throw error;
  }
}

function nextSteps(directory: string, isLocal: boolean): string {
  const pathOf = (name: string): string => pathWord(join(directory, name));
  const folder = pathOf(SERVERS_FOLDER);
  const start = isLocal
    ? ['Start the servers:', `  surfstore cluster ${folder}`]
    : [
        `Copy ${folder} to each machine with its permissions (scp -rp), and start one server there, counting from 0:`,
        `  surfstore server ${SERVERS_FOLDER} ID`,
      ];
  return [
    ...start,
    'Then, in another shell:',
    `  source ${shellWord(resolve(directory, ADMIN_FILE))}`,
    '  surfstore health --wait 30s',
    `Keep ${pathOf(CA_KEY_FILE)}, ${pathOf(ADMIN_FILE)} and ${pathOf(BACKUP_FILE)} to yourself: no server needs them.`,
  ].join('\n');
}
