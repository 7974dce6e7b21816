// A client that lists a prefix at a past revision, and then follows every change. The expected answers come from the
// whole states of the reference, not from its history.
import type { Attribution } from '../../../src/protocol/authors.js';
import { canonicalJson } from '../../kit/linearizability/index.js';
import { ServiceError } from '../../../src/protocol/errors.js';
import type { ChangePage, NamedRecord } from '../../../src/protocol/records.js';
import type { ChangeQuery } from '../../../src/server/stateMachine/changeFeed.js';
import { byBytes } from '../referenceTxn.js';
import { SafetyViolation } from '../safety.js';
import { stateShown, type RevisionClient } from './revisionClient.js';
import type { StoreHistory, StoreState } from './storeHistory.js';

type Selection = Pick<ChangeQuery, 'of' | 'prefix'>;

export async function readThePast(client: RevisionClient, prefixes: readonly string[]): Promise<void> {
  const { random, world } = client;
  while (await client.think()) {
    const from = world.history.atIndex(world.history.latest.index - random.between(0, random.pick([2, 30])));
    if (from === undefined || from.index === 0) continue;
    const query = {
      ...{ of: random.pick(['files', 'keys', 'keys'] as const), prefix: random.pick(prefixes) },
      ...{ at: from.revision, limit: random.pick([1, 3, 1_000]), isEveryChange: random.chance(0.5) },
    };
    const cursor = await list(client, query, from);
    if (cursor !== undefined && query.isEveryChange) await follow(client, { ...query, cursor }, from);
  }
}

/** Returns the cursor after the listing, or undefined if the listing could not be completed. */
async function list(
  client: RevisionClient,
  query: ChangeQuery,
  from: StoreState,
): Promise<string | undefined> {
  const records: NamedRecord[] = [];
  let page: ChangePage | undefined;
  do {
    page = await nextPage(client, { ...query, cursor: page?.cursor }, from, 'compacted');
    if (page === undefined) return undefined;
    records.push(...page.records);
  } while (page.more);
  checkListing(client.world.history, query, from, records);
  client.world.count('past listings');
  return page.cursor;
}

async function follow(client: RevisionClient, query: ChangeQuery, from: StoreState): Promise<void> {
  const { world, random } = client;
  let { cursor } = query;
  let since = from;
  while (random.chance(0.95) && (await client.think(0.3))) {
    const page = await nextPage(client, { ...query, cursor }, since, 'horizon');
    if (page === undefined) return;
    const until = stateShown(world.history, page.revision, since.revision);
    checkChanges(world.history, query, since, until, page.records);
    world.count('changes followed', page.records.length);
    cursor = page.cursor;
    since = until;
  }
}

/**
 * Undefined if the reader must begin again, or if the faults have ended.
 * @param limit what must have passed `since` if the server reports a compaction
 */
async function nextPage(
  client: RevisionClient,
  query: ChangeQuery,
  since: StoreState,
  limit: 'compacted' | 'horizon',
): Promise<ChangePage | undefined> {
  const { world, random } = client;
  while (!world.isHealed) {
    const waitMs = random.pick([0, 200, 2_000]);
    const answer = await client.attempt(waitMs, async ({ reader, limits }) => {
      try {
        return { page: await reader.page(query, waitMs, limits) };
      } catch (error) {
        if (!(error instanceof ServiceError) || !['compacted', 'cursorRefused'].includes(error.kind))
          throw error;
        if (error.kind === 'cursorRefused') return {};
        const kept = world.history.latest.past[query.of];
        if (kept.budget > 0 && since.revision >= kept[limit])
          throw new SafetyViolation(
            'a revision that is kept can be read',
            `${client.name} got ${error.message}`,
          );
        world.count(limit === 'compacted' ? 'listings compacted' : 'feeds compacted');
        return {};
      }
    });
    if (answer === undefined) continue;
    client.note([answer.page?.records.length ?? -1], () => JSON.stringify({ query, ...answer }));
    return answer.page;
  }
  return undefined;
}

/** A tombstone that was purged later may be missing. @throws SafetyViolation */
export function checkListing(
  history: StoreHistory,
  { of, prefix }: Selection,
  state: StoreState,
  records: readonly NamedRecord[],
): void {
  const mayBeMissing = ({ name, revision }: NamedRecord): boolean => {
    const next = history.after(state).find((each) => each.records[of].get(name)?.revision !== revision);
    return of === 'files' && next?.records.files.has(name) === false;
  };
  const wanted = [...state.records[of].values()]
    .filter(({ name }) => name.startsWith(prefix))
    .filter((record) => records.some(({ name }) => name === record.name) || !mayBeMissing(record))
    .sort((a, b) => byBytes(a.name, b.name));
  requireEqual('a past read equals the store at its revision', records, wanted);
}

/** The purge of a tombstone is not a change. @throws SafetyViolation */
export function checkChanges(
  history: StoreHistory,
  { of, prefix }: Selection,
  since: StoreState,
  until: StoreState,
  records: readonly NamedRecord[],
): void {
  const states = history.after(since).slice(0, until.index - since.index);
  const wanted = states.flatMap(({ revision, records: { [of]: after } }, at): NamedRecord[] => {
    const before = of === 'keys' ? [...(states[at - 1] ?? since).records.keys.keys()] : [];
    return [
      ...[...after.values()].filter((record) => record.revision === revision),
      ...before
        .filter((name) => !after.has(name))
        .map((name) => ({ name, revision, removed: true as const })),
    ];
  });
  // The states do not show the order within a revision, so that order is taken from the answer.
  const placeOf = ({ name, revision }: NamedRecord): number =>
    records.findIndex((each) => each.name === name && each.revision === revision);
  requireEqual(
    'a reader gets every change once and in order',
    records,
    wanted
      .filter(({ name }) => name.startsWith(prefix))
      .sort((a, b) => a.revision - b.revision || placeOf(a) - placeOf(b)),
  );
}

function requireEqual(rule: string, seen: readonly NamedRecord[], wanted: readonly NamedRecord[]): void {
  // The simulated clients have neither tokens nor notes, so any other author makes the texts differ.
  const isExpected = ({ author, ...record }: NamedRecord & Attribution): boolean =>
    author?.name === '' && (author.kind === 'anonymous' || (author.kind === 'expiry' && 'removed' in record));
  const textOf = (records: readonly NamedRecord[]): string =>
    canonicalJson(
      records.map((each) => ({ author: null, ...each, ...(isExpected(each) && { author: null }) })),
    );
  if (textOf(seen) !== textOf(wanted))
    throw new SafetyViolation(rule, `got ${textOf(seen)} instead of ${textOf(wanted)}`);
}
