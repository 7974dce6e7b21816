import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect } from 'chai';
import { serverProgram } from '../../../chaos/cluster/managed.js';
import {
  LONG_TIMEOUT_MS,
  stopEverything,
  temporaryFile,
  temporaryFolder,
} from '../../../lab/cluster/cluster.js';
import { surfstore } from '../../../lab/cluster/program.js';
import { until } from '../../../lab/cluster/waiting.js';
import type { RunRecord } from '../../../lab/kit/runRecord.js';

function run(command: string, ...flags: string[]) {
  const out = temporaryFolder();
  const monkey = surfstore([
    'chaos',
    '--managed',
    '--servers',
    '1',
    '--at-most-down',
    '0',
    '--seed',
    '1',
    '--out',
    out,
    '--run',
    command,
    ...flags,
  ]);
  const read = (name: string) => (existsSync(join(out, name)) ? readFileSync(join(out, name), 'utf8') : '');
  const endsWith = async (status: number) => {
    expect(await monkey.closed, monkey.stderr + monkey.stdout).to.equal(status);
    return JSON.parse(read('result.json')) as RunRecord;
  };
  return { monkey, read, endsWith };
}

function isRunning(pid: string): boolean {
  expect(pid).to.match(/^\d+\n$/);
  return /^\s*[^Z\s]/.test(spawnSync('ps', ['-o', 'stat=', '-p', pid.trim()], { encoding: 'utf8' }).stdout);
}

describe('chaos --run', () => {
  after(stopEverything);

  it('fails a counter that takes a lost answer for a refusal', async () => {
    const { endsWith, read } = run('python3 lab/applications/counter.py wrong 3');
    const { application } = await endsWith(1);
    const { writes = 0, faults = [] } = application ?? {};
    expect(read('report.html'))
      .to.include('lose the answer to POST /transactions')
      .and.include(`counted ${writes - faults.length}, stored ${writes}`);
  });

  it('passes our library, which meets lost answers although it discovers the members', async () => {
    const { checks, application, durable } = await run(
      'node --import tsx lab/applications/counter.ts 3',
      '--servers',
      '3',
    ).endsWith(0);
    expect(application?.faults).not.to.be.empty;
    expect(durable).to.equal(true);
    expect(checks.find(({ name }) => name === 'replicas are equal')?.verdict).to.equal('pass');
  });

  it('starts its clock when all servers answer, and the command when there is a leader', async () => {
    const slowServer = temporaryFile(
      'slow.mjs',
      `process.send('ready');
      setTimeout(() => import(${JSON.stringify(pathToFileURL(serverProgram).href)}), 8_000);`,
    );
    const command = 'node dist/src/cli/main.js status';
    const { checks } = await run(command, '--server-program', slowServer, '--faults', 'stall').endsWith(0);
    expect(checks.find(({ name }) => name === 'a leader within 5 s')?.verdict).to.equal('pass');
  });

  it('stalls the holder of a lock until it has lost it', async () => {
    const { endsWith, read } = run(
      'node dist/src/cli/main.js lock job --ttl 3s -- sleep 30',
      '--faults',
      'stall',
    );
    const { application } = await endsWith(1);
    expect(application?.faults.map(({ kind }) => kind)).to.deep.equal(['stall']);
    expect(read('command.log')).to.include('is lost');
  });

  it('explains a mistyped command, and shows its output as text', async () => {
    const { endsWith, read } = run('echo "<h1>x" > /dev/stderr; no-such-program');
    expect((await endsWith(1)).checks[0]?.summary).to.include('not found');
    expect(read('report.html')).to.include('<code>&lt;h1&gt;x</code>').and.not.include('<h1>x');
  });

  it('decides nothing about a command that makes no call, and ends its children', async () => {
    const { endsWith, read } = run('trap "" TERM; sleep 60 & echo $!');
    expect((await endsWith(0)).checks[0]?.verdict).to.equal('unknown');
    expect(isRunning(read('command.log'))).to.equal(false);
  });

  it('fails a command that outlasts --duration', async () => {
    expect((await run('sleep 60', '--duration', '1').endsWith(1)).application?.status).to.equal('timeout');
  });

  it('stops the command at Ctrl-C, and does not report success', async () => {
    const { monkey, endsWith, read } = run('echo $$; sleep 60');
    await until('the command runs', () => read('command.log') !== '', LONG_TIMEOUT_MS);
    monkey.signal('SIGINT');
    await endsWith(3);
    expect(isRunning(read('command.log'))).to.equal(false);
  });

  for (const [args, advice] of [
    ['--run true', 'add --managed'],
    ['--managed --run python3 app.py', 'in quotes'],
    ['--managed --run go test -v', 'in quotes'],
    ['--managed --faults stall', 'needs --run'],
  ] as const)
    it(`refuses ${args}`, async () => {
      const monkey = surfstore(['chaos', ...args.split(' ')]);
      expect(await monkey.closed).to.equal(2);
      expect(monkey.stderr).to.include(advice);
    });
});
