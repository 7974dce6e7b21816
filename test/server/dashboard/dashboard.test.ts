import { expect } from 'chai';
import { existsSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { gunzipSync, gzipSync } from 'node:zlib';
import { MemoryBlockStore } from '../../../src/server/blocks/blockStore.js';
import { keyOf } from '../../../src/protocol/blocks.js';
import { CollectedStore } from '../../../src/server/blocks/collectedStore.js';
import { ClusterBlocks, type BlockPeer } from '../../../src/server/blocks/clusterBlocks.js';
import { DashboardCalls } from '../../../src/server/peers/dashboardCalls.js';
import { Members } from '../../../src/server/peers/members.js';
import { Dashboard } from '../../../src/server/dashboard/dashboard.js';
import { BrowseService } from '../../../src/server/service/browseService.js';
import type { FileBlocks, FolderPage, StoredRecord } from '../../../src/server/service/browseTypes.js';
import { ElectionLog } from '../../../src/health/electionLog.js';
import type { ChaosScenario, ClusterLogs, ClusterSample } from '../../../src/protocol/sample.js';
import { closeListeners, listenerOf, listen } from '../listener/listeners.js';
import { levelStatus, Service, unlimitedMemory } from '../api/service.js';
import { noConcerns, serverSample } from './samples.js';

const PAGE = new URL('../../../dist/web/ui/', import.meta.url);
/** It stands for the chaos monkey: it lists one scenario, and ends at once when it is to run. */
const MONKEY = fileURLToPath(new URL('standInMonkey.mjs', import.meta.url));
/** All that a browser loads. */
const GZIPPED_MAX = 150 * 1024;

const silent = (): Promise<never> => Promise.reject(new Error('no answer'));
const silentPeer: BlockPeer = { id: 1, put: silent, get: silent, has: silent };

describe('dashboard: what is served under /ui/', () => {
  const localStore = new CollectedStore(new MemoryBlockStore());
  let at: string;
  let service: Service;
  let dashboard: Dashboard;

  async function serve(chaosHooks = true, page = PAGE): Promise<void> {
    service = await Service.leading();
    dashboard = new Dashboard({
      source: {
        id: 0,
        // A cluster of one, so that no peer is asked.
        members: new Members(0, [{ id: 0, host: 'localhost', port: 1 }]),
        node: service.node,
        misconfiguredPeers: new Set(),
        tickMs: 10,
        memory: unlimitedMemory,
        version: '1.2.3',
        counts: () => ({ files: 0, keys: 0, sessions: 0, stateBytes: 0, stateBytesMax: 1 }),
        levels: levelStatus,
        uptimeSeconds: () => 7,
      },
      node: service.node,
      browser: new BrowseService({
        state: service.state,
        blocks: new ClusterBlocks(0, localStore, [silentPeer]),
        expiry: { leftMsOf: (key) => (key === 'lock' ? 500 : undefined) },
      }),
      metrics: { readings: () => Promise.resolve(serverSample(0).readings) },
      elections: new ElectionLog(),
      leaderlessCalls: () => 3,
      chaosHooks,
      concerns: () => noConcerns,
      monkey: MONKEY,
      peers: new DashboardCalls(new Map()),
      failed: (error) => {
        throw error;
      },
      page,
    });
    at = `http://127.0.0.1:${await listen(listenerOf({ routes: [dashboard] }))}`;
  }

  beforeEach(() => serve());
  afterEach(async () => {
    dashboard.close();
    await closeListeners();
  });

  const post = (path: string, headers: Record<string, string> = { Origin: at }): Promise<Response> =>
    fetch(`${at}${path}`, { method: 'POST', headers });

  it('is the page, with a policy that lets it load nothing from elsewhere', async () => {
    const reply = await fetch(`${at}/ui/`);
    expect(reply.status).to.equal(200);
    expect(await reply.text()).to.include('<div id="app">');
    const policy = reply.headers.get('content-security-policy') ?? '';
    expect(policy).to.match(/^default-src 'none'; /);
    expect(policy).not.to.match(/unsafe|https?:|\*|data:/);
    expect(reply.headers.get('x-content-type-options')).to.equal('nosniff');
    for (const file of ['app.js', 'worker.js', 'app.css', 'icon.svg'])
      expect((await fetch(`${at}/ui/${file}`)).status, file).to.equal(200);
  });

  it('is reached without the last slash, too', async () => {
    const reply = await fetch(`${at}/ui`, { redirect: 'manual' });
    expect([reply.status, reply.headers.get('location')]).to.deep.equal([308, 'ui/']);
  });

  it('names nothing that would be loaded from elsewhere, and is small', () => {
    const files = ['index.html', 'app.js', 'worker.js', 'app.css', 'icon.svg'].map((name) =>
      readFileSync(new URL(name, PAGE)),
    );
    const text = files.join('\n').replaceAll('http://www.w3.org/', '');
    expect([
      ...text.matchAll(/\b(?:src|href)="(https?:)?\/\/[^"]*"|url\(["']?(?:https?:)?\/\/|@import/g),
    ]).to.deep.equal([]);
    const gzipped = files.reduce((sum, file) => sum + gzipSync(file).length, 0);
    console.log(`      ${(gzipped / 1024).toFixed(1)} KiB gzipped`);
    expect(gzipped).to.be.below(GZIPPED_MAX);
  });

  it('is compressed for those who ask', async () => {
    const reply = await fetch(`${at}/ui/app.js`, { headers: { 'Accept-Encoding': 'gzip' } });
    expect(reply.headers.get('content-encoding')).to.equal('gzip');
    expect(Number(reply.headers.get('content-length'))).to.be.below(
      readFileSync(new URL('app.js', PAGE)).length / 2,
    );
    // fetch has decoded it.
    expect(Buffer.from(await reply.arrayBuffer())).to.deep.equal(
      gunzipSync(gzipSync(readFileSync(new URL('app.js', PAGE)))),
    );
  });

  it('is not compressed for those who forbid it', async () => {
    const reply = await fetch(`${at}/ui/app.js`, { headers: { 'Accept-Encoding': 'gzip;q=0, identity' } });
    expect(reply.headers.get('content-encoding')).to.equal(null);
    expect(await reply.text()).to.equal(readFileSync(new URL('app.js', PAGE), 'utf8'));
  });

  it('says so when the page was not built, and knows no other files', async () => {
    dashboard.close();
    await closeListeners();
    await serve(true, new URL('file:///nowhere/'));
    expect(await (await fetch(`${at}/ui/`)).text()).to.equal(
      'The dashboard is not built: run npm run build.\n',
    );
    for (const path of ['/ui/other', '/ui/..%2fpackage.json', '/ui/servers/0', '/ui/app.js/'])
      expect((await fetch(`${at}${path}`)).status, path).to.equal(404);
  });

  it('streams the history and then samples, with the health status', async () => {
    const reply = await fetch(`${at}/ui/events`);
    expect(reply.headers.get('content-type')).to.equal('text/event-stream');
    const text = await readUntil(reply, 'event: sample');
    expect(text).to.match(/^event: hello\ndata: \{"points":\[\]\}\n\n/);
    const line = /event: sample\ndata: (.*)\n/.exec(text)?.[1] ?? '';
    const { verdict, viewers, servers } = JSON.parse(line) as ClusterSample;
    expect(verdict.headline).to.match(/^healthy: server 0 leads in term 1, 1 of 1 answers/);
    expect(viewers).to.equal(1);
    expect(servers[0]?.sample?.waiting.calls).to.equal(3);
  });

  it('tells the logs of all servers, and rests when nobody looks', async () => {
    const { servers } = (await (await fetch(`${at}/ui/logs`)).json()) as ClusterLogs;
    expect(servers.map(({ log }) => [log?.role, log?.term, log?.entries[0]?.label])).to.deep.equal([
      ['leader', 1, 'level 7'],
    ]);
    expect((await post('/ui/logs')).status).to.equal(405);
  });

  it('has the page that runs Raft, under the policy that this page brings along', async () => {
    const reply = await fetch(`${at}/ui/raft.html`);
    const policy = reply.headers.get('content-security-policy') ?? '';
    expect(policy).to.match(/^default-src 'none'; script-src 'sha256-[^']+'; /);
    expect(policy)
      .to.include("frame-ancestors 'none'")
      .and.not.to.match(/script-src[^;]*unsafe|https?:|\*/);
    expect(await reply.text()).to.include('<title>Raft, seen</title>');
  });

  const json = async <T>(path: string): Promise<T> => (await (await fetch(`${at}/ui/${path}`)).json()) as T;

  it('lists a folder and follows its changes, also when crashed, and logs no entry', async () => {
    const { files } = service.state;
    const { lastIndex } = service.node.status.core;
    const names = async (query = ''): Promise<string[]> =>
      (await json<FolderPage>(`folder?of=files${query}`)).entries.map(({ name }) => name);
    for (const name of ['b', 'a/1', 'a/2']) files.update({ name, version: 1, hashList: [1, 2, 3] });
    expect(await json('folder?of=files')).to.deep.equal({
      entries: [
        { name: 'a/', isFolder: true },
        { name: 'b', revision: 1, version: 1, summary: '3 hashes' },
      ],
      next: null,
    });
    files.update({ name: 'c', version: 1, hashList: [] });
    files.update({ name: 'b', version: 2, hashList: ['0'] });
    expect(await names()).to.deep.equal(['a/', 'c']);
    expect(await names('&deleted=true')).to.deep.equal(['a/', 'b', 'c']);
    expect(await names('&prefix=a/&after=1')).to.deep.equal(['a/2']);
    expect([await names('&search=2'), await names('&search=B')]).to.deep.equal([['a/2'], []]);
    expect(service.node.status.core.lastIndex).to.equal(lastIndex);
    await post('/ui/servers/0/crash');
    expect(await names()).to.deep.equal(['a/', 'c']);
    expect((await fetch(`${at}/ui/folder?of=dogs`)).status).to.equal(400);
  });

  it('lists the beginning of each value, and gives the whole value with the time that is left', async () => {
    const { keys } = service.state;
    const long = '🐈'.repeat(100_000);
    keys.put({ key: 'a/gone', value: 1 });
    expect((await json<FolderPage>('folder?of=keys')).entries).to.have.length(1);
    keys.delete({ key: 'a/gone' });
    keys.put({ key: 'long', value: long });
    keys.put({ key: 'lock', value: { by: 'me' } });
    expect((await json<FolderPage>('folder?of=keys')).entries).to.deep.equal([
      { name: 'lock', revision: 1, summary: '{"by":"me"}', expiresInMs: 500 },
      { name: 'long', revision: 1, summary: `"${'🐈'.repeat(59)}…` },
    ]);
    expect((await json<StoredRecord>('record?of=keys&name=long')).record).to.have.property('value', long);
    expect(await json('record?of=keys&name=lock')).to.deep.equal({
      record: { name: 'lock', revision: 1, created: 1, version: 1, value: { by: 'me' } },
      expiresInMs: 500,
    });
    expect((await json<StoredRecord>('record?of=files&name=lock')).record).to.have.property('removed', true);
  });

  it('tells where the blocks of a file lie', async () => {
    const block = Buffer.from('a block');
    const hash = keyOf(block);
    await localStore.put(block, hash);
    const lost = '0'.repeat(64);
    service.state.files.update({
      name: 'a & b',
      version: 1,
      hashList: [hash, lost, hash],
    });
    const file = (await (await fetch(`${at}/ui/blocks?name=a%20%26%20b`)).json()) as FileBlocks;
    expect(file).to.deep.equal({
      blocks: [
        { hash, servers: [0] },
        { hash: lost, servers: [] },
        { hash, servers: [0] },
      ],
      asked: [0, 1],
      silent: [1],
      isShared: false,
    });
    expect((await json<FileBlocks>('blocks?name=b')).blocks).to.deep.equal([]);
  });

  it('crashes and restores by buttons of its own page', async () => {
    expect((await post('/ui/servers/0/crash')).status).to.equal(200);
    expect(service.node.isCrashed).to.equal(true);
    // A crashed server still serves the page, and says that it is crashed.
    expect((await fetch(`${at}/ui/`)).status).to.equal(200);
    const text = await readUntil(await fetch(`${at}/ui/events`), 'event: sample');
    expect(text).to.include('server 0 was crashed by its crash hook');
    expect(await (await post('/ui/servers/0/restore')).text()).to.equal('server 0 is restored\n');
    expect(service.node.isCrashed).to.equal(false);
  });

  it('does nothing for pages of other sites, for programs, for GET, and for what there is not', async () => {
    const refused: readonly (readonly [number, Promise<Response>])[] = [
      [403, post('/ui/servers/0/crash', { Origin: 'http://elsewhere.example' })],
      [403, post('/ui/servers/0/crash', { Origin: 'null' })],
      [403, post('/ui/servers/0/crash', {})],
      [405, fetch(`${at}/ui/servers/0/crash`)],
      [404, post('/ui/servers/9/crash')],
      [404, post('/ui/servers/0/burn')],
      [405, post('/ui/events')],
      [405, post('/ui/')],
    ];
    for (const [status, reply] of refused) expect((await reply).status).to.equal(status);
    expect(service.node.isCrashed).to.equal(false);
  });

  it('starts the chaos monkey only from its own page, and serves the report', async () => {
    expect((await fetch(`${at}/ui/chaos.html`)).status).to.equal(404);
    const list = (await (await fetch(`${at}/ui/chaos`)).json()) as ChaosScenario[];
    expect(list.map(({ name }) => name)).to.deep.equal(['random', 'one-way']);
    const refused: readonly (readonly [number, Promise<Response>])[] = [
      [405, fetch(`${at}/ui/chaos/one-way`)],
      [403, post('/ui/chaos/one-way', {})],
      [403, post('/ui/chaos/one-way', { Origin: 'http://elsewhere.example' })],
      [404, post('/ui/chaos/other-way')],
      [400, post('/ui/chaos/one-way?seconds=601')],
    ];
    for (const [status, reply] of refused) expect((await reply).status).to.equal(status);
    expect((await post('/ui/chaos/one-way?seconds=5')).status).to.equal(200);
    expect((await post('/ui/chaos/one-way?seconds=5')).status).to.equal(409);
    await readUntil(await fetch(`${at}/ui/events`), '3 s, all up');
    expect((await post('/ui/chaos/stop')).status).to.equal(200);
    await readUntil(await fetch(`${at}/ui/events`), '"state":"ended"');
    const report = await fetch(`${at}/ui/chaos.html`);
    expect(report.headers.get('content-security-policy')).to.match(
      /^default-src 'none'; style-src 'unsafe-inline'; script-src 'sha256-[^']{44}';/,
    );
    expect(await report.text()).to.equal('<p>all is well</p><script>1</script>');
    const replay = await fetch(`${at}/ui/replay.html`);
    expect(replay.headers.get('content-security-policy')).to.match(
      /^script-src 'sha256-1'; base-uri 'none';/,
    );
  });

  it('has no buttons where there are no hooks', async () => {
    dashboard.close();
    await serve(false);
    const reply = await post('/ui/servers/0/crash');
    expect([reply.status, await reply.text()]).to.deep.equal([
      403,
      'This server runs with --no-chaos-hooks: nothing can be crashed or cut off from here.\n',
    ]);
    expect(service.node.isCrashed).to.equal(false);
    expect((await post('/ui/chaos/random')).status).to.equal(403);
  });

  before(function () {
    if (existsSync(new URL('index.html', PAGE))) return;
    throw new Error('the page is not built: npm run build comes before the tests');
  });
});

/** The text of a stream, once it holds this; the stream is then given up. */
async function readUntil(reply: Response, wanted: string): Promise<string> {
  const decoder = new TextDecoder();
  let text = '';
  for await (const chunk of reply.body ?? []) {
    text += decoder.decode(chunk as Uint8Array, { stream: true });
    const at = text.indexOf(wanted);
    if (at >= 0 && text.slice(at).includes('\n\n')) break;
  }
  return text;
}
