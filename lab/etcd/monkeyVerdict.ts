// Judges what the clients in go/monkey have recorded.
import assert from 'node:assert/strict';
import { checkKeyValues, type KeyOperation } from '../linearizability/index.js';

export const COUNTER_KEY = 'monkey/counter';
export const MARKER_KEY = 'monkey/marker';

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

/** @returns a summary @throws AssertionError */
export function judge(output: string, { watchers, revision, counter }: FinalState): string {
  const lines = output
    .split('\n')
    .slice(0, -1)
    .map((line) => JSON.parse(line) as WatchEvent | ClientCall);
  const calls = lines.filter((line) => line.kind !== 'event');
  const allEvents = lines
    .filter((line) => line.kind === 'event')
    .filter((event) => event.revision <= revision);
  const seen = watchers.map((id) => allEvents.filter(({ watcher }) => watcher === id));
  const [first = []] = seen;
  for (const events of seen) {
    checkEvents(events, calls);
    assert.equal(events.length, first.length, 'the watchers saw different numbers of events');
    events.forEach((event, at) => assert.deepEqual(event, { ...first[at], watcher: event.watcher }));
  }
  return [
    checkHistory(calls),
    checkCounter(first, calls, counter),
    `each of ${watchers.length} watchers saw the same ${first.length} events, once and in order`,
  ].join('\n');
}

function checkHistory(calls: readonly ClientCall[]): string {
  const history = calls.filter((call) => call.kind !== 'increment').map((call, id) => ({ ...call, id }));
  const verdict = checkKeyValues(history.sort((a, b) => a.invokedAt - b.invokedAt));
  assert.equal(verdict.ok, true, JSON.stringify(verdict));
  const answered = history.filter(({ outcome }) => outcome.status === 'ok').length;
  assert.ok(answered > history.length / 2, `only ${answered} of ${history.length} calls were answered`);
  return `linearizable: ${history.length} operations, ${history.length - answered} of them with an unknown outcome`;
}

function checkEvents(events: readonly WatchEvent[], calls: readonly ClientCall[]): void {
  const latest = new Map<string, number | undefined>();
  const unseenPuts = new Set(calls.map(({ key, value }) => JSON.stringify([key, value])));
  for (const [at, event] of events.entries()) {
    const { key, value, revision, previous } = event;
    const text = JSON.stringify(event);
    assert.ok(revision > (events[at - 1]?.revision ?? 0), `repeated or out of order: ${text}`);
    assert.equal(previous, latest.get(key), `an event is missing before ${text}`);
    latest.set(key, value === undefined ? undefined : revision);
    if (value !== undefined && key !== MARKER_KEY)
      assert.ok(unseenPuts.delete(JSON.stringify([key, value])), `written twice, or by no client: ${text}`);
  }
  const unclaimed = new Map(events.map((event) => [event.revision, event]));
  for (const call of calls) {
    if (call.revision === undefined) continue;
    const event = unclaimed.get(call.revision);
    assert.ok(event?.key === call.key && event.value === call.value, `no event for ${JSON.stringify(call)}`);
    unclaimed.delete(call.revision);
  }
}

function checkCounter(events: readonly WatchEvent[], calls: readonly ClientCall[], counter: number): string {
  const values = events.filter(({ key }) => key === COUNTER_KEY).map(({ value }) => Number(value));
  values.forEach((value, at) => assert.equal(value, at + 1, 'an increment was lost'));
  assert.equal(counter, values.length);
  const increments = calls.filter(({ kind }) => kind === 'increment');
  const acknowledged = increments.filter(({ revision }) => revision !== undefined).length;
  const summary = `the counter is ${counter} after ${acknowledged} acknowledged increments and ${increments.length - acknowledged} with an unknown outcome`;
  assert.ok(acknowledged > 0 && acknowledged <= counter && counter <= increments.length, summary);
  return summary;
}
