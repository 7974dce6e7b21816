// The limits of the state machine under the condition `revisions`. They are tiny, so that cursors often outlive them.
import type { StateLimits } from '../../../src/server/stateMachine/serviceState.js';
import { bytesOfRecord } from '../../../src/protocol/sizes.js';

export const REMOVED_NAMES_MAX = 2;
export const TIMELINES_MAX = 4;

/** No name in a run is longer. */
const NAME_CHARS_MAX = 32;

export const tinyLimits: StateLimits = {
  removedBytesMax: REMOVED_NAMES_MAX * bytesOfRecord('x'.repeat(NAME_CHARS_MAX), 0),
  timelinesMax: TIMELINES_MAX,
};
