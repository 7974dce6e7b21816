import { expect } from 'chai';
import { atEnd, Cluster, LONG_TIMEOUT_MS, slowElections, stopEverything } from '../../lab/cluster/cluster.js';
import { type Client, connect } from '../../src/client/index.js';

const failureOf = (call: Promise<unknown>) => call.then(() => expect.fail('the call has succeeded'), String);

describe('call and cluster of connect()', () => {
  let client: Client;

  before(async () => {
    const cluster = await Cluster.start(1, { flags: slowElections });
    client = connect({ servers: cluster.servers, deadlineMs: LONG_TIMEOUT_MS });
    atEnd(() => client.close());
  });
  after(stopEverything);

  it('changes the settings of the history, and reads versions', async () => {
    expect((await client.call('keepHistory', { keys_bytes: 2 ** 20 })).keys.bytes_max).to.equal(2 ** 20);
    const revisions = [await client.keys.set('color', 'red'), await client.keys.set('color', 'blue')];
    const { versions } = await client.call('getVersions', { of: 'keys', name: 'color' });
    expect(versions.map(({ revision }) => revision)).to.deep.equal(revisions.reverse());
  });

  it("applies a write once under the caller's own request id", async () => {
    const append = { steps: [{ key: 'once', ifRevision: 0, value: 1 }], request: 'mine' };
    expect(await client.call('transact', append)).to.deep.equal(await client.call('transact', append));
  });

  it('waits for a change', async () => {
    const { cursor } = await client.call('getChanges', { of: 'keys', name: 'awaited' });
    const waiting = client.call('getChanges', { of: 'keys', name: 'awaited', cursor, wait_ms: 600_000 });
    const revision = await client.keys.set('awaited', 'here');
    expect((await waiting).records[0]).to.include({ revision });
  });

  it('refuses an undefined that would widen the effect, and keeps the history', async () => {
    const before = await client.call('getHistory', {});
    expect(await failureOf(client.call('compactHistory', { at: undefined }))).to.match(
      /^TypeError: query\["at"\]/,
    );
    const steps = [{ key: 'color', ifRevision: undefined, delete: true }];
    expect(await failureOf(client.call('transact', { steps }))).to.match(/^TypeError: .*ifRevision/);
    expect((await client.call('getHistory', {})).keys.changes).to.equal(before.keys.changes);
  });

  it('names what is wrong with a call', async () => {
    expect(await failureOf(client.call('getversion', {}))).to.include(
      'no call "getversion"; the calls are getRecords, ',
    );
    expect(await failureOf(client.call('getVersions', 'color'))).to.include('such as {"of": "files"');
    expect(await failureOf(client.call('getVersions', { of: 'key', name: 'a' }))).to.include(
      'of must be "files" or "keys"',
    );
    for (const member of ['limt', 'timeout_ms', 'wait_ms', 'request'])
      expect(await failureOf(client.call('getLeases', { [member]: 1 }))).to.include(`"${member}"`);
    expect(await failureOf(client.call('keepHistory', { files_for_ms: Infinity }))).to.include(
      'cannot be Infinity',
    );
    expect(await failureOf(client.call('getActivity', { of: 'keys', since: new Date(NaN) }))).to.include(
      'cannot be Invalid Date',
    );
  });

  it('shows the status and the members, and refuses a misspelled option', async () => {
    const { id } = await client.cluster.findLeader();
    expect(await client.cluster.status(id)).to.include({ id, role: 'leader' });
    expect((await client.cluster.members()).members).to.have.length(1);
    expect(await failureOf(client.cluster.removeMember(0, { acceptloss: true }))).to.include(
      'no option "acceptloss"',
    );
  });
});
