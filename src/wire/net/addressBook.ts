import { lookup as lookUpName, type LookupAddress, type LookupAllOptions } from 'node:dns';
import { isIP, type LookupFunction } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { nextTick, performance } from '../../util/realTime.js';
import { lookupOptions } from './lookup.js';

/** After this long a cached address is stale: it is still used, but is refreshed in the background. */
const FRESH_MS = 10_000;
/** How long a failed lookup is cached. */
const FAILED_MS = 1_000;
const PREFETCH_MS = 10_000;

type Answer = (error: NodeJS.ErrnoException | null, addresses: readonly LookupAddress[]) => void;

/** Looks up all addresses of a name, as `dns.lookup` does. */
type NameLookup = (
  name: string,
  options: LookupAllOptions,
  done: (error: NodeJS.ErrnoException | null, addresses: LookupAddress[]) => void,
) => void;

interface Name {
  addresses: readonly LookupAddress[];
  error: NodeJS.ErrnoException | null;
  knownAt: number;
  isSuspect?: boolean;
  /** Callers waiting for the lookup in flight; null when there is none. */
  waiting: Answer[] | null;
}

/**
 * A DNS cache. A lookup occupies one of the few threads of the libuv pool, which file I/O and other
 * lookups also need. So at most one lookup per name is in flight, however many connections are attempted, and callers
 * never wait for a name that has been resolved before, except after `refresh`.
 */
export class AddressBook {
  private readonly names = new Map<string, Name>();

  /**
   * @param lookUp replaceable in tests, as is the millisecond clock `now`
   * @param keptMs how long a name is remembered after its last lookup
   */
  constructor(
    private readonly lookUp: NameLookup = lookUpName,
    private readonly now: () => number = () => performance.now(),
    private readonly keptMs = Infinity,
  ) {}

  /** The `lookup` option for sockets. */
  readonly lookup: LookupFunction = (hostname, options, done) => {
    this.find(hostname, (error, addresses) => {
      const [first] = addresses;
      if (error !== null || first === undefined) {
        done(error ?? new Error(`${hostname} has no address`), '', 0);
      } else if (options.all === true) done(null, [...addresses]);
      else done(null, first.address, first.family);
    });
  };

  /** Makes the next connection wait for a new lookup, because the cached address has led to the wrong server. */
  readonly refresh = (hostname: string): void => {
    const name = this.names.get(hostname);
    if (name !== undefined) name.isSuspect = true;
  };

  /**
   * Resolves a name ahead of a call, so that a slow resolver does not use up the timeout of the call.
   * @returns whether the resolver has answered in time, with addresses or with an error
   */
  async prefetch(host: string): Promise<boolean> {
    if (isIP(host) !== 0) return true;
    const { lookup = this.lookup } = lookupOptions(host);
    const answered = new Promise<boolean>((resolve) => lookup(host, {}, () => resolve(true)));
    return Promise.race([answered, sleep(PREFETCH_MS, false, { ref: false })]);
  }

  /** Whether connections to this host are waiting for the resolver. */
  isWaitingFor(hostname: string): boolean {
    return (this.names.get(hostname)?.waiting?.length ?? 0) > 0;
  }

  private find(hostname: string, answer: Answer): void {
    const name = this.nameOf(hostname);
    const ageMs = this.now() - name.knownAt;
    const isKnown = name.addresses.length > 0 && name.isSuspect !== true;
    if (isKnown || (name.addresses.length === 0 && name.error !== null && ageMs < FAILED_MS)) {
      nextTick(answer, isKnown ? null : name.error, name.addresses);
      if (isKnown && ageMs >= FRESH_MS) this.ask(hostname, name);
      return;
    }
    this.ask(hostname, name).push(answer);
  }

  private nameOf(hostname: string): Name {
    const known = this.names.get(hostname);
    if (known !== undefined && (known.waiting !== null || this.now() - known.knownAt <= this.keptMs))
      return known;
    const name: Name = { addresses: [], error: null, knownAt: -Infinity, waiting: null };
    this.names.set(hostname, name);
    return name;
  }

  /** Joins the lookup in flight, or starts one. A name that no longer resolves keeps its cached addresses. */
  private ask(hostname: string, name: Name): Answer[] {
    if (name.waiting !== null) return name.waiting;
    const waiting: Answer[] = [];
    name.waiting = waiting;
    this.lookUp(hostname, { all: true }, (error, addresses) => {
      name.waiting = null;
      name.isSuspect = false;
      name.error = error;
      name.knownAt = this.now();
      if (error === null) name.addresses = addresses;
      for (const answer of waiting) answer(name.addresses.length > 0 ? null : error, name.addresses);
    });
    return waiting;
  }
}

/** Shared by the clients of a process, so that a lookup that outlasts one attempt serves the next. */
export const sharedAddresses = new AddressBook(undefined, undefined, 3 * FRESH_MS);

/** The end of the message of a timeout. */
export function resolverNote(host: string): string {
  return sharedAddresses.isWaitingFor(host) ? ', because the DNS resolver has not answered' : '';
}
