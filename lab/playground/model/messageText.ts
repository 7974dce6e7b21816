import type { Message } from '../../../src/raft/types.js';

const names: Readonly<Record<Message['type'], string>> = {
  preVote: 'PreVote',
  preVoteResponse: 'PreVote reply',
  requestVote: 'RequestVote',
  requestVoteResponse: 'RequestVote reply',
  appendEntries: 'AppendEntries',
  appendEntriesResponse: 'AppendEntries reply',
  heartbeat: 'Heartbeat',
  heartbeatResponse: 'Heartbeat reply',
  installSnapshot: 'InstallSnapshot',
  installSnapshotResponse: 'InstallSnapshot reply',
  refusal: 'Refusal',
};

/** The name of a message, as in figures 2 and 13 of the paper if they have it. */
export function messageName({ type }: Message): string {
  return names[type];
}

/** The arguments or results of a message under the paper's names, as in `term: 2, voteGranted: true`. */
export function messageFields(message: Message): string {
  return Object.entries({ term: message.term, ...fieldsOf(message) })
    .map(([name, value]) => `${name}: ${value}`)
    .join(', ');
}

function fieldsOf(message: Message): Readonly<Record<string, number | boolean | string>> {
  switch (message.type) {
    case 'appendEntries': {
      const { from, prevLogIndex, prevLogTerm, leaderCommit } = message;
      const entries = `[${message.entries.map(({ index }) => `entry ${index}`).join(', ')}]`;
      return { leaderId: from, prevLogIndex, prevLogTerm, entries, leaderCommit };
    }
    case 'appendEntriesResponse':
      return message.success ? { success: true, matchIndex: message.matchIndex } : { success: false };
    case 'preVote':
    case 'requestVote': {
      const { from, lastLogIndex, lastLogTerm } = message;
      return { candidateId: from, lastLogIndex, lastLogTerm };
    }
    case 'preVoteResponse':
    case 'requestVoteResponse':
      return { voteGranted: message.granted };
    case 'installSnapshot':
      return {
        leaderId: message.from,
        lastIncludedIndex: message.last.index,
        lastIncludedTerm: message.last.term,
        chunk: `${message.chunk + 1} of ${message.chunkCount}`,
      };
    case 'heartbeat':
      return { leaderId: message.from, leaderCommit: message.commit.index };
    case 'heartbeatResponse':
    case 'installSnapshotResponse':
    case 'refusal':
      return {};
  }
}
