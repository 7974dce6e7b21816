import { existsSync } from 'node:fs';
import { basename, dirname, isAbsolute, join, relative, resolve, sep } from 'node:path';
import { InvalidArgumentError, Option, type Command } from 'commander';
import type { IssuedCertificate } from '../../certs/certificateFolder.js';
import { withFolderLock } from '../../certs/folderLock.js';
import { withoutPlaceholders } from '../../config/placeholder.js';
import { CA_KEY_FILE, SERVERS_FOLDER } from '../../config/serverFolder.js';
import { COMMON_NAME_FORM, isCommonName } from '../../config/tokensFile.js';
import { codeOf } from '../../util/errors.js';
import { readCluster } from '../shared/clusterArgument.js';
import { asCommandError, CommandError, print, UsageError } from '../shared/command.js';

interface CertsFlags {
  readonly caKey?: string;
  readonly host?: readonly string[];
  readonly client?: string;
  readonly days: number;
  readonly renew?: boolean;
  readonly newCa?: boolean;
  readonly dropOldCa?: boolean;
}

export const CERTIFICATE_DAYS = 365;
const DAYS_MAX = 3650;

export function certsCommand(program: Command): void {
  const withoutCertificate = ['renew', 'host', 'days'];
  program
    .command('certs')
    .description(
      'create a certificate authority and the files for --tls, renew the certificate, or replace the authority',
    )
    .argument('<config>', 'cluster file')
    .argument('<folder>', 'where to write tls.crt, tls.key and ca.crt; all servers use the same files')
    .option(
      '--ca-key <file>',
      "the authority's key, which no server needs (default: FOLDER-ca.key, or the ca.key of setup)",
    )
    .option('--host <name>', 'an additional name or address of the servers; may be repeated', collect)
    .option('--days <number>', 'how long the certificate is valid', parseDays, CERTIFICATE_DAYS)
    .option('--renew', 'write a new tls.crt from the newest authority; remove tls.key first for a new key')
    .addOption(
      new Option('--new-ca', 'add a new authority to ca.crt; run --renew afterwards').conflicts(
        withoutCertificate,
      ),
    )
    .addOption(
      new Option('--drop-old-ca', 'after --renew: leave only the newest authority in ca.crt').conflicts([
        ...withoutCertificate,
        'newCa',
      ]),
    )
    .addOption(
      new Option('--client <name>', 'write FOLDER-NAME.crt and FOLDER-NAME.key, for a client of the etcd API')
        .argParser(parseName)
        .conflicts(['renew', 'host', 'newCa', 'dropOldCa']),
    )
    .action((config: string, folder: string, flags: CertsFlags) =>
      withFolderLock(folder, () => run(config, folder, flags)).catch((error: unknown) => {
        if (codeOf(error) === 'ELOCKED')
          throw new CommandError(
            `another surfstore certs is changing ${folder}; try again when it has ended`,
          );
        throw asCommandError(error);
      }),
    );
}

async function run(config: string, directory: string, flags: CertsFlags): Promise<void> {
  const hosts = [
    ...withoutPlaceholders(readCluster(config).servers).map(({ host }) => host),
    ...(flags.host ?? []),
  ];
  const caKey = caKeyPathOf(directory, flags.caKey);
  // Loaded on demand: the certificate library takes longer to load than a server takes to start.
  const { CertificateFolder } = await import('../../certs/certificateFolder.js');
  const folder = new CertificateFolder(directory, caKey);
  const { certificate, ca } = folder.paths;
  const describe = ({ hosts: names, endsAt }: IssuedCertificate): string =>
    `${certificate} is valid until ${endsAt.toISOString().slice(0, 10)} for ${names.join(', ')}.`;
  const copy = `Copy ${directory} to every server`;
  if (flags.client !== undefined) {
    const stem = join(
      privateFolderOf(directory) ?? dirname(resolve(directory)),
      `${basename(resolve(directory))}-${flags.client}`,
    );
    const endsAt = await folder.issueClient(flags.client, stem, flags.days);
    print(`${stem}.crt is valid until ${endsAt.toISOString().slice(0, 10)}.`);
    print(`Copy it to the client, with ${stem}.key and ${ca}.`);
    print(`Add a line such as "cert:write ${flags.client}" to the file of --tokens.`);
  } else if (flags.newCa === true) {
    await folder.addAuthority();
    print(`${ca} trusts a new authority too, whose key was added to ${caKey}.`);
    print(`${copy}, and ca.crt to every client. Only then run --renew.`);
  } else if (flags.dropOldCa === true) {
    const isChanged = folder.dropOldAuthorities() > 0;
    print(`${ca} trusts only the newest authority${isChanged ? '' : ' already'}.`);
    if (isChanged) print(`${copy}, and ca.crt to every client.`);
  } else if (flags.renew === true) {
    print(describe(await folder.renew(hosts, flags.days)));
    print(`${copy}; they use it within seconds.`);
  } else {
    print(describe(await folder.create(hosts, flags.days)));
    print(`${copy} (--tls), and ca.crt alone to every client (SURFSTORE_CA).`);
    print(`Keep ${caKey} to yourself: it signs certificates, and no server needs it.`);
  }
}

/** The whole folder that `setup` writes for the servers is copied, so other keys belong one level further out. */
function privateFolderOf(directory: string): string | undefined {
  const full = resolve(directory);
  const isOfSetup = full.endsWith(join(sep, SERVERS_FOLDER, 'tls')) && !existsSync(`${full}-ca.key`);
  return isOfSetup ? resolve(full, '..', '..') : undefined;
}

/** The path of the CA key file. It is outside the directory, because the whole directory is copied to the servers. */
function caKeyPathOf(directory: string, given: string | undefined): string {
  const full = resolve(directory);
  const ofSetup = privateFolderOf(directory);
  const beside = ofSetup === undefined ? `${full}-ca.key` : join(ofSetup, CA_KEY_FILE);
  const path = given ?? (isAbsolute(directory) ? beside : relative('.', beside));
  if (!resolve(path).startsWith(full.endsWith(sep) ? full : full + sep)) return path;
  throw new UsageError(`${path} would be copied to the servers with ${directory}; choose another --ca-key`);
}

function collect(value: string, earlier: readonly string[] = []): string[] {
  return [...earlier, value];
}

function parseName(text: string): string {
  if (isCommonName(text)) return text;
  throw new InvalidArgumentError(`Write ${COMMON_NAME_FORM}`);
}

function parseDays(text: string): number {
  if (/^[1-9]\d*$/.test(text) && Number(text) <= DAYS_MAX) return Number(text);
  throw new InvalidArgumentError(`Write a whole number from 1 to ${DAYS_MAX}.`);
}
