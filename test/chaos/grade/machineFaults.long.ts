import { expect } from 'chai';
import { once } from 'node:events';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:net';
import { join } from 'node:path';
import type { GradeResult } from '../../../chaos/grade/result.js';
import { confinementHere } from '../../../chaos/grade/subject/confinement.js';
import { atEnd, LONG_TIMEOUT_MS, stopEverything, temporaryFolder } from '../../../lab/cluster/cluster.js';
import { freePorts } from '../../../lab/cluster/ports.js';
import { Program, root, surfstore } from '../../../lab/cluster/program.js';
import { until } from '../../../lab/cluster/waiting.js';
import { expectToEnd, withoutShell } from '../support/processes.js';
import { folderWith } from './support/folders.js';

interface Grading {
  readonly program: Program;
  readonly out: string;
}

function grade(flags: readonly string[], nodeFlags: readonly string[] = []): Grading {
  const out = temporaryFolder();
  const main = join(root, 'dist', 'chaos', 'grade', 'main.js');
  return { program: new Program([process.execPath, ...nodeFlags, main, '--out', out, ...flags]), out };
}

async function expectNoScore({ program, out }: Grading, message: RegExp): Promise<void> {
  expect(await program.closed, program.stdout + program.stderr).to.equal(3);
  expect(program.stderr).to.match(message);
  expect(program.stderr.trim().split('\n')).to.have.length(1);
  for (const file of ['grade.json', 'results.json'])
    expect(existsSync(join(out, file)), file).to.equal(false);
}

async function listen(port: number, host: string): Promise<Server> {
  const server = createServer((socket) => socket.destroy());
  atEnd(() => server.close());
  await once(server.listen({ port, host, ipv6Only: host === '::1' }), 'listening');
  return server;
}

function readIfAny(file: string): string {
  return existsSync(file) ? readFileSync(file, 'utf8') : '';
}

describe('grade: faults of the machine', () => {
  afterEach(stopEverything);

  for (const { assignment, host } of [
    { assignment: 'keys', host: '127.0.0.1' },
    { assignment: 'keys', host: '::1' },
    { assignment: 'messages', host: '0.0.0.0' },
  ])
    it(`gives no score for ${assignment} while another process listens on ${host} at one of the ports`, async function () {
      const ports = await freePorts(5);
      const [, , taken = 0] = ports;
      await listen(taken, host).catch((error: unknown) => {
        if (host === '::1') this.skip();
        throw error;
      });
      const flags = ['--assignment', assignment, '--ports', ports.join(), '--only', 'starts'];
      const grading = grade([...flags, '--start', 'sleep 300 # {id}']);
      await expectNoScore(grading, new RegExp(`^grade: port ${taken} is in use by another process`));
    });

  it('stops a course when a port is taken between two submissions, and keeps the earlier results', async () => {
    const ports = await freePorts(3);
    const [taken = 0] = ports;
    const signals = temporaryFolder();
    const folder = folderWith({
      'alpha/run.sh': `[ $1 = 2 ] || exec sleep 300\necho yes >'${signals}/started'\nuntil [ -e '${signals}/go' ]; do sleep 0.1; done\nexit 1\n`,
      'beta/run.sh': 'exit 1\n',
    });
    const { program, out } = grade([
      ...['--assignment', 'keys', '--ports', ports.join(), '--only', 'starts'],
      ...['--submissions', folder, '--no-confine', '--start', 'sh run.sh {id}'],
    ]);
    await until(
      'the first submission runs',
      () => readIfAny(join(signals, 'started')) !== '',
      LONG_TIMEOUT_MS,
    );
    await listen(taken, '127.0.0.1');
    writeFileSync(join(signals, 'go'), '');
    await expectNoScore({ program, out: join(out, 'beta') }, new RegExp(`port ${taken} is in use`));
    expect(readFileSync(join(out, 'overview.csv'), 'utf8'))
      .to.contain('alpha,')
      .and.not.contain('beta');
  });

  it('gives no score without a shell, and advises WSL', async () => {
    await expectNoScore(
      grade(['--start', 'python3 server.py {config} {id}'], withoutShell),
      /\/bin\/sh.*WSL/,
    );
  });

  it('gives no score if the machine lacks a program of the start line', async () => {
    await expectNoScore(grade(['--start', 'cd . && no-such-runtime {config} {id}']), /needs no-such-runtime/);
  });

  for (const start of ['./server {config} {id}', 'sh run.sh {config} {id}'])
    it(`blames the submission for a program that is missing in ${start}`, async () => {
      const { program, out } = grade([
        '--start',
        start,
        '--cwd',
        folderWith({ 'run.sh': 'no-such-runtime\n' }),
      ]);
      expect(await program.closed, program.stderr).to.equal(1);
      const { rows } = JSON.parse(readFileSync(join(out, 'grade.json'), 'utf8')) as GradeResult;
      expect(rows.find(({ assertion }) => assertion.id === 'starts')?.status).to.equal('fail');
    });

  for (const { signal, confine } of [
    { signal: 'SIGKILL', confine: '--no-confine' },
    { signal: 'SIGQUIT', confine: '--no-confine' },
    { signal: 'SIGKILL', confine: '--confine' },
  ] as const)
    it(`leaves no process behind after ${signal} with ${confine}`, async () => {
      // Only a user of its own lets the grader find a process that has left its group.
      const hasUser = confine === '--confine' && confinementHere(512, 30_000).user !== undefined;
      const start = `${hasUser ? 'setsid ' : ''}sleep 300 & echo $$ $! $PPID; wait # {config} {id}`;
      const { program, out } = grade(['--start', start, '--cwd', temporaryFolder(), confine]);
      const log = join(out, 'logs', 'five', 'server0.log');
      await until('the server runs', () => readIfAny(log).endsWith('\n'), LONG_TIMEOUT_MS);
      program.signal(signal);
      await expectToEnd(readIfAny(log).trim().split(' ').map(Number));
    });

  it('leaves no process behind after SIGKILL for the command that has started it', async () => {
    const out = temporaryFolder();
    const start = 'sleep 300 & echo $$ $! $PPID; wait # {config} {id}';
    const program = surfstore(['grade', '--out', out, '--start', start, '--cwd', temporaryFolder()]);
    const log = join(out, 'logs', 'five', 'server0.log');
    await until('the server runs', () => readIfAny(log).endsWith('\n'), LONG_TIMEOUT_MS);
    process.kill(program.pid, 'SIGKILL');
    await expectToEnd(readIfAny(log).trim().split(' ').map(Number));
  });
});
