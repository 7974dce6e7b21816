// kube-apiserver keeps its objects in the store, and authenticates with a client certificate.
import assert from 'node:assert/strict';
import { generateKeyPairSync } from 'node:crypto';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { temporaryFile, temporaryFolder, stopEverything } from '../cluster/cluster.js';
import { freePorts } from '../cluster/ports.js';
import { Program } from '../cluster/program.js';
import { newToken } from '../cluster/secrets.js';
import { timed } from '../cluster/waiting.js';
import { outputOf, printed, run, Store, whileRunning } from './store.js';

/** ConfigMaps are served from the watch cache. The cache is turned off for Secrets. */
const RESOURCES = ['configmaps', 'secrets'];
const NAMESPACE = '/api/v1/namespaces/default';
const EVENT_TTL_MS = 5_000;
const POLL_MS = 500;

/** An object, or a list of objects. */
interface ApiObject {
  readonly metadata: { readonly name: string; readonly resourceVersion: string; readonly continue?: string };
  readonly items?: readonly ApiObject[];
}

class ApiServer {
  private readonly program: Program;
  private readonly token = newToken();
  private readonly certificates = temporaryFolder();

  constructor(
    { urls, secrets }: Store,
    private readonly port: number,
    flags: readonly string[],
  ) {
    const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
    const key = temporaryFile('accounts.key', String(privateKey.export({ type: 'sec1', format: 'pem' })));
    this.program = new Program([
      ...['kube-apiserver', `--etcd-servers=${urls.join()}`, `--etcd-cafile=${secrets.ca}`],
      ...[`--etcd-certfile=${secrets.tls}-kube.crt`, `--etcd-keyfile=${secrets.tls}-kube.key`],
      ...['--bind-address=127.0.0.1', '--advertise-address=127.0.0.1', `--secure-port=${port}`],
      ...['--endpoint-reconciler-type=none', '--service-cluster-ip-range=10.0.0.0/24'],
      `--cert-dir=${this.certificates}`,
      `--token-auth-file=${temporaryFile('tokens.csv', `${this.token},admin,1,system:masters\n`)}`,
      ...[`--service-account-key-file=${key}`, `--service-account-signing-key-file=${key}`],
      `--service-account-issuer=https://127.0.0.1:${port}`,
      ...['--watch-cache-sizes=secrets#0', `--event-ttl=${EVENT_TTL_MS}ms`],
      ...flags,
    ]);
  }

  /** The text of a configuration file for kubectl. */
  get kubeconfig(): string {
    const cluster = {
      server: `https://127.0.0.1:${this.port}`,
      'certificate-authority': join(this.certificates, 'apiserver.crt'),
    };
    return JSON.stringify({
      clusters: [{ name: 'check', cluster }],
      users: [{ name: 'check', user: { token: this.token } }],
      contexts: [{ name: 'check', context: { cluster: 'check', user: 'check' } }],
      'current-context': 'check',
    });
  }

  curl(path: string, ...flags: readonly string[]): Program {
    return new Program([
      ...['curl', '-sSN', '--cacert', join(this.certificates, 'apiserver.crt'), ...flags],
      ...['-H', `Authorization: Bearer ${this.token}`, '-H', 'Content-Type: application/json', '-A', 'check'],
      `https://127.0.0.1:${this.port}${path}`,
    ]);
  }

  /** A request within the namespace, which must get this status. */
  async expect(status: number, method: string, path: string, body?: object): Promise<ApiObject> {
    const data = body === undefined ? [] : ['-d', JSON.stringify(body)];
    const output = await outputOf(
      this.curl(`${NAMESPACE}/${path}`, '-X', method, '-w', '%{http_code}', ...data),
    );
    assert.equal(Number(output.slice(-3)), status, `${method} ${path}: ${output}`);
    return JSON.parse(output.slice(0, -3)) as ApiObject;
  }

  create(resource: string, name: string): Promise<ApiObject> {
    return this.expect(201, 'POST', resource, { metadata: { name } });
  }

  watch(resource: string, { metadata }: ApiObject, fieldSelector = ''): Program {
    const query = `watch=1&resourceVersion=${metadata.resourceVersion}&fieldSelector=${fieldSelector}`;
    return this.curl(`${NAMESPACE}/${resource}?${query}`);
  }

  waitFor(path: string): Promise<void> {
    return whileRunning(this.program, `${path} answers`, async () => {
      await sleep(POLL_MS);
      return (await this.curl(path, '--fail', '--max-time', '30').closed) === 0;
    });
  }
}

export async function startApiServer(...flags: readonly string[]): Promise<{ api: ApiServer; store: Store }> {
  console.log(await run('kube-apiserver', '--version'));
  const store = await Store.start({ durable: true, tokens: ['cert:write kube'] });
  await store.secrets.certs('--client', 'kube');
  const [port = 0] = await freePorts(1);
  const api = new ApiServer(store, port, flags);
  const { tookMs } = await timed(() => api.waitFor('/readyz'));
  console.log(`ready after ${Math.round(tookMs / 1_000)} s`);
  await api.waitFor(NAMESPACE);
  return { api, store };
}

export async function checkKubernetes(): Promise<void> {
  const { api, store } = await startApiServer();
  for (const resource of RESOURCES) {
    await writesAndWatch(api, resource);
    await pagedList(api, resource);
    console.log(`${resource}: create, conflict, watch, paged list`);
  }
  await consistentCache(api);
  await expiringEvent(api);
  await compaction(api, store);
  await killedLeader(api, store);
  await stopEverything();
  await undoneDeletion();
}

/** With a retention time, a deletion can be reverted although kube-apiserver has compacted the history since. */
async function undoneDeletion(): Promise<void> {
  const { api, store } = await startApiServer('--etcd-compaction-interval=10s');
  await store.surfstore('history', 'keep', '--for', '1h');
  for (const name of 'ab') await api.create('configmaps', name);
  const watcher = api.watch('configmaps', await api.expect(200, 'GET', 'configmaps'));
  await api.expect(200, 'DELETE', 'configmaps');
  // Under a shorter prefix, the deletion shares its line with what kube-apiserver is still writing after its start.
  const prefix = '/registry/configmaps/default/';
  const log = await store.surfstore('kv', 'log', prefix, '--prefix');
  const [, before = ''] = /(\d+) .* 2 keys deleted under /.exec(log) ?? assert.fail(log);
  assert.match(log, /2 keys deleted under .* certificate kube /);
  // Each compaction goes up to the revision of the previous one, so the second passes the deletion.
  await whileRunning(watcher, 'two compactions', async () => {
    await sleep(POLL_MS);
    return (await store.etcdctl('get', prefix, `--rev=${before}`).catch(String)).includes(
      'has been compacted',
    );
  });
  console.log(`${log}\n${await store.surfstore('revert', prefix, '--prefix', '--keys', '--to', before)}`);
  await expectEvents(watcher, ['DELETED a', 'DELETED b', 'ADDED a', 'ADDED b']);
  const { items } = await api.expect(200, 'GET', 'configmaps');
  assert.deepEqual(
    items?.map(({ metadata }) => metadata.name),
    ['a', 'b'],
  );
  console.log('deleted ConfigMaps return after two compactions, also in a running watch');
}

async function expectEvents(watcher: Program, expected: readonly string[]): Promise<void> {
  const lines = (): string[] => watcher.stdout.split('\n').slice(0, -1);
  await whileRunning(watcher, expected.join(), () => lines().length >= expected.length);
  await watcher.kill();
  const events = lines().map((line) => JSON.parse(line) as { type: string; object: ApiObject });
  assert.deepEqual(
    events.map(({ type, object }) => `${type} ${object.metadata.name}`),
    expected,
    watcher.stdout,
  );
}

async function writesAndWatch(api: ApiServer, resource: string): Promise<void> {
  const watcher = api.watch(resource, await api.expect(200, 'GET', resource));
  const { metadata } = await api.create(resource, 'one');
  await api.expect(409, 'POST', resource, { metadata: { name: 'one' } });
  await api.expect(200, 'PUT', `${resource}/one`, { metadata, data: { a: btoa('first') } });
  await api.expect(409, 'PUT', `${resource}/one`, { metadata, data: { a: btoa('stale') } });
  await api.expect(200, 'DELETE', `${resource}/one`);
  await expectEvents(watcher, ['ADDED one', 'MODIFIED one', 'DELETED one']);
}

/** All pages show the state at the time of the first page. */
async function pagedList(api: ApiServer, resource: string): Promise<void> {
  for (const name of 'abcde') await api.create(resource, name);
  let page = await api.expect(200, 'GET', `${resource}?limit=2`);
  await api.expect(200, 'DELETE', `${resource}/d`);
  await api.create(resource, 'f');
  const pages = [page];
  while (page.metadata.continue !== undefined) {
    page = await api.expect(200, 'GET', `${resource}?limit=2&continue=${page.metadata.continue}`);
    pages.push(page);
  }
  assert.deepEqual(
    pages.map(({ items }) => items?.map(({ metadata }) => metadata.name).join('')),
    ['ab', 'cd', 'e'],
  );
}

/** After a write to another resource, only a progress notification tells the cache that it is up to date. */
async function consistentCache(api: ApiServer): Promise<void> {
  const servedFromCache = async (): Promise<number> => {
    const counter = /consistent_read_total\{fallback="false".*"configmaps",success="true"\} (\d+)/;
    return Number(counter.exec(await outputOf(api.curl('/metrics')))?.[1] ?? 0);
  };
  const before = await servedFromCache();
  await api.create('secrets', 'unrelated');
  const { tookMs } = await timed(() => api.expect(200, 'GET', 'configmaps'));
  assert.ok((await servedFromCache()) > before, 'the cache did not serve a consistent list');
  console.log(`the cache serves a consistent list after a progress request, in ${Math.round(tookMs)} ms`);
}

async function expiringEvent(api: ApiServer): Promise<void> {
  const { tookMs } = await timed(async () => {
    const involvedObject = { kind: 'ConfigMap', namespace: 'default', name: 'a' };
    const event = await api.expect(201, 'POST', 'events', { metadata: { name: 'brief' }, involvedObject });
    // kube-apiserver sometimes records an event of its own at startup, which expires too.
    await expectEvents(api.watch('events', event, 'metadata.name=brief'), ['DELETED brief']);
  });
  await api.expect(404, 'GET', 'events/brief');
  assert.ok(tookMs >= EVENT_TTL_MS, `the event expired after only ${tookMs} ms`);
  console.log(`an event with a TTL of ${EVENT_TTL_MS} ms expires after ${Math.round(tookMs)} ms`);
}

async function compaction(api: ApiServer, store: Store): Promise<void> {
  const page = await api.expect(200, 'GET', 'secrets?limit=1');
  await api.create('secrets', 'compacted');
  await store.compact();
  await api.expect(410, 'GET', `secrets?limit=1&continue=${page.metadata.continue ?? ''}`);
  await printed(api.watch('secrets', page), '"code":410');
  console.log('a list and a watch get 410 after a compaction');
}

async function killedLeader(api: ApiServer, store: Store): Promise<void> {
  const watchers: Program[] = [];
  for (const resource of RESOURCES) {
    const watcher = api.watch(resource, await api.expect(200, 'GET', resource));
    await api.create(resource, 'before');
    await printed(watcher, 'before');
    watchers.push(watcher);
  }
  await store.cluster.kill(await store.leader());
  const { tookMs } = await timed(async () => {
    for (const resource of RESOURCES) {
      await api.expect(200, 'GET', `${resource}/before`);
      await api.create(resource, 'after');
    }
  });
  for (const watcher of watchers) await expectEvents(watcher, ['ADDED before', 'ADDED after']);
  await api.waitFor('/readyz');
  console.log(
    `after the leader is killed, writes succeed within ${Math.round(tookMs)} ms, and watches continue`,
  );
}
