// The keys of the released classes' internal members. They are symbols, because a subclass may use any name for a member
// of its own. `#private` members would fail on a `Proxy` of a client.
export const CONNECTION = Symbol('connection');
export const RECORDS = Symbol('records');
export const JSON_KEYS = Symbol('jsonKeys');

/** Marks the options of a lock's calls, which pass through the methods that a subclass has overridden. */
export const FOR_LOCK = Symbol('forLock');

/** Marks the options of a renewal, which must not wait behind the client's other calls. */
export const FOR_RENEWAL = Symbol('forRenewal');

/** Marks the options of a write that is not retried while the store is full. */
export const FAILS_WHEN_FULL = Symbol('failsWhenFull');

/** In the options of a call: a `Deadline` that is already running, and replaces `deadlineMs`. */
export const DEADLINE = Symbol('deadline');
