import type { RequestMessage } from '../../../src/raft/types.js';

const address = { from: 0, to: 1, term: 3 };

/** One request of each type, from server 0 to server 1. */
export const requests: Readonly<Record<RequestMessage['type'], RequestMessage>> = {
  preVote: { type: 'preVote', ...address, lastLogIndex: 5, lastLogTerm: 2 },
  requestVote: { type: 'requestVote', ...address, lastLogIndex: 5, lastLogTerm: 2 },
  appendEntries: {
    type: 'appendEntries',
    ...address,
    prevLogIndex: 4,
    prevLogTerm: 2,
    entries: [{ term: 3, index: 5, kind: 'command', command: '{"name":"<&>\\"é\u{1f600}"}' }],
    leaderCommit: 4,
    hasQuorum: true,
    sequence: 7,
    readRound: 9,
  },
  heartbeat: {
    type: 'heartbeat',
    ...address,
    commit: { term: 2, index: 4 },
    hasQuorum: false,
    sequence: 8,
    readRound: 9,
  },
  installSnapshot: {
    type: 'installSnapshot',
    ...address,
    last: { term: 2, index: 40 },
    chunk: 1,
    chunkCount: 3,
    data: '[["<&>\\"é\u{1f600}",1,[]]]',
    hasQuorum: true,
    sequence: 8,
    readRound: 9,
  },
};
