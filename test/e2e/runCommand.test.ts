import { existsSync, readFileSync, writeFileSync } from 'node:fs';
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
import { endProgramsWithTheirTest, Program, surfstore, surfstoreCommand } from '../../lab/cluster/program.js';
import { newToken } from '../../lab/cluster/secrets.js';
import { until } from '../../lab/cluster/waiting.js';
import { MetadataClient, type Step } from '../../src/client/index.js';

const ODD = `it's "$HOME" \`touch pwned\` $(touch pwned)\\\r\n日本語 ✓\n`;
const QUICK = ['--settle', '100ms'];

describe('programs that get keys', () => {
  const operator = newToken();
  const limited = newToken();
  let cluster: Cluster;
  let client: MetadataClient;
  let folder: string;

  const options = () => ({
    cwd: folder,
    env: { SURFSTORE_CLUSTER: cluster.configFile, SURFSTORE_TOKEN: limited, TAKEN: '' },
  });
  const start = (...args: string[]) => surfstore(args, options());
  const set = (keys: Record<string, string>) =>
    client.transact(Object.entries(keys).map(([key, value]) => ({ key, value })));
  const linesOf = ({ stdout }: Program) => stdout.split('\n').slice(0, -1);
  const wait = (what: string, probe: () => boolean | Promise<boolean>) =>
    until(what, probe, LONG_TIMEOUT_MS / 2);
  const printed = (program: Program, line: string) => wait(line, () => linesOf(program).includes(line));
  const warned = (program: Program, text: string) => wait(text, () => program.stderr.includes(text));
  const recordOf = async (key: string) => (await client.getRecords({ keys: [key] })).keys[0] ?? expect.fail();

  before(async () => {
    const tokens = `peer ${newToken()}\noperate ${operator}\nread:keys=app/,write:keys=services/ ${limited} app`;
    const flags = ['--tokens', temporaryFile('tokens', tokens)];
    cluster = await Cluster.start(1, { durable: true, inProcess: true, up: [0], flags });
    await cluster.leader(LONG_TIMEOUT_MS);
    client = cluster.connect(MetadataClient, { token: operator });
    await client.keepHistory({ keys_bytes: 0 });
  });
  beforeEach(async () => {
    // A server that a test has restarted ends with that test.
    if (cluster.running.length === 0) await cluster.restart(0);
    folder = temporaryFolder();
    await client.deletePrefix('', { all: true });
  });
  after(stopEverything);
  endProgramsWithTheirTest();

  describe('run', () => {
    const environment = async (...args: string[]) => {
      const printEnv = [process.execPath, '-p', 'JSON.stringify(process.env)'];
      return JSON.parse(await start('run', ...args, '--', ...printEnv).output()) as Record<string, string>;
    };

    it('passes values unchanged, lets later prefixes override, and keeps back expiring keys and the token', async () => {
      await set({
        'app/a/db/host': 'db1',
        'app/a/pool-size': '5',
        'app/a/folder/': '',
        'app/b/DB_HOST': ODD,
      });
      await client.transact([
        { key: 'app/b/list', value: ['x', 1] },
        { key: 'app/b/lock', value: 'held', ttl_ms: 60_000 },
      ]);
      const env = await environment('app/a/', 'app/b/');
      expect(env).to.include({ DB_HOST: ODD, POOL_SIZE: '5', LIST: '["x",1]' });
      expect(env).not.to.have.any.keys('LOCK', 'FOLDER_', 'SURFSTORE_TOKEN');
      expect(JSON.stringify(env)).not.to.include(limited);
      expect(existsSync(join(folder, 'pwned'))).to.equal(false);
    });

    it('keeps the letter case, and sets the variables that are allowed', async () => {
      await set({ 'app/db/Host': 'db1', 'app/TAKEN': 'now', 'app/EDITOR': 'ed' });
      const env = await environment(
        cluster.configFile,
        'app/',
        '--keep-case',
        '--allow',
        'TAKEN',
        '--allow',
        'EDITOR',
      );
      expect(env).to.include({ db_Host: 'db1', TAKEN: 'now', EDITOR: 'ed' });
    });

    it('accepts harmless variables, a value that is set already, and a prefix without overrides', async () => {
      await set({
        'app/a/taken': 'overridden',
        'app/b/taken': '',
        'app/b/pythonunbuffered': '1',
        'app/b/env': 'production',
      });
      const program = start('run', 'app/a/', 'app/b/', 'app/c/', '--', 'printenv', 'PYTHONUNBUFFERED', 'ENV');
      expect(await program.output()).to.equal('1\nproduction');
      expect(program.stderr).to.equal('surfstore: no key that begins with "app/c/" gives a variable\n');
    });

    it('skips the keys with invalid names after the flag that it recommends', async () => {
      await set({ 'app/2fa/issuer': 'shop', 'app/a': '1' });
      const refused = start('run', 'app/', '--', 'true');
      expect(await refused.closed).to.equal(2);
      const flag = /add (--\S+)/.exec(refused.stderr)?.[1] ?? expect.fail(refused.stderr);
      expect(await environment('app/', flag))
        .to.include({ A: '1' })
        .and.not.have.property('2FA_ISSUER');
    });

    it('follows an override that expires, and restarts for no registration, lock or heartbeat', async () => {
      await set({ 'app/common/db/host': 'production', 'app/trial/a': '1' });
      const override = 'app/trial/db/host';
      await client.transact([{ key: override, value: 'trial', ttl_ms: 3_600_000 }]);
      const args = ['run', 'app/common/', 'app/trial/', '--restart', ...QUICK, '--'];
      const program = start(...args, 'sh', '-c', 'echo $DB_HOST; exec sleep 600');
      expect(await program.firstLine(LONG_TIMEOUT_MS)).to.equal('trial');
      const lease = await client.lease(3_600_000);
      const lock = await client.lock('app/trial/lock', { ttlMs: 3_600_000 });
      await client.transact([
        { key: 'app/trial/10.0.0.7', value: 'up', lease: lease.id },
        { key: 'app/trial/beat', value: '1', ttl_ms: 3_600_000 },
        { key: override, value: 'leased', lease: lease.id },
      ]);
      await printed(program, 'leased');
      await lock.release();
      await lease.revoke();
      await printed(program, 'production');
      expect(program.stderr).to.equal(
        'surfstore: restarting the command after a change of DB_HOST\n'.repeat(2),
      );
    });

    it('keeps the command running if its next environment exceeds what a small stack permits', async function () {
      if (process.platform !== 'linux') this.skip();
      await set({ 'app/a': '1' });
      const args = ['run', 'app/', '--restart', ...QUICK, '--', 'sh', '-c', 'echo $A; exec sleep 600'];
      const withSmallStack = ['sh', '-c', 'ulimit -s 4096; exec "$@"', 'sh'];
      const program = new Program([...withSmallStack, ...surfstoreCommand, ...args], options());
      await printed(program, '1');
      await set(
        Object.fromEntries(Array.from({ length: 9 }, (_, at) => [`app/b${at}`, 'x'.repeat(120_000)])),
      );
      await warned(program, '\n');
      expect(program.stderr).to.include('keeps its variables').and.include('stack size');
      await client.transact([
        { key: 'app/b0', delete: true },
        { key: 'app/a', value: '2' },
      ]);
      await printed(program, '2');
    });

    const secret = (key: string): Step => ({ key: `app/${key}`, value: 'hunter2' });
    const large = (key: string, size: number): Step => ({ key: `app/${key}`, value: 'x'.repeat(size) });
    for (const { title, steps = [secret('a')], args = ['app/', '--', 'true'], message } of [
      {
        title: 'prefixes of which none has keys',
        args: ['app/none/', 'app/typo/', '--', 'true'],
        message: 'begins with "app/typo/"',
      },
      { title: 'the empty prefix', args: ['', '--', 'true'], message: 'the prefix is empty' },
      { title: 'a prefix without its slash', args: ['app', '--', 'true'], message: 'write "app/"' },
      { title: 'a command without --', args: ['app/', 'true'], message: 'the command after --' },
      { title: 'a missing command', args: ['app/', '--'], message: 'the command is missing' },
      { title: 'two keys for one variable', steps: [secret('a/b'), secret('a-b')], message: 'both give A_B' },
      { title: 'a variable that is set', steps: [secret('taken')], message: '--allow TAKEN' },
      { title: 'a token', steps: [secret('surfstore/token')], message: '--allow SURFSTORE_TOKEN' },
      ...['path', 'ld/preload', 'dyld_x', 'node/options', 'bash_env', 'pythonpath'].map((key) => ({
        title: `the key ${key}`,
        steps: [secret(key)],
        message: 'load code',
      })),
      ...['1st', 'größe'].map((key) => ({
        title: `the name ${key}`,
        steps: [secret(key)],
        message: 'no valid variable',
      })),
      {
        title: 'a zero byte',
        steps: [{ key: 'app/a', value: 'hunter2\0' }],
        message: '"app/a" has a zero byte',
      },
      { title: 'bytes', steps: [{ key: 'app/a', value: '/w==', encoding: 'base64' }], message: 'not UTF-8' },
      { title: 'a long value', steps: [large('a', 131_070)], message: '128 KiB' },
      {
        title: 'a large environment',
        steps: Array.from({ length: 17 }, (_, at) => large(`a${at}`, 120_000)),
        message: 'a narrower prefix',
      },
      {
        title: 'to register a permanent key',
        steps: [secret('a'), { key: 'services/a', value: 'hunter2' }],
        args: ['app/', '--register', 'services/a=1', '--', 'true'],
        message: 'is permanent',
      },
    ] as { title: string; steps?: Step[]; args?: string[]; message: string }[])
      it(`refuses ${title}, and shows no value`, async () => {
        for (const step of steps) await client.transact([step]);
        const program = callSurfstore(['run', ...args], options());
        expect(await program.closed).to.equal(2);
        expect(program.stderr).to.include(message).and.not.include('hunter2');
      });

    it('exits with the code of the command, and passes signals on', async () => {
      await set({ 'app/a': '1' });
      const script = 'trap "echo reload" HUP; trap "exit 7" TERM; echo up; while :; do sleep 0.05; done';
      const program = start('run', 'app/', '--restart', ...QUICK, '--', 'sh', '-c', `echo $A; ${script}`);
      await printed(program, 'up');
      program.signal('SIGHUP');
      await printed(program, 'reload');
      await set({ 'app/a': '2' });
      await wait('a restart after the reload', () => linesOf(program).slice(-2).join() === '2,up');
      program.signal('SIGTERM');
      expect(await program.closed).to.equal(7);
    });

    it('restarts once for a burst, after the command has ended, and not for an error or the same variables', async () => {
      await set({ 'app/a': '1' });
      const script = 'trap "sleep 0.2; echo stop; exit" TERM; echo $A; while :; do sleep 0.05; done';
      const program = start('run', 'app/', '--restart', '--', 'sh', '-c', script);
      await printed(program, '1');
      await set({ 'app/path': '/tmp' });
      await warned(program, 'keeps its variables: the key "app/path"');
      await client.transact([{ key: 'app/path', delete: true }]);
      await client.transact([{ key: 'app/beat', value: '', ttl_ms: 60_000 }]);
      for (const value of ['1', '2', '3', '4']) await set({ 'app/a': value });
      await printed(program, '4');
      expect(linesOf(program)).to.deep.equal(['1', 'stop', '4']);
    });

    it('kills a command that ignores SIGTERM, with its children, and survives an outage', async () => {
      await set({ 'app/a': '1' });
      const script =
        'trap "" TERM; [ -e pid ] && ps -o stat= -p $(cat pid) | grep -v Z; sleep 60 & echo $! > pid; echo $A; wait';
      const program = start(
        'run',
        'app/',
        '--restart',
        ...QUICK,
        '--stop-timeout',
        '100ms',
        '--',
        'sh',
        '-c',
        script,
      );
      await printed(program, '1');
      await cluster.takeDown(0);
      await cluster.restart(0);
      await set({ 'app/a': '2' });
      await printed(program, '2');
      expect(linesOf(program)).to.deep.equal(['1', '2']);
    });

    it('does not start the command again after a signal to stop', async () => {
      await set({ 'app/a': '1' });
      const script = 'trap "echo draining" TERM; echo $A; until [ -e done ]; do sleep 0.05; done';
      const program = start('run', 'app/', '--restart', ...QUICK, '--', 'sh', '-c', `${script}; exit 0`);
      await printed(program, '1');
      await set({ 'app/a': '2' });
      await printed(program, 'draining');
      program.signal('SIGTERM');
      await wait('the second signal', () => linesOf(program).length === 3);
      writeFileSync(join(folder, 'done'), '');
      expect(await program.closed).to.equal(0);
      expect(linesOf(program)).not.to.include('2');
    });

    it('reads several prefixes at one revision, without a history', async () => {
      await set({ 'app/a/x': '0', 'app/b/y': '0' });
      const args = ['run', 'app/a/', 'app/b/', '--restart', '--settle', '0s', '--'];
      const program = start(...args, 'sh', '-c', 'echo $X $Y; exec sleep 60');
      await printed(program, '0 0');
      let count = 0;
      await wait('some restarts', async () => {
        for (let burst = 0; burst < 3; burst += 1)
          await set({ 'app/a/x': String((count += 1)), 'app/b/y': String(count) });
        return linesOf(program).length > 8;
      });
      await printed(program, `${count} ${count}`);
      for (const line of linesOf(program)) expect(line).to.match(/^(\d+) \1$/);
    });

    it('registers a key while the command runs, and again after a loss, without a signal', async () => {
      await set({ 'app/a': '1' });
      const program = start(
        'run',
        'app/',
        '--register',
        'services/a=x=1',
        '--',
        'sh',
        '-c',
        'echo up; exec sleep 60',
      );
      await printed(program, 'up');
      const first = await recordOf('services/a');
      expect(first).to.include({ value: 'x=1' }).and.have.property('lease');
      const isBack = async () => 'lease' in (await recordOf('services/a'));
      await client.transact([{ key: 'services/a', delete: true }]);
      await wait('the key after its deletion', isBack);
      await client.revokeLease((first as { lease: string }).lease);
      await wait('the key after the end of its lease', isBack);
      expect([program.hasEnded, program.stdout]).to.deep.equal([false, 'up\n']);
      program.signal('SIGTERM');
      expect(await program.closed).to.equal('SIGTERM');
      expect(await recordOf('services/a')).to.have.property('removed');
    });

    it("waits for the end of another client's registration", async () => {
      await client.transact([
        { key: 'app/a', value: '1' },
        { key: 'services/a', value: 'other', ttl_ms: 60_000 },
      ]);
      const program = start('run', 'app/', '--register', 'services/a=mine', '--', 'sleep', '60');
      await warned(program, 'another client has registered');
      expect(await recordOf('services/a')).to.include({ value: 'other' });
      await client.transact([{ key: 'services/a', delete: true }]);
      await wait('the key', async () => 'lease' in (await recordOf('services/a')));
    });
  });

  describe('watch with a command', () => {
    it('gives it all keys at the start and after a change, and ends by a signal', async () => {
      const program = start(
        'watch',
        'app/',
        '--keys',
        ...QUICK,
        '--',
        'sh',
        '-c',
        'printf %s "$SURFSTORE_TOKEN"; cat',
      );
      await printed(program, '{}');
      await client.transact([
        { key: 'app/text', value: ODD },
        { key: 'app/$(touch pwned)', value: ['x'], ttl_ms: 60_000 },
        { key: 'app/bytes', value: '/w==', encoding: 'base64' },
      ]);
      await wait('the second run', () => linesOf(program).length === 2);
      expect(JSON.parse(linesOf(program)[1] ?? '')).to.deep.equal({
        'app/$(touch pwned)': ['x'],
        'app/bytes': { value: '/w==', encoding: 'base64' },
        'app/text': ODD,
      });
      program.signal('SIGTERM');
      expect(await program.closed).to.equal('SIGTERM');
      expect(existsSync(join(folder, 'pwned'))).to.equal(false);
    });

    it('never runs it twice at once, or with half a transaction, and ends with the last state', async () => {
      const script = 'mkdir running || echo twice >> log; cat >> log; sleep 0.05; rmdir running; echo ran';
      const program = start('watch', 'app/', '--keys', '--settle', '0s', '--', 'sh', '-c', script);
      const log = () => readFileSync(join(folder, 'log'), 'utf8').trim().split('\n').slice(1);
      await printed(program, 'ran');
      let count = 0;
      await wait('some runs', async () => {
        await set({ 'app/a': String((count += 1)), 'app/b': String(count) });
        return linesOf(program).length > 6;
      });
      await wait('the last state', () => log().at(-1)?.includes(`"${count}"`) === true);
      for (const line of log()) expect(line).to.match(/^\{"app\/a":("\d+"),"app\/b":\1\}$/);
    });

    it('ends if its first run fails, and reports a later failure', async () => {
      expect(await start('watch', 'app/', '--keys', '--', 'sh', '-c', 'exit 9').closed).to.equal(9);
      const program = start('watch', 'app/', '--keys', ...QUICK, '--', 'grep', '-v', 'bad');
      await printed(program, '{}');
      await set({ 'app/a': 'bad' });
      await warned(program, 'exit code 1; it runs again');
      await client.transact([{ key: 'app/a', delete: true }]);
      await wait('a run with the earlier keys', () => linesOf(program).length === 2);
    });

    it('takes the word after -- for the prefix if none precedes it', async () => {
      await set({ 'app/a': '1' });
      for (const first of [[], [cluster.configFile]])
        expect(await start('watch', ...first, '--keys', '--', 'app/').firstLine()).to.equal(
          '{"isReset":true}',
        );
    });
  });
});
