// The format of `kv export`, and the other formats that `kv import` and `diff --file` read.
import { isBinaryName, nameOfBytes, stepOnKey } from '../../protocol/binaryNames.js';
import { InputError } from '../../protocol/inputError.js';
import { checkAnyKey, checkValue } from '../../protocol/keyInput.js';
import { CLUSTER_KEY, type KeyRecord } from '../../protocol/records.js';
import { valueOfBytes } from '../../protocol/valueInput.js';
import { expires } from '../../revert/plan.js';
import { FAILURE_LINE } from './exportOutput.js';

/** The first line of an export says what the export covers. */
export interface ExportHeader {
  readonly begin: typeof END_LINE.end;
  readonly prefix: string;
  /** The number of keys that follow. */
  readonly count: number;
  /** The keys under the prefix that exist, but are not exported. */
  readonly left_out: readonly string[];
}

/** The last line of an export. */
export const END_LINE = { end: 'surfstore kv export' } as const;

export type JsonObject = Readonly<Record<string, unknown>>;

const EXPORT_MEMBERS = ['key', 'binary_name', 'value', 'encoding'];
const RECORD_MEMBERS = ['name', 'value', 'encoding', 'revision', 'created', 'version', 'ttl_ms', 'lease'];
const ETCD_HEADER_MEMBERS = ['cluster_id', 'member_id', 'revision', 'raft_term'];

/** A file of settings that has all the names of one of these lists is really the output of a command. */
const SIGNATURES = [
  ['header/revision', 'kvs'],
  ['header/revision', 'header/raft_term'],
  ['ClusterID', 'MemberID', 'RaftTerm'],
  ['name', 'value', 'revision', 'created', 'version'],
];

/** Whether these settings are the members of an export, or of the answer of etcd. */
export function isMisreadExport(settings: ReadonlyMap<string, string>): boolean {
  return (
    SIGNATURES.some((names) => names.every((name) => settings.has(name))) ||
    (settings.get('kvs')?.startsWith('[{"key":') ?? false) ||
    [settings.get('begin'), settings.get('end')].includes(END_LINE.end) ||
    settings.get('error') === FAILURE_LINE.error
  );
}

/** @throws InputError */
export function readHeader({ begin, prefix, count, left_out: names }: JsonObject): ExportHeader {
  if (
    begin === END_LINE.end &&
    typeof prefix === 'string' &&
    typeof count === 'number' &&
    Array.isArray(names)
  )
    return { begin, prefix, count, left_out: names.map(String) };
  throw new InputError('the first line of an export has been changed; restore it, or remove it');
}

/** A copy of an expiring key would never expire, and a copy of the cluster's id would mislead `sync`. */
export function isExported(record: KeyRecord): boolean {
  return !expires(record) && record.name !== CLUSTER_KEY;
}

export function toExportLine({ name, value, encoding }: KeyRecord): object {
  return { ...stepOnKey(name), value, encoding };
}

/** Reads a line of `kv export` or of `kv get --prefix`. @throws InputError */
export function readOwnEntry(entry: JsonObject): KeyRecord {
  if ('end' in entry)
    throw new InputError(`the last line of an export must be exactly ${JSON.stringify(END_LINE)}`);
  if (entry['error'] === FAILURE_LINE.error)
    throw new InputError(
      'a kv export has failed here, so its keys are missing; see its error, and repeat it',
    );
  refuseLoneItem(entry);
  const isRecord = 'name' in entry;
  const known = isRecord ? RECORD_MEMBERS : EXPORT_MEMBERS;
  if (Object.keys(entry).some((member) => !known.includes(member)))
    throw new InputError('this object has an unknown member; a line is like {"key":"a","value":"text"}');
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

/** The advice to remove the unknown members of such an item would store its Base64 as text. @throws InputError */
function refuseLoneItem(entry: JsonObject): void {
  if ('mod_revision' in entry)
    throw new InputError('this key is from etcd, in Base64; give the whole output of etcdctl get -w json');
  if ('flags' in entry || 'Flags' in entry)
    throw new InputError("this key is from Consul, in Base64; give Consul's whole list, in brackets");
}

/** Consul's HTTP API begins each member with a capital, unlike `consul kv export`. */
export function withConsulExportNames(item: unknown): unknown {
  if (typeof item !== 'object' || item === null || 'key' in item || !('Key' in item)) return item;
  return Object.fromEntries(Object.entries(item).map(([member, value]) => [member.toLowerCase(), value]));
}

/** Reads an item of `consul kv export`. @throws InputError */
export function readConsulEntry(entry: JsonObject): KeyRecord {
  const { key, flags, value } = entry;
  // Without this test, the text values in a list of our own lines would be decoded as Base64.
  if (typeof flags !== 'number') {
    if (flags === undefined) refuseLoneItem(entry);
    throw new InputError(
      'a list must come from consul kv export or /v1/kv, whose items have a number as flags; if the values are Base64, ' +
        'add "flags":0 to each item, and if they are text, write one object on each line, like {"key":"a","value":"text"}',
    );
  }
  const isLock = Boolean(entry['session']);
  const extra = ['flags', 'namespace', 'partition'].find(
    (name) => Boolean(entry[name]) && entry[name] !== 'default',
  );
  if (extra !== undefined && !isLock)
    throw new InputError(
      `SurfStore cannot keep the ${extra} of this key of Consul; to import only names and values, pipe the input through ` +
        "jq 'map({key: (.key // .Key), value: (.value // .Value), flags: 0})'",
    );
  return toRecord(checkAnyKey(key), valueOfBytes(readBase64('value', value === null ? '' : value)), isLock);
}

/** An answer without keys has only its header, which must not be confused with a setting of that name. */
export function isEtcdAnswer({ header, ...others }: JsonObject): boolean {
  if (header === undefined || 'value' in others) return false;
  if ('kvs' in others) return true;
  const hasOnly = (members: unknown, known: readonly string[]): boolean =>
    members instanceof Object && Object.keys(members).every((member) => known.includes(member));
  return hasOnly(header, ETCD_HEADER_MEMBERS) && hasOnly(others, ['count', 'more']);
}

/** Reads an item of `etcdctl get -w json`, which omits empty values. @throws InputError */
export function readEtcdEntry({ key, value = '', lease = 0 }: JsonObject): KeyRecord {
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
