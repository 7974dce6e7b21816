import type { LookupAddress } from 'node:dns';
import type { LookupFunction } from 'node:net';
import { networkInterfaces } from 'node:os';
import { nextTick } from '../../util/realTime.js';

const IPV4_LOOPBACK: LookupAddress = { address: '127.0.0.1', family: 4 };
const IPV6_LOOPBACK: LookupAddress = { address: '::1', family: 6 };

/**
 * The loopback interface accepts or refuses immediately. With Node's own 250 ms, a busy process would give up on the
 * first address even though it has accepted.
 */
const LOOPBACK_ATTEMPT_MS = 10_000;

interface LookupOptions {
  readonly lookup?: LookupFunction;
  readonly autoSelectFamilyAttemptTimeout?: number;
}

/**
 * The options with which `net.connect` or `http.request` resolve a host. `localhost` maps to the loopback interface
 * without a lookup (RFC 6761, section 6.3): some containers have no entry for it.
 *
 * @param lookup resolves every other host; defaults to the system's resolver
 */
export function lookupOptions(host: string, lookup?: LookupFunction): LookupOptions {
  if (/^localhost\.?$/i.test(host))
    return { lookup: findLoopback, autoSelectFamilyAttemptTimeout: LOOPBACK_ATTEMPT_MS };
  return lookup === undefined ? {} : { lookup };
}

let loopbackAddresses: readonly LookupAddress[] | undefined;

const findLoopback: LookupFunction = (_host, { all }, done) => {
  loopbackAddresses ??= hasIPv6Loopback() ? [IPV4_LOOPBACK, IPV6_LOOPBACK] : [IPV4_LOOPBACK];
  if (all === true) nextTick(done, null, [...loopbackAddresses]);
  else nextTick(done, null, IPV4_LOOPBACK.address, IPV4_LOOPBACK.family);
};

/** Without this check, every refused connection would be reported with a second, misleading reason. */
function hasIPv6Loopback(): boolean {
  try {
    return Object.values(networkInterfaces())
      .flat()
      .some((assigned) => assigned?.address === IPV6_LOOPBACK.address);
  } catch {
    // Some sandboxes do not list their interfaces.
    return true;
  }
}
