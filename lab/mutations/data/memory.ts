import type { Mutation } from '../mutation.js';

const limit = 'src/driver/stateLimit.ts';
const node = 'src/driver/raftNode.ts';
const ours = 'ours';

/** The limit of the state. */
export const memoryMutations: readonly Mutation[] = [
  {
    id: 'm06',
    title: 'a full state refuses deletes, too',
    source: ours,
    edits: [{ file: limit, find: 'if (growth > 0 && state.bytes', replace: 'if (state.bytes' }],
  },
  {
    id: 'm07',
    title: 'what is on its way to the state does not count',
    source: ours,
    edits: [
      {
        file: limit,
        find: 'state.bytes + inFlightBytes + growth > bytesMax',
        replace: 'state.bytes + growth > bytesMax',
      },
    ],
  },
  {
    id: 'm08',
    title: 'an abandoned call never releases its reserved capacity',
    source: ours,
    edits: [
      {
        file: 'src/driver/pendingRequests.ts',
        find: 'const call = this.take(request);\n    if (call === undefined) return;\n    this.listener.callAbandoned',
        replace:
          'const call = this.waiting.take(request);\n    if (call === undefined) return;\n    this.listener.callAbandoned',
      },
    ],
  },
  {
    id: 'm09',
    title: 'a follower with a full state does not say that it does not lead',
    source: ours,
    edits: [
      {
        file: node,
        find: 'this.isLeader ? (this.options.stateLimit',
        replace: 'true ? (this.options.stateLimit',
      },
    ],
  },
];
