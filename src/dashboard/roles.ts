import type { ServerView } from '../protocol/sample.js';

/**
 * How a server is drawn and labelled: its Raft role, or the reason why it has none. `unheard` is a leader that no
 * majority answers.
 */
export type ShownRole =
  'leader' | 'unheard' | 'follower' | 'learner' | 'candidate' | 'crashed' | 'gone' | 'unknown';

export const roleWords: Readonly<Record<ShownRole, string>> = {
  leader: 'leader',
  unheard: 'leader, no quorum',
  follower: 'follower',
  learner: 'learner',
  candidate: 'candidate',
  crashed: 'crashed',
  gone: 'no answer',
  unknown: 'not polled yet',
};

/** The shape that the role is drawn with. */
export const roleShapes = {
  leader: 'leader',
  unheard: 'leader',
  follower: 'follower',
  learner: 'follower',
  candidate: 'candidate',
  crashed: 'down',
  gone: 'down',
  unknown: 'down',
} as const satisfies Readonly<Record<ShownRole, string>>;

export function roleOf({ sample, failure }: ServerView): ShownRole {
  if (failure !== null) return 'gone';
  if (sample === null) return 'unknown';
  switch (sample.lifecycle) {
    case 'running':
      if (sample.role === 'leader') return sample.hasQuorum ? 'leader' : 'unheard';
      // In a cluster that has a configuration, a server without a data directory never votes either.
      if (sample.isLearner || (sample.configuration !== undefined && sample.disk === null)) return 'learner';
      return sample.role === 'preCandidate' ? 'candidate' : sample.role;
    case 'crashed':
    case 'restoring':
      return 'crashed';
    case 'starting':
    case 'failed':
    case 'replaced':
    case 'stopped':
      return 'gone';
  }
}
