import { expect } from 'chai';
import { Cluster, stopEverything } from '../../lab/cluster/cluster.js';
import { MetadataClient, type Step } from '../../src/client/index.js';
import { findRevisions } from '../../src/dashboard/history/rowRevisions.js';
import { type Line, linesOf } from '../../src/protocol/activityLines.js';
import type { RevertStore } from '../../src/revert/store.js';

describe("the revisions of a row of the dashboard's history", () => {
  let client: MetadataClient;
  let noting: MetadataClient;
  let prefix = '';

  before(async () => {
    const cluster = await Cluster.start(1, { inProcess: true });
    client = new MetadataClient(cluster.addresses);
    noting = new MetadataClient(cluster.addresses, { note: 'other' });
    await client.keepHistory({ keys_bytes: 2 ** 20 });
  });
  beforeEach(() => void (prefix = `${crypto.randomUUID()}/`));
  after(async () => {
    client.close();
    noting.close();
    await stopEverything();
  });

  async function write(name: string, step: Partial<Step> = { value: 1 }, writer = client): Promise<number> {
    const outcome = await writer.transact([{ ...step, key: prefix + name }]);
    if (!outcome.applied) throw new Error('the write has failed');
    return outcome.revision;
  }

  /** Of the oldest row of this kind that has no note. */
  async function revisionsOf(kind: Line['kind'], alter = (row: Line) => row): Promise<number[]> {
    const { bursts } = await client.getActivity({ of: 'keys', prefix });
    const row = linesOf(bursts).findLast((line) => line.kind === kind && line.note === undefined);
    if (row === undefined) throw new Error(`there is no row of the kind ${kind}`);
    const store = { client, kindOf: () => undefined } as unknown as RevertStore;
    const scope = { of: 'keys', name: prefix, isPrefix: true, deletesNewer: true } as const;
    const found = await findRevisions(store, scope, alter(row), bursts);
    const { revision: last } = await client.getHistory();
    return Array.from({ length: last - row.before }, (_, at) => row.before + 1 + at).filter((each) =>
      found.has(each),
    );
  }

  it('omit the changes of other kinds and notes in between, and all later ones', async () => {
    const own: number[] = [];
    for (const name of 'abcdefg') {
      own.push(await write(name));
      await write(name, { value: 2 });
      await write(`noted-${name}`, { value: 1 }, noting);
      await write(`expiring-${name}`, { value: 1, ttl_ms: 600_000 });
    }
    await write('a', { delete: true });
    expect(await revisionsOf('created')).to.deep.equal(own);
  });

  it('tell a heartbeat from the changes between its beats', async () => {
    const own: number[] = [];
    const beats: number[] = [];
    for (const name of 'abcdefg') await write(name);
    for (const name of 'abcdefg') {
      own.push(await write(name, { value: 2 }));
      beats.push(await write('heartbeat'));
    }
    expect(await revisionsOf('overwritten')).to.deep.equal(own);
    expect(await revisionsOf('frequent')).to.deep.equal(beats);
  });

  it('are refused if they do not add up to the row', async () => {
    await write('a');
    const miscount = (row: Line): Line => ({ ...row, parts: [{ ...row, changes: 2 }] });
    expect(await revisionsOf('created', miscount).catch(String)).to.include('cannot be told apart');
  });
});
