// A read at a time selects a revision by the timestamps of the history. The caller learns when they leave a doubt.
import { setTimeout as sleep } from 'node:timers/promises';
import { doubtfulTimeText, type Moment } from '../../protocol/history.js';
import { InputError } from '../../protocol/inputError.js';
import type { NameSpace } from '../../protocol/records.js';
import { inSlices } from '../../util/slices/inSlices.js';
import type { Sliced } from '../../util/slices/sliced.js';
import { doubtfulChange } from '../revisions/store.js';
import { DATE_EVERY_MS } from '../stateMachine/historyDates.js';
import { revisionOfMoment } from '../stateMachine/pastReads.js';
import type { ServiceState } from '../stateMachine/serviceState.js';
import type { RequestContext } from './context.js';

const POLL_MS = 50;

/**
 * Refuses a time at which one of the selected names may have had either of two versions.
 * @throws InputError
 */
export async function requireCertainTime(...query: Parameters<typeof findDoubtfulChange>): Promise<void> {
  const [state, of, , at] = query;
  const revision = await findDoubtfulChange(...query);
  if (revision === undefined) return;
  const earlier = Math.min(revisionOfMoment(state, [of], at), revision - 1);
  throw new InputError(`${doubtfulTimeText(revision, String(at))}, such as ${earlier} or ${revision}`);
}

/**
 * The newest change of a selected name that may belong on the other side of the time. It first waits for the timestamp
 * of such a change, so call it after the linearizable read, and before the time is translated into a revision.
 */
export async function findDoubtfulChange(
  state: ServiceState,
  of: NameSpace,
  isSelected: (name: string) => boolean,
  at: Moment,
  { deadline }: RequestContext,
): Promise<number | undefined> {
  if (typeof at !== 'string') return undefined;
  const { current } = state.revisions;
  const find = (): Sliced<number | undefined> =>
    state.reading(doubtfulChange(state, of, isSelected, Date.parse(at), current));
  let revision = await inSlices(find());
  const isUndated = (): boolean => revision !== undefined && state[of].history.timeOf(revision) === undefined;
  if (isUndated()) {
    const waitMs = Math.min(2 * DATE_EVERY_MS, (deadline?.leftMs ?? Infinity) / 2);
    for (let waitedMs = POLL_MS; waitedMs <= waitMs && isUndated(); waitedMs += POLL_MS) await sleep(POLL_MS);
    revision = await inSlices(find());
  }
  return revision;
}
