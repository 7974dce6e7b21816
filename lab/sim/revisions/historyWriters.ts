// The clients that send the commands of feature level 3.
import { NEVER_HANGS_UP } from '../../../src/server/service/context.js';
import type { ClientChange } from '../../../src/server/stateMachine/commandTable.js';
import { REVISION_PREFIX } from '../requests.js';
import { SafetyViolation } from '../safety.js';
import type { RevisionClient } from './revisionClient.js';
import { LEASE_MS } from './writers.js';

/** The names of these clients. */
export const HISTORY_PREFIX = `${REVISION_PREFIX}h/`;

/** Sets small budgets, and then compacts, holds and dates the history, or turns it off for a moment. */
export async function manageHistory(client: RevisionClient, bytes: number): Promise<void> {
  const { random, world } = client;
  const keep = (budget: number): Promise<unknown> =>
    client.change({ type: 'keepHistory', files_bytes: budget, keys_bytes: budget });
  await client.reachHistoryLevel();
  if (!world.isHealed) await keep(bytes);
  while (await client.think(3)) {
    const target = { of: random.pick(['files', 'keys'] as const), revision: recentRevision(client) };
    const atMs = Math.round(world.time.nowMs);
    if (random.chance(0.05)) for (const budget of [0, bytes]) await keep(budget);
    else if (random.chance(0.4)) await client.propose({ type: 'dateHistory', atMs });
    else if (random.chance(0.3))
      await client.propose({ type: 'holdHistory', ...target, untilMs: atMs + 2_000 });
    else if (random.chance(0.25))
      await client.propose({ type: 'trimHistory', ...target, archiveBytes: bytes >> 1 });
    else if ((await client.propose({ type: 'compact', ...target })) === 'applied') world.count('compactions');
  }
}

/** Appends to lists, writes bytes, deletes prefixes, and writes and restores files. */
export async function writeVersions(client: RevisionClient): Promise<void> {
  const { random, world } = client;
  await client.reachHistoryLevel();
  for (let number = 0; await client.think(); number += 1) {
    const name = anyName(client);
    const content = `${client.name}.${number}`;
    const append: ClientChange = { type: 'kvAppend', key: `${HISTORY_PREFIX}a`, items: [content] };
    const restore: ClientChange = {
      type: 'transact',
      steps: [{ file: name, restore: recentRevision(client) }],
    };
    const command = random.pick<ClientChange>([
      ...[append, append, { ...append, key: name }, restore],
      { type: 'transact', steps: [{ key: name, value: '/w==', encoding: 'base64' }] },
      { type: 'transact', steps: [{ file: name, hashlist: [content] }] },
      { type: 'kvDeletePrefix', prefix: name.slice(0, -1) },
    ]);
    const hasEffect = /^applied:[^0]/.test(await client.change(command));
    if (hasEffect && command === restore) world.count('restores');
    if (hasEffect && command.type === 'kvDeletePrefix') world.count('prefixes deleted');
  }
}

/** Attaches keys to a lease, renews it, often just as it expires, and then revokes or abandons it. */
export async function holdLeases(client: RevisionClient): Promise<void> {
  const { random, world } = client;
  await client.reachHistoryLevel();
  while (await client.think(2)) {
    const id = String(random.between(1, 1e9));
    const ttlMs = random.pick([1_000, 1_000, 2_000, LEASE_MS]);
    if ((await client.change({ type: 'grantLease', id, ttlMs })) !== 'applied') continue;
    world.count('granted');
    if (!(await client.think(0))) return;
    const keys = [
      anyName(client),
      ...[1, 0].map((each) => `${HISTORY_PREFIX}${client.name}.${id.slice(-1)}${each}`),
    ];
    await client.change({ type: 'transact', steps: keys.map((key) => ({ key, value: [id], lease: id })) });
    for (let isHeld = true; isHeld && !world.isHealed && random.chance(0.7);) {
      await client.sleep(1_000 * random.pick([1 / 3, 1 - 0.02 * random.next(), 1.5 * random.next()]));
      isHeld = (await renew(client, id)) ?? true;
    }
    if (random.chance(0.3) && (await client.change({ type: 'revokeLease', id })) !== 'missing')
      world.count('revoked');
  }
}

/** Whether the lease was renewed; undefined if the attempt failed. */
function renew(client: RevisionClient, id: string): Promise<boolean | undefined> {
  const { world } = client;
  const { history } = world;
  return client.attempt(0, async ({ process }) => {
    const arrival = history.latest;
    const [renewedMs] = await process.renewals.renew([id], { caller: NEVER_HANGS_UP });
    const isRenewed = renewedMs !== undefined;
    const isTrue = isRenewed
      ? history.after(arrival).some(({ leases, revision }) => leases.get(id)?.renewedAt === revision)
      : !history.latest.leases.has(id);
    if (!isTrue)
      throw new SafetyViolation(
        'the answer to a renewal is true',
        `${client.name} was told that lease ${id} is ${isRenewed ? 'renewed' : 'gone'}`,
      );
    world.count(isRenewed ? 'renewals' : 'renewals too late');
    return isRenewed;
  });
}

export function anyName({ random }: RevisionClient): string {
  return HISTORY_PREFIX + random.pick(['a0', 'a1', 'b0', 'b1']);
}

export function recentRevision({ random, world }: RevisionClient): number {
  return Math.max(0, world.history.latest.revision - random.between(0, 20));
}
