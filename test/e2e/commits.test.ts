import { expect } from 'chai';
import { Cluster, LONG_TIMEOUT_MS, stopEverything, temporaryFile } from '../../lab/cluster/cluster.js';
import { callSurfstore } from '../../lab/cluster/inProcess.js';
import { newToken } from '../../lab/cluster/secrets.js';
import { Prng } from '../../lab/kit/prng.js';
import { MetadataClient } from '../../src/client/index.js';
import { runScript } from './shell.js';

const SEED = Number(process.env['SEED'] ?? 1);
const HISTORIES = Number(process.env['HISTORIES'] ?? 12);

type State = Record<string, string>;

describe('the undo of a commit', function () {
  this.timeout(this.timeout() + 5_000 * HISTORIES);
  const operator = newToken();
  const limited = newToken();
  let cluster: Cluster;
  let client: MetadataClient;

  const options = () => ({ env: { SURFSTORE_CLUSTER: cluster.configFile, SURFSTORE_TOKEN: limited } });
  async function run(...args: string[]) {
    const program = callSurfstore(args, options());
    return { status: await program.closed, stdout: program.stdout, stderr: program.stderr };
  }
  async function commit(note: string, state: State, ...more: string[]) {
    const flags = [
      '--format',
      'json',
      '--prefix',
      'app/',
      '--delete-missing',
      'app/',
      '--note',
      note,
      ...more,
    ];
    const outcome = await run('kv', 'import', temporaryFile('settings', JSON.stringify(state)), ...flags);
    expect(outcome.status, outcome.stderr).to.equal(0);
    return outcome;
  }
  const undo = (note: string, ...flags: string[]) =>
    run('revert', 'app/', '--prefix', '--keys', '--by-note', note, ...flags);
  async function present(): Promise<State> {
    const { records } = await client.getChanges({ of: 'keys', prefix: 'app/' });
    return Object.fromEntries(
      records.flatMap((each) => ('value' in each ? [[each.name.slice(4), each.value as string]] : [])),
    );
  }
  async function startAnew() {
    await client.deletePrefix('', { all: true });
    await client.compactHistory({ of: 'keys' });
  }

  before(async () => {
    const tokens = `peer ${newToken()}\noperate ${operator} ann\nwrite:keys=app/ ${limited} ci`;
    cluster = await Cluster.start(1, {
      durable: true,
      inProcess: true,
      up: [0],
      flags: ['--tokens', temporaryFile('tokens', tokens)],
    });
    await cluster.leader(LONG_TIMEOUT_MS);
    client = cluster.connect(MetadataClient, { token: operator });
  });
  beforeEach(startAnew);
  after(stopEverything);

  for (const withTo of [false, true])
    it(`returns to each earlier commit, ${withTo ? 'with' : 'without'} --to`, async () => {
      const flags = withTo ? ['--to', String((await client.getHistory()).revision)] : [];
      await commit('first', { a: '1', b: '1' });
      await commit('second', { a: '2', b: '2' });
      await commit('third', { a: '3', b: '2' });
      expect(await undo('third', ...flags)).to.include({ status: 0 });
      expect(await undo('second', ...flags)).to.include({ status: 0 });
      expect(await present()).to.deep.equal({ a: '1', b: '1' });
    });

  it('covers every import with the note, in one transaction, and deletes new keys only without --to', async () => {
    await commit('first', { a: '1', old: '1' });
    const { revision: before } = await client.getHistory();
    await commit('second', { a: '2', old: '1' });
    await commit('third', { a: '3', old: '1' });
    await undo('third');
    await commit('second', { a: '4', added: '1' }, '--transaction-keys', '1');
    expect((await undo('second', '--to', String(before), '--dry-run')).stdout).to.include('keep app/added');
    const { status, stdout } = await undo('second');
    expect([status, await present()]).to.deep.equal([0, { a: '1', old: '1' }]);
    expect(stdout).to.match(/--only-revisions \d+\n/);
    expect(await undo('second')).to.include({ status: 0 });
  });

  it('returns all keys to one moment if the commit was imported again after another', async () => {
    await commit('first', { a: '0', b: '0', c: '0' });
    await commit('second', { a: '1', b: '1', c: '0' });
    await commit('third', { a: '2', b: '1', c: '2' });
    await commit('second', { a: '1', b: '1', c: '0' });
    expect(await undo('second')).to.include({ status: 0 });
    expect(await present()).to.deep.equal({ a: '0', b: '0', c: '0' });
  });

  it('changes nothing if a key has another value now, and says how to undo the rest', async () => {
    await commit('first', { a: '1', b: '1' });
    await commit('second', { a: '2', b: '2' });
    await client.transact([{ key: 'app/a', value: 'hotfix' }]);
    const { status, stderr } = await undo('second');
    expect([status, await present()]).to.deep.equal([1, { a: 'hotfix', b: '2' }]);
    expect(stderr).to.include('"app/a": somebody else has changed it afterwards (token ann)');
    await undo('second', ...(/add (--to .*)/.exec(stderr)?.[1]?.split(' ') ?? []));
    expect(await present()).to.deep.equal({ a: 'hotfix', b: '1' });
  });

  it('has the whole id of the commit in its note', async () => {
    await commit('first', { a: '1' });
    const { revision } = await client.getHistory();
    for (const { id, flags } of [
      { id: 'a1'.repeat(20), flags: [] },
      { id: 'b2'.repeat(32), flags: ['--to', String(revision)] },
    ]) {
      await commit(id, { a: '2' });
      await undo(id, ...flags);
      const { versions } = await client.getVersions({ of: 'keys', name: 'app/a', limit: 1 });
      expect(versions[0]?.note).to.equal(`revert to before ${id}`);
    }
  });

  it('accepts with --allow-empty a commit that did not touch the prefix', async () => {
    expect(await undo('elsewhere', '--allow-empty')).to.include({ status: 0 });
    await commit('first', { a: '1' });
    for (const flags of [[], ['--to', String((await client.getHistory()).revision)]]) {
      const refused = await undo('elsewhere', ...flags);
      expect([refused.status, refused.stderr.includes('add --allow-empty')]).to.deep.equal([1, true]);
      const { status, stdout } = await undo('elsewhere', ...flags, '--allow-empty');
      expect([status, stdout.startsWith('nothing to undo: ')]).to.deep.equal([0, true]);
    }
    expect(await present()).to.deep.equal({ a: '1' });
    expect(await undo('first', '--allow-empty')).to.include({ status: 0 });
    expect(await present()).to.deep.equal({});
  });

  it('fails despite --allow-empty for a short note, without --keys, and if the last commit is lost', async () => {
    const { revision } = await client.getHistory();
    await commit('3f2a91c7', { a: '1' });
    expect(await undo('3f2a', '--allow-empty')).to.include({ status: 1 });
    const ofFiles = callSurfstore(
      ['revert', 'app/', '--prefix', '--by-note', '3f2a91c7', '--to', String(revision), '--allow-empty'],
      { env: { ...options().env, SURFSTORE_TOKEN: operator } },
    );
    expect([await ofFiles.closed, ofFiles.stderr.includes('add --keys')]).to.deep.equal([1, true]);
    await client.compactHistory({ of: 'keys' });
    const { status, stderr } = await undo('3f2a91c7', '--allow-empty');
    expect([status, stderr.includes('import the earlier commit')]).to.deep.equal([1, true]);
  });

  it('fails for a short note, a wrong author, and without --keys', async () => {
    await commit('3f2a91c7', { a: '1' });
    const short = await undo('3f2a');
    expect([short.status, short.stderr.includes('the whole note, such as "3f2a91c7"')]).to.deep.equal([
      1,
      true,
    ]);
    expect(await undo('3f2a', '--to', '1s')).to.include({ status: 1 });
    expect(await undo('3f2a91c7', '--by', 'cj')).to.include({ status: 1 });
    expect(await run('revert', 'app/', '--prefix', '--by-note', '3f2a91c7')).to.include({ status: 2 });
    expect(await run('revert', 'app/', '--prefix', '--keys', '--by', 'ci')).to.include({ status: 2 });
    expect(await present()).to.deep.equal({ a: '1' });
  });

  for (const { title, key, isRenewed = false } of [
    { title: 'gave a key a time to live', key: 'app/a' },
    { title: 'gave a key a time to live, which another client has renewed', key: 'app/a', isRenewed: true },
    { title: 'created a key with a time to live', key: 'app/new' },
  ])
    it(`fails if the commit ${title}`, async () => {
      await commit('first', { a: '1' });
      await run('kv', 'set', key, '1', '--ttl', '1h', '--note', 'mistake');
      if (isRenewed) await client.transact([{ key, value: '1', ttl_ms: 60_000 }]);
      const { status, stderr } = await undo('mistake');
      expect([status, stderr.includes(`"${key}"`)]).to.deep.equal([1, true]);
    });

  it('fails if the history may lack its first change, unless it shows an earlier commit', async () => {
    await commit('first', { a: '1', b: '1' });
    await commit('second', { a: '2', b: '1' });
    await client.compactHistory({ of: 'keys' });
    await commit('second', { a: '2', b: '2' });
    await commit('third', { a: '3', b: '2' });
    expect(await undo('third')).to.include({ status: 0 });
    const { status, stderr } = await undo('second');
    expect([status, await present()]).to.deep.equal([1, { a: '2', b: '2' }]);
    expect(stderr).to.include('may lack the first changes');
  });

  it(`gives the earlier state, or names a key that differs from what the commit left (SEED=${SEED})`, async () => {
    const statuses = new Set<unknown>();
    for (let seed = SEED; seed < SEED + HISTORIES; seed += 1) {
      const prng = new Prng(seed);
      const names = ['a', 'b', 'c', 'd/e', 'd/f'];
      const commits: { note: string; before: State; after: State }[] = [];
      await startAnew();
      for (let count = 0; count < 5; count += 1) {
        const before = await present();
        const chosen = prng.shuffle([...names]).slice(0, prng.between(2, 5));
        const after = Object.fromEntries(chosen.map((name) => [name, prng.pick(['1', '2', '3'])]));
        await commit(`commit-${count}`, after);
        commits.unshift({ note: `commit-${count}`, before, after });
        for (const key = `app/${prng.pick(names)}`; prng.chance(0.35);)
          await client.transact([
            prng.chance(0.3) ? { key, delete: true } : { key, value: prng.pick(['1', '2', '3']) },
          ]);
      }
      for (const { note, before, after } of commits) {
        const own = names.filter((name) => before[name] !== after[name]);
        if (own.length === 0) continue;
        const earlier = await present();
        const { status, stderr } = await undo(note);
        const now = await present();
        statuses.add(status);
        const blocked = own.filter((name) => earlier[name] !== after[name] && earlier[name] !== before[name]);
        expect(status, `seed ${seed}, ${note}: ${stderr}`).to.equal(blocked.length === 0 ? 0 : 1);
        for (const name of blocked) expect(stderr).to.include(`"app/${name}"`);
        for (const name of names)
          expect(now[name], `seed ${seed}, ${note}, ${name}`).to.equal(
            (status === 0 && own.includes(name) ? before : earlier)[name],
          );
      }
    }
    expect([...statuses]).to.have.members([0, 1]);
  });

  it('shows values only to a person at a terminal, or when a flag asks for them', async () => {
    await commit('first', { password: 'hunter1' });
    await commit('second', { password: 'hunter2' });
    const log = ['kv', 'log', 'app/password'];
    const outputs = [
      await run(...log),
      await run('kv', 'log', 'app/', '--prefix'),
      await undo('second', '--dry-run'),
      await commit('third', { password: 'hunter3' }, '--dry-run'),
    ];
    expect(outputs.map(({ status }) => status)).to.deep.equal([0, 0, 0, 0]);
    expect(JSON.stringify(outputs)).not.to.include('hunter');
    expect((await run(...log, '--values')).stdout).to.include('hunter1');
    expect((await undo('second', '--dry-run', '--values')).stdout).to.include('"hunter2" → "hunter1"');
    const both =
      'surfstore kv log app/password; surfstore revert app/ --prefix --keys --by-note second --dry-run';
    const onTerminal = async (ci: string) =>
      (await runScript(`export CI=${ci}; ${both}`, options(), true)).stdout;
    expect((await onTerminal('')).match(/hunter/g)).to.have.length(4);
    expect(await onTerminal('true'))
      .to.include('1 to restore')
      .and.not.include('hunter');
  });
});
