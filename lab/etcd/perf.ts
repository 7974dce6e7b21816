import assert from 'node:assert/strict';
import { LONG_TIMEOUT_MS } from '../cluster/cluster.js';
import { Program } from '../cluster/program.js';
import { within } from '../cluster/waiting.js';
import { Store } from './store.js';

/** `etcdctl check perf` writes binary keys through a follower for a minute, plain and then with TLS and a token. */
export async function checkPerf(): Promise<void> {
  for (const isSecure of [false, true]) {
    const store = await Store.start({ durable: true, ...(isSecure && { tokens: [] }) });
    await runCheckPerf(store.etcdctlCommand(await store.follower()));
    assert.equal(await store.etcdctl('get', '', '--prefix', '--limit=1'), '');
    console.log(`${isSecure ? 'TLS and a token' : 'plain'}: no call has failed`);
    await store.cluster.kill(...store.cluster.ids);
  }
}

/**
 * Returns etcdctl's verdicts on throughput and latency, which depend on the machine.
 * @throws AssertionError if a call has failed
 */
async function runCheckPerf(etcdctl: readonly string[]): Promise<string> {
  const program = new Program([...etcdctl, 'check', 'perf']);
  await within(program.closed, 3 * LONG_TIMEOUT_MS, 'the end of etcdctl check perf');
  const output = `${program.stdout.slice(-4_000)}${program.stderr.slice(-2_000)}`;
  assert.match(program.stdout, /Throughput .* [1-9]\d* writes\/s\n[^]*\n(?:PASS|FAIL)\n$/, output);
  assert.doesNotMatch(program.stdout, /error/i, output);
  return program.stdout.trim().split('\n').slice(-4).join('; ');
}
