import { expect } from 'chai';
import { parseClusterFile } from '../../../src/config/clusterFile.js';
import { openDirectory } from '../../../src/server/dataDirectory.js';
import { readOwner } from '../../../src/server/storage/directory.js';
import { StorageError } from '../../../src/server/storage/storage.js';
import { entriesOf } from '../../support/coreHarness.js';
import { BatchWriter, close, load } from './batchWriter.js';
import { inMemory, temporaryDirectories } from './dataDirectories.js';

const ENTRIES = entriesOf([1, 1]);

/** Opens it as server 0 of a cluster with a host for each letter. */
function open(directory: string, hosts: string, name?: string): ReturnType<typeof openDirectory> {
  const lines = hosts.split('').map((host, id) => `metadata${id}: ${host}:1`);
  const cluster = parseClusterFile([`M: ${hosts.length}`, ...lines].join('\n'), 'cluster.txt');
  return openDirectory(cluster, cluster.servers[0] ?? expect.fail('no server'), directory, name);
}

function hostsOf(addresses: readonly string[] | null | undefined): string | undefined {
  return addresses?.map((address) => address.charAt(0)).join('');
}

describe('a data directory whose servers move', () => {
  const newDirectory = temporaryDirectories(inMemory);

  async function written(hosts: string): Promise<string> {
    const directory = newDirectory();
    const writer = new BatchWriter((await open(directory, hosts)).storage);
    await writer.persist({ appended: ENTRIES });
    await writer.close();
    return directory;
  }

  /** The list that it had, if it has changed. */
  async function reopen(directory: string, hosts: string, name?: string): Promise<string | undefined> {
    const { storage } = await open(directory, hosts, name);
    expect((await load(storage)).entries).to.deep.equal(ENTRIES);
    await close(storage);
    return hostsOf(storage.formerServers);
  }

  it('follows one minority after another, until all addresses are new', async () => {
    const directory = await written('abcde');
    expect(await reopen(directory, 'abcde')).to.equal(undefined);
    expect(await reopen(directory, 'vwcde')).to.equal('abcde');
    expect(await reopen(directory, 'vwxye')).to.equal('vwcde');
    expect(await reopen(directory, 'vwxyz')).to.equal('vwxye');
    expect(await reopen(directory, 'vwxyz')).to.equal(undefined);
  });

  for (const [what, before, after, advice] of [
    ['a majority of new addresses', 'abcde', 'abxyz', 'fewer than half'],
    ['new addresses for half of the servers', 'abcd', 'abyz', 'fewer than half'],
    ['two lines exchanged', 'abcde', 'abced', 'in the same order'],
    ['a server more', 'abcd', 'abcde', 'the number of servers of a cluster cannot change'],
    ['a server less, and one moved', 'abcde', 'abcz', 'the number of servers of a cluster cannot change'],
  ] as const)
    it(`refuses ${what}, and keeps its list`, async () => {
      const directory = await written(before);
      const error = await reopen(directory, after).catch((reason: unknown) => reason);
      expect(error).to.be.instanceOf(StorageError).and.have.property('message').that.includes(advice);
      expect(hostsOf((await readOwner(directory))?.servers)).to.equal(before);
    });

  it('keeps its list when the cluster has a name', async () => {
    const directory = await written('abc');
    await reopen(directory, 'abz', 'name');
    expect(hostsOf((await readOwner(directory))?.servers)).to.equal('abc');
  });
});
