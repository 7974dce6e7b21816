import { readdirSync } from 'node:fs';
import { expect } from 'chai';
import {
  Cluster,
  LONG_TIMEOUT_MS,
  slowElections,
  stopEverything,
  temporaryFolder,
} from '../../lab/cluster/cluster.js';
import { readBackup } from '../../src/backup/backupFile.js';
import { MetadataClient } from '../../src/client/index.js';
import { stepOnKey } from '../../src/protocol/binaryNames.js';
import type { XmlRpcValue } from '../../src/wire/xmlrpc/index.js';
import { clientErrorOf } from '../client/cluster.js';
import { runScriptInProcess } from './shell.js';

describe('keys with binary names', () => {
  const names = ['k/a', 'k/\udc80\0', 'k/é', 'k/\udcff'];
  let cluster: Cluster;
  let client: MetadataClient;

  before(async () => {
    const flags = [...slowElections, '--snapshot-entries', '10'];
    cluster = await Cluster.start(3, { flags, durable: true, inProcess: true });
    client = new MetadataClient(cluster.addresses, { deadlineMs: LONG_TIMEOUT_MS });
    await client.transact(names.slice(0, 3).map((name) => ({ ...stepOnKey(name), value: 1 })));
    for (let value = 0; value < 30; value += 1) await client.transact([{ key: 'filler', value }]);
    const [follower = 0] = cluster.others(await cluster.leader(LONG_TIMEOUT_MS));
    const step = new Map<string, XmlRpcValue>([
      ['key', Buffer.from('k/\xff', 'latin1')],
      ['binary_name', true],
      ['value', '1'],
    ]);
    await cluster.call(follower, 'transact', [new Map([['steps', [step]]])]);
    await cluster.takeDown(...cluster.ids);
    await cluster.restart(...cluster.ids);
  });
  after(async () => {
    client.close();
    await stopEverything();
  });

  async function listed(query: {
    binaryNames?: boolean;
    cursor?: string;
    everyChange?: boolean;
  }): Promise<string[]> {
    const { records, more, cursor } = await client.getChanges({
      of: 'keys',
      prefix: 'k/',
      limit: 1,
      ...query,
    });
    return [...records.map(({ name }) => name), ...(more ? await listed({ ...query, cursor }) : [])];
  }

  async function output(script: string): Promise<string> {
    const { status, stdout, stderr } = await runScriptInProcess(script, {
      env: { SURFSTORE_CLUSTER: cluster.configFile },
    });
    expect(status, stderr).to.equal(0);
    return stdout;
  }

  it('survive forwarding, the log, a snapshot and a backup', async () => {
    expect(await listed({ binaryNames: true })).to.deep.equal(names);
    const file = `${temporaryFolder()}/saved`;
    await output(`surfstore backup save ${file}`);
    const [name = ''] = readdirSync(file).filter((each) => each.endsWith('.jsonl'));
    const { state } = await readBackup(`${file}/${name}`);
    expect(state.keys.withPrefix('k/', 10)).to.deep.equal(names);
  });

  it('are omitted from listings and feeds that do not ask for them', async () => {
    expect(await output('surfstore kv list k/')).to.equal('k/a\nk/é\n');
    const { cursor } = await client.getChanges({ of: 'keys', prefix: 'k/' });
    await client.transact([{ ...stepOnKey('k/\udcff'), value: 2 }]);
    for (const everyChange of [false, true]) {
      expect(await listed({ everyChange })).to.deep.equal(['k/a', 'k/é']);
      expect(await listed({ everyChange, cursor })).to.deep.equal([]);
      expect(await listed({ everyChange, cursor, binaryNames: true })).to.deep.equal(['k/\udcff']);
    }
  });

  it('are deleted with their prefix, reverted, and shown escaped', async () => {
    const { revision } = await client.getHistory();
    expect(await client.deletePrefix('k/')).to.equal(4);
    expect(await output(`surfstore revert k/ --keys --prefix --to ${revision}`)).to.include(
      'restore k/\\x80\\x00\n',
    );
    expect(await output('surfstore kv get k/ --prefix')).to.include('"name":"k/\\udcff"');
  });

  it('cannot be written by mistake, or under a second name', async () => {
    expect((await clientErrorOf(client.transact([{ key: '\udcff', value: 1 }]))).message).to.include(
      'set binary_name',
    );
    for (const key of ['\udcc3\udca9', '\ud800'])
      expect(
        (await clientErrorOf(client.transact([{ key, binary_name: true, value: 1 }]))).message,
      ).to.include('half a surrogate pair');
  });
});
