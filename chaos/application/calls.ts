// What the monkey needs to know about an application's calls, in all protocols.

/** A decoded request. */
export interface Call {
  /** For example `KV/Put` (gRPC), `PUT /values/a` (HTTP), `updatefile` (XML-RPC) or `message put`. */
  readonly name: string;
  readonly argument: unknown;
}

const always = (): boolean => true;
const hasDeleted = (result: unknown): boolean => valuesOf(result, 'deleted').some(isPositive);

/** The calls that may write, each with a test of whether its successful result confirms a write. */
const writes: readonly (readonly [RegExp, (result: unknown, argument: unknown) => boolean])[] = [
  [/^(?:POST|PUT|DELETE) \/(?:keys|values|files)\//, always],
  [/^message (?:put|append|delete)$/, always],
  [/^updatefiles?$/, (result) => [result].flat(2).includes(true)],
  [
    /^(?:transact|POST \/transactions)$/,
    (result, argument) =>
      valuesOf(result, 'applied').includes(true) &&
      valuesOf(argument, 'value', 'hashlist', 'restore', 'delete').length > 0,
  ],
  [/^(?:deleteprefix|POST \/delete-prefix)$/, hasDeleted],
  [/^(?:(?:grant|revoke)lease|POST \/leases\/(?:grant|revoke))$/, always],
  [etcd('kv/put|(?:kv/)?lease/(?:lease)?(?:grant|revoke)|lock/lock|election/(?:campaign|proclaim)'), always],
  [
    etcd('kv/(?:txn|deleterange)'),
    (result) => hasDeleted(result) || valuesOf(result, 'response_put').length > 0,
  ],
  [/^system\.multicall$/, hasWriteInside],
];

const ETCD_CALL = etcd('\\w+/.*');
const ETCD_WATCH = etcd('watch(?:/watch)?|election/observe');

/** Matches these methods both as gRPC and at the JSON gateway. */
function etcd(methods: string): RegExp {
  return new RegExp(`^(?:POST /v3\\w*/)?(?:${methods})$`, 'i');
}

/** Whether this successful result says that a write was applied. A failed condition is not a write. */
export function confirmsWrite({ name, argument }: Call, result: unknown): boolean {
  return writes.some(([pattern, isApplied]) => pattern.test(name) && isApplied(result, argument));
}

/** A multicall has an array of one value for each call that succeeded. */
function hasWriteInside(results: unknown, calls: unknown): boolean {
  return [calls].flat(2).some((call, place) => {
    const result: unknown = Array.isArray(results) ? results[place] : undefined;
    const inner = rpcCall(String(valuesOf(call, 'methodName')[0]), valuesOf(call, 'params')[0]);
    return Array.isArray(result) && confirmsWrite(inner, result[0]);
  });
}

export function rpcCall(method: string, argument: unknown): Call {
  return { name: method.toLowerCase().replace(/^surfstore\./, ''), argument };
}

export function messageCall(message: unknown): Call {
  return { name: `message ${String(valuesOf(message, 'type')[0]).toLowerCase()}`, argument: message };
}

/** Whether the call is a stream of changes, or a long poll for them. */
export function isWatch({ name, argument }: Call): boolean {
  if (name === 'getchanges' || name === 'POST /feed') return valuesOf(argument, 'wait_ms').some(isPositive);
  return name === 'GET /changes' || ETCD_WATCH.test(name);
}

/** Whether a successful result may hold addresses of servers. Any error may, as a leader hint. */
export function revealsAddresses({ name }: Call): boolean {
  return /^(?:status|members|system\.multicall|updatefiles|GET \/(?:admin\/status)?|Cluster\/MemberList|POST \/v3\w*\/cluster\/.*)$/.test(
    name,
  );
}

/** The times to live of the leases and expiring keys that a write has created. */
export function timesToLiveMs({ argument }: Call, result: unknown): number[] {
  const granted = valuesOf(result, 'TTL').map((seconds) => 1_000 * Number(seconds));
  return [...granted, ...valuesOf(argument, 'ttl_ms').map(Number)].filter(isPositive);
}

/** The call with its first key or file, as in `KV/Txn "counter"`. */
export function callText({ name, argument }: Call): string {
  const [subject = [argument].flat()[0]] = valuesOf(argument, 'key', 'file');
  if (typeof subject !== 'string') return name;
  return `${name} ${JSON.stringify(ETCD_CALL.test(name) ? Buffer.from(subject, 'base64').toString() : subject)}`;
}

/** The members with these names, at any depth, but not inside the values that the application stores. */
export function valuesOf(tree: unknown, ...names: readonly string[]): unknown[] {
  const found: unknown[] = [];
  const queue = [tree];
  for (const node of queue) {
    if (typeof node !== 'object' || node === null || node instanceof Uint8Array) continue;
    const members: Iterable<[string, unknown]> = node instanceof Map ? node : Object.entries(node);
    for (const [name, value] of members) {
      if (names.includes(name)) found.push(value);
      else if (name !== 'value') queue.push(value);
    }
  }
  return found;
}

function isPositive(value: unknown): boolean {
  return typeof value !== 'object' && Number(value) > 0;
}
