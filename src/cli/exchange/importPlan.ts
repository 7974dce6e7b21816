// Plans an import as a revert to the keys of a file.
import { type NamedRecord, NAMES_MAX, type Step } from '../../protocol/records.js';
import { bytesOfRecord, bytesOfValue, CHANGE_BYTES } from '../../protocol/sizes.js';
import { HistorySource } from '../../revert/historySource.js';
import { type Comparison, growthOf, type Plan, planRevert } from '../../revert/plan.js';
import { BATCH_BYTES, requireStepCount, shorten, tooLargeError } from '../../revert/steps.js';
import type { RevertStore } from '../../revert/store.js';
import { requestLimitOf } from '../shared/inputFile.js';
import { withProgress } from '../shared/progress.js';
import type { KeyFile } from './keyFile.js';
import { listCluster, prefixScope } from './listings.js';

/** What a server takes from the limit of a request for the envelope of an entry, and the rest of the command. */
const ENVELOPE_BYTES = 4_096 + 256;

/**
 * Reads only the keys of the file, and those under the prefix, so a token that is limited to them is enough.
 * @param prefix under which the keys that the file lacks are deleted
 */
export async function planImport(
  store: RevertStore,
  { records }: KeyFile,
  prefix: string | undefined,
): Promise<{ readonly comparison: Comparison; readonly plan: Plan }> {
  const scope = prefixScope('keys', prefix ?? '');
  const listing = prefix === undefined ? undefined : await listCluster(store.client, scope);
  const present = new Map(listing?.records);
  const names = [...records.keys()].filter((name) => prefix === undefined || !name.startsWith(prefix));
  await withProgress('comparing', 'keys', async (progress) => {
    let done = 0;
    for (const batch of splitNames(names)) {
      for (const record of await readKeys(store, batch))
        if (!('removed' in record)) present.set(record.name, record);
      progress((done += batch.length), names.length);
    }
  });
  const past = new HistorySource(store, scope).pastOf({ records, revision: 0 });
  const comparison = { ...scope, past, present: { records: present, revision: listing?.revision ?? 0 } };
  return { comparison, plan: planRevert(comparison) };
}

/** Values that shrink come first, to make room in a full store. */
export function orderSteps(
  { steps }: Plan,
  comparison: Comparison,
): { readonly writes: Step[]; readonly deletions: Step[] } {
  const shrinking: Step[] = [];
  const growing: Step[] = [];
  const deletions: Step[] = [];
  for (const [name, step] of steps)
    (step.delete === true ? deletions : growthOf(comparison, name) < 0 ? shrinking : growing).push(step);
  return { writes: [...shrinking, ...growing], deletions };
}

/** How much of the history's budget the changes of a plan take, besides their one author. */
export function historyBytesOf({ steps }: Plan, { present }: Comparison): number {
  let bytes = 0;
  for (const name of steps.keys()) {
    const record = present.records.get(name);
    const valueBytes = record !== undefined && 'value' in record ? bytesOfValue(record.value) : 0;
    bytes += CHANGE_BYTES + bytesOfRecord(name, valueBytes);
  }
  return bytes;
}

/** @throws CommandError if the servers would refuse a step for its size */
export async function requireSizes(
  steps: ReadonlyMap<string, Step>,
  file: KeyFile,
  config: string,
): Promise<void> {
  let limit: number | undefined;
  for (const [name, step] of steps) {
    const [sent, size] = shorten(step);
    if (size <= BATCH_BYTES) continue;
    const bytes = Buffer.byteLength(JSON.stringify(sent)) + ENVELOPE_BYTES;
    if (bytes > (limit ??= await requestLimitOf(config)))
      throw file.refuseKey(
        name,
        `needs a request of ${bytes} bytes, and the servers accept ${limit}; raise their --body-bytes-max, or remove that key`,
      );
  }
}

/** @throws RevertError if the servers would refuse these steps as one transaction */
export async function requireOneTransaction(steps: readonly Step[], config: string): Promise<void> {
  requireStepCount(steps);
  const stepBytes = Buffer.byteLength(JSON.stringify(steps.map((step) => shorten(step)[0])));
  if (stepBytes <= BATCH_BYTES) return;
  const bytes = stepBytes + ENVELOPE_BYTES;
  const limit = await requestLimitOf(config);
  if (bytes > limit)
    throw tooLargeError(
      `it needs a request of ${bytes} bytes, and the servers accept ${limit} (--body-bytes-max)`,
    );
}

function* splitNames(names: readonly string[]): Generator<string[], void> {
  let batch: string[] = [];
  let bytes = 0;
  for (const name of names) {
    const size = Buffer.byteLength(JSON.stringify(name)) + 1;
    if (batch.length === NAMES_MAX || bytes + size > BATCH_BYTES) {
      yield batch;
      batch = [];
      bytes = 0;
    }
    batch.push(name);
    bytes += size;
  }
  if (batch.length > 0) yield batch;
}

/** The sizes of the values are unknown, so an answer that is too large is read in halves. */
async function readKeys(store: RevertStore, keys: readonly string[]): Promise<readonly NamedRecord[]> {
  try {
    return (await store.client.getRecords({ keys })).keys;
  } catch (error) {
    if (keys.length === 1 || store.kindOf(error) !== 'tooLarge') throw error;
    const half = keys.length >> 1;
    return [...(await readKeys(store, keys.slice(0, half))), ...(await readKeys(store, keys.slice(half)))];
  }
}
