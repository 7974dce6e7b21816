// The client that sends `kvTxn`, the command of every write through the etcd API.
import { BATCH_BYTES } from '../../../src/server/revisions/largeRevision.js';
import {
  RELATIONS,
  TARGETS,
  txnOutcomeIn,
  writesKeyTwice,
  type KeyComparison,
  type Txn,
  type TxnAction,
} from '../../../src/server/stateMachine/etcdTxn.js';
import type { KeyRange } from '../../../src/server/stateMachine/keyRange.js';
import { LONG_VALUE_CHARS } from '../../../src/server/stateMachine/longValues.js';
import { plainTextOf, type KeyRecord } from '../../../src/protocol/records.js';
import { anyName, HISTORY_PREFIX, recentRevision } from './historyWriters.js';
import type { RevisionClient } from './revisionClient.js';

/** Writes the keys that the other clients also append to and attach to leases. `Effects` checks each result. */
export async function sendTxns(client: RevisionClient): Promise<void> {
  await client.reachHistoryLevel();
  while (await client.think()) {
    const txn = randomTxn(client);
    if (writesKeyTwice(txn)) continue;
    const outcome = txnOutcomeIn(await client.change({ type: 'kvTxn', ...txn }));
    if (typeof outcome === 'string') client.world.count('refused');
    else client.world.count(outcome.branches.startsWith('1') ? 'success branches' : 'failure branches');
  }
}

/** Writes one revision that watchers get in batches. More of them would take long to compare. */
export async function writeLargeRevision(client: RevisionClient): Promise<void> {
  await client.reachHistoryLevel();
  if (!(await client.think(10))) return;
  const value = 'x'.repeat(BATCH_BYTES / 2);
  const success = client.random
    .shuffle(['a0', 'a1', 'b0'])
    .map((name) => ({ put: HISTORY_PREFIX + name, value }));
  await client.change({ type: 'kvTxn', compare: [], success, failure: [] });
}

/** One key, or a range of the keys that the transactions write. */
export function anyRange(client: RevisionClient): KeyRange {
  const { random } = client;
  if (random.chance(0.5)) return { key: anyName(client) };
  return {
    key: HISTORY_PREFIX + random.pick(['a', 'a1']),
    end: HISTORY_PREFIX + random.pick(['b0', 'b1', 'c']),
  };
}

function randomTxn(client: RevisionClient): Txn {
  const { random } = client;
  const branch = (): Txn['success'] =>
    Array.from({ length: random.between(1, 3) }, () =>
      random.chance(0.1) ? randomTxn(client) : randomAction(client),
    );
  const compare = Array.from({ length: random.between(0, 2) }, () => randomComparison(client));
  return { compare, success: branch(), failure: random.chance(0.5) ? branch() : [] };
}

/** The operand comes from the latest state, so that the two sides are often equal. */
function randomComparison(client: RevisionClient): KeyComparison {
  const { random, world } = client;
  const range = anyRange(client);
  const target = random.pick(TARGETS);
  const record = world.history.latest.records.keys.get(range.key) as KeyRecord | undefined;
  const operand =
    target === 'value' ? btoa(plainTextOf(record?.value ?? '').slice(0, 100)) : String(record?.[target] ?? 0);
  return { ...range, target, is: random.pick(RELATIONS), operand };
}

function randomAction(client: RevisionClient): TxnAction {
  const { random, world } = client;
  if (random.chance(0.1)) return { read: { revision: recentRevision(client) } };
  if (random.chance(0.2)) return { delete: anyRange(client) };
  if (random.chance(0.1)) {
    const value = `\xff\0${random.between(0, 1e6)}`.padEnd(LONG_VALUE_CHARS, '"');
    return {
      put: anyName(client),
      ...(random.chance(0.5) ? { value } : { value: btoa(value), encoding: 'base64' }),
    };
  }
  return {
    put: anyName(client),
    value: random.chance(0.1) ? undefined : `${client.name}.${random.between(0, 1e6)}`,
    lease: random.chance(0.2) ? random.pick(['keep', ...world.history.latest.leases.keys()]) : undefined,
  };
}
