import type { Mutation } from '../mutation.js';

const history = 'src/server/stateMachine/history.ts';
const feed = 'src/server/stateMachine/changeFeed.ts';
const keys = 'src/server/stateMachine/keyValue.ts';
const hub = 'src/server/revisions/watchHub.ts';
const timer = 'src/server/revisions/leaseTimer.ts';

/** New rows go at the end: a row's position is its id. */
const bugs: readonly (readonly [title: string, file: string, find: string, replace: string])[] = [
  [
    'a past listing omits the names that were removed since',
    history,
    'if (!change.exists) removed.add(name, change.nameBytes);',
    'if (!change.exists) removed.delete(name);',
  ],
  [
    'the feed of every change repeats a revision',
    'src/server/stateMachine/pastReads.ts',
    'changesFrom(since + 1)',
    'changesFrom(since)',
  ],
  [
    'the feed of every change skips compacted changes silently',
    feed,
    'since < retention.completeAfter',
    'false',
  ],
  ['a lease leaves a key behind', keys, 'this.deleteAll(keys);', 'this.deleteAll(keys.slice(0, 2));'],
  [
    'a lease is timed at half its time to live',
    'src/server/revisions/expiry.ts',
    '+ expiry.ttlMs }',
    "+ expiry.ttlMs / ('grant' in this.keys ? 2 : 1) }",
  ],
  ['an election does not extend a lease', timer, 'Math.max(GRACE_MS, ttlMs / 2)', '0'],
  [
    'a renewal is answered before its commit',
    'src/server/service/leaseRenewals.ts',
    'return this.next.done;',
    'return Promise.resolve();',
  ],
  [
    'a waiting reader skips the change that wakes it',
    'src/server/revisions/changeWaiters.ts',
    '.revision ?? 1) - 1',
    '.revision ?? 0)',
  ],
  ['a lease expires without a confirmed majority', timer, 'await raft.read().promise;', ''],
  [
    'every election extends a lease',
    'src/server/revisions/expiry.ts',
    'deadline.isExtended === true || ',
    '',
  ],
  [
    'a loaded history gives an appended list the items of the current value',
    'src/server/stateMachine/keyRecords.ts',
    'list.items = itemsIn(stored);',
    'void list;',
  ],
  [
    'a watcher gets events from before its first revision',
    hub,
    'Math.max(watcher.next, revision)',
    'revision',
  ],
  ['a watcher of a range skips what a snapshot lacks', hub, 'history.inMemoryAfter > seen', 'false'],
  ['progress overtakes the events of a watcher', hub, 'watcher.group.idle.has(watcher) && ', ''],
  [
    'a long read continues after its revision was released',
    'src/server/revisions/keyView.ts',
    ' && history.inMemoryAfter <= revision',
    '',
  ],
  ['watchers of one range share a page although their positions differ', hub, ' && last.next === next', ''],
  ['a page of events ends within a large revision', hub, 'events.slice(0, whole.count)', 'events'],
  [
    'a watcher that is still behind after a page waits for the next change',
    hub,
    '(page.until < this.seen ? this.due : idle)',
    'idle',
  ],
  [
    'a retry with another note is taken for another command',
    'src/server/stateMachine/decodedCommands.ts',
    'comparable(plain,',
    'comparable(text,',
  ],
  [
    'a compacted change keeps its author in the budget',
    history,
    'if (each.by !== undefined) this.authors.release(each.by);',
    '',
  ],
  [
    'a new leader drops authors before it has applied its log',
    'src/server/upgrade/levelledNode.ts',
    'isBehind ? this.read() : undefined',
    'undefined as PendingCall<void> | undefined',
  ],
  [
    'a write behind the start of the history loses its author',
    'src/server/upgrade/levelledNode.ts',
    'read?.promise ?? this.starting',
    'read?.promise',
  ],
];

/** Bugs in history and leases. */
export const historyMutations: readonly Mutation[] = bugs.map(([title, file, find, replace], at) => ({
  id: `hi${at + 1}`,
  title,
  source: 'ours',
  edits: [{ file, find, replace }],
}));
