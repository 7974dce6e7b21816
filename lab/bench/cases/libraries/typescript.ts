// Runs one job through our TypeScript library, or through the package etcd3.
import { ok } from 'node:assert';
import { randomBytes } from 'node:crypto';
import { on, once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type * as Library from '../../../../src/client/index.js';
import { generateJson } from '../../values.js';
import { type Job, LISTED_KEYS, rateOf } from './job.js';

type Step = () => Promise<unknown>;

/** What both libraries can do with a key. */
interface Calls {
  set(key: string): Promise<number>;
  get(key: string): Promise<unknown>;
  count(prefix: string): Promise<number>;
  swap(key: string, revision: number): Promise<number>;
  /** Returns a function that waits for the next change. */
  watch(key: string): Promise<Step>;
  lease(): Promise<unknown>;
  lock(name: string): Promise<unknown>;
  file?(name: string): Promise<unknown>;
}

const job = JSON.parse(process.argv[2] ?? '') as Job;
const value = generateJson(job.bytes).toString();

async function ourCalls({ tree, addresses, tls }: Job): Promise<Calls> {
  const { connect } = (await import(join(tree, 'dist/src/client/index.js'))) as typeof Library;
  const client = connect(addresses, tls && { token: tls.token, ca: readFileSync(tls.ca, 'utf8') });
  const { keys, files } = client;
  return {
    set: (key) => keys.set(key, value),
    get: (key) => keys.get(key),
    count: async (prefix) => {
      const entries = [];
      for await (const entry of keys.list(prefix)) entries.push(entry);
      return entries.length;
    },
    swap: (key, ifRevision) => keys.set(key, value, { ifRevision }),
    watch: async (key) => {
      const changes = keys.watch(key, { exact: true });
      await changes.next();
      return () => changes.next();
    },
    lease: async () => (await client.lease(10_000)).revoke(),
    lock: async (name) => (await client.lock(name)).release(),
    file: async (name) => {
      await files.write(name, randomBytes(job.bytes));
      ok((await files.read(name))?.length === job.bytes);
    },
  };
}

async function etcdCalls({ addresses, tls }: Job): Promise<Calls> {
  const { Etcd3 } = await import('etcd3');
  const credentials = tls && {
    rootCertificate: readFileSync(tls.ca),
    certChain: readFileSync(tls.cert),
    privateKey: readFileSync(tls.key),
  };
  const client = new Etcd3({
    hosts: `${tls ? 'https' : 'http'}://${addresses[0]}`,
    ...(credentials && { credentials }),
  });
  return {
    set: async (key) => Number((await client.put(key).value(value)).header.revision),
    get: (key) => client.get(key).string(),
    count: async (prefix) => Object.keys(await client.getAll().prefix(prefix).strings()).length,
    swap: async (key, revision) => {
      const response = await client
        .if(key, 'Mod', '==', revision)
        .then(client.put(key).value(value))
        .commit();
      ok(response.succeeded);
      return Number(response.header.revision);
    },
    watch: async (key) => {
      const watcher = client.watch().key(key).watcher();
      await once(watcher, 'connected');
      const changes = on(watcher, 'put');
      return () => changes.next();
    },
    lease: async () => {
      const lease = client.lease(10);
      await lease.grant();
      await lease.revoke();
    },
    lock: async (name) => (await client.lock(name).acquire()).release(),
  };
}

async function prepare(calls: Calls, key: string): Promise<Step> {
  let revision = await calls.set(key);
  switch (job.feature) {
    case 'get':
      return async () => ok((await calls.get(key)) === value);
    case 'list':
      await Promise.all(Array.from({ length: LISTED_KEYS }, (_, at) => calls.set(`listed/${at}`)));
      return async () => ok((await calls.count('listed/')) === LISTED_KEYS);
    case 'swap':
      return async () => (revision = await calls.swap(key, revision));
    case 'watch': {
      const nextChange = await calls.watch(key);
      return () => Promise.all([nextChange(), calls.set(key)]);
    }
    case 'lease':
      return () => calls.lease();
    case 'lock':
      return () => calls.lock(`locks/${key}`);
    case 'file':
      return async () => calls.file?.(key);
    default:
      return () => calls.set(key);
  }
}

const calls = await (job.library === 'etcd3' ? etcdCalls : ourCalls)(job);
const steps = await Promise.all(
  Array.from({ length: job.tasks }, (_, task) => prepare(calls, `key/${task}`)),
);
console.log(await rateOf(steps, job));
// The watches are still open.
process.exit();
