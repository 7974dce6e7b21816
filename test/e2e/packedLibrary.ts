import { expect } from 'chai';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { credentialsOf } from '../../src/client/cluster/credentials.js';
import { SurfStoreClient } from '../../src/client/index.js';
import { XmlRpcClient } from '../../src/wire/xmlrpc/index.js';
import {
  atEnd,
  Cluster,
  LONG_TIMEOUT_MS,
  stopEverything,
  temporaryFolder,
} from '../../lab/cluster/cluster.js';
import { freePorts } from '../../lab/cluster/ports.js';
import { Program, surfstoreCommand } from '../../lab/cluster/program.js';
import { ClusterSecrets, newToken } from '../../lab/cluster/secrets.js';
import { until } from '../../lab/cluster/waiting.js';

/** What `jest.useFakeTimers()` does to the globals. Node's own modules keep the real `nextTick` there, as they do here. */
const FAKE_TIMERS = `
  const never = Object.assign(() => ({ unref() {} }), { clock: {} });
  Object.assign(globalThis, { setTimeout: never, setInterval: never, setImmediate: never, queueMicrotask: never });
  globalThis.performance = { now: () => 0 };
  globalThis.process = Object.create(process, { nextTick: { value: never } });`;

/** Declares tests within those of the package, because packing takes seconds. */
export function itWorksAsLibrary(unpackInto: (folder: string) => void): void {
  const token = newToken();
  let project: string;
  let ca: string;
  /** The first is that of the crashed server, which can only name the others. */
  let urls: readonly [string, ...string[]];

  before(async () => {
    project = temporaryFolder();
    const installed = join(project, 'node_modules', 'surfstore');
    mkdirSync(installed, { recursive: true });
    unpackInto(installed);

    const cluster = await Cluster.prepare(3, [], { inProcess: true });
    const secrets = new ClusterSecrets(cluster);
    await secrets.certs();
    const tokens = [`peer ${newToken()}`, `operate ${token}`];
    for (const id of cluster.ids) secrets.copyTo(id, tokens);
    await Promise.all(cluster.ids.map((id) => cluster.startServer(id, secrets.flagsOf(id))));
    const urlOf = (id: number): string => `https://localhost:${cluster.port(id)}`;
    ca = secrets.ca;
    urls = [urlOf(0), urlOf(1), urlOf(2)];
    const client = new SurfStoreClient(urls, { token, ca, deadlineMs: LONG_TIMEOUT_MS });
    atEnd(() => client.close());
    // Until all servers are voters, the cluster may not survive a crash.
    for (const id of cluster.ids) {
      const credentials = credentialsOf({ token, ca });
      const server = new XmlRpcClient({
        host: 'localhost',
        port: cluster.port(id),
        credentials,
        keepAlive: false,
      });
      const isVoter = async (): Promise<boolean> => {
        const status = (await server.call('surfstore.status')) as Map<string, unknown>;
        return status.get('standing') !== 'founder' && status.get('standing') !== 'learner';
      };
      await until(`server ${id} is a voter`, isVoter, LONG_TIMEOUT_MS);
    }
    await client.updateFile('first', 1, []);
    await client.crash(0);
  });
  after(stopEverything);

  /** The output of a command that trusts the cluster's CA as it does the public ones, without SURFSTORE_CA. */
  async function run(command: readonly string[], env: Record<string, string> = {}): Promise<string> {
    const program = new Program(command, {
      cwd: project,
      env: { SURFSTORE_TOKEN: token, NODE_EXTRA_CA_CERTS: ca, ...env },
    });
    expect(await program.closed, program.stderr).to.equal(0);
    return program.stdout;
  }

  function runFile(name: string, text: string, env?: Record<string, string>): Promise<string> {
    writeFileSync(join(project, name), text);
    return run([process.execPath, name, urls[0]], env);
  }

  it('is an ES module, whose errors are also those of the CommonJS build', async () => {
    const program = `
      import { createRequire } from 'node:module';
      import { ClientError, KeyValueClient } from 'surfstore';
      import { ConfigError } from 'surfstore/cluster-file';
      const required = createRequire(import.meta.url)('surfstore');
      const client = new KeyValueClient(process.argv[2]);
      await client.put('esm', 1);
      const error = await client.append('esm', 2).catch((thrown) => thrown);
      class Own extends ClientError {}
      console.log(required.ClientError === ClientError, error instanceof required.ClientError);
      console.log(error instanceof Own, error instanceof ConfigError, null instanceof ClientError);
      try { new required.KeyValueClient('h:1', { token: 'a b' }); } catch (e) { console.log(e instanceof ConfigError); }
      client.close();`;
    expect(await runFile('esm.mjs', program)).to.equal('false true\nfalse false false\ntrue\n');
  });

  // The crashed server is tried first, and the last call must wait for its deadline: both need real timers.
  const useWith = (freePort: number): string => `
    const client = new KeyValueClient(process.argv[2]);
    const absent = new KeyValueClient('localhost:${freePort}', { deadlineMs: 100 });
    client.put('cjs', 1)
      .then(async () => console.log(await client.get('cjs'), await absent.get('k').catch(({ code }) => code)))
      .finally(() => [client, absent].forEach((each) => each.close()));`;
  const load = "const { KeyValueClient } = require('surfstore');";

  it('can be required before or after fake timers are installed', async () => {
    const [freePort = 0] = await freePorts(1);
    const use = useWith(freePort);
    expect(await runFile('before.cjs', load + FAKE_TIMERS + use)).to.equal('1 noLeader\n');
    expect(await runFile('after.cjs', FAKE_TIMERS + load + use)).to.equal('1 noLeader\n');
  });

  it('does not trust an https address whose CA is unknown', async () => {
    const program = `${load} new KeyValueClient(process.argv[2]).get('k').catch(({ code }) => console.log(code));`;
    expect(await runFile('untrusted.cjs', program, { NODE_EXTRA_CA_CERTS: '' })).to.equal('denied\n');
  });

  it('is what lets sync use an https URL', async () => {
    const one = temporaryFolder();
    const other = temporaryFolder();
    writeFileSync(join(one, 'a.txt'), 'kelp');
    for (const folder of [one, other]) await run([...surfstoreCommand, 'sync', urls[0], folder]);
    expect(readFileSync(join(other, 'a.txt'), 'utf8')).to.equal('kelp');
  });
}
