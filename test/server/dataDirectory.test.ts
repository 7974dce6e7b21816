import { expect } from 'chai';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { mock } from 'node:test';
import { pino } from 'pino';
import { startServer } from '../../src/server/start.js';
import { openDirectory } from '../../src/server/storage/dataDirectory.js';
import { parseClusterFile } from '../../src/config/clusterFile.js';
import { defaultOptions } from '../../src/config/options.js';
import { DirectoryLock } from '../../src/server/storage/directoryLock.js';
import { StorageError } from '../../src/server/storage/storage.js';
import { freePorts } from '../../lab/cluster/ports.js';

function failure(code: string, words: string): Error {
  return Object.assign(new Error(`${code}: ${words}`), { code });
}

describe('server: the data directory of a server', () => {
  let directory: string;

  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), 'surfstore-data-'));
  });
  afterEach(() => {
    mock.restoreAll();
    rmSync(directory, { recursive: true });
  });

  /** Opens and closes it as server 0 of two, of which the first is on this host. */
  async function openAt(host: string): Promise<void> {
    const cluster = parseClusterFile(`M: 2\nmetadata0: ${host}:9001\nmetadata1: b:9001`, 'cluster.txt');
    const [server = expect.fail('there is no server')] = cluster.servers;
    const { storage } = await openDirectory(cluster, server, directory);
    await new Promise<void>((resolve) => storage.close(() => resolve()));
  }

  async function refusalAt(host: string): Promise<string> {
    const error: unknown = await openAt(host).catch((reason: unknown) => reason);
    expect(error).to.be.instanceOf(StorageError);
    return (error as StorageError).message;
  }

  it('opens when the cluster file has another name of the loopback interface, and for no other host', async () => {
    for (const host of ['localhost', '127.0.0.1', '[::1]']) await openAt(host);
    expect(await refusalAt('a')).to.include('belongs to a cluster of localhost:9001, b:9001, not of a:9001');
  });

  it('is refused on a share without sockets, in the right words at each start, and stays empty', async () => {
    mock.method(Server.prototype, 'listen', function (this: Server) {
      process.nextTick(() => this.emit('error', failure('EPERM', 'operation not permitted')));
    });
    for (let start = 1; start <= 3; start += 1)
      expect(await refusalAt('localhost'))
        .to.include('no socket can be made in it (EPERM: operation not permitted)')
        .and.include('on a disk of this machine');
    expect(readdirSync(directory)).to.deep.equal([]);
  });

  it('does not keep a server from ending when it cannot be closed: the log has the reason', async () => {
    const [port = 0] = await freePorts(1);
    const cluster = parseClusterFile(`M: 1\nmetadata0: localhost:${port}`, 'cluster.txt');
    const [server = expect.fail('there is no server')] = cluster.servers;
    const lines: string[] = [];
    const running = await startServer({
      ...{ cluster, server, options: { ...defaultOptions, dataDir: directory }, listener: {} },
      log: pino({ level: 'error' }, { write: (line) => void lines.push(line) }),
    });
    mock.method(DirectoryLock.prototype, 'release', () => {
      throw failure('EIO', 'i/o error');
    });
    await running.stop();
    expect(lines).to.have.length(1);
    expect(JSON.parse(lines[0] ?? ''))
      .to.include({ msg: 'the data directory was not closed' })
      .and.have.property('reason')
      .that.includes(directory)
      .and.includes('i/o error');
  });
});
