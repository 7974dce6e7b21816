// The format of `kv export`, and the other formats that `kv import` and `diff --file` read.
import { shown } from '../../config/savedText.js';
import { isBinaryName, nameOfBytes, stepOnKey } from '../../protocol/binaryNames.js';
import { InputError } from '../../protocol/inputError.js';
import { checkAnyKey, checkValue } from '../../protocol/keyInput.js';
import { CLUSTER_KEY, type KeyRecord } from '../../protocol/records.js';
import { valueOfBytes } from '../../protocol/valueInput.js';
import { expires } from '../../revert/plan.js';

/** The last line of an export. */
export const END_LINE = { end: 'surfstore kv export' } as const;

export type Members = Readonly<Record<string, unknown>>;

const EXPORT_MEMBERS = ['key', 'binary_name', 'value', 'encoding'];
const RECORD_MEMBERS = ['name', 'value', 'encoding', 'revision', 'created', 'version', 'ttl_ms', 'lease'];

/** A copy of an expiring key would never expire, and a copy of the cluster's id would mislead `sync`. */
export function isExported(record: KeyRecord): boolean {
  return !expires(record) && record.name !== CLUSTER_KEY;
}

export function toExportLine({ name, value, encoding }: KeyRecord): object {
  return { ...stepOnKey(name), value, encoding };
}

/** Reads a line of `kv export` or of `kv get --prefix`. @throws InputError */
export function readOwnEntry(entry: Members): KeyRecord {
  if ('end' in entry)
    throw new InputError(`the last line of an export must be exactly ${JSON.stringify(END_LINE)}`);
  const isRecord = 'name' in entry;
  const known = isRecord ? RECORD_MEMBERS : EXPORT_MEMBERS;
  const unknown = Object.keys(entry).find((member) => !known.includes(member));
  if (unknown !== undefined)
    throw new InputError(
      `the member ${shown(unknown)} is unknown; a line is like {"key":"a","value":"text"}`,
    );
  const name = checkAnyKey(entry[isRecord ? 'name' : 'key']);
  if (!isRecord && isBinaryName(name) !== (entry['binary_name'] === true))
    throw new InputError(
      'binary_name must be true if and only if the key is not UTF-8; a program such as jq may have changed the key',
    );
  const { value, encoding } = entry;
  if (encoding !== undefined && encoding !== 'base64') throw new InputError('encoding must be "base64"');
  const stored =
    encoding === undefined ? { value: checkValue(value) } : valueOfBytes(readBase64('value', value));
  return toRecord(name, stored, 'lease' in entry || 'ttl_ms' in entry);
}

/** Reads an item of `consul kv export`. @throws InputError */
export function readConsulEntry({ key, flags, value }: Members): KeyRecord {
  // Without this test, the text values in a list of our own lines would be decoded as Base64.
  if (typeof flags !== 'number')
    throw new InputError(
      'a list must come from consul kv export, whose items have a key, a value, and a number as flags; otherwise write one object on each line',
    );
  return toRecord(checkAnyKey(key), valueOfBytes(readBase64('value', value === null ? '' : value)), false);
}

/** Reads an item of `etcdctl get -w json`, which omits empty values. @throws InputError */
export function readEtcdEntry({ key, value = '', lease = 0 }: Members): KeyRecord {
  const name = checkAnyKey(nameOfBytes(readBase64('key', key).toString('latin1')));
  return toRecord(name, valueOfBytes(readBase64('value', value)), Number(lease) !== 0);
}

/** The revision and the id of a lease mean nothing in another cluster. */
function toRecord(
  name: string,
  stored: Pick<KeyRecord, 'value' | 'encoding'>,
  isExpiring: boolean,
): KeyRecord {
  return Object.assign({ name, revision: 0 }, stored, isExpiring ? { lease: '' } : undefined);
}

function readBase64(what: string, text: unknown): Buffer {
  const bytes = Buffer.from(typeof text === 'string' ? text : '', 'base64');
  if (bytes.toString('base64') === text) return bytes;
  throw new InputError(`the ${what} must be Base64, with padding and without line breaks`);
}
