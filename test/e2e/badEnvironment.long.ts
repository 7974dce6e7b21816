import { expect } from 'chai';
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { XmlRpcClient } from '../../src/wire/xmlrpc/index.js';
import {
  Cluster,
  quickElections,
  stopEverything,
  temporaryFolder,
  writeClusterFile,
} from '../../lab/cluster/cluster.js';
import { freePorts } from '../../lab/cluster/ports.js';
import {
  Program,
  root,
  surfstore,
  surfstoreCommand,
  type ProgramOptions,
} from '../../lab/cluster/program.js';
import { until, within } from '../../lab/cluster/waiting.js';

/** Whether the server on this port answers. */
async function answers(port: number): Promise<boolean> {
  const client = new XmlRpcClient({ host: '127.0.0.1', port, keepAlive: false });
  return client.call('surfstore.ping', [], { timeoutMs: 1_000 }).then(
    () => true,
    () => false,
  );
}

/** The command behind a line of shell that prepares what it runs in; `"$@"` stands for it. */
function inShell(line: string, command: readonly string[], options?: ProgramOptions): Program {
  return new Program(['bash', '-c', line, 'bash', ...command], options);
}

describe('a process in a faulty environment', () => {
  after(stopEverything);

  it('says what to raise when it may open too few files', async () => {
    for (const command of [
      [...surfstoreCommand, 'version', '--help'],
      [`${root}/run-server.sh`, 'myconfig.txt', '0'],
    ]) {
      const program = inShell('ulimit -n 64; exec "$@"', command);
      expect(await within(program.closed, 20_000, 'the end')).to.equal(1);
      expect(program.stderr).to.match(/^surfstore: .*only 64 files.*ulimit -n/);
      expect(program.stderr.trim().split('\n')).to.have.length(1);
    }
  });

  it('says that it needs bash where there is none', async function () {
    const sh = '/bin/sh';
    if (spawnSync(sh, ['-c', 'echo "$BASH_VERSION"'], { encoding: 'utf8' }).stdout !== '\n') this.skip();
    for (const script of ['run-server.sh', 'run-client.sh', 'run-tester.sh']) {
      const program = new Program([sh, join(root, script)], { env: { PATH: temporaryFolder() } });
      expect(await program.closed, script).to.equal(1);
      expect(program.stderr).to.equal(
        'surfstore: this script needs bash: install it (Alpine Linux: apk add bash), then start again\n',
      );
    }
  });

  it('reports that no server can be started when the system cannot create processes, and exits', async () => {
    const config = writeClusterFile(await freePorts(2));
    const [node = '', ...main] = surfstoreCommand;
    for (const [cause, reason] of [
      ['process.execPath = "/nowhere/node"', 'spawn /nowhere/node ENOENT'],
      [
        'import { ChildProcess } from "node:child_process";' +
          'ChildProcess.prototype.spawn = () => { throw new Error("spawn ENOMEM"); }',
        'spawn ENOMEM',
      ],
    ] as const) {
      const program = new Program([
        ...[node, '--import', `data:text/javascript,${encodeURIComponent(cause)}`],
        ...[...main, 'cluster', config],
      ]);
      expect(await within(program.closed, 10_000, 'the end')).to.equal(1);
      expect(program.stderr).to.equal(`surfstore: server 0 could not start (${reason})\n`);
    }
  });

  it('keeps serving when its log cannot be written', async () => {
    const [port = 0] = await freePorts(1);
    const server = [...surfstoreCommand, 'server', writeClusterFile([port]), '0', '--log-level', 'trace'];
    const program = inShell('exec "$@" 2>/dev/full', server);
    await program.firstLine();
    await until('an answer', () => answers(port));
    expect(program.hasEnded).to.equal(false);
    program.signal('SIGTERM');
    expect(await within(program.closed, 5_000, 'the end')).to.equal(0);
  });

  it('that runs a whole cluster keeps serving when Ctrl-S stops its terminal', async () => {
    const cluster = await Cluster.prepare(3);
    const terminal = new Program([
      ...['python3', '-B', join(import.meta.dirname, 'python', 'terminal.py')],
      ...['--press-ctrl-s-after', 'Ctrl-C stops all servers'],
      ...[...surfstoreCommand, 'cluster', cluster.configFile, ...quickElections],
    ]);
    await until('the terminal is stopped', () => terminal.stdout.includes('Ctrl-C stops all servers'));
    const isLeader = (id: number): Promise<boolean> =>
      cluster.call(id, 'isLeader', [], 1_000).then(
        (leads) => leads === true,
        () => false,
      );
    const leaderAmong = (ids: readonly number[]): Promise<number> =>
      until('a leader', async () => {
        const leads = await Promise.all(ids.map(isLeader));
        return ids.find((_id, place) => leads[place]);
      });
    const first = await leaderAmong(cluster.ids);
    await cluster.crash(first);
    // Each server has a line about the new leader in its log, which the terminal does not take.
    const second = await leaderAmong(cluster.ids.filter((id) => id !== first));
    await cluster.restore(first);
    await until('all follow it', async () => {
      const views = await Promise.all(cluster.ids.map((id) => cluster.status(id)));
      return views.every(({ leader }) => leader === second);
    });
    expect(await cluster.update(second, 'a', 1)).to.equal(true);
    const { term } = await cluster.status(second);
    expect(terminal.stdout).not.to.include(`"term":${Number(term)}`);
    await terminal.kill();
    await until('the end of all servers', async () =>
      (await Promise.all(cluster.ports.map(answers))).every((isThere) => !isThere),
    );
  });

  it('keeps serving when stdout is full; a command whose answer is lost fails, and says so', async () => {
    const [port = 0] = await freePorts(1);
    const config = writeClusterFile([port]);
    const server = inShell('exec "$@" >/dev/full', [...surfstoreCommand, 'server', config, '0']);
    await until('an answer', () => answers(port));
    const status = inShell('exec "$@" >/dev/full', [...surfstoreCommand, 'status', config]);
    expect(await within(status.closed, 20_000, 'the end')).to.equal(1);
    expect(status.stderr).to.match(/^surfstore: cannot write the answer to stdout: .*no space/i);
    expect(server.hasEnded).to.equal(false);
  });

  it('says nothing when the reader of a list goes away', async () => {
    const [node = ''] = surfstoreCommand;
    const lists = [
      ['dist/lab/sim/scenariosMain.js', '--list'],
      ['dist/chaos/main.js', '--list'],
      ['dist/src/cli/main.js', '--help'],
    ];
    await Promise.all(
      lists.map(async (list) => {
        const program = inShell('"$@" | true; exit "${PIPESTATUS[0]}"', [node, ...list]);
        expect(await within(program.closed, 20_000, `the end of ${list.join(' ')}`)).to.equal(0);
        expect(program.stderr).to.equal('');
      }),
    );
  });

  it('says that it is still starting when its data directory takes long, in human-readable lines if requested', async () => {
    const dataDir = temporaryFolder();
    // Nothing ever writes to this pipe, so reading it never ends.
    expect(spawnSync('mkfifo', [join(dataDir, 'owner')]).status).to.equal(0);
    const config = writeClusterFile(await freePorts(1));
    const server = surfstore(['server', config, '0', '--data-dir', dataDir, '--log-format', 'pretty']);
    await until('a line', () => server.stderr.includes('\n'));
    expect(server.stderr).to.match(
      /^\[\d\d:\d\d:\d\d\.\d{3}\] INFO: server 0: still starting: reading the data directory\n$/,
    );
    await server.kill();
  });

  it('shuts down gracefully when its terminal is closed', async () => {
    const [port = 0] = await freePorts(1);
    const server = surfstore(['server', writeClusterFile([port]), '0']);
    await server.firstLine();
    server.signal('SIGHUP');
    expect(await within(server.closed, 5_000, 'the end')).to.equal(0);
    expect(server.stderr).to.match(
      /"level":40,.*"msg":"stopping on SIGHUP: .*nohup.*logrotate \(use copytruncate\)"/,
    );
  });

  it('keeps running under nohup', async () => {
    const [port = 0] = await freePorts(1);
    const script = [`${root}/run-server.sh`, writeClusterFile([port]), '0'];
    const server = new Program(['nohup', ...script]);
    await server.firstLine();
    server.signal('SIGHUP');
    await until('an answer', () => answers(port));
    expect(server.hasEnded).to.equal(false);
    server.signal('SIGTERM');
    expect(await within(server.closed, 5_000, 'the end')).to.equal(0);
  });
});
