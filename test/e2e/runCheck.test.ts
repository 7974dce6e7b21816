import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import {
  Cluster,
  LONG_TIMEOUT_MS,
  stopEverything,
  temporaryFile,
  temporaryFolder,
} from '../../lab/cluster/cluster.js';
import { callSurfstore } from '../../lab/cluster/inProcess.js';
import { endProgramsWithTheirTest, type Program, surfstore } from '../../lab/cluster/program.js';
import { newToken } from '../../lab/cluster/secrets.js';
import { until } from '../../lab/cluster/waiting.js';
import { statusOf } from '../../src/cli/data/child/commandProcesses.js';
import { MetadataClient } from '../../src/client/index.js';
import { runScriptInProcess } from './shell.js';

const LOCK = 'locks/app';
const KEY = 'services/a';
/** The program and its check obey the files `exit-$A`, `sick-$A` and `up-$A`, where $A is the only setting. */
const PROGRAM = 'echo $A; [ -e exit-$A ] && exit 9; touch up-$A; exec sleep 600';
const DRAINING = 'trap "echo draining" TERM; echo $A; touch up-$A; until [ -e done-$A ]; do sleep 0.05; done';
const CHECK = '[ -e up-$A ] && [ ! -e sick-$A ]';
const RESTART = ['--restart', '--settle', '0s', '--trial', '0s'];
const IN_TURN = [...RESTART, '--one-at-a-time', LOCK];

describe('run with a check', () => {
  const peer = newToken();
  const operator = newToken();
  const limited = newToken();
  let cluster: Cluster;
  let client: MetadataClient;
  let folder: string;

  const options = (token = limited) => ({
    cwd: folder,
    env: { SURFSTORE_CLUSTER: cluster.configFile, SURFSTORE_TOKEN: token },
  });
  const start = (flags: readonly string[], script = PROGRAM) =>
    surfstore(
      ['run', 'app/', '--check', CHECK, '--register', `${KEY}=1`, ...flags, '--', 'sh', '-c', script],
      options(),
    );
  const set = async (value: string, key = 'app/a') => {
    const outcome = await client.transact([{ key, value }]);
    return outcome.applied ? outcome.revision : expect.fail();
  };
  const touch = (name: string) => writeFileSync(join(folder, name), '');
  const remove = (name: string) => rmSync(join(folder, name));
  const linesOf = ({ stdout }: Program) => stdout.split('\n').slice(0, -1);
  const wait = (what: string, probe: () => boolean | Promise<boolean>) =>
    until(what, probe, LONG_TIMEOUT_MS / 2);
  const printed = (program: Program, ...lines: string[]) =>
    wait(lines.join(), () => linesOf(program).join() === lines.join());
  const warned = (program: Program, text: string) => wait(text, () => program.stderr.includes(text));
  const recordOf = async (key: string) => (await client.getRecords({ keys: [key] })).keys[0] ?? expect.fail();
  const exists = async (key: string) => !('removed' in (await recordOf(key)));
  const appears = (key: string) => wait(key, () => exists(key));
  const disappears = (key: string) => wait(`the end of ${key}`, async () => !(await exists(key)));
  const startServing = async (flags: readonly string[], script?: string) => {
    const program = start(flags, script);
    await appears(KEY);
    return program;
  };
  const pidIn = async (name: string) => {
    const file = join(folder, name);
    await wait(name, () => existsSync(file) && readFileSync(file, 'utf8').endsWith('\n'));
    return Number(readFileSync(file, 'utf8').split('\n')[0]);
  };
  const ends = (pid: number) => wait(`the end of ${pid}`, () => statusOf(pid) === undefined);

  before(async () => {
    const permissions = 'read:keys=app/,write:keys=app/own/,write:keys=services/,write:keys=locks/';
    const tokens = `peer ${peer}\noperate ${operator}\n${permissions} ${limited} app`;
    const flags = ['--tokens', temporaryFile('tokens', tokens)];
    cluster = await Cluster.start(1, { durable: true, inProcess: true, up: [0], flags });
    await cluster.leader(LONG_TIMEOUT_MS);
    client = cluster.connect(MetadataClient, { token: operator });
  });
  beforeEach(async () => {
    // A server that a test has restarted ends with that test.
    if (cluster.running.length === 0) await cluster.restart(0);
    folder = temporaryFolder();
    await client.keepHistory({ keys_bytes: 2 ** 20 });
    await client.deletePrefix('', { all: true });
    await set('1');
  });
  after(stopEverything);
  endProgramsWithTheirTest();

  it('registers only while the check passes, and leaves a program alone that fails long after its start', async () => {
    touch('sick-1');
    const program = start(['--check', `echo >> checks; [ -z "$SURFSTORE_TOKEN" ] && ${CHECK}`]);
    await wait(
      'two checks',
      () => existsSync(join(folder, 'checks')) && readFileSync(join(folder, 'checks')).length > 1,
    );
    expect([await exists(KEY), program.stderr]).to.deep.equal([false, '']);
    remove('sick-1');
    await appears(KEY);
    touch('sick-1');
    await disappears(KEY);
    remove('sick-1');
    await appears(KEY);
    program.signal('SIGTERM');
    expect(await program.closed).to.equal('SIGTERM');
    expect([await exists(KEY), program.stdout]).to.deep.equal([false, '1\n']);
    expect(program.stderr).to.equal(
      'surfstore: the check has exited with code 1; the command keeps running\nsurfstore: the check passes now\n',
    );
  });

  it('removes the key before it stops the program, and holds the lock until the check passes', async () => {
    const program = await startServing(IN_TURN, DRAINING);
    await set('2');
    await printed(program, '1', 'draining');
    expect([await exists(KEY), await exists(LOCK)]).to.deep.equal([false, true]);
    touch('done-1');
    await disappears(LOCK);
    await appears(KEY);
    touch('done-2');
    expect(await program.closed).to.equal(0);
  });

  for (const signal of ['SIGTERM', 'SIGHUP'] as const)
    it(`ends on ${signal} while a restart waits for the program`, async () => {
      const program = await startServing(RESTART, DRAINING);
      await set('2');
      await printed(program, '1', 'draining');
      program.signal(signal);
      if (signal === 'SIGTERM')
        await printed(program, '1', 'draining', 'draining').then(() => touch('done-1'));
      expect(await program.closed).to.equal(signal === 'SIGHUP' ? signal : 0);
      expect(linesOf(program)).not.to.include('2');
    });

  it('removes the key while the program drains after SIGTERM', async () => {
    const program = await startServing([], DRAINING);
    program.signal('SIGTERM');
    await disappears(KEY);
    touch('done-1');
    expect(await program.closed).to.equal(0);
  });

  it('returns to first variables that are not proven yet, and finds the undo in the archive', async () => {
    touch('sick-1');
    const program = start(RESTART, 'echo $A; until [ -e exit-$A ]; do sleep 0.05; done; exit 9');
    await printed(program, '1');
    await set('2');
    await printed(program, '1', '2');
    for (const letter of 'abc') await set(letter.repeat(600_000), 'busy');
    touch('exit-2');
    await printed(program, '1', '2', '1');
    await warned(program, 'to restore the keys that worked');
  });

  it('kills a check that hangs with its children, also if run is killed', async () => {
    const hanging = (file: string) => ['--check', `sleep 600 & echo $! >> ${file}; wait`];
    const impatient = start([...hanging('first'), '--check-timeout', '500ms']);
    const killed = start(hanging('second'));
    await warned(impatient, 'the check has not ended within --check-timeout; the command keeps running');
    await ends(await pidIn('first'));
    const pid = await pidIn('second');
    process.kill(killed.pid, 'SIGKILL');
    await ends(pid);
  });

  it('reports a check that cannot be started, and lets a change repair a first start that never passes', async () => {
    const program = start([...IN_TURN, '--check', '[ $A = 2 ] || no-such-check', '--check-timeout', '500ms']);
    await warned(program, 'code 127; the command keeps running');
    expect(program.stderr).to.include('no-such-check');
    await set('2');
    await appears(KEY);
    await printed(program, '1', '2');
  });

  it('falls back after an exit, without the children that are left, and prints an undo that works', async () => {
    const script = `[ -e child ] && ps -o stat= -p $(cat child) | grep -v Z; [ $A = 2 ] && { sleep 600 & echo $! > child; }; ${PROGRAM}`;
    const program = await startServing([...RESTART, '--one-at-a-time', 'app/own/lock'], script);
    touch('exit-2');
    const outcome = await client.transact([
      { key: 'app/a', value: '2' },
      { key: 'app/new', value: 'hunter2' },
    ]);
    await printed(program, '1', '2', '1');
    await warned(program, 'run: ');
    expect(program.stderr)
      .to.include(
        `revision ${outcome.applied && outcome.revision} do not work: the command has exited with code 9`,
      )
      .and.not.include('hunter2');
    const lock = await client.lock('app/own/lock', { ttlMs: 60_000 });
    const { status, stderr } = await runScriptInProcess(
      /run: (.*)/.exec(program.stderr)?.[1] ?? '',
      options(operator),
    );
    expect(status, stderr).to.equal(0);
    expect([await recordOf('app/a'), await exists('app/new')]).to.containSubset([{ value: '1' }, false]);
    expect(await lock.release()).to.equal(true);
    await set('3');
    await printed(program, '1', '2', '1', '3');
  });

  it('falls back if the check stops passing during the trial, and offers no undo without a history', async () => {
    await client.keepHistory({ keys_bytes: 0 });
    const program = await startServing([...RESTART, '--trial', '1h']);
    await set('2');
    await printed(program, '1', '2');
    await appears(KEY);
    touch('sick-2');
    await printed(program, '1', '2', '1');
    await appears(KEY);
    expect(program.stderr)
      .to.include('do not work: the check has exited with code 1')
      .and.not.include('run: ');
  });

  it('keeps the lock, and starts the program again, while the fallback fails too', async () => {
    const program = await startServing(IN_TURN);
    touch('exit-1');
    touch('exit-2');
    remove('up-1');
    await set('2');
    await warned(program, 'it is started again, and the other copies do not restart until the check passes');
    expect([await exists(KEY), await exists(LOCK)]).to.deep.equal([false, true]);
    remove('exit-1');
    await appears(KEY);
    await disappears(LOCK);
  });

  for (const { title, value, lines } of [
    { title: 'takes the newest variables', value: '3', lines: ['1', '3', '4'] },
    { title: 'does not restart if the change was undone', value: '1', lines: ['1', '4'] },
  ])
    it(`${title} after a wait for the lock`, async () => {
      const holder = await client.lock(LOCK, { ttlMs: 60_000, value: 'other' });
      const program = await startServing(IN_TURN);
      await set('2');
      await warned(program, `waits for the lock "${LOCK}", which is held by "other"`);
      await set(value);
      await holder.release();
      await (await client.lock(LOCK, { ttlMs: 60_000 })).release();
      await set('4');
      await printed(program, ...lines);
    });

  it('leaves the queue, or releases the lock, on SIGTERM', async () => {
    const flags = [...IN_TURN, '--trial', '1h', '--ttl', '1h'];
    const holder = await startServing(flags);
    await set('2');
    await printed(holder, '1', '2');
    const waiter = start(flags);
    await printed(waiter, '2');
    await set('3');
    await warned(waiter, 'waits for the lock');
    for (const program of [waiter, holder]) {
      program.signal('SIGTERM');
      expect(await program.closed).to.equal('SIGTERM');
    }
    expect(linesOf(waiter)).to.deep.equal(['2']);
    expect((await client.getChanges({ of: 'keys', prefix: LOCK })).records).to.deep.equal([]);
  });

  it('gets its turn after the holder is killed', async () => {
    const holder = await startServing([...IN_TURN, '--trial', '1h', '--ttl', '2s']);
    await set('2');
    await printed(holder, '1', '2');
    const waiter = start(IN_TURN);
    await printed(waiter, '2');
    process.kill(holder.pid, 'SIGKILL');
    await set('3');
    await printed(waiter, '2', '3');
  });

  it('falls back, and keeps the program running, while the cluster is down and the lock is lost', async () => {
    const script = `[ $A = 2 ] && { echo 2; until [ -e go ]; do sleep 0.05; done; exit 9; }; ${PROGRAM}`;
    const program = await startServing([...IN_TURN, '--ttl', '2s'], script);
    await set('2');
    await printed(program, '1', '2');
    await cluster.takeDown(0);
    await warned(program, 'other copies may now restart too');
    touch('go');
    await printed(program, '1', '2', '1');
    expect(program.stderr).to.include('exited with code 9');
    await cluster.restart(0);
    await appears(KEY);
    await set('3');
    await printed(program, '1', '2', '1', '3');
  });

  it('keeps the program running, and ends on SIGTERM, if the cluster goes down during the wait for the lock', async () => {
    await client.transact([{ key: LOCK, value: 'other', ttl_ms: 3_600_000 }]);
    const program = start([...IN_TURN, '--check', 'echo >> checks']);
    const checks = () => readFileSync(join(folder, 'checks')).length;
    await appears(KEY);
    await set('2');
    await warned(program, 'waits for the lock');
    await cluster.takeDown(0);
    const before = checks();
    await wait('a further check', () => checks() > before);
    program.signal('SIGTERM');
    expect([await program.closed, program.stdout]).to.deep.equal(['SIGTERM', '1\n']);
  });

  it('does not take its own lock for an override', async () => {
    await set('1', 'app/common/a');
    await set('permanent', 'app/common/lock');
    const args = [
      'app/common/',
      'app/own/',
      ...RESTART,
      '--check',
      'true',
      '--one-at-a-time',
      'app/own/lock',
    ];
    const program = surfstore(['run', ...args, '--', 'sh', '-c', 'echo $A $LOCK; exec sleep 600'], options());
    await printed(program, '1 permanent');
    await set('2', 'app/common/a');
    await printed(program, '1 permanent', '2 permanent');
  });

  const inTurn = (lock: string) => ['--restart', '--check', 'true', '--one-at-a-time', lock];

  it('refuses a token that may not write the lock, and names a permission that works', async () => {
    const args = ['run', 'app/', ...inTurn('other/lock'), '--', 'true'];
    const refused = callSurfstore(args, options());
    expect(await refused.closed).to.equal(1);
    const [, grant = '', flag = ''] = /use a token with (\S+) .*(--\S+)/.exec(refused.stderr) ?? [];
    const token = await callSurfstore(
      ['token', 'add', 'wider', `read:keys=app/,${grant}`, flag],
      options(peer),
    ).output();
    await surfstore(args, options(token)).output();
  });

  for (const { flags, code = 2, message } of [
    { flags: ['--restart', '--one-at-a-time', LOCK], message: '--one-at-a-time needs --restart and --check' },
    { flags: ['--check', 'true', '--one-at-a-time', LOCK], message: 'needs --restart and --check' },
    { flags: ['--check', 'true', '--trial', '1s'], message: '--trial needs --restart and --check' },
    { flags: ['--check-timeout', '1s'], message: '--check-timeout needs --check' },
    { flags: ['--check', 'true', '--check-timeout', '0s'], message: 'raise --check-timeout' },
    { flags: ['--check', ''], message: 'the check is empty' },
    { flags: inTurn(''), message: 'the name of the lock is empty' },
    { flags: [...inTurn('services/x'), '--register', 'services/x/a=1'], message: 'would block the lock' },
    { flags: inTurn('locks/old/key'), message: 'is permanent' },
    { flags: inTurn('locks/old'), code: 1, message: 'such as "locks/old.lock"' },

    { flags: ['--check', 'true', '--register', 'app/b=1'], code: 1, message: 'permission to write "app/b"' },
    { flags: ['--check', 'true', '--register', 'locks/old/key=1'], message: 'is permanent' },
  ])
    it(`refuses ${flags.join(' ')} at the start`, async () => {
      await set('1', 'locks/old/key');
      const program = callSurfstore(['run', 'app/', ...flags, '--', 'true'], options());
      expect(await program.closed, program.stderr).to.equal(code);
      expect(program.stderr).to.include(message);
    });
});
