// The calls on records, history and leases over XML-RPC: converts arguments to their JSON form, and results back.
import type { JsonObject } from '../../../protocol/argumentChecks.js';
import { nameOfBytes } from '../../../protocol/binaryNames.js';
import { InputError } from '../../../protocol/inputError.js';
import { STEPS_MAX, type NamedRecord } from '../../../protocol/records.js';
import { parseJson } from '../../../util/slices/parseJson.js';
import type { Sliced } from '../../../util/slices/sliced.js';
import type { ParsedValue, XmlRpcValue } from '../../../wire/xmlrpc/index.js';
import { KEY_BYTES_MAX } from '../../../protocol/keyInput.js';
import { exposeRounding, notJson } from '../../../protocol/valueInput.js';
import { type JsonOperation, runOperation } from '../jsonOperations.js';
import { hashListFromXml } from './fileXml.js';
import { method, type Method } from './method.js';
import { recordsToXml, nameToXml } from './recordXml.js';
import { nameText, struct } from './validate.js';

const COMMON =
  'A revision is a decimal string, and the value of a key is JSON text. On any server; waits for a majority for timeout_ms (10000) at most.';
const RECORD_LISTS = ['files', 'keys', 'records', 'versions'];

export function revisionMethods(operations: readonly JsonOperation[]): Method[] {
  return operations.map((operation) =>
    method(
      `surfstore.${operation.name}`,
      operation.needs,
      [struct('argument')],
      'struct',
      `${operation.help} Takes {${operation.known.join(', ')}}. ${COMMON}`,
      async ([given], { principal, caller }) =>
        xmlOf(await runOperation(operation, await caller.ticket.run(membersOf(given)), principal, caller)),
      { waitsAs: operation.waitsAs, ...(operation.needs === 'peer' && { isAudited: true }) },
    ),
  );
}

/** The JSON form of an argument or of a step. Whatever has the wrong type is left for the validation to reject. */
function* membersOf(given: ReadonlyMap<string, ParsedValue>): Sliced<JsonObject> {
  const members: [string, unknown][] = [];
  for (const [name, value] of given) members.push([name, yield* memberOf(name, value)]);
  return Object.fromEntries(members);
}

function* memberOf(name: string, value: ParsedValue): Sliced<unknown> {
  if (name === 'value') return yield* valueIn(value);
  if (value === null) return value;
  if (isLongTime(name) && typeof value === 'string' && /^\d+$/.test(value)) return Number(value);
  if (name === 'hashlist') return hashListFromXml(value);
  if (name === 'file' || name === 'prefix') return nameText(name, value);
  if (name === 'key' || name === 'name') return anyName(name, value);
  if (name === 'request' && value instanceof Map) return Object.fromEntries(value);
  if (!Array.isArray(value) || value.length > STEPS_MAX) return value;
  if (name === 'files' || name === 'keys')
    return value.map((each) => (name === 'keys' ? anyName : nameText)('a name', each));
  if (name !== 'steps' && name !== 'tokens') return value;
  const steps: unknown[] = [];
  for (const step of value) steps.push(step instanceof Map ? yield* membersOf(step) : null);
  return steps;
}

/** A date, or a long retention time, exceeds the integers of XML-RPC. */
function isLongTime(name: string): boolean {
  return name.endsWith('_for_ms') || name === 'expires_at' || name === 'last_used_at';
}

/** Like `nameText`, but base64 may also hold a binary name. */
function anyName(what: string, value: ParsedValue): string {
  return value instanceof Uint8Array && value.length <= KEY_BYTES_MAX
    ? nameOfBytes(Buffer.from(value).toString('latin1'))
    : nameText(what, value);
}

function* valueIn(given: ParsedValue): Sliced<unknown> {
  const isText = typeof given === 'string' || given instanceof Uint8Array || typeof given === 'number';
  if (!isText) throw new InputError('value must be a string of JSON text, such as "[1, 2]"');
  const text = nameText('value', given);
  try {
    return yield* parseJson(text, exposeRounding);
  } catch (error) {
    throw new InputError(notJson('value', text, error));
  }
}

/** A result, or its member of this name. Numbers that may exceed 32 bits become decimal strings. */
function xmlOf(value: unknown, name = ''): XmlRpcValue {
  if (
    ['revision', 'oldest', 'before', 'replaced', 'collected', 'tokens_revision'].includes(name) ||
    isLongTime(name)
  )
    return String(value);
  if (typeof value === 'string') return nameToXml(value);
  if (typeof value !== 'object' || value === null) return value as XmlRpcValue;
  if (!Array.isArray(value))
    return new Map(Object.entries(value).map(([member, each]) => [member, xmlOf(each, member)]));
  return RECORD_LISTS.includes(name) && typeof value[0] === 'object'
    ? recordsToXml(value as NamedRecord[])
    : value.map((item) => xmlOf(item));
}
