import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { expect } from 'chai';
import { parse } from 'yaml';
import { readClusterFile } from '../../src/config/clusterFile.js';
import { atEnd, stopEverything, temporaryFolder, writeClusterFile } from '../../lab/cluster/cluster.js';
import { freePorts } from '../../lab/cluster/ports.js';
import { Program, root, surfstoreCommand } from '../../lab/cluster/program.js';
import { until, within } from '../../lab/cluster/waiting.js';

/** Half of the time for which the unit waits for a server. */
const DEADLINE_MS = 30_000;

const packaged = (name: string): string => join(root, 'packaging', name);

describe('under systemd and in a container', function () {
  this.timeout(120_000);

  let port: number;
  let config: string;

  beforeEach(async function () {
    if (process.platform !== 'linux') this.skip();
    [port = 0] = await freePorts(1);
    config = writeClusterFile([port]);
  });
  afterEach(stopEverything);

  it('ends the start of the unit when the server has exited', async () => {
    const machine = temporaryFolder();
    mkdirSync(join(machine, 'etc/surfstore'), { recursive: true });
    symlinkSync(config, join(machine, 'etc/surfstore/cluster.txt'));
    symlinkSync(join(root, 'dist/src/cli/main.js'), join(machine, 'surfstore'));
    writeFileSync(join(machine, 'etc/surfstore/environment'), 'SURFSTORE_FLAGS=--mistyped\n');
    const systemctl = new Program([join(root, 'test/docs/systemctl.sh'), 'start', 'surfstore@0'], {
      env: { MACHINE: machine, PATH: `${machine}:${process.env['PATH'] ?? ''}` },
    });
    await within(systemctl.ended, DEADLINE_MS, 'the end of the start');
    expect(readFileSync(join(machine, 'run/0.log'), 'utf8')).to.contain("unknown option '--mistyped'");
  });

  for (const unit of ['surfstore@.service', 'surfstore-backup.service'])
    it(`has a unit that systemd-analyze rates as safe: ${unit}`, function () {
      const args = ['security', '--offline=true', '--threshold=15', packaged(unit)];
      const { status, stdout, stderr, error } = spawnSync('systemd-analyze', args, { encoding: 'utf8' });
      if (error !== undefined || stderr.includes('unrecognized option')) this.skip();
      expect(status, stdout + stderr).to.equal(0);
      expect(readFileSync(packaged(unit), 'utf8')).to.match(/^UMask=0077$/m);
    });

  /** Starts a server for which JOURNAL_STREAM names this file descriptor. */
  function withJournalAt(descriptor: number, ...flags: readonly string[]): Program {
    const script = `export JOURNAL_STREAM=$(stat -L -c %d:%i /proc/$$/fd/${descriptor}); exec "$@"`;
    return new Program(['sh', '-c', script, 'sh', ...surfstoreCommand, 'server', config, '0', ...flags]);
  }

  it('gives each line its priority if stderr is the journal', async () => {
    const server = withJournalAt(2);
    await until('a leader', () => server.stderr.includes('leads'), DEADLINE_MS);
    const second = withJournalAt(2);
    const redirected = withJournalAt(1);
    await Promise.all([second.closed, redirected.closed]);
    server.signal('SIGHUP');
    await server.closed;
    expect(server.stderr).to.match(/^<6>\{"level":30,.*leads/m);
    expect(server.stderr).to.match(/^<4>\{"level":40,.*SIGHUP/m);
    expect(second.stderr).to.match(/^<3>surfstore: .*in use/m);
    expect(redirected.stderr).to.match(/^surfstore: .*in use/m);
  });

  describe('as pid 1', () => {
    const unshare = ['unshare', '--user', '--map-root-user', '--pid', '--fork'];

    before(function () {
      if (spawnSync('unshare', [...unshare.slice(1), 'true']).status !== 0) this.skip();
    });

    /** Signals the command once it has connected to the address, where it gets an answer that never ends. */
    async function statusAfter(
      signal: NodeJS.Signals,
      address: number | string,
      args: string[],
    ): Promise<unknown> {
      const listener = createServer();
      listener.listen(typeof address === 'number' ? { host: '127.0.0.1', port: address } : { path: address });
      atEnd(() => listener.close());
      listener.on('connection', (socket: Socket) => {
        const timer = setInterval(() => socket.write(' '), 50);
        socket.on('error', () => undefined).on('close', () => clearInterval(timer));
      });
      const program = new Program([...unshare, ...surfstoreCommand, ...args]);
      await once(listener, 'connection');
      const [pid] = readFileSync(`/proc/${program.pid}/task/${program.pid}/children`, 'utf8').split(' ');
      process.kill(Number(pid) || expect.fail('the command has ended'), signal);
      return within(program.closed, DEADLINE_MS, 'the end of the command');
    }

    it('ends health --wait on SIGINT', async () => {
      expect(await statusAfter('SIGINT', port, ['health', config, '--wait', '5m'])).to.equal(130);
    });

    it('ends a server that is still starting on SIGTERM', async () => {
      const directory = temporaryFolder();
      const args = ['server', config, '0', '--data-dir', directory];
      expect(await statusAfter('SIGTERM', join(directory, 'lock-00'), args)).to.equal(143);
    });
  });

  it('has a compose file with an init process, a volume for backups, and a cluster file for the host', () => {
    const { services } = parse(readFileSync(packaged('compose.yaml'), 'utf8'), { merge: true }) as {
      services: Record<string, { command: string; init: boolean; ports: string[]; volumes: string[] }>;
    };
    const inside = readClusterFile(packaged('cluster.txt')).servers;
    const outside = readClusterFile(packaged('cluster-host.txt')).servers;
    expect(outside).to.have.length(inside.length);
    for (const { id, host, port: own } of inside) {
      expect(services[host]).to.deep.include({
        init: true,
        ports: [`127.0.0.1:${outside[id]?.port}:${own}`],
      });
      expect(services[host]?.command).to.contain(' --allowed-hosts ');
      expect(services[host]?.volumes).to.include('backups:/var/backups/surfstore');
    }
  });
});
