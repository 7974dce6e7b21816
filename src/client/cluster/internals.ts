// The keys of the exported classes' internal members. They are symbols, because a subclass may use any name for a member
// of its own. `#private` members would fail on a `Proxy` of a client.
export const CALLER = Symbol('caller');
export const HELD = Symbol('held');
export const RENEWALS = Symbol('renewals');

/** Marks the options of a lock's calls, which pass through the methods that a subclass has overridden. */
export const FOR_LOCK = Symbol('forLock');

/** Marks the options of a renewal, which must not wait behind the client's other calls. */
export const FOR_RENEWAL = Symbol('forRenewal');

/** Marks the options of a write that is not retried while the store is full. */
export const FAILS_WHEN_FULL = Symbol('failsWhenFull');
