// Judges what the clients in workloads/go/steady.go have recorded.
import assert from 'node:assert/strict';
import { checkKeyValues, type KeyOperation } from '../../kit/linearizability/index.js';

export const COUNTER_KEY = 'etcd/counter';
export const MARKER_KEY = 'etcd/marker';

interface WatchEvent {
  readonly kind: 'event';
  readonly watcher: number;
  readonly key: string;
  readonly revision: number;
  /** Absent for a delete. */
  readonly value?: string;
  /** The revision of `prev_kv`. */
  readonly previous?: number;
}

/** The revisions, inclusive, that a watcher has missed because they were compacted. */
interface Gap {
  readonly kind: 'gap';
  readonly watcher: number;
  readonly from: number;
  readonly to: number;
}

/** Only an acknowledged change has a revision. */
type ClientCall = (KeyOperation | { readonly kind: 'increment'; readonly key: string }) & {
  readonly revision?: number;
  readonly value?: string;
};

interface FinalState {
  readonly watchers: readonly number[];
  /** The revision of the last marker, which every watcher has reached, and the counter at that revision. */
  readonly revision: number;
  readonly counter: number;
}

/** @throws AssertionError */
export function judge(
  output: string,
  { watchers, revision, counter }: FinalState,
): Record<'operations' | 'unknown' | 'increments' | 'events' | 'gaps', number> {
  const lines = output
    .split('\n')
    .slice(0, -1)
    .map((line) => JSON.parse(line) as WatchEvent | Gap | ClientCall);
  const calls = lines.filter((line) => line.kind !== 'event' && line.kind !== 'gap');
  const allGaps = lines.filter((line) => line.kind === 'gap');
  const allEvents = lines
    .filter((line) => line.kind === 'event')
    .filter((event) => event.revision <= revision);
  const byRevision = new Map(allEvents.map((event) => [event.revision, event]));
  const merged = [...byRevision.values()].sort((a, b) => a.revision - b.revision);
  for (const watcher of watchers) {
    const events = allEvents.filter((event) => event.watcher === watcher);
    const gaps = allGaps.filter((gap) => gap.watcher === watcher);
    const isDue = ({ revision: at = 0 }): boolean => !hasGap(gaps, at - 1, at + 1);
    checkEvents(events, calls.filter(isDue), gaps);
    const due = merged.filter(isDue);
    assert.equal(events.length, due.length, 'the watchers saw different numbers of events');
    events.forEach((event, at) => assert.deepEqual(event, { ...due[at], watcher }));
  }
  assert.equal(
    Number(merged.findLast(({ key }) => key === COUNTER_KEY)?.value),
    counter,
    'the last increment has no event',
  );
  checkCounter(calls, counter);
  return { ...checkHistory(calls), increments: counter, events: merged.length, gaps: allGaps.length };
}

function hasGap(gaps: readonly Gap[], after: number, before: number): boolean {
  return gaps.some(({ from, to }) => to > after && from < before);
}

function checkHistory(calls: readonly ClientCall[]): { operations: number; unknown: number } {
  const history = calls.filter((call) => call.kind !== 'increment').map((call, id) => ({ ...call, id }));
  const verdict = checkKeyValues(history.sort((a, b) => a.invokedAt - b.invokedAt));
  assert.equal(verdict.ok, true, JSON.stringify(verdict));
  const answered = history.filter(({ outcome }) => outcome.status === 'ok').length;
  assert.ok(answered > history.length / 2, `only ${answered} of ${history.length} calls were answered`);
  return { operations: history.length, unknown: history.length - answered };
}

function checkEvents(
  events: readonly WatchEvent[],
  calls: readonly ClientCall[],
  gaps: readonly Gap[],
): void {
  const latest = new Map<string, WatchEvent>();
  const unseenPuts = new Set(calls.map(({ key, value }) => JSON.stringify([key, value])));
  for (const [at, event] of events.entries()) {
    const { key, value, revision, previous } = event;
    const text = JSON.stringify(event);
    assert.ok(revision > (events[at - 1]?.revision ?? 0), `repeated or out of order: ${text}`);
    if (value !== undefined && key !== MARKER_KEY)
      assert.ok(unseenPuts.delete(JSON.stringify([key, value])), `written twice, or by no client: ${text}`);
    const last = latest.get(key);
    latest.set(key, event);
    if (hasGap(gaps, last?.revision ?? 0, revision)) continue;
    assert.equal(
      previous,
      last?.value === undefined ? undefined : last.revision,
      `an event is missing before ${text}`,
    );
    if (key === COUNTER_KEY)
      assert.equal(Number(value), Number(last?.value ?? 0) + 1, 'an increment was lost');
  }
  const unclaimed = new Map(events.map((event) => [event.revision, event]));
  for (const call of calls) {
    if (call.revision === undefined) continue;
    const event = unclaimed.get(call.revision);
    assert.ok(event?.key === call.key && event.value === call.value, `no event for ${JSON.stringify(call)}`);
    unclaimed.delete(call.revision);
  }
}

function checkCounter(calls: readonly ClientCall[], counter: number): void {
  const increments = calls.filter(({ kind }) => kind === 'increment');
  const acknowledged = increments.filter(({ revision }) => revision !== undefined).length;
  const summary = `the counter is ${counter} after ${acknowledged} acknowledged increments and ${increments.length - acknowledged} with an unknown outcome`;
  assert.ok(acknowledged > 0 && acknowledged <= counter && counter <= increments.length, summary);
}
