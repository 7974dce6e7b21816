import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { Etcd3 } from 'etcd3';
import { Cluster, stopEverything, temporaryFolder } from '../../lab/cluster/cluster.js';
import { type Client, connect, type JsonValue, KeyValueClient } from '../../src/client/index.js';
import { type ParsedValue, XmlRpcClient } from '../../src/wire/xmlrpc/index.js';
import { runScript } from './shell.js';

/** The table in the manual. `json` is what the interfaces for JSON write and read. */
const ROWS = [
  { kind: 'text', bytes: Buffer.from('café\n'), json: 'café\n' },
  { kind: 'bytes', bytes: Buffer.from([0xff, 0]), json: '/wA=' },
  { kind: 'JSON as text', bytes: Buffer.from('{"a": 1}'), json: '{"a": 1}' },
  { kind: 'JSON', bytes: Buffer.from('{"a":1}'), json: { a: 1 } },
  { kind: 'a list', bytes: Buffer.from('["x"]'), json: ['x'] },
];

type Interface<Value> = [
  write: (key: string, value: Value) => Promise<unknown>,
  read: (key: string) => Promise<unknown>,
];

describe('a value, through each pair of interfaces', function () {
  this.timeout(90_000);
  let address: string, cwd: string, client: Client, messages: KeyValueClient, etcd: Etcd3, rpc: XmlRpcClient;
  before(async () => {
    const port = (await Cluster.start(1, { flags: ['--etcd'], inProcess: true })).port(0);
    address = `127.0.0.1:${port}`;
    cwd = temporaryFolder();
    client = connect(address);
    messages = new KeyValueClient(address);
    etcd = new Etcd3({ hosts: address });
    rpc = new XmlRpcClient({ host: '127.0.0.1', port });
  });
  after(async () => {
    for (const each of [client, messages, etcd, rpc]) each.close();
    await stopEverything();
  });

  const kv = async (words: string, input: Buffer | string = '') => {
    writeFileSync(join(cwd, 'in'), input);
    const env = { SURFSTORE_CLUSTER: address };
    const { status, stderr } = await runScript(`surfstore kv ${words} <in >out`, { cwd, env });
    if (status !== 0) throw new Error(stderr);
    return readFileSync(join(cwd, 'out'));
  };
  const http = async (path: string, method = 'GET', body: Buffer | string | null = null) =>
    Buffer.from(
      await (
        await fetch(`http://${address}${path}`, {
          method,
          body,
          headers: { 'Content-Type': 'application/json' },
        })
      ).arrayBuffer(),
    );
  const parse = (text: unknown) => JSON.parse(String(text)) as unknown;
  const struct = (members: object) => new Map(Object.entries(members));

  const plain: Record<string, Interface<Buffer>> = {
    library: [(key, value) => client.keys.set(key, value), (key) => client.keys.getBytes(key)],
    set: [(key, value) => kv(`set ${key} --file -`, value), (key) => kv(`get ${key} --raw`)],
    values: [(key, value) => http(`/values/${key}`, 'PUT', value), (key) => http(`/values/${key}`)],
    etcd: [(key, value) => etcd.put(key).value(value).exec(), (key) => etcd.get(key).buffer()],
  };
  const typed: Record<string, Interface<JsonValue>> = {
    messages: [(key, value) => messages.put(key, value), (key) => messages.get(key)],
    put: [
      (key, value) => kv(`put ${key} --json --file -`, JSON.stringify(value)),
      (key) => kv(`get ${key}`).then(parse),
    ],
    xmlrpc: [
      (key, value) =>
        rpc.call('surfstore.transact', [struct({ steps: [struct({ key, value: JSON.stringify(value) })] })]),
      async (key) => {
        const records = await rpc.call('surfstore.getrecords', [struct({ keys: [key] })]);
        return parse((records as Map<string, Map<string, ParsedValue>[]>).get('keys')?.[0]?.get('value'));
      },
    ],
  };

  for (const [row, { kind, bytes, json }] of ROWS.entries())
    it(`reads ${kind} alike, whichever interface has written it`, async () => {
      const keys: string[] = [];
      const keyFor = (writer: string) => keys[keys.push(`${writer}${row}`) - 1] ?? '';
      if (typeof json === 'string')
        for (const [name, [write]] of Object.entries(plain)) await write(keyFor(name), bytes);
      if (kind !== 'bytes')
        for (const [name, [write]] of Object.entries(typed)) await write(keyFor(name), json);
      if (Array.isArray(json))
        await http(`/keys/${keyFor('keys')}`, 'POST', JSON.stringify({ type: 'PUT', value: json }));
      for (const key of keys) {
        for (const [name, [, read]] of Object.entries(plain))
          expect(await read(key), `${key} by ${name}`).to.deep.equal(bytes);
        for (const [name, [, read]] of Object.entries(typed)) {
          const value = await read(key).catch(String);
          if (kind === 'bytes' && name !== 'xmlrpc') expect(value, name).to.include('not UTF-8');
          else expect(value, `${key} by ${name}`).to.deep.equal(json);
        }
        if (kind === 'bytes') expect(await client.keys.get(key).catch(String)).to.include('not UTF-8');
        else expect(await client.keys.get(key)).to.equal(String(bytes));
        if (kind.startsWith('JSON')) expect(await client.keys.getJson(key)).to.deep.equal({ a: 1 });
        expect(String(await http(`/keys/${key}`))).to.include(
          Array.isArray(json) ? String(bytes) : '/values/KEY',
        );
      }
    });
});
