// `getrecords`, `getchanges` and `transact` over XML-RPC: converts arguments to their JSON form, and results back.
import { InputError } from '../../../protocol/inputError.js';
import { STEPS_MAX } from '../../../protocol/records.js';
import { inSlices } from '../../../wire/slices/inSlices.js';
import { parseJson } from '../../../wire/slices/parseJson.js';
import type { Sliced } from '../../../wire/slices/sliced.js';
import type { ParsedValue, XmlRpcValue } from '../../../wire/xmlrpc/index.js';
import { notJson } from '../../service/commands.js';
import type { RevisionCalls } from '../revisionCalls.js';
import { hashListFromXml } from './fileXml.js';
import { method, type Method } from './method.js';
import { recordsToXml } from './recordXml.js';
import type { Members } from '../../service/revisionInput.js';
import { nameText, struct } from './validate.js';

const COMMON = 'On any server, from feature level 2 on; waits for a majority for timeout_ms (10000) at most.';

export function revisionMethods(calls: RevisionCalls): Method[] {
  return [
    method(
      'surfstore.getrecords',
      'prefix read',
      [struct('names')],
      'struct',
      'Takes {files, keys}, lists of names, and gives {revision, files, keys} with a record for each name, all of one ' +
        `moment. A revision is a decimal string, and the value of a key is JSON text. ${COMMON}`,
      async ([names], { principal, caller }) => {
        const { revision, files, keys } = await calls.getRecords(
          await inSlices(membersOf(names)),
          principal,
          caller,
        );
        return structOf({
          revision: String(revision),
          files: recordsToXml(files),
          keys: recordsToXml(keys),
        });
      },
    ),
    method(
      'surfstore.getchanges',
      'prefix read',
      [struct('query')],
      'struct',
      'Takes {of, prefix or name, cursor, limit, wait_ms}, where of is "files" or "keys", and gives {records, revision, cursor, ' +
        'more}. Without a cursor it lists the prefix; with the last cursor it continues, and then gives what has ' +
        `changed. Whenever more is false, the records so far equal the store at that revision. ${COMMON}`,
      async ([query], { principal, caller }) => {
        const page = await calls.getChanges(await inSlices(membersOf(query)), principal, caller);
        const records = recordsToXml(page.records);
        return structOf({ ...page, records, revision: String(page.revision) });
      },
    ),
    method(
      'surfstore.transact',
      'prefix write',
      [struct('transaction')],
      'struct',
      'Takes {steps, epoch, request}, and performs all steps or none. A step has file or key, may have the condition ' +
        'ifRevision, and has at most one action: hashlist, value (JSON text, perhaps with ttl_ms), delete or renew. ' +
        `Gives {applied, revision}, or {applied, failed} with the position of the failed step. ${COMMON}`,
      async ([transaction], { principal, caller }) => {
        const outcome = await calls.transact(await inSlices(membersOf(transaction)), principal, caller);
        return structOf(outcome.applied ? { ...outcome, revision: String(outcome.revision) } : outcome);
      },
    ),
  ];
}

/** The JSON form of an argument or of a step. Whatever has the wrong type is left for the validation to reject. */
function* membersOf(given: ReadonlyMap<string, ParsedValue>): Sliced<Members> {
  const members: [string, unknown][] = [];
  for (const [name, value] of given) members.push([name, yield* memberOf(name, value)]);
  return Object.fromEntries(members);
}

function* memberOf(name: string, value: ParsedValue): Sliced<unknown> {
  if (name === 'value') return yield* valueIn(value);
  if (value === null) return value;
  if (name === 'hashlist') return hashListFromXml(value);
  if (name === 'file' || name === 'key' || name === 'prefix' || name === 'name') return nameText(name, value);
  if (name === 'request' && value instanceof Map) return Object.fromEntries(value);
  if (!Array.isArray(value) || value.length > STEPS_MAX) return value;
  if (name !== 'steps') return name === 'files' || name === 'keys' ? value.map(nameInList) : value;
  const steps: unknown[] = [];
  for (const step of value) steps.push(step instanceof Map ? yield* membersOf(step) : null);
  return steps;
}

function nameInList(name: ParsedValue): string {
  return nameText('a name', name);
}

function* valueIn(given: ParsedValue): Sliced<unknown> {
  const isText = typeof given === 'string' || given instanceof Uint8Array || typeof given === 'number';
  if (!isText) throw new InputError('value must be a string of JSON text, such as "[1, 2]"');
  const text = nameText('value', given);
  try {
    return yield* parseJson(text);
  } catch (error) {
    throw new InputError(notJson('value', text, error));
  }
}

function structOf(members: Readonly<Record<string, XmlRpcValue>>): XmlRpcValue {
  return new Map(Object.entries(members));
}
