import { chownSync, existsSync, mkdirSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { XmlRpcClient } from '../../src/wire/xmlrpc/index.js';
import {
  LONG_TIMEOUT_MS,
  stopEverything,
  temporaryFolder,
  writeClusterFile,
} from '../../lab/cluster/cluster.js';
import { freePorts } from '../../lab/cluster/ports.js';
import { Program, surfstoreCommand } from '../../lab/cluster/program.js';
import { until } from '../../lab/cluster/waiting.js';

describe('the paths that commands are given', function () {
  this.timeout(180_000);

  let cwd: string;
  let config: string;
  let port: number;

  beforeEach(async () => {
    cwd = temporaryFolder();
    [port = 0] = await freePorts(1);
    config = writeClusterFile([port]);
  });
  afterEach(stopEverything);

  function start(...args: readonly string[]): Program {
    return new Program(['sh', '-c', 'umask 022; exec "$@"', 'sh', ...surfstoreCommand, ...args], { cwd });
  }

  async function run(...args: readonly string[]): Promise<void> {
    const program = start(...args);
    expect(await program.closed, program.stderr).to.equal(0);
  }

  const modeOf = (path: string): number => statSync(join(cwd, path)).mode & 0o777;
  const namesIn = (path: string): string[] =>
    readdirSync(join(cwd, path), { recursive: true, encoding: 'utf8' });

  /** What other users have access to, in and including this directory. */
  function exposedIn(path: string): string[] {
    return [path, ...namesIn(path).map((name) => join(path, name))].filter(
      (name) => (modeOf(name) & 0o077) !== 0,
    );
  }

  it('refuses - as a path, and creates nothing', async () => {
    for (const args of [
      ['backup', 'save', config, '-'],
      ['backup', 'check', '-'],
      ['server', config, '0', '--data-dir=-'],
      ['certs', config, 'tls', '--ca-key', '-'],
      ['sync', config, '-'],
      ['chaos', '--managed', '--out', '-'],
    ]) {
      const program = start(...args);
      expect(await program.closed, args.join(' ')).to.equal(2);
      expect(program.stderr).to.contain('cannot be stdin or stdout: give a path, or ./-');
    }
    expect(readdirSync(cwd)).to.deep.equal([]);
    await run('certs', config, './-');
    expect(existsSync(join(cwd, '-', 'tls.key'))).to.equal(true);
  });

  it('creates private data directories, backups and restores, and leaves other modes alone', async () => {
    const cluster = start('cluster', config, '--data-dir', 'data', '--snapshot-entries', '2');
    await until('the cluster', () => cluster.stdout.includes('Ctrl-C'), LONG_TIMEOUT_MS);
    const client = new XmlRpcClient({ host: '127.0.0.1', port, keepAlive: false });
    await client.call('surfstore.putblock', [Buffer.from('kelp')]);
    const hashes = namesIn('data').flatMap((name) => /[0-9a-f]{64}$/.exec(name) ?? []);
    // The second block is absent, which makes a save write its file twice.
    for (const version of [1, 2, 3])
      await client.call('surfstore.updatefile', ['a', version, [...hashes, '0'.repeat(64)]]);
    await until(
      'a snapshot',
      () => namesIn('data').some((name) => name.includes('snapshot-')),
      LONG_TIMEOUT_MS,
    );

    mkdirSync(join(cwd, 'existing'), 0o750);
    const existingMode = modeOf('existing');
    const accept = '--allow-hashes-without-blocks';
    await run('backup', 'save', config, 'existing', accept);
    await run('backup', 'save', config, 'parent/backups', accept);
    cluster.signal('SIGTERM');
    await cluster.closed;
    const file = join('existing', namesIn('existing').find((name) => name.endsWith('.jsonl')) ?? '');
    await run('backup', 'restore', file, config, 'all', '--data-dir', 'restored', accept);
    await run('recover', config, '0', '--data-dir', 'restored/server0', '--accept-loss');

    for (const path of ['data', 'parent/backups', 'restored']) {
      expect(namesIn(path).join(), path).to.contain(hashes[0]);
      expect(exposedIn(path)).to.deep.equal([]);
    }
    expect(exposedIn('existing').filter((path) => path !== 'existing')).to.deep.equal([]);
    expect([modeOf('existing'), modeOf('parent')]).to.deep.equal([existingMode, 0o755]);
  });

  it("leaves a directory that root has recovered usable for the server's user", async function () {
    if (process.getuid?.() !== 0) this.skip();
    const others = (await freePorts(3)).filter((other) => other !== port).slice(0, 2);
    const server = start('server', writeClusterFile([port, ...others]), '0', '--data-dir', 'data');
    await server.firstLine(LONG_TIMEOUT_MS);
    server.signal('SIGTERM');
    await server.closed;
    const user = 12_345;
    for (const name of ['', ...namesIn('data')]) chownSync(join(cwd, 'data', name), user, user);
    // The new address makes the command write the file `owner` again.
    await run('recover', writeClusterFile([1, ...others]), '0', '--data-dir', 'data', '--accept-loss');
    expect(namesIn('data').filter((name) => statSync(join(cwd, 'data', name)).uid !== user)).to.deep.equal(
      [],
    );
  });
});
