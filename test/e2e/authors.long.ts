import { hostname } from 'node:os';
import { expect } from 'chai';
import {
  Cluster,
  LONG_TIMEOUT_MS,
  slowElections,
  stopEverything,
  temporaryFile,
  temporaryFolder,
} from '../../lab/cluster/cluster.js';
import { newToken } from '../../lab/cluster/secrets.js';
import { until } from '../../lab/cluster/waiting.js';
import { GrpcClient } from '../../lab/etcd/rawClient.js';
import { describeTree } from '../../lab/robustness/scripts/rescue.js';
import { connect, MetadataClient, type NameSpace } from '../../src/client/index.js';
import { authorText } from '../../src/protocol/authors.js';
import { type Version, versionsOf } from '../../src/protocol/pagedReads.js';
import { XmlRpcClient } from '../../src/wire/xmlrpc/index.js';
import { logLinesOf } from '../support/logLines.js';
import { runScriptInProcess, runScript } from './shell.js';

describe('authors and notes', function () {
  this.timeout(3 * LONG_TIMEOUT_MS);
  const tokens = { admin: newToken(), ci: newToken(), ann: newToken(), unnamed: newToken() };
  let cluster: Cluster;
  let admin: MetadataClient;
  let follower = 0;

  before(async () => {
    const lines = `peer ${tokens.admin} admin\nwrite ${tokens.ci} ci\nwrite ${tokens.ann} ann\nwrite ${tokens.unnamed}\nwrite:keys=open/ *\n`;
    const flags = ['--tokens', temporaryFile('tokens', lines), '--etcd', ...slowElections];
    cluster = await Cluster.start(3, { flags, inProcess: true });
    follower = ((await cluster.leader(LONG_TIMEOUT_MS)) + 1) % 3;
    admin = cluster.connect(MetadataClient, { token: tokens.admin });
    await admin.keepHistory({ files_bytes: 2 ** 24, keys_bytes: 2 ** 24 }, { deadlineMs: LONG_TIMEOUT_MS });
  });
  after(stopEverything);

  /** Oldest first. */
  async function authorsOf(of: NameSpace, name: string): Promise<string[]> {
    const versions: Version[] = [];
    for await (const version of versionsOf(admin, of, name)) versions.unshift(version);
    return versions.map(
      ({ author, note }) => `${authorText(author)}${note === undefined ? '' : `: ${note}`}`,
    );
  }

  async function send(
    method: string,
    path: string,
    body: object | string | null,
    headers: Record<string, string>,
  ) {
    const reply = await fetch(`http://localhost:${cluster.port(follower)}${path}`, {
      method,
      headers: { 'Content-Type': 'application/json', 'SurfStore-Forward': '1', ...headers },
      body: typeof body === 'object' && body !== null ? JSON.stringify(body) : body,
    });
    expect(reply.ok, await reply.text()).to.equal(true);
  }
  const asCi = (note: string) => ({ Authorization: `Bearer ${tokens.ci}`, 'SurfStore-Note': note });

  function run(script: string, cwd = temporaryFolder(), onTerminal = false) {
    const functions = Object.entries(tokens).map(
      ([name, token]) => `${name}() { SURFSTORE_TOKEN=${token} surfstore "$@"; }; `,
    );
    return (onTerminal ? runScript : runScriptInProcess)(
      `set -e; ${functions.join('')}${script}`,
      { cwd, env: { SURFSTORE_CLUSTER: cluster.configFile } },
      onTerminal,
    );
  }
  const revision = async () => (await admin.getHistory()).revision;

  it('are recorded through every API of a follower', async () => {
    const port = cluster.port(follower);
    const xmlrpc = (note: string) =>
      new XmlRpcClient({
        host: 'localhost',
        port,
        keepAlive: false,
        headers: { ...asCi(note), 'SurfStore-Forward': '1' },
      });
    await send('POST', '/keys/k', { type: 'PUT', value: ['1'] }, asCi('keys'));
    await send('POST', '/messages', { type: 'put', payload: { key: 'k', value: '2' } }, asCi('messages'));
    await send('PUT', '/values/k', '3', asCi('values'));
    await send('POST', '/transactions', { steps: [{ key: 'k', value: 4 }] }, asCi('transactions'));
    await send('POST', '/v3/kv/put', { key: btoa('k') }, asCi('gateway'));
    await new GrpcClient(port, { token: tokens.ci, 'surfstore-note': 'grpc' }).call('KV/Put', { key: 'k' });
    await xmlrpc('xmlrpc').call('deleteprefix', [new Map([['prefix', 'k']])]);
    const notes = ['keys', 'messages', 'values', 'transactions', 'gateway', 'grpc', 'xmlrpc'];
    expect(await authorsOf('keys', 'k')).to.deep.equal(notes.map((note) => `token ci: ${note}`));
    await xmlrpc('updatefile').call('updatefile', ['f', 1, ['h'], 'request']);
    await send('PUT', '/files/f', 'text', asCi('files'));
    expect(await authorsOf('files', 'f')).to.deep.equal(['token ci: updatefile', 'token ci: files']);
    const page = (await xmlrpc('').call('getversions', [
      new Map(Object.entries({ of: 'files', name: 'f' })),
    ])) as Map<string, Map<string, unknown>[]>;
    expect(page.get('versions')?.[0]?.get('author')).to.deep.equal(
      new Map(Object.entries({ kind: 'token', name: 'ci' })),
    );
  });

  it('have a kind for anonymous callers, unnamed tokens and expiry, and the feed of every change has them', async () => {
    const at = await revision();
    await send('PUT', '/values/open/k', '1', {});
    await send('PUT', '/values/open/k?ttl_ms=1000', '2', { Authorization: `Bearer ${tokens.unnamed}` });
    await until(
      'the key expires',
      async () => (await authorsOf('keys', 'open/k')).length === 3,
      LONG_TIMEOUT_MS,
    );
    expect(await authorsOf('keys', 'open/k')).to.deep.equal(['anonymous', 'unnamed-token line 4', 'expiry']);
    const query = { of: 'keys', prefix: 'open/', at, everyChange: true } as const;
    const { records } = await admin.getChanges({ ...query, cursor: (await admin.getChanges(query)).cursor });
    expect(records.map((record: Version) => record.author?.kind)).to.deep.equal([
      'anonymous',
      'unnamed-token',
      'expiry',
    ]);
  });

  it('never fail a write: a note is decoded if possible, cleaned and cut', async () => {
    const notes = {
      'caf%C3%A9%0A%1B[2J': 'café  [2J',
      '100% done': '100% done',
      [Buffer.from('größe').toString('latin1')]: 'größe',
      [`${'x'.repeat(99)}%F0%9F%98%80${'y'.repeat(3_000)}`]: `${'x'.repeat(99)}\ufffd`,
    };
    for (const header of [...Object.keys(notes), '%20']) await send('PUT', '/values/noted', '', asCi(header));
    expect(await authorsOf('keys', 'noted')).to.deep.equal([
      ...Object.values(notes).map((note) => `token ci: ${note}`),
      'token ci',
    ]);
  });

  it('come from connect(), whose revert names its target, and --by never matches a note', async () => {
    const open = (token: string, note?: string) => connect(cluster.addresses, { token, note });
    const ann = open(tokens.ann, 'ci');
    const ci = open(tokens.ci);
    const silent = open(tokens.ci, '');
    await ann.keys.set('lib', 'good');
    const to = await revision();
    await ann.keys.set('lib', 'bad');
    expect(await ci.revert('lib', { of: 'keys', to, by: 'ci' }).catch(String)).to.include('no change since');
    const { from } = await ci.revert('lib', { of: 'keys', to, byNote: 'ci' });
    await silent.revert('lib', { of: 'keys', to: from, by: 'ci' });
    expect(await ci.revert('lib', { of: 'keys', to, by: undefined }).catch(String)).to.include(
      'by must be text',
    );
    expect(await ci.revert('lib', { of: 'keys', to, byNote: '\x01' }).catch(String)).to.include(
      'must be text',
    );
    const value: unknown = (await ci.keys.versions('lib').next()).value;
    for (const client of [ann, ci, silent]) client.close();
    expect(value).to.deep.include({ text: 'bad', author: { kind: 'token', name: 'ci' } });
    expect(await authorsOf('keys', 'lib')).to.deep.equal([
      'token ann: ci',
      'token ann: ci',
      `token ci: revert to ${to}, only any author with the note "ci"`,
      'token ci',
    ]);
  });

  it('let a revert of keys leave what others have changed afterwards, and show values in a plan', async () => {
    const write = (token: string, values: Record<string, string>) =>
      cluster
        .connect(MetadataClient, { token })
        .transact(Object.entries(values).map(([key, value]) => ({ key: `cfg/${key}`, value })));
    const long = 'x'.repeat(60);
    await write(tokens.ann, { a: `${long}good${long}`, b: 'good' });
    const to = await revision();
    await write(tokens.ci, { a: `${long}bad\u001b${long}`, b: 'bad' });
    await write(tokens.ann, { b: 'better' });
    const log = await run('ann kv log cfg/ --prefix --by ci');
    expect(log.stdout)
      .to.match(/2 keys overwritten under cfg\/ . token ci [^]* --by ci --to BEFORE/)
      .and.not.include('ann');
    const revert = `ann revert cfg/ --prefix --keys --to ${to} --by ci`;
    const plan = await run(`${revert} --dry-run`, undefined, true);
    expect(plan.stdout).to.match(/restore cfg\/a \(…x{12}bad\\u001bx+… → …x{12}goodx+…\)/);
    const { status, stdout, stderr } = await run(revert);
    expect(stdout).to.include('restore cfg/a\n').and.include('--delete-newer --only-revisions ');
    expect(stderr).to.include(
      '"cfg/b" was not reverted: somebody else has changed it afterwards (token ann)',
    );
    expect(status).to.equal(1);
  });

  it("make one sync one line, and a revert returns only that author's files, permissions and times", async () => {
    const cwd = temporaryFolder();
    const sync = (who: string) => `${who} sync ${who} --tree --prefix docs/ >/dev/null`;
    const first = await run(
      `mkdir -p ann/empty ann/sub ci; cd ann; for f in over gone mode mine sub/deep secret; do echo $f > $f; done
       chmod 600 secret; touch -d 2020-01-01 over gone secret; cd ..; ${sync('ann')}; ${sync('ci')}`,
      cwd,
    );
    expect(first.status, first.stderr).to.equal(0);
    const to = await revision();
    const { stdout, stderr } = await run(
      `cp -a ann wanted; cd ci; echo bad > over; rm -r gone empty sub; chmod 777 mode; mkdir made; echo new > made/new; cd ..
       ${sync('ci')} --allow mass-deletion; ann log docs/ --prefix --by-note "$(hostname)" --by ci --since ${to}
       ci rm docs/secret; ${sync('ann')} --allow mass-deletion; echo bad | ci put - docs/secret
       for d in ann wanted; do echo edited > $d/mine; chmod 640 $d/mine; touch -d 2021-01-01 $d/mine; done
       ${sync('ann')}
       ann revert docs/ --prefix --to ${to} --by ci --delete-newer; ${sync('ann')}; ${sync('ci')}`,
      cwd,
    );
    expect(
      stdout.split('\n').filter((line) => line.includes('token ci')),
      stdout + stderr,
    ).to.have.lengthOf(1);
    expect(stdout).to.include(hostname()).and.include('2 files deleted under docs/');
    for (const folder of ['ann', 'ci'])
      expect(describeTree(`${cwd}/${folder}`), stdout + stderr).to.deep.equal(describeTree(`${cwd}/wanted`));
    expect(
      (await run(`ci put - docs/over <<<longer; ann revert docs/over --to ${to} --dry-run`, cwd, true))
        .stdout,
    ).to.include('restore docs/over (7 B → 5 B)');
  });

  it("keep the times and folders that others have made since, and name only the obstacles to the author's files", async () => {
    const cwd = temporaryFolder();
    const sync = (who: string) => `${who} sync ${who} --tree --prefix own/ --allow mass-deletion >/dev/null`;
    await run(
      `mkdir ann ci; echo same > ann/f; echo k > ann/k; touch -d 2020-01-01 ann/f; ${sync('ann')}; ${sync('ci')}`,
      cwd,
    );
    const revert = `ann revert own/ --prefix --to ${await revision()} --delete-newer`;
    const { stdout, stderr } = await run(
      `rm ci/f ci/k; mkdir -m 700 ci/n; echo x > ci/n/x; ${sync('ci')}; ${sync('ann')}
       echo same > ann/f; echo K > ann/K; mkdir ann/n/empty; ${sync('ann')}
       ${revert} --by ci --note mine`,
      cwd,
    );
    expect(stdout).to.match(/\nrestore own\/k\ndelete own\/n\/x\n1 restored, 1 deleted; to undo, .*\n$/);
    expect(stderr).to.include(
      '"own/k" was not reverted: synced folders cannot get it while the newer "own/K"',
    );
  });

  it('undo with --partial only the runs whose beginning the history has', async () => {
    const ci = cluster.connect(MetadataClient, { token: tokens.ci });
    await admin.transact(['a', 'b'].map((key) => ({ key: `cut/${key}`, value: 'good' })));
    const to = await revision();
    await ci.transact([{ key: 'cut/a', value: 'bad' }]);
    await admin.compactHistory({ of: 'keys' });
    await ci.transact(['a', 'b'].map((key) => ({ key: `cut/${key}`, value: 'worse' })));
    const revert = `ann revert cut/ --prefix --keys --to ${to} --by ci`;
    expect((await run(revert)).stderr).to.include('--partial');
    expect(await run(`${revert} --partial`)).to.include({ status: 1 });
    const { keys } = await admin.getRecords({ keys: ['cut/a', 'cut/b'] });
    expect(keys.map((record) => 'value' in record && record.value)).to.deep.equal(['worse', 'good']);
  });

  it('are logged once for each call of an operator, and for no other call', async () => {
    const audited = () =>
      logLinesOf(cluster.stderr).filter(({ msg, note }) => msg === 'operator call' && note !== undefined);
    const headers = { Authorization: `Bearer ${tokens.admin}`, 'SurfStore-Note': 'line%0Abreak' };
    const port = cluster.port(follower);
    const xmlrpc = new XmlRpcClient({ host: 'localhost', port, keepAlive: false, headers });
    await send('POST', '/history', {}, headers);
    await send('POST', '/history/keep', { files_for_ms: 0 }, headers);
    await xmlrpc.call('restore');
    await xmlrpc.call('addMember', [0, 7, 'localhost:1']).catch(String);
    await send('POST', '/v3/maintenance/defragment', {}, headers);
    await until('the calls are logged', () => audited().length >= 4);
    expect(audited().map(({ call }) => call)).to.deep.equal([
      'POST /history/keep',
      'surfstore.restore()',
      'surfstore.addMember(0, 7, localhost:1)',
      'Maintenance/Defragment',
    ]);
    for (const line of audited())
      expect(line).to.deep.include({ author: { kind: 'token', name: 'admin' }, note: 'line break' });
  });

  it('are logged once for the polls of a continuous backup, over HTTP and XML-RPC', async () => {
    const calls = () =>
      logLinesOf(cluster.stderr).flatMap(({ note, call }) => (note === 'polls' ? [call] : []));
    const headers = { Authorization: `Bearer ${tokens.admin}`, 'SurfStore-Note': 'polls' };
    const port = cluster.port(follower);
    const xmlrpc = new XmlRpcClient({ host: 'localhost', port, keepAlive: false, headers });
    for (let polls = 0; polls < 2; polls += 1) {
      await send('POST', '/history/changes', {}, headers);
      await xmlrpc.call('getallchanges', [new Map()]);
    }
    await xmlrpc.call('restore');
    await until('the last call is logged', () => calls().includes('surfstore.restore()'));
    expect(calls()[0]).to.equal('POST /history/changes');
    // The hour may end between two polls.
    expect(calls().length).to.be.within(2, 3);
  });
});
