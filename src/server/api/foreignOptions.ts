// The assignments' APIs accept unknown members, which their clients may send. An option of our other APIs is different:
// its sender relies on it.
import { InputError } from '../../protocol/inputError.js';

const CONDITION =
  'send the header If-Match to /keys/KEY or /values/KEY, or use ifRevision in POST /transactions';
const TTL = 'use PUT /values/KEY?ttl_ms=N';
const STEP = 'use it in a step of POST /transactions';

/** What to do instead, for each option. */
const ADVICE: Readonly<Record<string, string>> = {
  ifRevision: CONDITION,
  if_revision: CONDITION,
  ttl_ms: TTL,
  ttlMs: TTL,
  ttl: TTL,
  lease: 'use PUT /values/KEY?lease=ID',
  at: 'use GET /values/KEY?at=WHEN',
  prefix: 'list keys with GET /keys?prefix=TEXT, or delete them with surfstore kv delete --prefix',
  encoding: STEP,
  binary_name: STEP,
  renew: STEP,
  delete: STEP,
  request: 'send the header Idempotency-Key, or put it beside the type of a JSON message',
  timeout_ms: 'put it in the query of /keys/KEY, or beside the type of a JSON message',
  consistency: 'put it in the query of GET /keys/KEY',
};
const OPTIONS = Object.entries(ADVICE);

/**
 * Null counts as omitted.
 * @param supported the options that take effect in this place
 * @throws InputError
 */
export function refuseForeignOptions(
  given: Readonly<Record<string, unknown>>,
  supported: readonly string[] = [],
): void {
  for (const [name, advice] of OPTIONS)
    if ((given[name] ?? null) !== null && !supported.includes(name))
      throw new InputError(`${name} is not supported here, and nothing was done; ${advice}`);
}
