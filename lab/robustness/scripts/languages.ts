import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { LONG_TIMEOUT_MS, temporaryFolder } from '../../cluster/cluster.js';
import { Program } from '../../cluster/program.js';
import { ClusterSecrets, newToken } from '../../cluster/secrets.js';
import { within } from '../../cluster/waiting.js';
import { install, type Package } from '../../etcd/installation.js';
import { scriptedFault } from './script.js';

const AXMLRPC = '/usr/share/java/axmlrpc.jar';

/** A client in `lab/robustness/scripts/languages`: it writes version 1 of a file, reads the map, and prints that version. */
interface Language {
  readonly name: string;
  /** Debian's packages. */
  readonly packages: readonly Package[];
  /** Returns the command that runs it, before its arguments. */
  readonly build: () => readonly string[];
}

function source(name: string): string {
  return join(import.meta.dirname, 'languages', name);
}

const clients: readonly Language[] = [
  { name: 'Python', packages: [], build: () => ['python3', source('client.py')] },
  { name: 'Ruby', packages: ['ruby', 'ruby-xmlrpc'], build: () => ['ruby', source('client.rb')] },
  {
    name: 'Perl',
    packages: ['librpc-xml-perl', 'liblwp-protocol-https-perl'],
    build: () => ['perl', source('client.pl')],
  },
  {
    name: 'PHP',
    packages: ['php-cli', 'php-curl', 'php-xmlrpc'],
    build: () => ['php', source('client.php')],
  },
  {
    name: 'Java',
    packages: ['default-jdk-headless', 'libaxmlrpc-java'],
    build: () => ['java', '-cp', AXMLRPC, source('Client.java')],
  },
  { name: 'C', packages: ['libxmlrpc-core-c3-dev', 'libcurl4-openssl-dev'], build: compileC },
];

function compileC(): string[] {
  const libraries = spawnSync('xmlrpc-c-config', ['client', '--libs'], { encoding: 'utf8' });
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
export const languages = scriptedFault({
  planNeeds: { servers: 1, secure: true },
  prepare: () => install(clients.flatMap(({ packages }) => packages))[0],
  async inject({ bed, operator, say }) {
    const { access, cluster } = bed;
    const { secrets, tokens } = access;
    const unrelated = new ClusterSecrets(cluster);
    await unrelated.certs();
    for (const flag of ['--new-ca', '--renew']) await secrets.certs(flag);
    access.giveClients(tokens);
    await bed.restart(0);
    await operator.leader();
    const cases = [
      { what: 'its token and authority', env: {}, expected: /^0 1\n$/ },
      {
        what: 'a wrong token',
        env: { SURFSTORE_TOKEN: newToken() },
        expected: /^[1-9].*(?:401|notAllowed|Unauthorized|Authorization)/s,
      },
      { what: 'another authority', env: { SURFSTORE_CA: unrelated.ca }, expected: /^[1-9].*certificat/is },
    ];
    for (const { name, build } of clients) {
      const command = build();
      for (const { what, env, expected } of cases) {
        const client = new Program([...command, `localhost:${cluster.port(0)}`, `${name}.txt`], {
          env: { SURFSTORE_TOKEN: tokens.write, SURFSTORE_CA: secrets.ca, ...env },
        });
        const status = await within(client.closed, 2 * LONG_TIMEOUT_MS, `the end of the client in ${name}`);
        const outcome = `${status} ${client.stdout}${status === 0 ? '' : client.stderr}`;
        assert.ok(expected.test(outcome), `${name} with ${what}: exit code and output are ${outcome}`);
      }
      say(`${name} is served, and fails with a wrong token and with another authority`);
    }
  },
});
