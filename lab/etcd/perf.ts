import assert from 'node:assert/strict';
import { LONG_TIMEOUT_MS } from '../cluster/cluster.js';
import { Program } from '../cluster/program.js';
import { outputOf, run, Store } from './store.js';

/** `etcdctl check perf` writes binary keys through a follower for a minute, plain and then with TLS and a token. */
export async function checkPerf(): Promise<void> {
  // Programs that were installed just before would otherwise be written back while the servers wait for the same disk.
  await run('sync');
  for (const isSecure of [false, true]) {
    const store = await Store.start({ durable: true, ...(isSecure && { tokens: [] }) });
    const program = new Program([...store.etcdctlCommand(await store.follower()), 'check', 'perf']);
    const output = await outputOf(program, 3 * LONG_TIMEOUT_MS);
    assert.match(output, /\nPASS$/);
    assert.equal(await store.etcdctl('get', '', '--prefix', '--limit=1'), '');
    console.log(`${isSecure ? 'TLS and a token' : 'plain'}: ${output.match(/PASS: .*/g)?.join('; ') ?? ''}`);
    await store.cluster.kill(...store.cluster.ids);
  }
}
