// The servers of this file run on the loopback interface. Stubbed lookups give them a name that looks remote.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { atEnd, Cluster, stopEverything, temporaryFile, temporaryFolder } from '../../lab/cluster/cluster.js';
import { type Program, surfstore } from '../../lab/cluster/program.js';
import { newToken } from '../../lab/cluster/secrets.js';
import { TcpProxy } from '../../lab/kit/processes/tcpProxy.js';
import { connect, KeyValueClient, SurfStoreClient } from '../../src/client/index.js';
import { sharedAddresses } from '../../src/wire/net/addressBook.js';
import { python } from './pythonCases.js';

const HOST = 'peer.test';
const REFUSAL = 'the token is not sent without TLS';
/** Runs before a command, whose bundle then imports the stub. */
const LOOKUP_STUB = `
const dns = require('node:dns');
const { lookup } = dns;
dns.lookup = (_host, ...rest) => lookup('127.0.0.1', ...rest);
require('node:module').syncBuiltinESMExports();`;

/** Also renames the servers in their answers, so that the members which a client learns look remote too. */
class RemoteRoute extends TcpProxy {
  tokens = 0;

  constructor(
    target: number,
    private readonly rename: (text: string) => string,
  ) {
    super([target], {});
  }

  protected override filter(chunk: Buffer): Buffer {
    if (chunk.includes('Bearer')) this.tokens += 1;
    return Buffer.from(this.rename(chunk.toString('latin1')), 'latin1');
  }
}

describe('a token without TLS', () => {
  const token = newToken();
  const routes: RemoteRoute[] = [];
  let address = '';
  let file = '';
  const run = (args: readonly string[]): Program =>
    surfstore(args, {
      env: { SURFSTORE_TOKEN: token },
      nodeFlags: ['--require', temporaryFile('stub.cjs', LOOKUP_STUB)],
    });
  const tokensSent = (): number[] => routes.map(({ tokens }) => tokens);

  before(async () => {
    const tokens = temporaryFile('tokens', `peer ${token}\npeer *\n`);
    const cluster = await Cluster.start(2, { flags: ['--tokens', tokens], durable: true, inProcess: true });
    const rename = (text: string): string =>
      cluster.addresses.reduce(
        (renamed, own, id) => renamed.replaceAll(own, `${HOST}:${routes[id]?.port}`),
        text,
      );
    for (const port of cluster.ports) routes.push(new RemoteRoute(port, rename));
    await Promise.all(routes.map((route) => route.listen()));
    const addresses = routes.map(({ port }) => `${HOST}:${port}`);
    address = addresses[0] ?? '';
    file = temporaryFile(
      'cluster.txt',
      `M: 2\n${addresses.map((each, id) => `metadata${id}: ${each}\n`).join('')}`,
    );
    const { lookup } = sharedAddresses;
    const stub: typeof lookup = (_host, options, done) => lookup('127.0.0.1', options, done);
    Object.assign(sharedAddresses, { lookup: stub });
    atEnd(() => void Object.assign(sharedAddresses, { lookup }));
    for (const route of routes) atEnd(() => route.close());
  });
  beforeEach(() => routes.forEach((route) => (route.tokens = 0)));
  after(stopEverything);

  it('is not sent to another machine by the library', async () => {
    const client = connect(address, { token });
    const byFile = connect(file, { token });
    const keys = new KeyValueClient(address, { token });
    const files = new SurfStoreClient({
      servers: routes.map(({ port }, id) => ({ id, host: HOST, port })),
      token,
    });
    for (const call of [
      () => client.keys.get('k'),
      () => byFile.lock('k'),
      () => keys.get('k'),
      () => files.status(0),
    ])
      expect(await call().catch(String))
        .to.include(REFUSAL)
        .and.include(`http://${HOST}:`);
    for (const each of [client, byFile, keys, files]) each.close();
    expect(tokensSent()).to.deep.equal([0, 0]);
  });

  it('is not sent by a command, which says what to type', async () => {
    for (const cluster of [address, file])
      for (const args of [
        ['kv', 'get', cluster, 'k'],
        ['put', cluster, file, 'f'],
        ['status', cluster],
        ['health', cluster],
        ['init', cluster],
        ['member', 'list', cluster],
        ['blocks', 'verify', cluster],
        ['sync', cluster, temporaryFolder()],
        ['backup', 'save', cluster, join(temporaryFolder(), 'backup')],
      ]) {
        const command = run(args);
        expect(await command.closed, args.join(' ')).not.to.equal(0);
        expect(command.stdout + command.stderr, args.join(' ')).to.include(REFUSAL);
      }
    expect(tokensSent()).to.deep.equal([0, 0]);
  });

  it('is sent to an http:// address, and to the members that it names', async () => {
    const files = new SurfStoreClient(`http://${address}`, { token });
    atEnd(() => files.close());
    expect(await files.status(1)).to.include({ id: 1 });
    for (const args of [
      ['put', `http://${address}`, file, 'f'],
      ['member', 'list', `http://${address}`],
      ['blocks', 'verify', `http://${address}`],
      ['sync', `http://${address}`, temporaryFolder()],
      ['backup', 'save', `http://${address}`, join(temporaryFolder(), 'backup')],
    ]) {
      const command = run(args);
      expect(await command.closed, command.stderr).to.equal(0);
      expect(command.stdout + command.stderr).not.to.include(REFUSAL);
    }
    const client = connect(`http://${address}`, { token });
    atEnd(() => client.close());
    expect(await client.files.read('f')).to.deep.equal(readFileSync(file));
  });

  it('is sent by Python under the same rule', async () => {
    const prelude = `
import asyncio, socket, surfstore.aio
lookup = socket.getaddrinfo
socket.getaddrinfo = lambda _host, *args, **options: lookup("127.0.0.1", *args, **options)
address, file, token = sys.argv[1:]`;
    const runPython = (script: string): Promise<string> =>
      python(prelude + script, '', address, file, token).output();
    const refusals = await runPython(`
print(failure(surfstore.connect(address, token=token).keys.get, "k"))
print(failure(surfstore.connect(file, token=lambda: token).lock, "k"))
print(failure(asyncio.run, surfstore.aio.connect(address, token=token).keys.get("k")))`);
    expect(refusals.split('\n').map((line) => line.includes(REFUSAL))).to.deep.equal([true, true, true]);
    expect(tokensSent()).to.deep.equal([0, 0]);
    await runPython(`
client = surfstore.connect("http://" + address, token=token)
while len(client._connection._servers) < 2: client.keys.get("k")
client._connection._current = client._connection._servers[1]
client.keys.get("k")`);
    expect(tokensSent()).not.to.include(0);
  });
});
