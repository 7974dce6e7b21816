import { expect } from 'chai';
import { X509Certificate } from 'node:crypto';
import { cpSync, readFileSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { quickElections, stopEverything, temporaryFolder } from '../../lab/cluster/cluster.js';
import { callSurfstore, InProcessServer } from '../../lab/cluster/inProcess.js';
import { freePorts } from '../../lab/cluster/ports.js';
import { surfstore } from '../../lab/cluster/program.js';

describe('member commands with the folder of setup', () => {
  let cwd: string;
  /** Each stands for a machine, with a host of its own. */
  let addresses: string[];
  let servers: InProcessServer[];

  /** The exit code and all output of a command. The library for certificates defines global variables. */
  async function run(line: string): Promise<string> {
    const program = (line.startsWith('health') ? callSurfstore : surfstore)(line.split(' '), { cwd });
    return `${await program.closed} ${program.stdout}${program.stderr}`;
  }

  /** Starts a server from its machine's copy of the folder. */
  async function start(machine: number, id: number): Promise<InProcessServer> {
    const server = new InProcessServer([
      join(cwd, `machine${machine}`),
      String(id),
      '--join',
      ...quickElections,
    ]);
    await server.ready;
    return server;
  }

  function copyAndStart(machine: number, id = machine): Promise<InProcessServer> {
    cpSync(join(cwd, 'c/servers'), join(cwd, `machine${machine}`), { recursive: true });
    return start(machine, id);
  }

  const textOf = (path: string): string => readFileSync(join(cwd, 'c/servers', path), 'utf8');
  const certifiedHosts = (): string | undefined => new X509Certificate(textOf('tls/tls.crt')).subjectAltName;

  beforeEach(async function () {
    // Other systems have only one loopback address.
    if (process.platform !== 'linux') this.skip();
    cwd = temporaryFolder();
    addresses = (await freePorts(5)).map((port, at) => `127.0.0.${at + 10}:${port}`);
    await run(`setup c ${addresses.slice(0, 3).join(' ')}`);
    servers = await Promise.all([0, 1, 2].map((id) => copyAndStart(id)));
    expect(await run('init c --timeout 60s')).to.match(/^0 /);
    expect(await run('health c --wait 60s')).to.match(/^0 /);
  });
  afterEach(stopEverything);

  it('add machines with one copy each, can be repeated, and remove them again', async () => {
    const original = textOf('cluster.txt');
    const hosts = certifiedHosts();
    const add = `member add c ${addresses[3]} ${addresses[4]}`;
    expect(await run(`${add} --wait 1ms`)).to.match(
      /^1 .*surfstore server c\/servers 4 --join.*without --join need/s,
    );
    await Promise.all([copyAndStart(3), copyAndStart(4)]);
    expect(await run(add))
      .to.match(/^0 .*the voters are servers 0, 1, 2, 3 and 4/s)
      .and.not.include('updated');
    expect(await run('health c --wait 60s')).to.match(/^0 /);
    for (const server of [addresses[3], 4]) expect(await run(`member remove c ${server}`)).to.match(/^0 /);
    expect(textOf('cluster.txt')).to.equal(original);
    expect(certifiedHosts()).to.equal(hosts);
  });

  it('replace a dead machine with one copy, after which the others restart with their old files', async () => {
    await servers[2].kill();
    const move = `member move c 2 ${addresses[3]} --timeout 60s`;
    expect(await run(`${move} --wait 1ms`)).to.include('surfstore server c/servers 2 --join');
    expect(certifiedHosts()).to.include('127.0.0.13').and.not.include('127.0.0.12');
    await copyAndStart(3, 2);
    expect(await run(move)).to.match(/^0 /);
    await servers[0].kill();
    await start(0, 0);
    expect(await run('health c --wait 60s')).to.match(/^0 /);
  });

  it('go by the members, and not by an old copy of the folder', async () => {
    cpSync(join(cwd, 'c'), join(cwd, 'old'), { recursive: true });
    await servers[2].kill();
    expect(await run(`member move c 2 ${addresses[3]} --timeout 60s --no-wait`)).to.match(/^0 /);
    expect(await run(`member remove old ${addresses[2]}`)).to.match(/^1 .*no member has the address/);
    expect(await run(`member add old ${addresses[4]} --no-wait`)).to.match(/^0 /);
    expect(readFileSync(join(cwd, 'old/servers/cluster.txt'), 'utf8')).to.include(
      `metadata2: ${addresses[3]}`,
    );

    await Promise.all(servers.map((server) => server.kill()));
    expect(await run('recover machine0 0 --data-dir machine0-data/server0')).to.include(
      `lacks server 2 at ${addresses[3]} and server 3 at ${addresses[4]}`,
    );
  });

  it('change nothing if the cluster refuses, or the key of the authority is missing', async () => {
    const files = (): string[] => ['cluster.txt', 'tls/tls.crt'].map(textOf);
    const before = files();
    expect(await run(`member move c 7 ${addresses[3]}`)).to.match(/^1 .*was not moved/);
    renameSync(join(cwd, 'c/ca.key'), join(cwd, 'kept.key'));
    expect(await run(`member add c ${addresses[3]}`)).to.match(/^2 .*nothing was changed.*--ca-key/);
    expect(await run('member list c')).not.to.include(addresses[3]);
    expect(files()).to.deep.equal(before);
    await run(`member add c/servers/cluster.txt ${addresses[3]} --ca-key kept.key --wait 1ms`);
    expect(certifiedHosts()).to.include('127.0.0.13');
  });
});
