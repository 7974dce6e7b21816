// A read at a time selects a revision by the timestamps of the history. The caller learns when they leave a doubt.
import { setTimeout as sleep } from 'node:timers/promises';
import { doubtfulTimeText, type Moment } from '../../protocol/history.js';
import { InputError } from '../../protocol/inputError.js';
import type { NameSpace } from '../../protocol/records.js';
import { inSlices } from '../../util/slices/inSlices.js';
import type { Sliced } from '../../util/slices/sliced.js';
import { doubtfulChange } from '../revisions/store.js';
import { DATE_EVERY_MS } from '../stateMachine/historyDates.js';
import type { ServiceState } from '../stateMachine/serviceState.js';
import type { RequestContext } from './context.js';

const POLL_MS = 50;

/**
 * Refuses a time at which one of the selected names may have had either of two versions.
 * @throws InputError
 */
export async function requireCertainTime(...query: Parameters<typeof findDoubtfulChange>): Promise<void> {
  const [selected, , , , at] = query;
  const revision = await findDoubtfulChange(...query);
  if (revision !== undefined)
    throw new InputError(
      `${doubtfulTimeText(revision, String(at))}, such as ${Math.min(selected, revision - 1)} or ${revision}`,
    );
}

/**
 * The newest change of a selected name that may belong on the other side of the time.
 * @param selected the revision that the caller reads; a timestamp that is committed meanwhile may select a later one
 */
export async function findDoubtfulChange(
  selected: number,
  state: ServiceState,
  of: NameSpace,
  isSelected: (name: string) => boolean,
  at: Moment | undefined,
  { deadline }: RequestContext,
): Promise<number | undefined> {
  if (typeof at !== 'string') return undefined;
  const { current } = state.revisions;
  const find = (): Sliced<number | undefined> =>
    state.reading(doubtfulChange(state, of, isSelected, { timeMs: Date.parse(at), selected }, current));
  let revision = await inSlices(find());
  const isUndated = (): boolean => revision !== undefined && state[of].history.timeOf(revision) === undefined;
  if (isUndated()) {
    // The next timestamp usually shows that the change is recent.
    const waitMs = Math.min(2 * DATE_EVERY_MS, (deadline?.leftMs ?? Infinity) / 2);
    for (let waitedMs = POLL_MS; waitedMs <= waitMs && isUndated(); waitedMs += POLL_MS) await sleep(POLL_MS);
    revision = await inSlices(find());
  }
  return revision;
}
