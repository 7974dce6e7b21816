// The test suites that Debian installs with OpenStack's etcd3gw and tooz, run through a follower.
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { LONG_TIMEOUT_MS } from '../cluster/cluster.js';
import { Program } from '../cluster/program.js';
import { outputOf, Store } from './store.js';

/** The tests that pass in Debian 12. A suite also succeeds if it skips everything. */
const PASSED_MIN = { etcd3gw: 22, 'tooz-grpc': 53, 'tooz-gateway': 50 };

export function checkEtcd3gw(): Promise<void> {
  return runSuites('etcd3gw');
}

export function checkTooz(): Promise<void> {
  return runSuites('tooz-grpc', 'tooz-gateway');
}

async function runSuites(...suites: readonly (keyof typeof PASSED_MIN)[]): Promise<void> {
  const store = await Store.start();
  const port = String(store.cluster.port(await store.follower()));
  for (const suite of suites) {
    const program = new Program(['/usr/bin/python3', join(import.meta.dirname, 'suites.py'), port, suite], {
      env: { no_proxy: '127.0.0.1' },
    });
    const counts = (await outputOf(program, 5 * LONG_TIMEOUT_MS)).split('\n').at(-1) ?? '';
    console.log(`${suite}: ${counts}`);
    assert.ok(parseInt(counts) >= PASSED_MIN[suite], `at least ${PASSED_MIN[suite]} tests must pass`);
  }
}
