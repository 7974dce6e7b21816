import { expect } from 'chai';
import { parseClusterFile } from '../../../src/config/clusterFile.js';
import { placeholderFor } from '../../../src/config/placeholder.js';
import { boundIdentity } from '../../../src/raft/membership/bootstrap.js';
import { configurationEntry, type Change } from '../../../src/raft/membership/configuration.js';
import { openDirectory } from '../../../src/server/storage/dataDirectory.js';
import { readOwner } from '../../../src/server/storage/directory.js';
import { StorageError } from '../../../src/server/storage/storage.js';
import { entriesOf } from '../../support/coreMessages.js';
import { configurationAfter } from '../../support/members.js';
import { BatchWriter, close, load } from './batchWriter.js';
import { inMemory, temporaryDirectories } from './dataDirectories.js';

const ENTRIES = entriesOf([1, 1]);

/** Opens it as server 0 of a cluster with a host for each letter, and a placeholder for each dash. */
function open(directory: string, hosts: string, name?: string): ReturnType<typeof openDirectory> {
  const lines = hosts
    .split('')
    .map((host, id) => `metadata${id}: ${host === '-' ? placeholderFor(id) : `${host}:1`}`);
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

  it('tells a single server on another host to use a name, which works', async () => {
    const directory = await written('a');
    expect(await reopen(directory, 'z').catch(String)).to.include('start it with --cluster-name NAME');
    await reopen(directory, 'z', 'name');
  });

  it('keeps its list when the cluster has a name', async () => {
    const directory = await written('abc');
    await reopen(directory, 'abz', 'name');
    expect(hostsOf((await readOwner(directory))?.servers)).to.equal('abc');
  });
});

describe('a data directory whose log holds a configuration', () => {
  const newDirectory = temporaryDirectories(inMemory);
  const moving = (id: number, host: string): Change => ({ kind: 'move', id, address: `${host}:1` });

  /** Opens a directory of the cluster `abc` with another file. Resolves to the stored list, or to the refusal. */
  async function opened(hosts: string, changes: readonly Change[], name?: string): Promise<string> {
    const directory = newDirectory();
    const writer = new BatchWriter((await open(directory, 'abc')).storage);
    const entry = configurationEntry({ term: 1, index: 1 }, configurationAfter(3, ...changes));
    await writer.persist({ identity: boundIdentity('directory0', 'ours'), appended: [entry] });
    await writer.close();
    try {
      await close((await open(directory, hosts, name)).storage);
    } catch (error) {
      expect(hostsOf((await readOwner(directory))?.servers)).to.equal('abc');
      return (error as StorageError).message;
    }
    return `${(await readOwner(directory))?.servers.length} lines`;
  }

  for (const [what, hosts, changes] of [
    ['a longer file, before it knows of the change', 'abcde', []],
    ['a shorter file', 'a', []],
    ['placeholders for servers that were removed while it was down', 'a--de', []],
    ['the addresses of the configuration, however many are new', 'xyc', [moving(0, 'x'), moving(1, 'y')]],
  ] as const)
    it(`accepts ${what}`, async () => {
      expect(await opened(hosts, changes)).to.equal(`${hosts.length} lines`);
    });

  for (const [what, hosts] of [
    ['the file of a copy', 'xyz'],
    ['the longer file of another cluster', 'ayzde'],
    ['two lines exchanged', 'acbd'],
    ['a file from which the line of a member was deleted', 'ac'],
  ] as const)
    it(`refuses ${what}`, async () => {
      expect(await opened(hosts, [])).to.match(/surfstore member list \S+ --file/);
    });

  it('accepts any file when the cluster has a name', async () => {
    expect(await opened('wxyz', [], 'name')).to.equal('4 lines');
  });
});
