import type { Mutation } from '../mutation.js';

const leader = 'src/raft/leader.ts';
const progress = 'src/raft/progress.ts';
const peers = 'src/driver/peers.ts';
const state = 'src/server/stateMachine/serviceState.ts';
const source = 'ours';

/** Bugs in the window of appends, and in the calls that a follower answers early. */
export const distantFollowers: readonly Mutation[] = [
  {
    id: 'aw01',
    title: 'a rejection of an append that overtook another is taken for a lost log',
    source,
    edits: [
      {
        file: leader,
        find: 'else if (inFlight?.isPipelined === true) progress.discardWindow();',
        replace: 'else if (false as boolean) progress.discardWindow();',
      },
    ],
  },
  {
    id: 'aw02',
    title: 'the window is kept after one of its appends was rejected',
    source,
    edits: [
      {
        file: leader,
        find: 'else if (inFlight?.isPipelined === true) progress.discardWindow();',
        replace: 'else if (inFlight?.isPipelined === true) return;',
      },
    ],
  },
  {
    id: 'aw03',
    title: 'the window is kept after a conflict, so its later rejections count',
    source,
    edits: [
      { file: progress, find: '    if (this.inFlight.length > 0) this.discardWindow();\n', replace: '' },
    ],
  },
  {
    id: 'aw04',
    title: 'the window has no bound',
    source,
    edits: [{ file: progress, find: 'this.inFlight.length < window &&', replace: 'window > 0 &&' }],
  },
  {
    id: 'aw05',
    title: 'probes and snapshot chunks overlap',
    source,
    edits: [
      {
        file: progress,
        find: 'this.isProbing || this.isPaused || this.isBehind',
        replace: 'this.isPaused || this.isBehind',
      },
    ],
  },
  {
    id: 'aw06',
    title: 'the full appends of a lagging follower overlap',
    source,
    edits: [
      {
        file: progress,
        find: 'this.isProbing || this.isPaused || this.isBehind',
        replace: 'this.isProbing || this.isPaused',
      },
    ],
  },
  {
    id: 'aw07',
    title: 'a response acknowledges the later appends of the window too',
    source,
    edits: [
      {
        file: leader,
        find: 'progress.matched(matchIndex);\n    // The follower',
        replace:
          'progress.matched(Math.max(matchIndex, progress.appendInFlight.lastIndex));\n    // The follower',
      },
    ],
  },
  {
    id: 'aw08',
    title: 'an append that a later success has covered stays in flight',
    source,
    edits: [{ file: progress, find: 'each.sequence > sequence', replace: 'each.sequence !== sequence' }],
  },
  {
    id: 'aw09',
    title: 'a response to an earlier append acknowledges new incarnations',
    source,
    edits: [
      {
        file: progress,
        find: ' && (incarnations ?? null) === this.ackedIncarnations',
        replace: ' && incarnations !== null',
      },
    ],
  },
  {
    id: 'aw10',
    title: 'the rest of a window stays in flight after a failure',
    source,
    edits: [{ file: peers, find: 'if (!isAnswered) this.makeRoom();', replace: '' }],
  },
  {
    id: 'aw11',
    title: 'an append replaces the waiting one that it continues, so the gap is never closed',
    source,
    edits: [{ file: peers, find: 'waiting.push(request)', replace: 'this.waiting = [request]' }],
  },
  {
    id: 'aw12',
    title: "a follower's statement of another term confirms its read",
    source,
    edits: [
      {
        file: leader,
        find: 'confirmation?.term !== term ||',
        replace: 'confirmation === undefined || term < 0 ||',
      },
    ],
  },
  {
    id: 'aw13',
    title: 'a leader and one follower confirm a read among five servers',
    source,
    edits: [
      { file: leader, find: ' || majority > 2 || commitIndex', replace: ' || majority < 0 || commitIndex' },
    ],
  },
  {
    id: 'aw14',
    title: 'a directory that is no voter confirms its own read',
    source,
    edits: [{ file: leader, find: 'progress?.isVoter !== true ||', replace: 'progress === undefined ||' }],
  },
  {
    id: 'aw15',
    title: 'an earlier incarnation of a directory confirms its own read',
    source,
    edits: [{ file: leader, find: ' && confirmation.run === run', replace: ' && run.length >= 0' }],
  },
  {
    id: 'aw16',
    title: 'a forwarded write without a request id gets the result of an equal entry',
    source,
    edits: [
      {
        file: state,
        find: '    if (command.request === undefined) return definitionOf(command).apply(this.commandTarget, command, index);',
        replace:
          '    if (command.request === undefined) {\n      const result = definitionOf(command).apply(this.commandTarget, command, index);\n      this.onRequestResult?.(entry.command, result);\n      return result;\n    }',
      },
    ],
  },
];
