import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect } from 'chai';
import {
  Cluster,
  LONG_TIMEOUT_MS,
  stopEverything,
  temporaryFile,
  temporaryFolder,
} from '../../lab/cluster/cluster.js';
import { freePorts } from '../../lab/cluster/ports.js';
import { surfstore } from '../../lab/cluster/program.js';
import { XmlRpcClient } from '../../src/wire/xmlrpc/index.js';

describe('commands through a port that is forwarded to a follower', () => {
  let cluster: Cluster;
  let follower: number;
  let env: Record<string, string>;

  async function run(...args: readonly string[]) {
    const program = surfstore(args, { env });
    return `${await program.closed} ${program.stdout}${program.stderr}`.trim();
  }

  before(async () => {
    cluster = await Cluster.start(3, { durable: true, inProcess: true });
    follower = ((await cluster.leader()) + 1) % 3;
    const [forwarded = 0, closed = 0] = await freePorts(2);
    // In the commands, every other port refuses connections.
    const routes = `import net from 'node:net';
      import { syncBuiltinESMExports } from 'node:module';
      const { connect } = net;
      net.connect = (to) => connect({ ...to, port: to.port === ${forwarded} ? ${cluster.port(follower)} : ${closed} });
      syncBuiltinESMExports();`;
    env = {
      NODE_OPTIONS: `--import=${pathToFileURL(temporaryFile('routes.mjs', routes)).href}`,
      SURFSTORE_CLUSTER: `localhost:${forwarded}`,
      XDG_STATE_HOME: temporaryFolder(),
    };
  });
  after(stopEverything);

  it('read and write keys, and hold a lock', async () => {
    expect(await run('kv', 'set', 'a', 'one')).to.match(/^0/);
    expect(await run('kv', 'get', 'a')).to.match(/^0 .*"one"/);
    expect(await run('lock', 'job', '--', 'echo', 'held')).to.equal('0 held');
  });

  it('store, sync and print files', async () => {
    const folder = temporaryFolder();
    for (const name of ['a', 'b', 'c', 'd']) writeFileSync(join(folder, name), `text of ${name}`);
    expect(await run('put', temporaryFile('stored', 'by put'), 'stored')).to.match(/^0/);
    expect(await run('sync', folder, '--deadline', '60s')).to.match(/^0 .*4 uploaded, 1 downloaded/s);
    expect(readFileSync(join(folder, 'stored'), 'utf8')).to.equal('by put');
    expect(await run('kv', 'get', 'd')).to.match(/^1 .*for files, use cat/);
    expect(await run('cat', 'd')).to.equal('0 text of d');
  });

  it("leave the follower's answers to other clients as they were", async () => {
    const [other = 0] = cluster.others(await cluster.leader());
    for (const [method, ...params] of [['getfileinfomap'], ['updatefile', 'f', 1, ['h'], 'request']] as const)
      expect(await cluster.faultOf(other, method, params)).to.include({ faultCode: 1 });
  });

  it('judge the health of all servers', async () => {
    expect(await run('health', '--wait', '60s')).to.match(/^0 healthy: .*3 of 3 answer/);
    const leader = await cluster.leader();
    const [victim = 0] = cluster.others(follower).filter((id) => id !== leader);
    await cluster.takeDown(victim);
    expect(await run('health'))
      .to.match(/^1 degraded/)
      .and.include(`connection refused (asked through server ${follower})`);
  });
});

describe('a follower that forwards an update', () => {
  after(stopEverything);

  it("passes on the leader's reason for refusing it", async () => {
    const flags = ['--names', 'bmp'];
    const { cluster } = await Cluster.startWithLeader(3, { flags, up: [0, 1], inProcess: true });
    await surfstore(['server', cluster.configFile, '2']).firstLine(LONG_TIMEOUT_MS);
    const headers = { 'Surfstore-Forward': '1' };
    const client = new XmlRpcClient({ host: 'localhost', port: cluster.port(2), headers, keepAlive: false });
    expect(await client.call('updatefile', ['\u{1f3c4}', 1, ['h'], 'request']).catch(String)).to.include(
      'U+1F3C4 is beyond',
    );
  });
});
