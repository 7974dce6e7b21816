import { randomBytes } from 'node:crypto';
import { expect } from 'chai';
import { Cluster, LONG_TIMEOUT_MS, slowElections, stopEverything } from '../../lab/cluster/cluster.js';
import { DescribedApi } from '../support/describedApi.js';
import { until } from '../../lab/cluster/waiting.js';
import { connectRaw } from '../support/xmlrpcServer.js';
import { keyOf } from '../../src/protocol/blocks.js';
import {
  type VersionPage,
  type HistoryStatus,
  type GrantedLease,
  type LeasePage,
  HISTORY_BYTES,
} from '../../src/protocol/history.js';
import type { Records, ChangePage } from '../../src/protocol/records.js';
import { plain, toXmlRpc, type Json } from '../compat/release.js';
import { runScriptInProcess } from './shell.js';

describe('history, leases and plain bytes on a follower of a new durable cluster', () => {
  let api: DescribedApi;
  let cluster: Cluster;
  let follower: number;
  let port: number;

  before(async () => {
    api = await DescribedApi.load();
    cluster = await Cluster.start(3, { durable: true, flags: slowElections, inProcess: true });
    follower = ((await cluster.leader(LONG_TIMEOUT_MS)) + 1) % 3;
    await cluster.waitForVoters();
    port = cluster.port(follower);
  });
  after(stopEverything);

  async function post<Result = Record<string, unknown>>(path: string, body: object): Promise<Result> {
    const answer = await api.ask(port, 'POST', path, { body });
    expect(answer.status, answer.text).to.equal(200);
    return answer.json() as Result;
  }
  async function told(method: string, path: string, body?: unknown, headers = {}): Promise<string> {
    const { status, text } = await api.ask(port, method, path, { body, headers });
    return `${status} ${text}`;
  }
  const read = async (path: string) =>
    Buffer.from(await (await fetch(`http://localhost:${port}${path}`)).arrayBuffer());
  /** Resolves to the revision. */
  async function put(path: string, body: string | Buffer): Promise<number> {
    const answer = await fetch(`http://localhost:${port}${path}`, { method: 'PUT', body });
    expect(answer.status, await answer.text()).to.equal(204);
    return Number(answer.headers.get('etag')?.slice(1, -1));
  }
  const versions = async (of: string, name: string) =>
    (await post<VersionPage>('/versions', { of, name })).versions;
  const command = (line: string) =>
    runScriptInProcess(`surfstore ${line}`, { env: { SURFSTORE_CLUSTER: cluster.configFile } });

  for (const root of ['/values/', '/files/']) {
    it(`return the same bytes at ${root}, also from the past`, async () => {
      const contents = [
        ...['', '5432', '\ufeffé\r\n\0\uffff', '{"a":  1}'].map((text) => Buffer.from(text)),
        randomBytes(200_000),
      ];
      const revisions: number[] = [];
      for (const content of contents) revisions.push(await put(`${root}a/b%20c`, content));
      expect(await read(`${root}a%2Fb%20c`)).to.deep.equal(contents.at(-1));
      expect(await told('DELETE', `${root}a%2Fb%20c`)).to.equal('204 ');
      for (const method of ['GET', 'DELETE']) expect(await told(method, `${root}a%2Fb%20c`)).to.match(/^404/);
      expect(await Promise.all(revisions.map((at) => read(`${root}a/b%20c?at=${at}`)))).to.deep.equal(
        contents,
      );
    });

    it(`evaluate conditions at ${root}, refuse what they would have to ignore, and serve no page`, async () => {
      const path = `${root}page.html`;
      const tag = `"${await put(path, '<script>')}"`;
      expect(
        await told('GET', path, undefined, { 'If-None-Match': tag, 'Cache-Control': 'max-age=0' }),
      ).to.equal('304 ');
      for (const headers of [{ 'If-None-Match': '*' }, { 'If-Match': '"1"' }])
        for (const method of ['PUT', 'DELETE'])
          expect(await told(method, path, 'x', headers)).to.match(/^412/);
      for (const headers of [
        { 'Content-Range': 'bytes 5-5/6' },
        { 'If-Unmodified-Since': new Date().toUTCString() },
      ])
        expect(await told('PUT', path, 'x', headers)).to.match(/^400/);
      expect(await told('PUT', `${path}?at=3`, 'x')).to.match(/^400/);
      for (const query of [
        'revision=3',
        'at=yesterday',
        'at=2026-02-30T00:00Z',
        'at=2026-01-01T00:00',
        'at=99999999',
      ])
        expect(await told('GET', `${path}?${query}`), query).to.match(/^400/);
      const { text, contentType, headers } = await api.ask(port, 'GET', path);
      expect(text).to.equal('<script>');
      expect(contentType).to.be.oneOf(['text/plain', 'application/octet-stream']);
      expect(headers.get('content-security-policy')).to.include('sandbox');
      expect(await told('PUT', path, 'new', { 'If-Match': tag })).to.equal('204 ');
    });
  }

  it('read other JSON as its text, and mark bytes in records and messages', async () => {
    await post('/transactions', {
      steps: [
        { key: 'json', value: [1] },
        { key: 'text', value: 'aGk=', encoding: 'base64' },
        { key: 'bytes', value: '/w==', encoding: 'base64' },
      ],
    });
    expect(await told('GET', '/values/json')).to.equal('200 [1]');
    const [text, bytes] = (await post<Records>('/records', { keys: ['text', 'bytes'] })).keys;
    expect(text).to.include({ value: 'hi', version: 1 }).and.not.have.property('encoding');
    expect(bytes).to.include({ value: '/w==', encoding: 'base64' });
    const { text: reply } = await api.ask(cluster.port(await cluster.leader()), 'POST', '/messages', {
      body: { type: 'get', payload: { key: 'bytes' } },
    });
    expect(reply).to.include('"encoding":"base64"');
  });

  it('change nothing when uploads are interrupted, and go on accepting others', async () => {
    await put('/files/kept', 'old');
    for (let count = 0; count < 40; count += 1) {
      const upload = connectRaw(
        port,
        `PUT /files/kept HTTP/1.1\r\nHost: localhost\r\nContent-Length: 200000\r\n\r\n${'x'.repeat(100_000)}`,
      );
      upload.socket.end();
      await upload.closed;
    }
    await put('/files/other', randomBytes(200_000));
    expect(await versions('files', 'kept')).to.have.length(1);
  });

  it('date the versions, and read by time', async () => {
    await put('/values/dated', 'first');
    const time = await until(
      'the write has a time',
      async () => (await versions('keys', 'dated'))[0]?.time,
      LONG_TIMEOUT_MS,
    );
    await put('/values/dated', 'second');
    expect(await told('GET', `/values/dated?at=${time.replace('Z', '+00:00')}`)).to.equal('200 first');
    expect(await told('GET', '/values/dated?at=2020-01-01T00:00Z')).to.match(
      /^410 compacted: .*oldest revision available is \d+/,
    );
  });

  it('report every change, the deletion of a prefix at one revision, and a compaction', async () => {
    const query = { of: 'keys', prefix: 'p/', every_change: true };
    const { cursor } = await post('/feed', query);
    for (const [key, value] of ['a1', 'a2', 'b3'] as unknown as [string, string][])
      await put(`/values/p/${key}`, value);
    expect(await told('POST', '/delete-prefix', { prefix: '' })).to.match(/^400/);
    for (let attempt = 0; attempt < 2; attempt += 1)
      expect(await post('/delete-prefix', { prefix: 'p/', request: 'once' })).to.deep.equal({ deleted: 2 });
    const { records } = await post<ChangePage>('/feed', { ...query, cursor });
    expect(records.map((record) => ('value' in record ? record.value : record.name))).to.deep.equal([
      '1',
      '2',
      '3',
      'p/a',
      'p/b',
    ]);
    expect(records[3]?.revision).to.equal(records[4]?.revision);
    expect((await post<HistoryStatus>('/history/compact', { of: 'keys' })).keys).to.include({
      changes: 0,
      bytes: 0,
    });
    expect(await told('POST', '/feed', { ...query, cursor })).to.match(/^410 compacted/);
  });

  it('grant a lease once, and remove its keys when it is revoked or expires', async () => {
    const grant = { ttl_ms: 600_000, request: 'grant' };
    const { id } = await post<GrantedLease>('/leases/grant', grant);
    expect(await post('/leases/grant', grant)).to.deep.equal(await post('/leases/renew', { id }));
    expect(await post('/leases/renew-many', { ids: ['2', id] })).to.deep.equal({ ended: ['2'] });
    expect(await told('POST', '/leases/renew-many', { ids: id })).to.match(/^400 .*a list/);
    for (const key of ['l2', 'l1']) await put(`/values/${key}?lease=${id}`, '');
    expect((await post<LeasePage>('/leases', { id })).leases[0]).to.deep.include({ keys: ['l1', 'l2'] });
    expect(await post('/leases/revoke', { id })).to.deep.equal({ deleted: 2 });
    for (const path of ['/leases', '/leases/renew', '/leases/revoke'])
      expect(await told('POST', path, { id })).to.match(/^410 leaseNotFound/);
    expect(await told('PUT', `/values/l1?lease=${id}`, 'x')).to.match(/^410 leaseNotFound/);
    expect(await told('GET', '/values/l1')).to.match(/^404/);
    await post('/leases/grant', { ttl_ms: 1_000 });
    await until(
      'the lease expires',
      async () => (await post<LeasePage>('/leases', {})).leases.length === 0,
      LONG_TIMEOUT_MS,
    );
  });

  it('serve the same over XML-RPC, with revisions as strings', async () => {
    const call = async (method: string, argument: Json) =>
      plain(await cluster.call(follower, method, [toXmlRpc(argument)]));
    const revision = String(await put('/values/rpc', 'old'));
    await put('/values/rpc', 'new');
    expect(await call('getrecords', { keys: ['rpc'], at: revision })).to.deep.equal({
      revision,
      files: [],
      keys: [{ name: 'rpc', revision, value: '"old"', created: revision, version: 1 }],
    });
    expect(await call('getversions', { of: 'keys', name: 'rpc', limit: 1 })).to.nested.include({
      more: true,
      'versions[0].version': 2,
    });
    expect(await call('keephistory', { files_for_ms: '2592000000' })).to.nested.include({
      files_for_ms: '2592000000',
      'keys.bytes_max': HISTORY_BYTES,
    });
  });

  it('keep the blocks of old versions for the retention time, and free them without one', async () => {
    await post('/history/compact', {});
    await post('/history/keep', { files_for_ms: 3_600_000 });
    const at = await put('/files/collected', 'the old content');
    await put('/files/collected', 'the new content');
    const block = `/blocks/${keyOf(Buffer.from('the old content'))}`;
    expect(await command('blocks gc --grace 0s')).to.include({ status: 0, stderr: '' });
    expect(await told('GET', `/files/collected?at=${at}`)).to.equal('200 the old content');
    await post('/history/keep', { files_for_ms: 0 });
    const dry = await command('blocks gc --grace 0s --discard-versions --dry-run');
    expect(dry.stdout).to.include('would discard 1 old version');
    expect(await versions('files', 'collected')).to.have.length(2);
    const { stdout } = await command('blocks gc --grace 0s --discard-versions');
    expect(stdout).to.include('discarded 1 old version');
    expect(stdout).to.include(/\d+ copies of blocks, \d+ bytes/.exec(dry.stdout)?.[0]);
    expect(await told('GET', block)).to.match(/^404/);
    expect(await versions('files', 'collected')).to.have.length(1);
    expect(await told('POST', '/transactions', { steps: [{ file: 'collected', restore: at }] })).to.match(
      /^410 compacted/,
    );
  });

  it('verify the blocks of old versions, and fail a download whose block is lost', async () => {
    const hashlist = [keyOf(Buffer.from('old')), 'a'.repeat(64)];
    const { revision } = await post<{ revision: number }>('/transactions', {
      steps: [{ file: 'lost', hashlist }],
    });
    expect(await read('/files/lost').catch(() => 'cut')).to.equal('cut');
    await put('/files/lost', 'whole');
    expect(await told('GET', '/blocks/history')).to.include('"lost"');
    for (const retentionMs of [3_600_000, 0]) {
      await post('/history/keep', { files_for_ms: retentionMs });
      const { status, stdout, stderr } = await command('blocks verify');
      expect(status).to.equal(retentionMs > 0 ? 1 : 0);
      expect(stdout).to.include(`1 blocks of "lost" at revision ${revision}`);
      expect(stderr.includes('warning: old versions of files are damaged')).to.equal(retentionMs === 0);
    }
  });

  it('say when the hold of a revert keeps blocks from a collection', async () => {
    const at = await put('/files/held', 'before');
    await put('/files/held', 'after');
    await post('/history/hold', { of: 'files', name: 'held', at });
    expect((await command('blocks gc --grace 0s --discard-versions')).stderr).to.include(
      'a recent revert keeps old versions',
    );
    expect(await told('GET', `/files/held?at=${at}`)).to.equal('200 before');
  });

  it('hold a revision against the budget, and refuse a revert that cannot fit', async () => {
    await post('/history/keep', { keys_bytes: 10_000 });
    const at = await put('/values/held', 'x'.repeat(3_000));
    await put('/values/large', 'x'.repeat(30_000));
    expect(await told('POST', '/history/hold', { of: 'keys', name: 'large', at })).to.match(
      /^413 .*history keep --keys 1MiB/,
    );
    expect(await post('/history/hold', { of: 'keys', name: 'held', at })).to.include({ revision: at });
    for (const letter of 'abcd') await put('/values/held', letter.repeat(3_000));
    expect((await post<HistoryStatus>('/history', {})).keys.oldest).to.be.at.most(at);
  });
});
