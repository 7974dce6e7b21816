import { expect } from 'chai';
import { join } from 'node:path';
import { Cluster } from '../../lab/cluster/cluster.js';
import { callSurfstore } from '../../lab/cluster/inProcess.js';
import { until } from '../../lab/cluster/waiting.js';
import { HistoryServer } from './historyServer.js';
import { runScript } from './shell.js';

describe('a command that would lose, change or reveal something', () => {
  const server = new HistoryServer();
  const timeOfLast = (name: string) =>
    until(
      'the write has a time',
      async () => (await server.client.getVersions({ of: 'keys', name })).versions[0]?.time,
    );

  for (const { script, advice } of [
    { script: 'echo x | surfstore kv put app/k', advice: "--json '[]'" },
    { script: 'false | surfstore kv set app/k -', advice: "for an empty value, give the argument ''" },
    { script: 'surfstore kv put app/k SECRET', advice: 'use kv set' },
    { script: 'echo x | surfstore kv append app/k -', advice: 'does not read stdin' },
    { script: `surfstore kv set app/k "$(printf 'SECRET\\r\\n')"`, advice: "tr -d '\\r'" },
    { script: `surfstore kv put app/k a "$(printf 'SECRET\\351')"`, advice: 'value 2 is not UTF-8' },
    {
      script: `surfstore kv set "$(printf 'app/k\\r')" SECRET`,
      advice: 'the key ends with a carriage return',
    },
    { script: `surfstore kv put app/k --json '{"password": SECRET}'`, advice: 'at position 13' },
    { script: 'surfstore kv put app/k --json 1234567890123456789', advice: 'would be rounded' },
    {
      script: `printf '\\316\\354\\361\\352' | surfstore kv put app/k --file -`,
      advice: 'stdin is not UTF-8',
    },
    { script: `surfstore kv set app/k x --note ${'n'.repeat(101)}`, advice: 'Shorten the note to 100' },
    { script: 'echo h | surfstore update app/f 1', advice: '--allow-empty' },
    {
      script: 'echo peer SECRET servers > tokens; surfstore kv get tokens app/k',
      advice: 'tokens:1: expected',
    },
    { script: 'admin kv put staging.txt color red', advice: '"staging.txt" is not a cluster file' },
    { script: 'admin update staging.txt app/f 1 h', advice: '"staging.txt" is not a cluster file' },
    { script: 'admin lock staging.txt job -- true', advice: '"staging.txt" is not a cluster file' },
    {
      script: 'echo M: 1 | iconv -t UTF-16 > staging; admin kv put staging colors red blue',
      advice: 'staging is not UTF-8',
    },
  ])
    it(`is refused: ${script.slice(0, 70)}`, async () => {
      const revision = await server.write({ key: 'app/k', value: ['old'] });
      const { status, stderr } = await server.run(script);
      expect(stderr).to.include(advice).and.not.include('SECRET');
      expect(status).to.equal(2);
      for (const of of ['files', 'keys'] as const)
        expect((await server.client.getActivity({ of, since: revision })).bursts).to.deep.equal([]);
    });

  it('reads stdin for the value -', async () => {
    await server.output(`echo x | surfstore kv set app/a -; echo '[1]' | surfstore kv put app/b --json -`);
    expect(await server.values('app/a', 'app/b')).to.deep.equal(['x\n', [1]]);
    expect(await server.output('echo h | surfstore update app/u 1 -; surfstore get app/u')).to.equal(
      'true\n1\nh\n',
    );
  });

  it('takes a name like that of a cluster file as a key, where it can be nothing else', async () => {
    await server.output(
      'admin kv set a.conf text; admin kv put b.conf --json 1; admin kv put -- c.conf x y; admin lock d.conf -- echo a b',
    );
    expect(await server.values('a.conf', 'b.conf', 'c.conf')).to.deep.equal(['text', 1, ['x', 'y']]);
  });

  it('prints bytes only with --raw', async () => {
    await server.write({ key: 'app/bytes', value: '/wA=', encoding: 'base64' });
    for (const flags of ['', '--revision'])
      await server.expectFailure(`surfstore kv get app/bytes ${flags}`, 1, 'add --raw');
    expect(await server.output('surfstore kv get app/bytes --raw | base64')).to.equal('/wA=\n');
  });

  it('takes U+FFFD in an argument as text, but not in place of invalid bytes', async () => {
    const set = (bytes: string) =>
      runScript(`surfstore kv set app/mark "$(printf '${bytes}')"`, { env: server.env });
    expect(await set('a\\357\\277\\275')).to.include({ status: 0 });
    expect(await set('b\\351')).to.include({ status: 2 });
    expect(await server.values('app/mark')).to.deep.equal(['a\ufffd']);
  });

  for (const { command, output } of [
    { command: 'kv export app/now/ --format env --at', output: 'k=new\n' },
    { command: 'kv get app/now/k --raw --at', output: 'new' },
    { command: 'revert app/now/k --keys --to', output: '0 restored' },
  ])
    it(`sees a write that has no timestamp yet, in ${command} the present time`, async () => {
      await server.write({ key: 'app/now/k', value: 'old' });
      await timeOfLast('app/now/k');
      await server.write({ key: 'app/now/k', value: 'new' });
      const writtenAtMs = Date.now();
      await until('the next millisecond', () => Date.now() > writtenAtMs);
      const { status, stdout, stderr } = await server.run(`surfstore ${command} ${new Date().toISOString()}`);
      expect(stderr).not.to.include('timestamps');
      expect(status).to.equal(0);
      expect(stdout).to.include(output);
    });

  it('neither reads, exports nor reverts a key at a time that its timestamps leave in doubt', async () => {
    await server.write({ key: 'app/t', value: 'old' });
    await timeOfLast('app/t');
    const revision = await server.write({ key: 'app/t', value: 'new' });
    const time = new Date(Date.parse(await timeOfLast('app/t')) - 1).toISOString();
    for (const command of [`kv get app/t --at ${time}`, `revert app/t --keys --to ${time}`])
      await server.expectFailure(`surfstore ${command}`, 1, ` or ${revision}\n`);
    const { status, stdout, stderr } = await server.run(`surfstore kv export app/t --at ${time}`);
    expect([status, stdout.includes('app/t')]).to.deep.equal([1, false]);
    expect(await server.output(`surfstore kv export app/t ${/--at \d+/.exec(stderr)?.[0]}`)).to.include(
      '"old"',
    );
    expect(await server.values('app/t')).to.deep.equal(['new']);
  });

  it('fails for an author or a note that selects no change', async () => {
    const revision = await server.write({ key: 'app/k', value: 1 });
    await server.write({ key: 'app/k', value: 2 });
    await server.expectFailure(
      `surfstore revert app/ --prefix --keys --to ${revision} --by-note typo`,
      1,
      'no change since',
    );
  });

  it('reverts to the backup of another cluster only with a flag', async () => {
    const staging = await Cluster.start(1, { durable: true, inProcess: true });
    await callSurfstore(['kv', 'set', staging.configFile, 'app/db', 'staging']).output();
    await callSurfstore(['backup', 'save', staging.configFile, join(server.folder, 'staging')]).output();
    await server.write({ key: 'app/db', value: 'production' });
    await server.run('admin backup save own');
    const revert = 'surfstore revert app/db --keys --from-backup';
    await server.expectFailure(`${revert} staging`, 2, 'add --allow-other-cluster');
    expect(await server.values('app/db')).to.deep.equal(['production']);
    await server.expectFailure(`${revert} staging --allow-other-cluster`, 0, '');
    expect(await server.values('app/db')).to.deep.equal(['staging']);
    await server.expectFailure(`${revert} own`, 0, '');
    expect(await server.values('app/db')).to.deep.equal(['production']);
  });

  it('turns a history on when it gets a retention time', async () => {
    await server.client.keepHistory({ keys_bytes: 0 });
    await server.output('admin history keep --keys-for 1d');
    expect((await server.client.getHistory()).keys.bytes_max).to.be.above(0);
  });

  it('forgets deleted files within the retention time only with a flag', async () => {
    await server.client.keepHistory({ files_for_ms: 3_600_000 });
    for (const hash of ['1', '2']) await server.write({ file: 'thesis', hashlist: [hash] });
    await server.write({ file: 'scratch', hashlist: ['h'] });
    await server.write({ file: 'scratch', delete: true });
    const versions = async () => (await server.client.getVersions({ of: 'files', name: 'thesis' })).versions;
    for (const flag of ['--dry-run', ''])
      await server.expectFailure(`admin forget --older-than 0s ${flag}`, 1, 'add --ignore-retention');
    expect(await versions()).to.have.length(2);
    await server.expectFailure('admin forget --older-than 0s --ignore-retention', 0, '2 old versions');
    expect(await versions()).to.have.length(1);
  });
});
