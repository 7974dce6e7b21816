import assert from 'node:assert/strict';
import semver from 'semver';
import { LONG_TIMEOUT_MS } from '../cluster/cluster.js';
import { Program } from '../cluster/program.js';
import { buildGo } from './goPrograms.js';
import { outputOf, Store } from './store.js';

type Counts = Readonly<Record<'created' | 'unavailable' | 'repeated' | 'wrong' | 'canceled', number>>;

/** etcd's Go client creates fresh keys while its connection cancels streams. No transaction may run twice. */
export async function checkCancellations({ calls = 100_000 }: { readonly calls?: number }): Promise<void> {
  const executable = await buildGo('cancellations');
  const store = await Store.start();
  const program = new Program([executable, store.url(await store.leader()), String(calls)]);
  const output = await outputOf(program, 15 * LONG_TIMEOUT_MS);
  console.log(`Node.js ${process.version}, ${calls} transactions: ${output}`);
  const { created, unavailable, repeated, wrong, canceled } = JSON.parse(output) as Counts;
  assert.deepEqual({ repeated, wrong }, { repeated: 0, wrong: 0 });
  assert.ok(created > calls / 2 && canceled > calls / 10, 'too few calls have succeeded');
  // Older versions cannot turn off the limit on resets, which ends the connection.
  if (semver.gte(process.version, '22.10.0')) assert.equal(unavailable, 0);
}
