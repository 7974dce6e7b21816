import type { RecordedValue } from './history.js';
import { isObject } from '../../../src/util/objects.js';

/** The value as JSON with the members of every object in order of name: equal values give equal texts. */
export function canonicalJson(value: RecordedValue): string {
  return JSON.stringify(value, (_name, part: RecordedValue) => (isObject(part) ? sorted(part) : part));
}

function sorted(value: Readonly<Record<string, RecordedValue>>): RecordedValue {
  return Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : a > b ? 1 : 0)));
}
