import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { Cluster, LONG_TIMEOUT_MS, temporaryFolder } from '../cluster/cluster.js';
import { Program, root } from '../cluster/program.js';
import { ClusterSecrets, newToken } from '../cluster/secrets.js';
import { until, within } from '../cluster/waiting.js';

const AXMLRPC = '/usr/share/java/axmlrpc.jar';

/** A client in `lab/system/languages`: it writes version 1 of a file, reads the map, and prints that version. */
interface Language {
  readonly name: string;
  /** Debian's packages. */
  readonly packages: string;
  /** The command that runs it, before its arguments; undefined when something is not installed. */
  readonly prepare: () => readonly string[] | undefined;
}

function source(name: string): string {
  return join(root, 'lab', 'system', 'languages', name);
}

function succeeds(file: string, ...args: readonly string[]): boolean {
  return spawnSync(file, args, { stdio: 'ignore' }).status === 0;
}

function script(interpreter: string, check: readonly string[], file: string): Language['prepare'] {
  return () => (succeeds(interpreter, ...check) ? [interpreter, source(file)] : undefined);
}

const languages: readonly Language[] = [
  { name: 'Python', packages: 'python3', prepare: script('python3', ['-c', 'import ssl'], 'client.py') },
  {
    name: 'Ruby',
    packages: 'ruby ruby-xmlrpc',
    prepare: script('ruby', ['-rxmlrpc/client', '-e1'], 'client.rb'),
  },
  {
    name: 'Perl',
    packages: 'librpc-xml-perl liblwp-protocol-https-perl',
    prepare: script('perl', ['-MRPC::XML::Client', '-MLWP::Protocol::https', '-e1'], 'client.pl'),
  },
  {
    name: 'PHP',
    packages: 'php-cli php-curl php-xmlrpc',
    prepare: script('php', ['-r', 'curl_init(); xmlrpc_encode(1);'], 'client.php'),
  },
  {
    name: 'Java',
    packages: 'default-jdk-headless libaxmlrpc-java',
    prepare: () =>
      existsSync(AXMLRPC) && succeeds('javac', '-version')
        ? ['java', '-cp', AXMLRPC, source('Client.java')]
        : undefined,
  },
  { name: 'C', packages: 'gcc libxmlrpc-core-c3-dev libcurl4-openssl-dev', prepare: compileC },
];

function compileC(): string[] | undefined {
  const libraries = spawnSync('xmlrpc-c-config', ['client', '--libs'], { encoding: 'utf8' });
  if (libraries.status !== 0 || !succeeds('cc', '--version') || !succeeds('curl-config', '--libs'))
    return undefined;
  const program = join(temporaryFolder(), 'client');
  const args = ['-o', program, source('client.c'), ...libraries.stdout.trim().split(/\s+/)];
  const compiled = spawnSync('cc', args, { encoding: 'utf8' });
  if (compiled.status !== 0) throw new Error(`client.c does not compile: ${compiled.stderr}`);
  return [program];
}

/**
 * Runs each client against a server with `--tokens` and `--tls-only`, halfway through a change of its authority. Each
 * must be served, and fail both with a wrong token and with another authority.
 */
export async function runLanguages(
  main: string | undefined,
): Promise<Record<'ran' | 'skipped' | 'problems', string[]>> {
  const cluster = await Cluster.prepare(1, [], { main, startMs: LONG_TIMEOUT_MS });
  const secrets = new ClusterSecrets(cluster);
  const unrelated = new ClusterSecrets(cluster);
  const token = newToken();
  await unrelated.certs();
  for (const flags of [[], ['--new-ca'], ['--renew']]) await secrets.certs(...flags);
  secrets.copyTo(0, [`peer ${newToken()}`, `write ${token}`]);
  await cluster.startServer(0, secrets.flagsOf(0));
  const server = cluster.process(0);
  await until('the server leads', () => server.stderr.includes('this server leads'), LONG_TIMEOUT_MS);
  const cases = [
    { what: 'its token and authority', env: {}, expected: /^0 1\n$/ },
    {
      what: 'a wrong token',
      env: { SURFSTORE_TOKEN: newToken() },
      expected: /^[1-9].*(?:401|notAllowed|Unauthorized|Authorization)/s,
    },
    { what: 'another authority', env: { SURFSTORE_CA: unrelated.ca }, expected: /^[1-9].*certificat/is },
  ];
  const ran: string[] = [];
  const skipped: string[] = [];
  const problems: string[] = [];
  for (const { name, packages, prepare } of languages) {
    const command = prepare();
    if (command === undefined) {
      skipped.push(name);
      console.log(`${name.padEnd(8)}skipped: apt-get install ${packages}`);
      continue;
    }
    const known = problems.length;
    for (const { what, env, expected } of cases) {
      const client = new Program([...command, `localhost:${cluster.port(0)}`, `${name}.txt`], {
        env: { SURFSTORE_TOKEN: token, SURFSTORE_CA: secrets.ca, ...env },
      });
      const status = await within(client.closed, 2 * LONG_TIMEOUT_MS, `the end of the client in ${name}`);
      const outcome = `${status} ${client.stdout}${status === 0 ? '' : client.stderr}`;
      if (!expected.test(outcome)) problems.push(`${name} with ${what}: exit code and output are ${outcome}`);
    }
    ran.push(name);
    if (problems.length === known)
      console.log(`${name.padEnd(8)}served; fails with a wrong token, and with another authority`);
  }
  return { ran, skipped, problems };
}
