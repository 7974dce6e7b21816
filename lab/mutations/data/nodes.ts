import type { Mutation } from '../mutation.js';

const leader = 'src/raft/leader.ts';
const log = 'src/raft/log.ts';
const progress = 'src/raft/progress.ts';
const node = 'src/driver/raftNode.ts';
const persistQueue = 'src/driver/persistQueue.ts';
const codec = 'src/server/peers/messageCodec.ts';

export const nodes: readonly Mutation[] = [
  {
    id: 't46a',
    title: 'a follower that lost its disk crashes the leader',
    source: 'openraft#898, etcd#16220',
    edits: [
      {
        file: progress,
        find: 'if (nextIndex <= this.matchIndex) {',
        replace: "if (nextIndex <= this.matchIndex) {\n      throw new Error('log went back');",
      },
    ],
  },
  {
    id: 't46b',
    title: 'a follower that lost its disk is never filled again',
    source: 'braft#292',
    edits: [
      {
        file: progress,
        find: 'if (nextIndex <= this.matchIndex) {',
        replace: 'if (nextIndex <= this.matchIndex) {\n      return;',
      },
    ],
  },
  {
    id: 't47a',
    title: 'a failed write counts as durable',
    source: 'hashicorp #503, tarantool PR#9606',
    edits: [
      {
        file: persistQueue,
        find: '      if (error !== null) {\n        this.reports.failed(error);\n        return;\n      }\n',
        replace: '',
      },
    ],
  },
  {
    id: 't47b',
    title: 'a failed write leaves a server that leads and writes no more',
    source: 'hashicorp #503, tarantool PR#9606',
    edits: [{ file: persistQueue, find: '        this.reports.failed(error);\n', replace: '' }],
  },
  {
    id: 't48a',
    title: 'the end of a write is believed whatever the log holds by now',
    source: 'openraft PR#1964',
    edits: [{ file: log, find: '    if (this.termAt(last.index) !== last.term) return;\n', replace: '' }],
  },
  {
    id: 't48b',
    title: 'an old write vouches for an entry that was truncated and came back',
    source: 'etcd async_storage_writes_append_aba_race.txt',
    edits: [
      {
        file: log,
        find: 'batch < this.barrier.batch ? Math.min(last.index, this.barrier.index) : last.index',
        replace: 'last.index',
      },
    ],
  },
  {
    id: 't50',
    title: 'a batch has no limit of bytes, so that a long one holds up the heartbeats',
    source: 'swarmkit#1346',
    edits: [{ file: log, find: '      if (batch.length > 0 && bytes > bytesMax) break;\n', replace: '' }],
  },
  {
    id: 't51a',
    title: 'the uncommitted log grows without a limit',
    source: 'etcd MaxUncommittedEntriesSize, scylladb PR#31402',
    edits: [
      {
        file: leader,
        find: 'if (this.uncommittedBytes + command.length > state.config.uncommittedBytesMax) {',
        replace: 'if (this.uncommittedBytes < 0) {',
      },
    ],
  },
  {
    id: 't51b',
    title: 'any number of calls may wait',
    source: 'etcd MaxUncommittedEntriesSize, scylladb PR#31402',
    edits: [
      {
        file: 'src/driver/pendingRequests.ts',
        find: 'if (this.waiting.size >= Math.min(SLOTS_MAX, this.waitingMax + extraCalls)) {',
        replace: 'if (this.waitingMax < 0) {',
      },
    ],
  },
  {
    id: 't52',
    title: 'ticks missed in a stall are made up for in a burst',
    source: 'openraft, tick fix',
    edits: [
      {
        file: 'src/driver/clock.ts',
        find: 'this.nextMs += missed * this.tickMs;',
        replace: '',
      },
    ],
  },
  {
    id: 'k01',
    title: 'ticks of a leader are put off although it waits for its disk',
    source: 'ours',
    edits: [
      {
        file: 'src/raft/leader.ts',
        find: 'log.stableIndex < log.lastIndex || this.isAppendDeferred || ',
        replace: '',
      },
    ],
  },
  {
    id: 'k02',
    title: 'ticks of a candidate are put off',
    source: 'ours',
    edits: [
      {
        file: 'src/raft/core.ts',
        find: "if (role === 'follower') return",
        replace: "if (role !== 'leader') return",
      },
    ],
  },
  {
    id: 'k03',
    title: 'ticks that were put off come after the message that ends them',
    source: 'ours',
    edits: [{ file: 'src/driver/clock.ts', find: 'if (putOff <= 0) return;', replace: 'return;' }],
  },
  {
    id: 't53',
    title: 'each failed attempt at a peer that is down is logged',
    source: 'consul#566, etcd#595',
    edits: [
      {
        file: 'src/driver/peers.ts',
        find: '    if (this.reachable.get(peer) === false) return;\n',
        replace: '',
      },
    ],
  },
  {
    id: 't54a',
    title: 'numbers in a message may be anything that is a number',
    source: 'known kind, bug 54',
    edits: [
      {
        file: codec,
        find: "return typeof value === 'number' && Number.isSafeInteger(value) && value >= 0;",
        replace: "return typeof value === 'number';",
      },
    ],
  },
  {
    id: 't54b',
    title: 'the entries of a message may leave gaps',
    source: 'known kind, bug 54',
    edits: [{ file: codec, find: 'if (index !== prevIndex + 1 + offset)', replace: 'if (index < 0)' }],
  },
  {
    id: 't54c',
    title: 'a request that deserves no answer leaves its sender waiting',
    source: 'known kind, bug 54',
    edits: [
      {
        file: node,
        find: '    if (reply !== undefined && !answersRequest(output)) this.answer(reply, null);\n',
        replace: '',
      },
    ],
  },
];
