import { expect } from 'chai';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { XmlRpcClient } from '../../src/wire/xmlrpc/index.js';
import {
  atEnd,
  Cluster,
  LONG_TIMEOUT_MS,
  stopEverything,
  temporaryFolder,
} from '../../lab/cluster/cluster.js';
import { surfstore, type ExitStatus } from '../../lab/cluster/program.js';
import { ClusterSecrets, newToken } from '../../lab/cluster/secrets.js';
import { until } from '../../lab/cluster/waiting.js';

describe('a cluster with tokens and TLS', function () {
  this.timeout(5 * LONG_TIMEOUT_MS);
  const token = newToken();
  let cluster: Cluster;
  let secrets: ClusterSecrets;

  async function run(args: readonly string[], env = {}): Promise<{ status: ExitStatus; output: string }> {
    const own = { SURFSTORE_TOKEN: token, SURFSTORE_CA: secrets.ca, XDG_STATE_HOME: secrets.folder };
    const program = surfstore(args, { env: { ...own, ...env } });
    return { status: await program.closed, output: program.stdout + program.stderr };
  }

  // Server 2 has another token for its peers.
  before(async () => {
    cluster = await Cluster.prepare(3);
    secrets = new ClusterSecrets(cluster);
    await secrets.certs();
    const peer = newToken();
    for (const id of cluster.ids)
      secrets.copyTo(id, [`peer ${id === 2 ? newToken() : peer}`, `operate ${token}`]);
    await Promise.all(cluster.ids.map((id) => cluster.startServer(id, secrets.flagsOf(id))));
  });
  after(stopEverything);

  it("has its authority's key beside its directory, and never inside", async () => {
    expect(existsSync(`${secrets.tls}-ca.key`)).to.equal(true);
    const inside = await run([
      'certs',
      cluster.configFile,
      secrets.tls,
      '--new-ca',
      '--ca-key',
      join(secrets.tls, 'k'),
    ]);
    expect(inside.status).to.equal(2);
    expect(inside.output).to.include('would be copied to the servers');
  });

  it('syncs folders, with their blocks', async () => {
    const here = temporaryFolder();
    const there = temporaryFolder();
    writeFileSync(join(here, 'notes.txt'), 'secret notes');
    for (const [server, folder] of [
      [cluster.configFile, here],
      [cluster.addresses[1] ?? '', there],
    ] as const) {
      const { status, output } = await run(['sync', server, folder]);
      expect(status, output).to.equal(0);
    }
    expect(readFileSync(join(there, 'notes.txt'), 'utf8')).to.equal('secret notes');
  });

  it('ends a command that would wait forever, when its token is wrong or it has no authority', async () => {
    for (const [args, env, reason] of [
      [
        ['sync', cluster.configFile, temporaryFolder()],
        { SURFSTORE_TOKEN: newToken() },
        'check SURFSTORE_TOKEN',
      ],
      [['sync', cluster.addresses[0] ?? '', temporaryFolder()], { SURFSTORE_CA: '' }, 'set SURFSTORE_CA'],
    ] as const) {
      const { status, output } = await run(args, env);
      expect(output).to.include(reason);
      expect(status).to.equal(1);
    }
  });

  it('keeps a connection whose answer comes before Node reports the request as written', async () => {
    let connections = 0;
    const ca = (): string => {
      connections += 1;
      return readFileSync(secrets.ca, 'utf8');
    };
    const client = new XmlRpcClient({ host: 'localhost', port: cluster.port(0), credentials: { ca } });
    atEnd(() => client.close());
    for (let calls = 0; calls < 10; calls += 1) {
      await nextTurn();
      const answer = client.call('surfstore.ping', []);
      // Blocks this process, so that the answer is there when its event loop goes on.
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
      await answer;
    }
    expect(connections).to.equal(1);
  });

  it('logs which peers do not accept its token', async () => {
    const warning = /"peer":0,"reason":"[^"]*notAllowed: .*a peer does not accept this server's token/;
    await until('server 2 warns', () => warning.test(cluster.process(2).stderr), LONG_TIMEOUT_MS);
    expect(cluster.stderr).not.to.include(token);
  });
});
