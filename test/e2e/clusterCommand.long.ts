import { expect } from 'chai';
import { existsSync, readFileSync } from 'node:fs';
import { XmlRpcClient } from '../../src/wire/xmlrpc/index.js';
import { atEnd, quickElections, stopEverything, writeClusterFile } from '../../lab/cluster/cluster.js';
import { freePorts, occupyPort } from '../../lab/cluster/ports.js';
import { endProgramsWithTheirTest, surfstore, type Program } from '../../lab/cluster/program.js';
import { until, within } from '../../lab/cluster/waiting.js';
import { apartFromDelays, apartFromLeaders } from '../support/logLines.js';

describe('surfstore cluster', () => {
  let ports: number[];
  let program: Program;

  beforeEach(async () => {
    ports = await freePorts(3);
    program = surfstore(['cluster', writeClusterFile(ports), ...quickElections]);
  });
  after(stopEverything);
  endProgramsWithTheirTest();

  async function table(): Promise<string> {
    await until('the table', () => program.stdout.includes('Ctrl-C'), 15_000);
    return program.stdout;
  }

  /** Whether the server on this port answers. */
  async function answers(port: number): Promise<boolean> {
    const client = new XmlRpcClient({ host: '127.0.0.1', port, keepAlive: false });
    return client.call('surfstore.ping', [], { timeoutMs: 1_000 }).then(
      () => true,
      () => false,
    );
  }

  it('starts every server of the file, and prints who listens where and who leads', async () => {
    const text = await table();
    for (const [id, port] of ports.entries()) expect(text).to.match(new RegExp(`${id} .*localhost:${port} `));
    expect(text.match(/\bleader\b/g)).to.have.length(1);
    expect(text.match(/\bfollower\b/g)).to.have.length(2);
    expect(text).to.include(`\nDashboard: http://localhost:${ports[0]}/ui/\n`);
    expect(text, 'no colours in a pipe').not.to.contain('\u001b');
    expect(await Promise.all(ports.map(answers))).to.deep.equal([true, true, true]);
    expect(apartFromDelays(program.stderr)).to.deep.equal([]);
  });

  it('stops all servers on Ctrl-C, which the terminal sends to each of them, and exits with 0', async () => {
    await table();
    process.kill(-program.pid, 'SIGINT');
    expect(await within(program.closed, 5_000, 'the end of all processes')).to.equal(0);
    expectOutagesOnly(program.stderr);
  });

  it('stops all servers gracefully on `kill %1`, which signals the whole process group', async () => {
    await table();
    process.kill(-program.pid, 'SIGTERM');
    expect(await within(program.closed, 5_000, 'the end of all processes')).to.equal(0);
    expect(program.stderr).not.to.contain('second signal');
  });

  for (const signal of ['SIGINT', 'SIGTERM'] as const) {
    it(`stops all servers on a ${signal} of its own, and exits with 0`, async () => {
      await table();
      program.signal(signal);
      expect(await within(program.closed, 5_000, 'the end of all processes')).to.equal(0);
      expectOutagesOnly(program.stderr);
    });
  }

  it('reports that exited servers stay down, how to start them, and when the majority is lost', async function () {
    const children = `/proc/${program.pid}/task/${program.pid}/children`;
    if (!existsSync(children)) this.skip();
    await table();
    const [first, second] = readFileSync(children, 'utf8').trim().split(' ').map(Number);
    for (const [pid, rest] of [
      [first, '2 of 3 still run here;'],
      [second, '1 of 3 still run here, which is not a majority;'],
    ] as const) {
      process.kill(pid ?? expect.fail('a server is missing'), 'SIGKILL');
      await until(rest, () => program.stderr.includes(`has ended (SIGKILL) and is not restarted; ${rest}`));
    }
    expect(program.stderr).to.match(
      /server (\d) has ended .* to start it: surfstore server \S+ \1 --heartbeat-ms 100 /,
    );
  });

  it('stops all servers also when it is told to before they are ready', async () => {
    await until('a server', async () => (await Promise.all(ports.map(answers))).includes(true));
    program.signal('SIGINT');
    expect(await within(program.closed, 5_000, 'the end of all processes')).to.equal(0);
  });

  it('leaves no orphan when it is killed', async () => {
    await table();
    program.signal('SIGKILL');
    expect(await program.ended).to.equal('SIGKILL');
    await within(program.closed, 5_000, 'the end of all processes');
    expect(await Promise.all(ports.map(answers))).to.deep.equal([false, false, false]);
  });

  it('prints the table however long the first election takes', async () => {
    const timeouts = ['--election-min-ms', '18000', '--election-max-ms', '19000'];
    const slow = surfstore(['cluster', writeClusterFile(await freePorts(3)), ...timeouts]);
    await until('the table', () => slow.stdout.includes('Ctrl-C'), 90_000);
    expect(slow.stderr).to.contain('no leader was elected within 15 s; still waiting');
  });

  it('gives each server its own --grpc-port', async () => {
    await program.kill();
    const { port, close } = await occupyPort();
    atEnd(close);
    program = surfstore([
      'cluster',
      writeClusterFile(ports),
      '--in-memory',
      '--etcd',
      '--grpc-port',
      String(port - 2),
    ]);
    expect(await within(program.closed, 10_000, 'the end of all processes')).to.equal(1);
    expect(program.stderr).to.include(`port ${port} (--grpc-port`);
  });

  it('ends with one line and exit code 1 when one of the servers cannot start', async () => {
    await program.kill();
    atEnd((await occupyPort(ports[1])).close);
    program = surfstore(['cluster', writeClusterFile(ports), ...quickElections]);
    const status = await within(program.closed, 10_000, 'the end of all processes');
    expect(status).to.equal(1);
    expect(program.stderr).to.match(new RegExp(`port ${ports[1] ?? ''}.*in use`));
    expect(await Promise.all(ports.map(answers))).to.deep.equal([false, false, false]);
  });
});

/** Servers end one after another: one may have the time to see, and to say, that another is gone. */
function expectOutagesOnly(stderr: string): void {
  // On a busy machine a peer may seem to be gone, and be back before the end.
  for (const { msg } of apartFromLeaders(stderr))
    expect(msg).to.match(/^(?:peer is (?:un)?reachable|stopping on SIG(?:INT|TERM))$/);
}
