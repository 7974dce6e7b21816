import { expect } from 'chai';
import {
  LONG_TIMEOUT_MS,
  stopEverything,
  temporaryFile,
  temporaryFolder,
  writeClusterFile,
} from '../../lab/cluster/cluster.js';
import { HostFaults } from '../../lab/cluster/hostFaults.js';
import { freePorts } from '../../lab/cluster/ports.js';
import { surfstore } from '../../lab/cluster/program.js';
import { until } from '../../lab/cluster/waiting.js';
import { keyOf } from '../../src/protocol/blocks.js';
import { XmlRpcClient } from '../../src/wire/xmlrpc/index.js';

describe('servers whose names resolve to the wrong IP addresses', function () {
  this.timeout(2 * LONG_TIMEOUT_MS);
  const ids = [0, 1, 2];
  const ip = (machine: number): string => `127.0.0.${10 + machine}`;
  let faults: HostFaults, port: number;

  beforeEach(async function () {
    // Other systems have only one loopback address.
    if (process.platform !== 'linux') this.skip();
    faults = new HostFaults();
    [port = 0] = await freePorts(1);
  });
  afterEach(stopEverything);

  const ask = (machine: number, path: string, init?: RequestInit): Promise<Response> =>
    fetch(`http://${ip(machine)}:${port}${path}`, init);
  const ready = (machine: number): Promise<boolean> =>
    until(`${ip(machine)} is ready`, async () => (await ask(machine, '/readyz')).ok, LONG_TIMEOUT_MS);

  /** @param machines where the name of each server leads */
  function resolveTo(...machines: readonly number[]): void {
    faults.set({ hosts: Object.fromEntries(machines.map((machine, id) => [`s${id}.test`, ip(machine)])) });
  }

  async function start(id: number, machine: number, ...flags: readonly string[]) {
    const config = temporaryFile(
      'cluster.txt',
      `M: 3\n${ids.map((each) => `metadata${each}: s${each}.test:${port}\n`).join('')}`,
    );
    const server = surfstore(['server', config, String(id), '--bind', ip(machine), ...flags], {
      env: faults.env,
    });
    await server.firstLine(LONG_TIMEOUT_MS);
    return server;
  }

  /** The distinct values of `Surfstore-Copies` for 20 blocks. */
  async function copiesAt(machine: number): Promise<unknown[]> {
    const copies = new Set();
    for (let at = 0; at < 20; at += 1) {
      const body = Buffer.from(`block ${at}`);
      copies.add(
        (await ask(machine, `/blocks/${keyOf(body)}`, { method: 'PUT', body })).headers.get(
          'surfstore-copies',
        ),
      );
    }
    return [...copies];
  }

  it('fail the restart check as soon as a name has changed, although their connections still work', async () => {
    resolveTo(...ids);
    await Promise.all(ids.map((id) => start(id, id)));
    await Promise.all(ids.map(ready));
    const client = new XmlRpcClient({ host: ip(0), port, keepAlive: false });
    expect(await client.call('surfstore.sample', [true])).not.to.include('connection refused');
    resolveTo(0, 1, 3);
    expect(await client.call('surfstore.sample', [true])).to.include(
      '{"id":2,"reason":"connection refused"}',
    );
  });

  it('do not count their own copy of a block twice', async () => {
    resolveTo(0, 2, 2);
    await start(1, 2);
    expect(await copiesAt(2)).to.deep.equal(['1']);
  });

  it('do not store blocks on a server of another cluster that has the same number', async () => {
    resolveTo(0, 1, 2);
    const [first] = await Promise.all(ids.map((id) => start(id, id, '--data-dir', temporaryFolder())));
    await Promise.all(ids.map(ready));
    await first?.kill();
    await surfstore([
      'server',
      writeClusterFile([port]),
      '0',
      '--bind',
      ip(0),
      '--data-dir',
      temporaryFolder(),
    ]).firstLine(LONG_TIMEOUT_MS);
    await Promise.all([0, 1].map(ready));
    expect(await copiesAt(1)).to.deep.equal(['2']);
    expect(await (await ask(0, '/blocks')).json()).to.include({ blocks: 0 });
  });

  it('elect a leader once the names are corrected', async () => {
    resolveTo(0, 1, 2);
    await Promise.all(ids.map((id) => start(id, (id + 1) % 3)));
    for (const machine of ids)
      await until(
        'the server has had several requests for another one',
        async () => {
          const metrics = await (await ask(machine, '/metrics')).text();
          return /requestVote.* \d{2,}$/m.test(metrics);
        },
        LONG_TIMEOUT_MS,
      );
    resolveTo(1, 2, 0);
    for (const machine of ids) await ready(machine);
    expect(await copiesAt(0)).to.deep.equal(['2']);
  });
});
