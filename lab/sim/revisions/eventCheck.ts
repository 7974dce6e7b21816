// The events that a watcher of a range must get. They are the differences between the whole states of the reference.
import type { KeyRecord } from '../../../src/protocol/records.js';
import type { KeyVersion } from '../../../src/server/revisions/keyView.js';
import type { KeyEvent } from '../../../src/server/revisions/largeRevision.js';
import type { KeyRange } from '../../../src/server/stateMachine/keyRange.js';
import { valueOf } from '../../../src/server/stateMachine/storedValue.js';
import { recordsInRange } from '../referenceTxn.js';
import { SafetyViolation } from '../safety.js';
import type { StoreHistory, StoreState } from './storeHistory.js';

/** A range of keys in the revisions from `from` to `until`, inclusive. */
interface Span {
  readonly range: KeyRange;
  readonly from: number;
  readonly until: number;
}

interface ExpectedEvent extends Pick<KeyEvent, 'name' | 'revision'> {
  readonly written: KeyRecord | undefined;
  readonly previous: KeyRecord | undefined;
}

/**
 * Requires exactly the events of the span. The states do not show the order within a revision, so any order is accepted.
 * @throws SafetyViolation of `rule` if an event is missing, repeated or out of order
 */
export function checkEvents(
  rule: string,
  history: StoreHistory,
  span: Span,
  events: readonly KeyEvent[],
): void {
  const seen = events.map(idOf);
  const wanted = eventsIn(history, span).sort(
    (a, b) => a.revision - b.revision || seen.indexOf(idOf(a)) - seen.indexOf(idOf(b)),
  );
  if (seen.join() !== wanted.map(idOf).join())
    throw new SafetyViolation(
      rule,
      `got [${seen.join()}] instead of [${wanted.map(idOf).join()}] for ${JSON.stringify(span)}`,
    );
  for (const [at, event] of events.entries())
    for (const side of ['written', 'previous'] as const) {
      const got = textOf(event[side]);
      const expected = textOf(wanted[at]?.[side]);
      if (got !== expected)
        throw new SafetyViolation(
          'an event has the key as it was before and after',
          `the ${side} key of ${idOf(event)} is ${got.slice(0, 200)} instead of ${expected.slice(0, 200)}`,
        );
    }
}

function eventsIn(history: StoreHistory, { range, from, until }: Span): ExpectedEvent[] {
  const events: ExpectedEvent[] = [];
  for (let { index } = history.latest; ; index -= 1) {
    const earlier = history.atIndex(index - 1);
    const state = history.atIndex(index);
    if (earlier === undefined || state === undefined || state.revision < from) return events;
    if (state.revision > until) continue;
    const before = keysIn(earlier, range);
    const after = keysIn(state, range);
    for (const name of new Set([...before.keys(), ...after.keys()])) {
      const previous = before.get(name);
      const written = after.get(name);
      if (previous?.revision !== written?.revision)
        events.push({ name, revision: state.revision, written, previous });
    }
  }
}

function keysIn({ records }: StoreState, range: KeyRange): Map<string, KeyRecord> {
  return new Map(
    recordsInRange([...records.keys.values()] as KeyRecord[], range).map((record) => [record.name, record]),
  );
}

function idOf({ name, revision }: KeyEvent | ExpectedEvent): string {
  return `${name}@${revision}`;
}

function textOf(key: KeyVersion | KeyRecord | undefined): string {
  if (key === undefined) return 'absent';
  const { name, revision, created, version } = key;
  const { lease, encoding } = 'stored' in key ? key.stored : key;
  const value = 'stored' in key ? valueOf(key.stored, false) : key.value;
  return JSON.stringify({ name, revision, created, version, lease, encoding, value });
}
