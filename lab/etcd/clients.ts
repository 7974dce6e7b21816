// npm's etcd3 and python3-etcd3 lock and watch through a follower.
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { Etcd3, EtcdLockFailedError } from 'etcd3';
import { LONG_TIMEOUT_MS } from '../cluster/cluster.js';
import { until, within } from '../cluster/waiting.js';
import { run, Store } from './store.js';

export async function checkClients(): Promise<void> {
  const store = await Store.start();
  const port = store.cluster.port(await store.follower());
  const client = new Etcd3({ hosts: `127.0.0.1:${port}` });
  try {
    await within(lockAndWatch(client), LONG_TIMEOUT_MS, "the calls of npm's etcd3");
  } finally {
    client.close();
  }
  console.log("npm's etcd3: lock, watch");
  // Only Debian's own Python sees Debian's packages.
  console.log(await run('/usr/bin/python3', join(import.meta.dirname, 'client.py'), String(port)));
}

async function lockAndWatch(client: Etcd3): Promise<void> {
  const held = await client.lock('lock').acquire();
  await assert.rejects(client.lock('lock').acquire(), EtcdLockFailedError);
  await held.release();
  assert.equal(await client.lock('lock').do(() => 'acquired'), 'acquired');

  const events: string[] = [];
  const watcher = await client.watch().prefix('node/').create();
  watcher.on('put', ({ key, value }) => events.push(`put ${String(key)} ${String(value)}`));
  watcher.on('delete', ({ key }) => events.push(`delete ${String(key)}`));
  await client.put('node/a').value('1');
  await client.delete().key('node/a');
  await until('both events arrive', () => events.length >= 2);
  await watcher.cancel();
  assert.deepEqual(events, ['put node/a 1', 'delete node/a']);
}
