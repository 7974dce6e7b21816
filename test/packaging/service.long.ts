import { execFileSync, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  appendFileSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
} from 'node:fs';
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

  /** A root directory with the command, and an empty `/etc`. */
  function newMachine(): { machine: string; env: Record<string, string> } {
    const machine = temporaryFolder();
    mkdirSync(join(machine, 'etc'));
    symlinkSync(join(root, 'dist/src/cli/main.js'), join(machine, 'surfstore'));
    return { machine, env: { MACHINE: machine, PATH: `${machine}:${process.env['PATH'] ?? ''}` } };
  }

  /** Starts the unit on a folder of setup that `damage` has changed, and returns the server's log. */
  async function logOfUnit(damage: (folder: string) => void): Promise<string> {
    const { machine, env } = newMachine();
    const folder = join(machine, 'etc/surfstore');
    execFileSync('surfstore', ['setup', 'new', `localhost:${port}`], { cwd: machine, env });
    renameSync(join(machine, 'new/servers'), folder);
    damage(folder);
    const systemctl = new Program([join(root, 'test/docs/systemctl.sh'), 'start', 'surfstore@0'], { env });
    await within(systemctl.ended, DEADLINE_MS, 'the end of the start');
    return readFileSync(join(machine, 'run/0.log'), 'utf8');
  }

  it('ends the start of the unit when the server has exited', async () => {
    const log = await logOfUnit((folder) =>
      appendFileSync(join(folder, 'environment'), 'SURFSTORE_FLAGS=--mistyped\n'),
    );
    expect(log).to.contain("unknown option '--mistyped'");
  });

  it('starts no open server if the unit has neither its environment nor its tokens', async () => {
    const log = await logOfUnit((folder) => {
      for (const name of ['environment', 'tokens']) rmSync(join(folder, name));
    });
    expect(log).to.match(/^surfstore: .*etc\/surfstore\/tokens/m);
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

  describe('the compose file', () => {
    interface Service {
      readonly command: string | readonly string[];
      readonly volumes: readonly string[];
      readonly healthcheck?: { readonly test: string };
    }

    const text = readFileSync(packaged('compose.yaml'), 'utf8');
    const outside = readClusterFile(packaged('cluster-host.txt')).servers;
    const servicesIn = (yaml: string): Record<string, Service> =>
      (parse(yaml, { merge: true }) as { services: Record<string, Service> }).services;

    it('has an init process, a volume for backups, and a cluster file for the host', () => {
      const services = servicesIn(text);
      expect(Object.keys(services)).to.deep.equal(['setup', ...outside.map(({ id }) => `server${id}`)]);
      for (const { id, port: published } of outside) {
        expect(text).to.contain(` server${id}:${published} `);
        expect(services[`server${id}`]).to.deep.include({
          init: true,
          ports: [`127.0.0.1:${published}:${published}`],
          depends_on: { setup: { condition: 'service_completed_successfully' } },
        });
        expect(services[`server${id}`]?.volumes).to.deep.equal([
          'servers:/etc/surfstore:ro',
          `data${id}:/var/lib/surfstore`,
          'backups:/var/backups/surfstore',
        ]);
      }
    });

    it('has commands that give a healthy cluster, which refuses a client without a token', async () => {
      const { machine, env } = newMachine();
      const folder = join(machine, 'etc/surfstore');
      const copy = `${folder}-servers`;
      for (const volume of [folder, copy]) mkdirSync(volume);
      const ports = await freePorts(outside.length);
      const { setup, ...servers } = servicesIn(
        text
          .replace(/server(\d):900\d/g, (_address, id: string) => `127.0.0.1:${ports[Number(id)]}`)
          .replaceAll('/etc/surfstore', folder),
      );
      const run = (script: string): Program => new Program(['sh', '-c', script], { env });
      const runSetup = async (): Promise<string> => {
        const program = new Program([setup?.command ?? []].flat(), { env });
        expect(await program.closed, program.stderr).to.equal(0);
        return readFileSync(join(folder, 'servers/tokens'), 'utf8');
      };
      expect(await runSetup(), 'the tokens after a second run').to.equal(await runSetup());
      expect(readdirSync(copy)).to.include('tokens').and.not.include('ca.key').and.not.include('admin.env');
      for (const [name, { command }] of Object.entries(servers))
        run(
          `exec surfstore ${String(command).replace(folder, copy).replace('/var/lib/surfstore', join(machine, name))}`,
        );
      for (const { healthcheck } of Object.values(servers)) {
        const check = run(`${healthcheck?.test.replace(folder, copy)} --wait 60s`);
        expect(await check.closed, check.stdout + check.stderr).to.equal(0);
      }
      const withoutToken = run(
        `SURFSTORE_CA=${folder}/servers/tls/ca.crt surfstore kv set localhost:${ports[0]} key value`,
      );
      expect(await withoutToken.closed).not.to.equal(0);
      expect(withoutToken.stderr).to.contain('token');
    });
  });
});
