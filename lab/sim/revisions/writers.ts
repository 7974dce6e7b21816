// The clients that change the store. Each runs until the faults end, and then finishes its last transaction.
import type { RevisionCall, RevisionOperation } from '../../kit/linearizability/index.js';
import {
  TTL_MS_MIN,
  type NamedRecord,
  type NameSpace,
  type Records,
  type Step,
} from '../../../src/protocol/records.js';
import { recordOf } from '../../../src/server/stateMachine/changeFeed.js';
import type { Prng } from '../../kit/prng.js';
import { REVISION_PREFIX } from '../requests.js';
import { checkRecord, stateShown, type RevisionClient } from './revisionClient.js';

const KEYS = ['a0', 'a1', 'a2', 'b0', 'b1', 'b2'];
const FILES = ['a0', 'a1', 'b0', 'b1'];
const READ_SHARE = 0.25;

/** Longer than the delay that an expiry is allowed, so that a time to live that starts again is noticed. */
export const LEASE_MS = 8_000;
/** A list that a snapshot splits into several records. */
const LONG_LIST = ['x'.repeat(5_000), 'y'.repeat(5_000)];

/** Runs random transactions and reads on the names under this prefix, and adds them to the history. */
export async function runTransactions(
  client: RevisionClient,
  prefix: string,
  history: RevisionOperation[],
): Promise<void> {
  const { random, world } = client;
  const names = { files: FILES.map((name) => prefix + name), keys: KEYS.map((name) => prefix + name) };
  const all = (['files', 'keys'] as const).flatMap((of) => names[of].map((name) => ({ of, name })));
  let known: Records | undefined;
  for (let number = 0; await client.think(); number += 1) {
    const invokedAt = world.time.nowMs;
    const record = (call: RevisionCall): void =>
      void history.push({ id: history.length, invokedAt, returnedAt: world.time.nowMs, ...call });
    if (random.chance(READ_SHARE)) {
      known = await getRecords(client, names);
      if (known !== undefined) record({ kind: 'getRecords', ...known });
      continue;
    }
    const steps = random
      .shuffle(all)
      .slice(0, random.between(1, 4))
      .map(({ of, name }) => {
        const last = known?.[of].find((each) => each.name === name) ?? { name, revision: 0, removed: true };
        return randomStep(random, of, last, `${client.name}.${number}`);
      });
    record({ kind: 'transact', steps, outcome: await client.transact(steps) });
  }
}

/** @param last the record that the client last read */
function randomStep(random: Prng, of: NameSpace, last: NamedRecord, content: string): Step {
  const condition = random.chance(0.3) ? { ifRevision: random.chance(0.8) ? last.revision : 0 } : {};
  const target = { ...(of === 'files' ? { file: last.name } : { key: last.name }), ...condition };
  if (random.chance(0.1)) return target;
  if (random.chance(0.35)) return { ...target, delete: true };
  if ('key' in target) return { ...target, value: content };
  const version = random.chance(0.1) ? { version: 'hashlist' in last ? last.version + 1 : 1 } : {};
  return { ...target, hashlist: [content], ...version };
}

function getRecords(
  client: RevisionClient,
  names: Readonly<Record<NameSpace, readonly string[]>>,
): Promise<Records | undefined> {
  const { world } = client;
  return client.attempt(0, async ({ process: { state }, read: confirm, limits, latest }) => {
    await confirm(limits);
    const shown = stateShown(world.history, state.revisions.current, latest.onArrival);
    const read = (of: NameSpace): NamedRecord[] =>
      names[of].map((name) => {
        const record = recordOf(state, of, name);
        checkRecord(shown, of, record);
        return record;
      });
    world.count('reads of records');
    return { revision: shown.revision, files: read('files'), keys: read('keys') } as Records;
  });
}

/** Takes a lock, renews it and writes under its token, often just as it expires, and then releases or abandons it. */
export async function holdLocks(client: RevisionClient): Promise<void> {
  const { random, world } = client;
  const key = `${REVISION_PREFIX}lock`;
  while (await client.think(3)) {
    const taken = await client.transact([{ key, ifRevision: 0, value: client.name, ttl_ms: TTL_MS_MIN }]);
    if (!taken.applied) continue;
    world.count('taken');
    const held = { key, ifRevision: taken.revision };
    let isHeld = true;
    while (isHeld && !world.isHealed && random.chance(0.7)) {
      await client.sleep(TTL_MS_MIN * random.pick([1 / 3, 1 - 0.02 * random.next(), 1.5 * random.next()]));
      const renews = random.chance(0.6);
      const write = { key: `${REVISION_PREFIX}guarded`, value: taken.revision };
      isHeld = (await client.transact(renews ? [{ ...held, renew: true }] : [held, write])).applied;
      if (renews && isHeld) world.count('renewed');
      if (!renews && !isHeld) world.count('writes fenced off');
    }
    if (isHeld && random.chance(0.5)) await client.transact([{ ...held, delete: true }]);
  }
}

/** Now and then writes a key that lives through elections and snapshots, or creates, deletes and purges files. */
export async function leaseAndPurge(client: RevisionClient): Promise<void> {
  const { random } = client;
  for (let number = 0; await client.think(8); number += 1) {
    if (random.chance(0.6)) {
      const value = random.chance(0.05) ? LONG_LIST : number;
      await client.transact([{ key: `${REVISION_PREFIX}lease${number % 8}`, value, ttl_ms: LEASE_MS }]);
      continue;
    }
    const names = random.shuffle([0, 1, 2, 3]).map((each) => `${REVISION_PREFIX}old${each}`);
    await client.transact(names.slice(random.between(0, 3)).map((file) => ({ file, hashlist: ['0'] })));
    await client.propose({ type: 'dateDeletions', atMs: 0 });
    await client.propose({ type: 'forgetFiles', deletedByMs: 0, names: names.slice(random.between(0, 3)) });
  }
}
