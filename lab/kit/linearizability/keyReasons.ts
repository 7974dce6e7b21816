import { canonicalJson } from './canonicalJson.js';
import { isAnswered, type KeyOperation, type RecordedValue } from './history.js';
import type { Explanation } from './wgl.js';

/** The value under a key; undefined when there is none. */
export type KeyState = RecordedValue | undefined;

const VALUE_CHARS_MAX = 60;

/**
 * Why no order of the operations on one key has a place for this one. Where a single earlier answer contradicts it, as when
 * a write is lost or a read is stale, the two are named and are the whole proof.
 */
export function explainKey(stuck: KeyOperation, history: readonly KeyOperation[]): Explanation<KeyOperation> {
  const earlier = contradicted(stuck, history);
  if (earlier === undefined) return { reason: `${described(stuck)}, which no order of the calls explains` };
  const later =
    earlier.kind === 'kvAppend' && Array.isArray(seenBy(stuck))
      ? `client ${stuck.client} read the list without it`
      : described(stuck);
  return { reason: `${described(earlier)}, but later ${later}`, operations: [earlier, stuck] };
}

/**
 * An operation that was answered before the read began and rules out the value that it saw, while every put or delete that
 * could have brought that value back had returned before. A write is preferred to a read, and the newest of its kind.
 */
function contradicted(read: KeyOperation, history: readonly KeyOperation[]): KeyOperation | undefined {
  if (read.kind !== 'kvGet' || !isAnswered(read)) return undefined;
  const seen = read.outcome.value;
  const possibleUntil = history
    .filter(({ kind, outcome }) => (kind === 'kvPut' || kind === 'kvDelete') && outcome.status !== 'failed')
    .filter((write) => write.invokedAt <= read.returnedAt && canLeadTo(write, seen))
    .reduce((last, write) => Math.max(last, isAnswered(write) ? write.returnedAt : Infinity), -Infinity);
  const found = history
    .filter((other) => isAnswered(other) && other.returnedAt < read.invokedAt)
    .filter((other) => other.invokedAt > possibleUntil && !canLeadTo(other, seen))
    .sort((one, other) => other.invokedAt - one.invokedAt);
  return found.find(({ kind }) => kind !== 'kvGet') ?? found[0];
}

/** Whether the key can have this value after the operation and any number of appends. */
function canLeadTo(operation: KeyOperation, value: KeyState): boolean {
  const items = itemsOf(value);
  if (operation.kind === 'kvAppend') return items?.includes(canonicalJson(operation.value)) === true;
  const left = operation.kind === 'kvPut' ? operation.value : seenBy(operation);
  if (items !== undefined) return itemsOf(left ?? [])?.every((item, at) => item === items[at]) === true;
  if (left === undefined || value === undefined) return left === value;
  return canonicalJson(left) === canonicalJson(value);
}

function itemsOf(value: KeyState): string[] | undefined {
  return Array.isArray(value) ? (value as readonly RecordedValue[]).map(canonicalJson) : undefined;
}

function seenBy(operation: KeyOperation): KeyState {
  return operation.kind === 'kvGet' && isAnswered(operation) ? operation.outcome.value : undefined;
}

/** An answered operation, as its client would tell it. */
function described(operation: KeyOperation): string {
  const who = `client ${operation.client}`;
  const key = JSON.stringify(operation.key);
  switch (operation.kind) {
    case 'kvPut':
      return `${who} was told "done" for writing ${key} = ${shown(operation.value)}`;
    case 'kvAppend':
      return `${who} was told "done" for appending ${shown(operation.value)} to ${key}`;
    case 'kvDelete':
      return isAnswered(operation) && operation.outcome.existed
        ? `${who} was told "done" for deleting ${key}`
        : `${who} was told that there is no ${key} to delete`;
    case 'kvGet': {
      const seen = seenBy(operation);
      return seen === undefined
        ? `${who} read that ${key} is not there`
        : `${who} read ${key} = ${shown(seen)}`;
    }
  }
}

/** A long list keeps its end, where appends make it differ from another one. */
function shown(value: RecordedValue): string {
  const characters = Array.from(JSON.stringify(value));
  if (characters.length <= VALUE_CHARS_MAX) return characters.join('');
  return Array.isArray(value)
    ? `[…${characters.slice(-VALUE_CHARS_MAX).join('')}`
    : `${characters.slice(0, VALUE_CHARS_MAX).join('')}…`;
}
