import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import {
  Cluster,
  quickElections,
  stopEverything,
  temporaryFile,
  temporaryFolder,
} from '../../lab/cluster/cluster.js';
import { DescribedApi, type ApiRequest } from '../support/describedApi.js';
import { endProgramsWithTheirTest, surfstore } from '../../lab/cluster/program.js';
import { until } from '../../lab/cluster/waiting.js';
import { MetadataClient } from '../../src/client/index.js';
import type { ChangePage, KeyRecord, Records } from '../../src/protocol/records.js';

describe('revisions on a cluster', () => {
  let api: DescribedApi;
  let cluster: Cluster;
  let leader: number;
  let follower: number;

  before(async () => {
    [api, cluster] = await Promise.all([
      DescribedApi.load(),
      Cluster.start(3, { flags: quickElections, inProcess: true }),
    ]);
  });
  beforeEach(async () => {
    leader = await cluster.heal();
    follower = cluster.others(leader)[0] ?? -1;
  });
  after(stopEverything);
  endProgramsWithTheirTest();

  const ask = (method: string, path: string, request?: ApiRequest) =>
    api.ask(cluster.port(follower), method, path, request);
  const post = async <T>(path: string, body: object): Promise<T> => {
    const answer = await ask('POST', path, { body });
    expect(answer.status, answer.text).to.equal(200);
    return answer.json() as T;
  };
  const exists = async (key: string) =>
    !('removed' in ((await post<Records>('/records', { keys: [key] })).keys[0] ?? {}));
  const start = (command: string, ...args: readonly string[]) =>
    surfstore([...command.split(' '), cluster.configFile, ...args]);
  const run = async (command: string, ...args: readonly string[]) => {
    const program = start(command, ...args);
    return { status: await program.closed, stdout: program.stdout, stderr: program.stderr };
  };

  it('gives an in-memory cluster ETags from its first write on', async () => {
    await ask('POST', '/keys/old', { body: { type: 'PUT', value: [] } });
    const etag = (await ask('GET', '/keys/old')).headers.get('etag');
    const [record] = (await post<Records>('/records', { keys: ['old'] })).keys;
    expect(etag).to.equal(`"${record?.revision}"`);
  });

  it('loses no increment of four workers that use If-Match', async () => {
    const put = (count: number, headers: Record<string, string>) =>
      ask('POST', '/keys/counter', { body: { type: 'PUT', value: [String(count)] }, headers });
    expect(await put(0, { 'If-None-Match': '*' })).to.include({ status: 204 });
    const work = async () => {
      for (let done = 0; done < 10;) {
        const read = await ask('GET', '/keys/counter');
        const { status } = await put(Number(read.json()) + 1, { 'If-Match': read.headers.get('etag') ?? '' });
        expect(status).to.be.oneOf([204, 412]);
        if (status === 204) done += 1;
      }
    };
    await Promise.all([work(), work(), work(), work()]);
    expect((await ask('GET', '/keys/counter')).json()).to.deep.equal(['40']);
  });

  it('refuses the conditions that it does not evaluate, and deletes only the given revision', async () => {
    const body = { type: 'PUT', value: ['a'] };
    const etag =
      (await ask('POST', '/keys/c', { body, headers: { 'If-None-Match': '*' } })).headers.get('etag') ?? '';
    for (const headers of [
      { 'If-Match': '*' },
      { 'If-Match': etag.slice(1, -1) },
      { 'If-Match': `W/${etag}` },
      { 'If-None-Match': etag },
      { 'If-Match': etag, 'If-None-Match': '*' },
    ])
      expect(await ask('DELETE', '/keys/c', { headers }), JSON.stringify(headers)).to.include({
        status: 400,
      });
    const append = { body: { type: 'APPEND', value: 'b' }, headers: { 'If-Match': etag } };
    expect(await ask('POST', '/keys/c', append)).to.include({ status: 400 });
    expect(await ask('DELETE', '/keys/c', { headers: { 'If-Match': '"1"' } })).to.include({ status: 412 });
    expect(await ask('DELETE', '/keys/c', { headers: { 'If-Match': etag } })).to.include({ status: 204 });
    expect(await exists('c')).to.equal(false);
  });

  it('keeps a call waiting through a change of leader, and expires a key under the new leader', async () => {
    await post('/transactions', { steps: [{ key: 'session/1', value: null, ttl_ms: 1_000 }] });
    const query = { of: 'keys', prefix: 'session/' };
    const { cursor, records } = await post<ChangePage>('/feed', query);
    const next = post<ChangePage>('/feed', { ...query, cursor, wait_ms: 30_000 });
    await cluster.crash(leader);
    // On a slow machine the key may have expired before it was listed.
    if (records.length > 0) expect((await next).records[0]).to.include({ name: 'session/1', removed: true });
    else await Promise.all([next, post('/transactions', { steps: [{ key: 'session/2', value: null }] })]);
    expect(await exists('session/1')).to.equal(false);
  });

  it('sends a long page of text beyond ASCII intact', async () => {
    const steps = Array.from({ length: 300 }, (_, number) => ({
      key: `long/${1000 + number}`,
      value: 'é😀'.repeat(200),
    }));
    await post('/transactions', { steps });
    const { records } = await post<ChangePage<KeyRecord>>('/feed', { of: 'keys', prefix: 'long/' });
    expect(records.map(({ name: key, value }) => ({ key, value }))).to.deep.equal(steps);
  });

  it('serves a client that knows only a follower', async () => {
    const client = new MetadataClient({
      servers: [{ id: 0, host: '127.0.0.1', port: cluster.port(follower) }],
    });
    const outcome = await client.transact([{ key: 'k', value: 1 }]).finally(() => client.close());
    expect(outcome).to.include({ applied: true });
  });

  it('counts the calls in metrics whose labels hold no revisions', async () => {
    await post('/transactions', { steps: [{ key: 'counted', ifRevision: 1 }] });
    const metrics = async (id: number) => (await api.ask(cluster.port(id), 'GET', '/metrics')).text;
    expect(await metrics(follower)).to.match(/surface="revisions",method="transact",outcome="200"\} [1-9]/);
    expect(await metrics(leader))
      .to.include('outcome="conflict"')
      .and.match(/^surfstore_revision [1-9]/m);
  });

  it('renames, watches and lists files from the command line', async () => {
    const steps = [
      { file: 'd/a', hashlist: ['h', { base64: 'AQ==' }] },
      { file: 'd/taken', hashlist: [] },
      { file: 'e', hashlist: [] },
    ];
    const file = temporaryFile(
      'steps.json',
      `\ufeff${JSON.stringify(steps.map((step) => ({ ...step, ifRevision: 0 })))}\r\n`,
    );
    expect((await run('transact', '--file', file)).stdout).to.match(/^\{"applied":true,"revision":\d+\}\n$/);
    const watch = start('watch', 'd/');
    const lines = () =>
      watch.stdout
        .split('\n')
        .slice(0, -1)
        .map((line) => JSON.parse(line) as Record<string, unknown>);
    const [again, taken] = await Promise.all([run('transact', '--file', file), run('mv', 'd/a', 'd/taken')]);
    expect(again).to.include({ status: 1, stdout: '{"applied":false,"failed":0}\n' });
    expect(taken).to.include({ status: 1, stderr: 'surfstore: "d/taken" exists; nothing was renamed\n' });
    await until('the listing is printed', () => lines().length === 4);
    expect(await run('mv', 'd/a', 'd/b')).to.include({ status: 0 });
    await until('the rename is printed', () => lines().length === 7);
    expect(lines().map((line) => line['name'] ?? Object.keys(line).at(-1))).to.deep.equal([
      'isReset',
      'd/a',
      'd/taken',
      'isComplete',
      'd/a',
      'd/b',
      'isComplete',
    ]);
    const [files, one, gone] = await Promise.all([
      run('files', '--prefix', 'd/b', '-o', 'json'),
      run('get', 'd/b'),
      run('mv', 'd/a', 'x'),
    ]);
    expect(JSON.parse(files.stdout)).to.deep.equal({ 'd/b': { version: 1, hashes: ['h', 'AQ=='] } });
    expect(one.stdout).to.equal('1\nh\nAQ==\n');
    expect(gone).to.include({ status: 1, stderr: 'surfstore: there is no file "d/a"\n' });
  });

  it('runs a command under a lock, with its token and its exit code, and then releases the lock', async () => {
    const { status, stdout } = await run(
      'lock',
      'job',
      '--',
      'sh',
      '-c',
      'echo "$SURFSTORE_REVISION"; exit 7',
    );
    expect([status, Number(stdout) > 0, await exists('job')]).to.deep.equal([7, true, false]);
  });

  it('keeps a second holder out, and ends the command and its children when the lock is lost', async () => {
    const mark = join(temporaryFolder(), 'ran');
    const holder = start('lock', 'job', '--ttl', '6s', '--', 'sh', '-c', 'sleep 600 & echo started; wait');
    await holder.firstLine();
    const second = await run('lock', 'job', '--wait', '100ms', '--', 'touch', mark);
    expect([second.status, existsSync(mark)]).to.deep.equal([1, false]);
    await ask('DELETE', '/keys/job');
    // The output closes only when the child of the command has ended too.
    expect(await holder.closed).to.equal(1);
    expect(holder.stderr).to.include('is lost');
  });
});
