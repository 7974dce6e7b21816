import type { Mutation } from '../mutation.js';

const feed = 'src/server/stateMachine/changeFeed.ts';
const revisions = 'src/server/stateMachine/revisions.ts';
const keys = 'src/server/stateMachine/keyValue.ts';
const records = 'src/server/stateMachine/keyRecords.ts';
const expiry = 'src/server/revisions/expiry.ts';

/** New rows go at the end: a row's position is its id. */
const bugs: readonly (readonly [title: string, file: string, find: string, replace: string])[] = [
  [
    'a transaction performs an action before it checks the last condition',
    'src/server/stateMachine/transactionSteps.ts',
    'if (failed >= 0) return `conflict:${failed}`;',
    'if (failed >= 0) {\n    for (const step of steps.slice(0, failed)) perform(store, step);\n    return `conflict:${failed}`;\n  }',
  ],
  [
    'a retry of a transaction gets a new revision',
    'src/server/stateMachine/sessions.ts',
    'isRetry ? known.result : run()',
    "isRetry && !known.result.startsWith('applied:') ? known.result : run()",
  ],
  ['there is no horizon', feed, 'cursor.since < changes[query.of].horizon', 'false'],
  ['the horizon is too low by one', feed, 'cursor.since < changes', 'cursor.since + 1 < changes'],
  ['a page splits a revision', feed, 'if (revision !== current) {', 'if (true) {'],
  [
    'the feed starts at the last page of the listing',
    feed,
    'page.addChanges(began) : began;',
    'page.addChanges(began) : revision;',
  ],
  [
    'there are no timelines',
    feed,
    '!revisions.includes(cursor.timeline, cursor.seen)',
    'cursor.seen > revisions.current',
  ],
  [
    'a timeline is checked against the position in the feed',
    feed,
    'cursor.timeline, cursor.seen)',
    'cursor.timeline, cursor.since)',
  ],
  [
    'a closed timeline includes the first entry of the next term',
    revisions,
    'until: this.current - 1',
    'until: this.current',
  ],
  ['an expiry ignores a renewal', keys, '?.expiry?.renewedAt === revision', '?.expiry !== undefined'],
  [
    'a snapshot drops the time to live',
    records,
    'withMetadata(storedOf(value), metadata)',
    'withMetadata(storedOf(value), { ...metadata, expiry: undefined })',
  ],
  [
    'a snapshot drops the time to live of a long list',
    records,
    '{ ...stored, list: extended(',
    '{ revision: stored.revision, list: extended(',
  ],
  [
    'records from before level 2 have a constant revision',
    revisions,
    'record.revision ?? this.numbering?.first ?? 0',
    'record.revision ?? (this.isEnabled ? 1 : 0)',
  ],
  [
    'a snapshot drops the offset',
    revisions,
    'this.numbering = loaded;',
    'this.numbering = loaded && { ...loaded, offset: 0 };',
  ],
  [
    'removed names are dropped in the order of loading',
    'src/server/stateMachine/removedNames.ts',
    'const oldest = this.order.first;',
    'const [oldest] = [...this.revisions.entries()].map(([name, revision]) => ({ name, revision }));',
  ],
  [
    'an installed snapshot keeps the orders of the state before it',
    'src/server/stateMachine/changeIndex.ts',
    '        [this.byName, this.byRevision] = [undefined, undefined];\n',
    '',
  ],
  [
    'an empty answer after a wait comes without a second read',
    'src/server/revisions/changeReader.ts',
    'if (leftMs <= 0 && isConfirmed) return page;',
    'if (leftMs <= 0) return page;',
  ],
  [
    'an election restarts the time to live',
    expiry,
    'reconsider(): void {',
    'reconsider(): void {\n    for (const each of this.deadlines.values()) this.order.delete(each);\n    this.deadlines.clear();\n    this.changed(undefined);',
  ],
  [
    'records from before level 2 keep their true index',
    'src/server/stateMachine/changeIndex.ts',
    'return this.revisions.isEnabled ? this.revisions.current : undefined;',
    'return this.revisions.current;',
  ],
  [
    'a renewal keeps the old deadline',
    expiry,
    'atMs: this.clock.now() +',
    'atMs: noted?.atMs ?? this.clock.now() +',
  ],
];

/** Bugs in revisions, change feeds, transactions and expiry. */
export const revisionMutations: readonly Mutation[] = bugs.map(([title, file, find, replace], at) => ({
  id: `rv${at + 1}`,
  title,
  source: 'ours',
  edits: [{ file, find, replace }],
}));
