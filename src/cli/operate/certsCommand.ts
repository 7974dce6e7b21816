import type { X509Certificate } from 'node:crypto';
import { InvalidArgumentError, Option, type Command } from 'commander';
import type { IssuedCertificate } from '../../certs/certificateFolder.js';
import { clientsOfOtherAuthorities } from '../../certs/clientCertificates.js';
import { withFolderLock } from '../../certs/folderLock.js';
import { caKeyPathOf, clientStemOf } from '../../certs/privatePaths.js';
import { withoutPlaceholders } from '../../config/placeholder.js';
import { COMMON_NAME_FORM, isCommonName } from '../../config/tokensFile.js';
import { expiresSoon, expiryText } from '../../health/certificateNotes.js';
import { codeOf } from '../../util/errors.js';
import { retyped } from '../shared/advice.js';
import { readCluster } from '../shared/clusterArgument.js';
import { folderAround } from '../shared/clusterFolder.js';
import { asCommandError, CommandError, print, UsageError, warn } from '../shared/command.js';

interface CertsFlags {
  readonly caKey?: string;
  readonly host?: readonly string[];
  readonly dropHost?: readonly string[];
  readonly client?: string;
  readonly days?: number;
  readonly renew?: boolean;
  readonly newCa?: boolean;
  readonly dropOldCa?: boolean;
}

const DAYS_MAX = 3650;
export const CA_KEY_HELP =
  "the authority's key, which no server needs (default: FOLDER-ca.key, or the ca.key of setup)";

export function certsCommand(program: Command): void {
  const withoutCertificate = ['renew', 'host', 'dropHost', 'days'];
  program
    .command('certs')
    .description(
      'create a certificate authority and the files for --tls, renew the certificate, or replace the authority',
    )
    .argument('<config>', 'cluster file, or the folder that setup has written')
    .argument(
      '[folder]',
      'where to write tls.crt, tls.key and ca.crt; all servers use the same files (default: servers/tls of setup)',
    )
    .option('--ca-key <file>', CA_KEY_HELP)
    .option('--host <name>', 'an additional name or address of the servers; may be repeated', collect)
    .option(
      '--drop-host <name>',
      'with --renew: a name or address that is no longer used; may be repeated',
      collect,
    )
    .option(
      '--days <number>',
      'how long the certificate and its renewals are valid; Safari accepts at most 825 (default: as long as the authority)',
      parseDays,
    )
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
        .conflicts(['renew', 'host', 'dropHost', 'newCa', 'dropOldCa']),
    )
    .action((config: string, given: string | undefined, flags: CertsFlags) => {
      const folder = given ?? folderAround(config)?.tls;
      if (folder === undefined)
        throw new UsageError(
          `${config} is not the folder of setup: give a cluster file, and then the directory of --tls`,
        );
      return withFolderLock(folder, () => run(config, folder, flags)).catch((error: unknown) => {
        if (codeOf(error) === 'ELOCKED')
          throw new CommandError(
            `another surfstore certs is changing ${folder}; try again when it has ended`,
          );
        throw asCommandError(error);
      });
    });
}

async function run(config: string, directory: string, flags: CertsFlags): Promise<void> {
  const hosts = [
    ...withoutPlaceholders(readCluster(config).servers).map(({ host }) => host),
    ...(flags.host ?? []),
  ];
  const used = flags.dropHost?.find((host) => hosts.includes(host));
  if (used !== undefined)
    throw new UsageError(`${used} is the host of a server, so the certificate needs it`);
  const caKey = caKeyPathOf(directory, flags.caKey);
  // Loaded on demand: the certificate library takes longer to load than a server takes to start.
  const { CertificateFolder } = await import('../../certs/certificateFolder.js');
  const folder = new CertificateFolder(directory, caKey);
  const { certificate, ca } = folder.paths;
  const copy = `Copy ${directory} to every server`;
  if (flags.client !== undefined) {
    const stem = clientStemOf(directory, flags.client);
    report(`${stem}.crt`, await folder.issueClient(flags.client, stem, flags.days));
    print(`Copy it to the client, with ${stem}.key and ${ca}.`);
    print(`Add a line such as "cert:write ${flags.client}" to the file of --tokens.`);
  } else if (flags.newCa === true) {
    await folder.addAuthority();
    print(`${ca} trusts a new authority too, whose key was added to ${caKey}.`);
    print(`${copy}, and ca.crt to every client. Only then run: ${step({ '--renew': true })}`);
    print('Then renew each certificate of --client, and finish with --drop-old-ca.');
  } else if (flags.dropOldCa === true) {
    const isChanged = folder.dropOldAuthorities((newest) => requireRenewedClients(directory, newest)) > 0;
    print(`${ca} trusts only the newest authority${isChanged ? '' : ' already'}.`);
    if (isChanged) print(`${copy}, and ca.crt to every client.`);
  } else if (flags.renew === true) {
    report(certificate, await folder.renew(hosts, flags.days, flags.dropHost));
    print(`${copy}; they use it within seconds.`);
  } else {
    report(certificate, await folder.create(hosts, flags.days));
    print(`${copy} (--tls), and ca.crt alone to every client (SURFSTORE_CA).`);
    print(`Keep ${caKey} to yourself: it signs certificates, and no server needs it.`);
  }
}

function report(path: string, { hosts, endsAt, authorityEndsAt }: IssuedCertificate): void {
  const names = hosts.length === 0 ? '' : ` for ${hosts.join(', ')}`;
  const limit = endsAt >= authorityEndsAt ? ' Its authority ends then.' : '';
  print(`${path} is valid until ${endsAt.toISOString().slice(0, 10)}${names}.${limit}`);
  if (expiresSoon(authorityEndsAt.getTime(), Date.now()))
    warn(
      `warning: the authority ${expiryText(authorityEndsAt.getTime(), Date.now())}, and no renewal outlasts it; to replace it, run: ${step({ '--new-ca': true })}`,
    );
}

/** @throws CommandError that names the clients */
function requireRenewedClients(directory: string, newest: X509Certificate): void {
  const names = clientsOfOtherAuthorities(directory, newest);
  if (names.length > 0)
    throw new CommandError(
      `nothing was changed, because these clients have no certificate from the newest authority: ${names.join(', ')}. ` +
        `For a client that is gone, remove its cert: line and ${clientStemOf(directory, 'NAME')}.crt. The others need the files ` +
        `that this writes: ${names.map((name) => step({ '--client': name })).join(' && ')}`,
    );
}

/** The running command, with its folder and its key, for another step. */
function step(flags: Parameters<typeof retyped>[0]): string {
  const others = ['--renew', '--new-ca', '--drop-old-ca', '--client', '--host', '--drop-host', '--days'];
  return retyped({ ...Object.fromEntries(others.map((name) => [name, false])), ...flags });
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
