import { spawnSync } from 'node:child_process';
import { expect } from 'chai';
import { Cluster, LONG_TIMEOUT_MS, stopEverything, temporaryFile } from '../../lab/cluster/cluster.js';
import { freePorts } from '../../lab/cluster/ports.js';
import { endProgramsWithTheirTest, Program, surfstoreCommand } from '../../lab/cluster/program.js';
import { until } from '../../lab/cluster/waiting.js';
import { MetadataClient } from '../../src/client/index.js';

/**
 * A server with a worker, both of which block these signals and so take them in order. For each one, the server says
 * whether the worker has got it too. On SIGTERM it ends its worker.
 */
const SERVER = `
import os, signal, sys
from signal import SIGHUP, SIGUSR1, SIGWINCH, SIGTERM
signals = {SIGHUP, SIGUSR1, SIGWINCH, SIGTERM}
signal.pthread_sigmask(signal.SIG_BLOCK, signals)
questions, ask = os.pipe()
answers, answer = os.pipe()
if os.fork() == 0:
    os.close(ask)
    while os.read(questions, 1):
        os.write(answer, b'both' if signal.sigpending() else b'server')
    sys.exit()
print('up', flush=True)
while True:
    got = signal.Signals(signal.sigwait(signals))
    os.write(ask, b'?')
    print(got.name, os.read(answers, 10).decode(), flush=True)
    if got == SIGTERM:
        os.close(ask)
        os.wait()
        sys.exit(7)
`;

/** Its first thread has ended by the time that it prints $A. Another one holds the port until SIGKILL. */
const THREADED_SERVER = `
import ctypes, os, signal, socket, sys, threading
signal.signal(signal.SIGTERM, signal.SIG_IGN)
listener = socket.create_server(('127.0.0.1', int(sys.argv[1])))
def serve():
    while ') Z ' not in open('/proc/self/stat').read():
        os.sched_yield()
    print(os.environ['A'], flush=True)
    listener.accept()
threading.Thread(target=serve).start()
ctypes.CDLL(None).pthread_exit(None)
`;

const hasTini = spawnSync('tini', ['--version']).status === 0;

describe('a program under run', () => {
  let cluster: Cluster;
  let client: MetadataClient;

  const underRun = (...flags: string[]) => [
    ...surfstoreCommand,
    'run',
    cluster.configFile,
    'app/',
    ...flags,
    '--',
  ];
  const wait = (what: string, probe: () => boolean) => until(what, probe, LONG_TIMEOUT_MS / 2);
  const printed = (program: Program, text: string) => wait(text, () => program.stdout.includes(text));

  before(async () => {
    cluster = await Cluster.start(1, { inProcess: true, up: [0] });
    await cluster.leader(LONG_TIMEOUT_MS);
    client = cluster.connect(MetadataClient);
  });
  beforeEach(() => client.transact([{ key: 'app/a', value: 'first' }]));
  after(stopEverything);
  endProgramsWithTheirTest();

  for (const { title, starter } of [
    { title: 'directly', starter: () => [] },
    { title: 'by tini', starter: () => ['tini', '-s', '--'] },
    { title: 'by run', starter: () => underRun() },
  ])
    describe(`that is started ${title}`, () => {
      const start = (...words: string[]) => new Program([...starter(), ...words]);
      before(function () {
        if (title === 'by tini' && !hasTini) this.skip();
      });

      it('gets each signal, and its workers get none', async () => {
        const program = start('python3', '-c', SERVER);
        await printed(program, 'up');
        for (const signal of ['SIGHUP', 'SIGUSR1', 'SIGWINCH', 'SIGTERM'] as const) {
          program.signal(signal);
          await printed(program, signal);
        }
        expect(await program.closed).to.equal(7);
        expect(program.stdout).to.equal(
          'up\nSIGHUP server\nSIGUSR1 server\nSIGWINCH server\nSIGTERM server\n',
        );
      });
    });

  it('gets both of two signals that are sent together', async () => {
    const script = 'trap "echo HUP" HUP; trap "echo TERM" TERM; echo up; while :; do sleep 0.05; done';
    // On a clock that stands still, the signals are simultaneous however slow the machine is.
    const env = { NODE_OPTIONS: '--import=data:text/javascript,performance.now=()=>0' };
    const program = new Program([...underRun(), 'sh', '-c', script], { env });
    await printed(program, 'up');
    program.signal('SIGHUP');
    program.signal('SIGTERM');
    await printed(program, 'HUP');
    await printed(program, 'TERM');
  });

  it('ends run and its registration if it handles SIGHUP and exits, although it leaves a child', async () => {
    const script = 'trap "exit 5" HUP; (trap "" HUP; echo $$; exec sleep 600) & wait';
    const program = new Program([...underRun('--register', 'services/a=1'), 'sh', '-c', script]);
    const group = Number(await program.firstLine(LONG_TIMEOUT_MS));
    try {
      program.signal('SIGHUP');
      await wait('the end', () => program.hasEnded);
      expect(await program.ended).to.equal(5);
      expect((await client.getRecords({ keys: ['services/a'] })).keys[0]).to.have.property('removed');
    } finally {
      process.kill(-group, 'SIGKILL');
    }
  });

  for (const signal of ['SIGTERM', 'SIGHUP'] as const)
    it(`leaves no child behind if it dies of ${signal}, and run dies of that signal`, async () => {
      const program = new Program([...underRun(), 'sh', '-c', 'sleep 600 & echo up; wait']);
      await printed(program, 'up');
      program.signal(signal);
      // The child holds the output open for as long as it runs.
      expect(await program.closed).to.equal(signal);
    });

  for (const { signal, ending } of [
    { signal: 'KILL', ending: 'SIGKILL' },
    { signal: 'PIPE', ending: 'SIGPIPE' },
    { signal: 'USR1', ending: 'SIGUSR1' },
    { signal: 'SEGV', ending: 139 },
  ])
    it(`ends run with ${ending} if it dies of its own SIG${signal}`, async () => {
      const program = new Program([...underRun(), 'sh', '-c', `ulimit -c 0; kill -${signal} $$`]);
      expect(await program.closed).to.equal(ending);
    });

  it('gives the exit codes of a shell if it cannot be started', async () => {
    expect(await new Program([...underRun(), './no-such-program']).closed).to.equal(127);
    expect(await new Program([...underRun(), temporaryFile('text', '')]).closed).to.equal(126);
  });

  it('alone gets the SIGTERM of a restart', async () => {
    const program = new Program([...underRun('--restart', '--settle', '0s'), 'python3', '-c', SERVER]);
    await printed(program, 'up');
    await client.transact([{ key: 'app/a', value: 'second' }]);
    await printed(program, '\nup\n');
    expect(program.stdout).to.equal('up\nSIGTERM server\nup\n');
  });

  it('starts again only when all threads of its children have ended', async function () {
    if (process.platform !== 'linux') this.skip();
    const [port] = await freePorts(1);
    const starter = underRun('--restart', '--settle', '0s', '--stop-timeout', '1s');
    const program = new Program([
      ...starter,
      'sh',
      '-c',
      'python3 -c "$0" $1; :',
      THREADED_SERVER,
      String(port),
    ]);
    await printed(program, 'first\n');
    await client.transact([{ key: 'app/a', value: 'second' }]);
    await wait('the restart', () => program.hasEnded || program.stdout.includes('second\n'));
    expect(program.stdout, program.stderr).to.equal('first\nsecond\n');
  });
});
