import type { JSX } from 'preact';
import { Prose } from '../../../src/dashboard/prose.js';
import type { Mode } from '../model/setup.js';

const inBothModes: Readonly<Record<string, string>> = {
  'A new leader appends a no-op.':
    'A leader commits entries of earlier terms only together with one of its own term (section 5.4.2). The no-op of section 8 does that without waiting for a client.',
  'Some followers get a new entry later.':
    'At most one AppendEntries is in flight to each follower, even an empty one. New entries wait for its reply, and are then sent together.',
  'There is a separate Heartbeat message.':
    'It replaces the empty AppendEntries while a reply or a commit is outstanding. It has leaderCommit, but no prevLogIndex.',
  'A commit is announced at once.': 'The leader does not wait for the next heartbeat to send leaderCommit.',
  'A follower may commit first.':
    'If it forms a majority with the servers known to have an entry, the leader lets it commit that entry once it is stored.',
  'Replies carry more than success.':
    'They report matchIndex, or where the logs differ, so that nextIndex can go back a term at a time (section 5.3). Until the logs match, the leader sends one entry at a time.',
  'Reads are not logged.':
    'The leader answers once a majority has confirmed that it still leads (section 8).',
};

const departures: Readonly<Record<Mode, typeof inBothModes>> = {
  paper: inBothModes,
  shipped: {
    ...inBothModes,
    'PreVote precedes RequestVote.':
      'A server raises its term only if a majority would vote for it. Servers that hear from a leader refuse (dissertation 9.6).',
    'An election may begin early.': 'Followers shorten their timeouts when the leader’s connections close.',
    'Clients wait longer.': 'A write is answered once a majority knows that it is committed.',
  },
};

/** Where the servers visibly depart from figure 2 of the paper, and why. */
export function Departures({ mode }: { mode: Mode }): JSX.Element {
  return (
    <details class="card departures">
      <summary>Differences from figure 2 of the paper</summary>
      {Object.entries(departures[mode]).map(([difference, reason]) => (
        <p key={difference}>
          <b>
            <Prose text={difference} />
          </b>{' '}
          <Prose text={reason} />
        </p>
      ))}
    </details>
  );
}
