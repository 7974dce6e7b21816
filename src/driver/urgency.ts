/**
 * Whether a write may exceed the limit of waiting calls. Renewals may, because otherwise a client's own burst of writes
 * could cost it its locks.
 * - `none`: it is refused at the limit
 * - `single`: a renewal of one lock. These can pile up, so they exceed the limit only by a fixed number.
 * - `batched`: a batch of renewals, of which each server has only one in flight
 */
export type Urgency = 'none' | 'single' | 'batched';

/** By how many calls a write may exceed the limit of waiting calls. */
export const EXTRA_CALLS: Readonly<Record<Urgency, number>> = { none: 0, single: 4_096, batched: Infinity };
