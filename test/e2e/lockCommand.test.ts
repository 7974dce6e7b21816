import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { expect } from 'chai';
import {
  atEnd,
  Cluster,
  quickElections,
  stopEverything,
  temporaryFile,
  writeClusterFile,
} from '../../lab/cluster/cluster.js';
import { endProgramsWithTheirTest, Program, surfstore, surfstoreCommand } from '../../lab/cluster/program.js';
import { TcpProxy } from '../../lab/kit/processes/tcpProxy.js';
import { until } from '../../lab/cluster/waiting.js';

/** Runs its arguments as a job, in a process group of its own that is not orphaned. */
const AS_JOB =
  'import os, subprocess, sys; subprocess.run(sys.argv[1:], stdin=subprocess.DEVNULL, preexec_fn=os.setpgrp)';
const ON_TERMINAL = ['python3', '-c', 'import pty, sys; pty.spawn(sys.argv[1:])'];

const stateOf = (pid: number): string =>
  spawnSync('ps', ['-o', 'stat=', '-p', String(pid)], { encoding: 'utf8' })
    .stdout.trim()
    .slice(0, 1);
const hasEnded = (pid: number): boolean => ['', 'Z'].includes(stateOf(pid));

describe('surfstore lock', function () {
  let cluster: Cluster;
  let tests = 0;
  before(async () => ({ cluster } = await Cluster.startWithLeader(1, { flags: quickElections })));
  beforeEach(() => (tests += 1));
  after(stopEverything);
  endProgramsWithTheirTest();

  const argsOf = (script: string, flags: readonly string[] = [], config = cluster.configFile) => [
    'lock',
    config,
    `k${tests}`,
    ...flags,
    '--',
    'sh',
    '-c',
    script,
  ];

  async function pidsOf(program: Program): Promise<[number, number]> {
    const line = (await program.firstLine()).trim();
    expect(line).to.match(/^\d\d+( \d\d+)?$/);
    return line.split(' ').map(Number) as [number, number];
  }

  /** The state of a process as the next holder sees it; empty if it has ended. */
  async function seenByNextHolder(pid: number): Promise<string> {
    const next = surfstore(argsOf(`ps -o stat= -p ${pid} | grep -v Z; :`));
    expect(await next.closed, next.stderr).to.equal(0);
    return next.stdout;
  }

  it('makes one whole attempt with --wait 0s', async () => {
    const first = surfstore(argsOf('echo ran; sleep 20', ['--wait', '0s']));
    expect(await first.firstLine()).to.equal('ran');
    const second = surfstore(argsOf('echo ran', ['--wait', '0s']));
    expect([await second.closed, second.stdout]).to.deep.equal([1, '']);
  });

  it('has ended a slow command before the lock of a holder that is cut off expires', async () => {
    const proxy = await TcpProxy.start(cluster.port(0));
    atEnd(() => proxy.close());
    const holder = surfstore(
      argsOf("trap '' TERM; echo $$; sleep 20", ['--ttl', '2s'], writeClusterFile([proxy.port])),
    );
    const [pid] = await pidsOf(holder);
    proxy.hold();
    expect(await seenByNextHolder(pid)).to.equal('');
    expect(await holder.closed).to.equal(1);
    expect(holder.stderr).to.include('is lost');
  });

  it('holds the lock until the children of a terminated command have ended', async () => {
    const read = `curl -s localhost:${cluster.port(0)}/values/k${tests}`;
    const child = `trap "sleep 0.5; ${read}; exit" TERM; echo $$; for i in $(seq 200); do sleep 0.1; done`;
    const holder = surfstore(argsOf(`sh -c '${child}'; :`));
    await holder.firstLine();
    holder.signal('SIGTERM');
    expect(await holder.closed).to.equal('SIGTERM');
    expect(holder.stdout).to.include(`${hostname()} ${holder.pid}`);
  });

  for (const hasTerminal of [false, true])
    describe(hasTerminal ? 'as a job on a terminal' : 'as a job without a terminal', () => {
      before(function () {
        if (hasTerminal && process.platform !== 'linux') this.skip();
      });
      // The terminal stays open after the job, because its hangup would end what the job has left behind.
      const job = (script: string, flags?: readonly string[]) =>
        new Program([
          ...(hasTerminal ? ON_TERMINAL : []),
          ...[
            'python3',
            '-c',
            `${AS_JOB}; import time; time.sleep(60)`,
            ...surfstoreCommand,
            ...argsOf(script, flags),
          ],
        ]);
      const SLEEPER = 'ulimit -c 0; echo $PPID $$; exec sleep 20';

      for (const signal of ['SIGQUIT', 'SIGKILL'])
        it(`ends the command when the job gets ${signal}`, async () => {
          const [lock, command] = await pidsOf(job(SLEEPER));
          process.kill(-lock, signal);
          await until('the command has ended', () => hasEnded(command));
        });

      it('stops and continues the command with the job', async () => {
        const [lock, command] = await pidsOf(job(SLEEPER, ['--ttl', '1m']));
        process.kill(-lock, 'SIGTSTP');
        await until('both have stopped', () => stateOf(command) + stateOf(lock) === 'TT');
        process.kill(-lock, 'SIGCONT');
        await until('the command continues', () => stateOf(command) === 'S');
        process.kill(lock, 'SIGINT');
        await until('both have ended', () => hasEnded(command) && hasEnded(lock));
      });

      it('kills even an orphan of the command when the holder alone is stopped for too long', async () => {
        const [lock, orphan] = await pidsOf(
          job('(sleep 20 & sleep 0.2; echo $PPID $!); sleep 20', ['--ttl', '2s']),
        );
        process.kill(lock, 'SIGSTOP');
        const seen = await seenByNextHolder(orphan);
        process.kill(lock, 'SIGKILL');
        expect(seen).to.equal('');
      });
    });

  it('leaves the terminal and further descriptors to a command in a pipe', async function () {
    if (process.platform !== 'linux') this.skip();
    const file = temporaryFile('three', '');
    const command = [...surfstoreCommand, ...argsOf('cat >/dev/tty; echo three >&3')];
    const shell = new Program([...ON_TERMINAL, 'sh', '-c', 'echo piped | "$@" 3>"$0"', file, ...command]);
    await shell.closed;
    expect([shell.stdout, readFileSync(file, 'utf8')]).to.deep.equal(['piped\r\n', 'three\n']);
  });
});
