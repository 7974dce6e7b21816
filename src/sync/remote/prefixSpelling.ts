// Finds the store's spelling of a prefix that was typed in another letter case or Unicode form.
import { Client } from '../../client/api/connect.js';
import type { Connection } from '../../client/cluster/connection.js';
import { ClientError } from '../../client/index.js';
import { contentIn } from '../../protocol/hashLists.js';
import type { Store } from './store.js';

/** The first files whose names begin with a prefix, tombstones included. */
type Listing = (prefix: string, limit: number) => Promise<readonly { readonly isDeleted: boolean }[]>;

/** How many spellings are followed at a time. */
const SPELLINGS_MAX = 8;
/** A folder whose first files, up to this many, are all deleted counts as deleted. */
const SAMPLE_FILES = 100;

/**
 * Another spelling of the prefix under which the store has files. The spellings grow one character at a time, so the
 * cost depends on the length of the prefix, not on the size of the store.
 */
async function otherSpellingOf(prefix: string, list: Listing): Promise<string | undefined> {
  let spellings = [''];
  for (const character of prefix.normalize().match(/\P{M}\p{M}*|\p{M}+/gu) ?? []) {
    const cases = [character, character.toLowerCase(), character.toUpperCase()];
    const forms = [...new Set(cases.flatMap((each) => [each.normalize(), each.normalize('NFD')]))];
    spellings = spellings.flatMap((start) => forms.map((form) => start + form));
    if (forms.length === 1) continue;
    const listings = await Promise.all(spellings.map((spelling) => list(spelling, 1)));
    spellings = spellings.filter((_spelling, at) => listings[at]?.length !== 0).slice(0, SPELLINGS_MAX);
  }
  for (const spelling of spellings)
    if (spelling !== prefix && (await list(spelling, SAMPLE_FILES)).some(({ isDeleted }) => !isDeleted))
      return spelling;
  return undefined;
}

/** For a store without a change feed, whose map has all names. */
export async function otherSpellingInMap(prefix: string, store: Store): Promise<string | undefined> {
  const files = [...(await store.readMap()).files];
  return otherSpellingOf(prefix, (start) =>
    Promise.resolve(
      files.flatMap(([name, file]) => (name.startsWith(start) ? { isDeleted: file.content === null } : [])),
    ),
  );
}

/** A token may be limited to the prefix, so a failed call does not fail the sync. */
export async function otherSpellingInFeed(
  prefix: string,
  connection: Connection,
  signal: AbortSignal,
): Promise<string | undefined> {
  const client = new Client(connection);
  try {
    return await otherSpellingOf(prefix, async (start, limit) => {
      const { records } = await client.records.getChanges({ of: 'files', prefix: start, limit }, { signal });
      return records.map((record) => ({
        isDeleted: 'removed' in record || contentIn(record.hashlist) === null,
      }));
    });
  } catch (error) {
    if (error instanceof ClientError) return undefined;
    throw error;
  }
}
