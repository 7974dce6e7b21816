import { expect } from 'chai';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  LONG_TIMEOUT_MS,
  stopEverything,
  temporaryFile,
  temporaryFolder,
  writeClusterFile,
} from '../../lab/cluster/cluster.js';
import { freePorts } from '../../lab/cluster/ports.js';
import { surfstore, type Program } from '../../lab/cluster/program.js';
import { slowSyncs, whyNoSlowSyncs } from '../../lab/cluster/slowSyncs.js';
import { until } from '../../lab/cluster/waiting.js';

describe('an operator who follows the advice about members', function () {
  this.timeout(4 * LONG_TIMEOUT_MS);

  let folder: string;
  let ports: number[];
  /** The cluster files of server 0 alone, and of servers 0 to 2. */
  let one: string, three: string;
  const servers = new Map<number, Program>();

  const directoryOf = (id: number): string => join(folder, String(id));
  const address = (at: number): string => `localhost:${ports[at] ?? 0}`;
  const fileOf = (...at: number[]): string => writeClusterFile(at.map((each) => ports[each] ?? 0));

  async function start(file: string, ids: number[], flags: string[] = [], env = {}): Promise<void> {
    await stop(...ids);
    const starts = ids.map((id) => {
      const server = surfstore(['server', file, String(id), '--data-dir', directoryOf(id), ...flags], {
        env,
      });
      servers.set(id, server);
      return server.firstLine(LONG_TIMEOUT_MS);
    });
    await Promise.all(starts);
  }

  async function stop(...ids: number[]): Promise<void> {
    for (const id of ids) {
      await servers.get(id)?.kill();
      servers.delete(id);
    }
  }

  /** The output of a command that must exit with this code. */
  async function exits(code: number, ...args: string[]): Promise<string> {
    const program = surfstore(args);
    expect(await program.closed, program.stdout + program.stderr).to.equal(code);
    return program.stdout + program.stderr;
  }

  const run = (...args: string[]): Promise<string> => exits(0, ...args, '--timeout', '30s');
  const healthy = (file: string): Promise<string> => exits(0, 'health', file, '--wait', '60s');

  async function grow(file = three): Promise<void> {
    await start(file, [1, 2], ['--join']);
    await run('member', 'add', file, '1', '2');
    expect(await run('kv', 'get', address(2), 'k')).to.include('kept');
  }

  beforeEach(async () => {
    folder = temporaryFolder();
    ports = await freePorts(6);
    one = fileOf(0);
    three = fileOf(0, 1, 2);
    servers.clear();
    await start(one, [0]);
    await run('kv', 'set', one, 'k', 'kept');
  });
  afterEach(stopEverything);

  it('adds servers that were started without --join', async () => {
    await start(three, [1, 2]);
    await exits(3, 'kv', 'set', fileOf(3, 1, 2), 'k', 'lost', '--timeout', '5s');
    expect(servers.get(1)?.stderr).to.include('surfstore member add');
    expect(await (await fetch(`http://${address(1)}/readyz`)).text()).to.include('surfstore member add');
    expect(await exits(2, 'health', three)).to.include(`surfstore member add ${three} 1 2`);
    await start(three, [0]);
    await run('member', 'add', three, '1', '2');
    await healthy(three);
    expect(await run('kv', 'get', address(2), 'k')).to.include('kept');
  });

  it('is told of two clusters, and keeps the one with the data', async () => {
    await stop(0);
    // With an empty server 0 at another address, the two form a cluster of their own.
    const other = fileOf(3, 1, 2);
    const substitute = surfstore(['server', other, '0', '--data-dir', temporaryFolder()]);
    await start(other, [1, 2]);
    await healthy(other);
    await substitute.kill();
    await start(three, [1, 2]);
    await run('kv', 'list', three);
    await start(three, [0]);
    await run('kv', 'get', one, 'k');
    for (const command of [
      ['health', three],
      ['member', 'add', three, '1', '2'],
    ])
      expect(await exits(2, ...command))
        .to.include('2 clusters')
        .and.match(/server 0: .* 1 key/)
        .and.match(/servers 1 and 2: .* 0 keys/);
    await stop(1, 2);
    for (const id of [1, 2]) rmSync(directoryOf(id), { recursive: true });
    await grow();
  });

  it('corrects a mistyped move while another server is down', async () => {
    await grow();
    const moved = fileOf(0, 3, 2);
    const mistyped = fileOf(0, 4, 2);
    await start(moved, [1]);
    await run('member', 'move', moved, '1');
    await run('transfer', moved, '0');
    await stop(2);
    expect(await run('member', 'move', mistyped, '1')).to.include(`does not answer at ${address(4)}`);
    await run('kv', 'set', mistyped, 'k', 'written');
    expect(await run('member', 'move', moved, '1')).to.not.include('warning');
  });

  it('moves the leader of two servers before it changes its address', async () => {
    const two = fileOf(0, 1);
    const moved = fileOf(0, 3);
    await stop(0);
    rmSync(directoryOf(0), { recursive: true });
    await start(two, [0, 1]);
    await healthy(two);
    await run('transfer', two, '1');
    await run('member', 'move', moved, '1');
    await start(moved, [1]);
    await healthy(moved);
  });

  it('moves a server without a majority, by restarting its peer', async () => {
    await grow();
    await run('transfer', three, '0');
    await stop(2);
    const moved = fileOf(0, 3, 2);
    await start(moved, [1]);
    expect(await exits(1, 'member', 'move', moved, '1')).to.include(
      'restart the others with the new cluster file',
    );
    expect(await exits(3, 'health', moved)).to.include('restart server 0 with the new cluster file');
    await start(moved, [0]);
    await run('member', 'move', moved, '1');
  });

  it('restarts a single server under another host than localhost, and adds servers', async function () {
    // Other systems have only one loopback address.
    if (process.platform !== 'linux') this.skip();
    const lines = [`127.0.0.2:${ports[0] ?? 0}`, address(1), address(2)];
    const file = temporaryFile('c.txt', `M: 3\n${lines.map((at, id) => `metadata${id}: ${at}\n`).join('')}`);
    await start(file, [0], ['--bind', '127.0.0.2']);
    await grow(file);
  });

  it('is given the addresses in use after moving all servers', async () => {
    await grow();
    await stop(0, 1, 2);
    const moved = fileOf(3, 4, 5);
    await start(moved, [0, 1, 2], ['--cluster-name', 'moved']);
    await healthy(moved);
    await run('transfer', moved, '1');
    expect((await run('member', 'list', moved, '--file')).match(/localhost:\d+/g)).to.deep.equal(
      [3, 4, 5].map(address),
    );
    expect(await run('kv', 'get', address(3), 'k')).to.include('kept');
    expect(await healthy(moved)).to.include('surfstore member move');
    for (const id of ['1', '2']) await run('member', 'move', moved, id);
    expect(await healthy(moved)).to.not.include('surfstore member move');
  });

  it('learns that the disk of a new server is too slow, and pauses the writes', async function () {
    if (whyNoSlowSyncs() !== undefined) this.skip();
    const two = fileOf(0, 1);
    // Creating a directory takes many syncs.
    await start(two, [1], ['--join']);
    await start(two, [1], ['--join'], slowSyncs(1_500));
    const paused = new AbortController();
    const writes = (async () => {
      const request = { method: 'POST', headers: { 'Content-Type': 'application/json' } };
      while (!paused.signal.aborted) {
        await fetch(`http://${address(0)}/keys/load`, { ...request, body: '{"type":"PUT","value":[]}' });
        await sleep(50);
      }
    })();
    try {
      const add = (): Promise<string> => exits(1, 'member', 'add', two, '1', '--wait', '1s');
      await until('the disk is named', async () => (await add()).includes('disk is too slow'), 30_000);
      expect(await add())
        .to.include('pause the writes')
        .and.not.include('--join');
      expect(await exits(1, 'health', two)).to.include('disk is too slow');
    } finally {
      paused.abort();
      await writes;
    }
    await run('member', 'add', two, '1');
  });
});
