// Which header lists are well-formed requests (sections 8.2 and 8.3).

export const LIST_BYTES_MAX = 8_192;
const FIELD_OVERHEAD_BYTES = 32;

const NAME = /^[!-9;-@[-~]+$/;
const PSEUDO_NAMES = new Set([':method', ':scheme', ':authority', ':path']);
const CONNECTION_NAMES = new Set([
  'connection',
  'proxy-connection',
  'keep-alive',
  'transfer-encoding',
  'upgrade',
]);
/** Of these, a repetition is dropped, as by node:http. Other values are joined. */
const SINGLE_NAMES = new Set(['authorization', 'content-type', 'user-agent']);
/** A prototype without members. Unlike `null`, it keeps the objects in V8's fast mode. */
const NOTHING = Object.create(null) as object;

export type Headers = Record<string, string | undefined>;

/** A field is checked once, because one byte can refer to a long field again. */
export interface Field {
  readonly name: string;
  readonly value: string;
  readonly bytes: number;
  readonly kind: 'pseudo' | 'regular' | 'forbidden';
  readonly form: 'valid' | 'spaced' | 'invalid';
}

/** @param named the name, or another field of that name */
export function fieldOf(named: string | Field, value: string): Field {
  const name = typeof named === 'string' ? named : named.name;
  const isInvalid = /[\0\r\n]/.test(value) || (name === 'te' && value.toLowerCase() !== 'trailers');
  return {
    name,
    value,
    bytes: name.length + value.length + FIELD_OVERHEAD_BYTES,
    kind: typeof named === 'string' ? kindOf(name) : named.kind,
    form: isInvalid ? 'invalid' : /^[ \t]|[ \t]$/.test(value) ? 'spaced' : 'valid',
  };
}

function kindOf(name: string): Field['kind'] {
  if (PSEUDO_NAMES.has(name)) return 'pseudo';
  return NAME.test(name) && !CONNECTION_NAMES.has(name) ? 'regular' : 'forbidden';
}

export function isTooLong(fields: readonly Field[]): boolean {
  return fields.reduce((sum, { bytes }) => sum + bytes, 0) > LIST_BYTES_MAX;
}

/**
 * Undefined if the request is malformed. Two things that real clients send are tolerated: etcd 3.4 gives a whole URL as
 * `:authority`, and gRPC allows spaces around a value of metadata. Such a field is dropped.
 */
export function requestOf(fields: readonly Field[]): Headers | undefined {
  const headers = Object.create(NOTHING) as Headers;
  let hasRegular = false;
  for (const { name, value, kind, form } of fields) {
    const earlier = headers[name];
    if (kind === 'forbidden' || form === 'invalid') return undefined;
    if (kind === 'regular') hasRegular = true;
    else if (hasRegular || earlier !== undefined || form !== 'valid' || value === '') return undefined;
    if (form === 'spaced') continue;
    if (earlier === undefined) headers[name] = value;
    else if (!SINGLE_NAMES.has(name)) headers[name] = `${earlier}, ${value}`;
  }
  const { ':method': method, ':scheme': scheme, ':path': path, 'content-length': length } = headers;
  const isComplete =
    method === 'CONNECT'
      ? (scheme ?? path) === undefined && ':authority' in headers
      : method !== undefined && scheme !== undefined && path !== undefined;
  return isComplete && (length === undefined || /^\d{1,15}$/.test(length)) ? headers : undefined;
}

export function areTrailers(fields: readonly Field[]): boolean {
  return fields.every(({ kind, form }) => kind === 'regular' && form !== 'invalid');
}
