import { rmSync } from 'node:fs';
import { expect } from 'chai';
import { Cluster, quickElections, stopEverything } from '../../lab/cluster/cluster.js';
import { freePorts } from '../../lab/cluster/ports.js';
import { callSurfstore } from '../../lab/cluster/inProcess.js';
import { surfstore } from '../../lab/cluster/program.js';

async function init(
  cluster: Cluster,
  timeout = '60s',
  start: typeof surfstore | typeof callSurfstore = callSurfstore,
) {
  const program = start(['init', cluster.configFile, '--timeout', timeout]);
  return `${await program.closed} ${program.stdout}${program.stderr}`;
}

describe('surfstore init', () => {
  afterEach(stopEverything);

  const joining = { durable: true, flags: [...quickElections, '--join'] };

  it('forms one cluster when it runs twice at once, and none after two disks are lost', async () => {
    const cluster = await Cluster.start(3, { ...joining, up: [0, 1, 2], inProcess: true });
    const outputs = await Promise.all([init(cluster, '60s', surfstore), init(cluster, '60s', surfstore)]);
    await cluster.waitForVoters();
    const id = (await cluster.status(2))['cluster'] as string;
    for (const output of outputs) expect(output).to.match(/^0 /).and.include(`the cluster ${id}`);
    expect(await init(cluster)).to.match(/^0 .*nothing was changed/);
    expect(await cluster.call(0, 'init')).to.equal(false);

    await cluster.call(2, 'crash');
    await cluster.takeDown(0, 1);
    for (const lost of [0, 1]) rmSync(cluster.dataDir(lost), { recursive: true });
    await cluster.restart(0, 1);
    expect(await init(cluster)).to.match(/^0 server 2 already belongs/);
    expect((await cluster.faultOf(0, 'init')).message).to.include('server 2 has no empty data directory');
    await cluster.takeDown(2);
    expect(await init(cluster, '0s')).to.match(/^3 .*every server must answer; server 2/);
    expect((await cluster.faultOf(0, 'init')).message).to.include('server 2 does not answer');
    for (const lost of [0, 1]) expect(await cluster.status(lost)).to.include({ isJoining: true });
  });

  it('leaves a growing cluster alone, for which health advises member add', async () => {
    const cluster = await Cluster.start(3, { durable: true, inProcess: true });
    cluster.list([...cluster.ports, ...(await freePorts(2))]);
    await cluster.restart(3, 4);
    expect(await init(cluster)).to.match(/^0 .*nothing was changed/);
    const health = callSurfstore(['health', cluster.configFile]);
    expect(await health.closed).to.equal(2);
    expect(health.stdout).to.include(`member add ${cluster.configFile} 3 4`);
  });

  it('forms a cluster of one', async () => {
    expect(await init(await Cluster.start(1, { ...joining, up: [0], inProcess: true }))).to.match(
      /^0 bootstrapped/,
    );
  });

  it('refuses a server in memory', async () => {
    expect(await init(await Cluster.start(1, { inProcess: true }))).to.match(/^2 .*--data-dir and --join/);
  });
});
