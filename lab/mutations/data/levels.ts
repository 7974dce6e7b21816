import type { Mutation } from '../mutation.js';

const peers = 'src/server/upgrade/peerLevels.ts';
const levels = 'src/server/upgrade/levels.ts';
const node = 'src/server/upgrade/levelledNode.ts';
const storage = 'src/server/storage/writeAheadLog.ts';
const files = 'src/server/stateMachine/fileMetadata.ts';
const state = 'src/server/stateMachine/serviceState.ts';
const sums = 'src/server/stateMachine/stateChecksums.ts';
const sync = 'src/sync/plan/purgedNames.ts';

const bugs: readonly (readonly [title: string, file: string, find: string, replace: string])[] = [
  [
    'a majority raises the level',
    peers,
    'if (this.holdingBack(0, nowMs).length > 0)',
    'if (this.holdingBack(0, nowMs).length > this.peers.length / 2)',
  ],
  [
    'a server that was never up does not count',
    peers,
    'if (known === undefined) return true;',
    'if (known === undefined) return false;',
  ],
  ['a server that has gone down does not count', peers, ' || !known.isAnswering', ''],
  [
    'the wait includes the time in which a server ran an older program',
    peers,
    'known?.level !== level ||',
    'known === undefined ||',
  ],
  ['the level rises without a wait', levels, ' + afterMs - now)', ' - now)'],
  [
    'an older program counts after the level has risen',
    levels,
    'if (reported >= level.current) {',
    'if (reported >= 0) {',
  ],
  [
    'only servers that have seen an older release keep a downgrade possible',
    levels,
    'sender.isUpgrading === true ? 0 : ',
    '',
  ],
  [
    'an older program gets the entry that raises the level',
    'src/server/peers/messageXml.ts',
    'JSON.stringify(sentEntry(entry))',
    'JSON.stringify(entry)',
  ],
  [
    'an older program gets requests that open their own session',
    node,
    'append(withoutOpening(command))',
    'append(command)',
  ],
  [
    'a client that names its session leaves a downgrade possible',
    node,
    '    this.raise(LEVEL_OF.openingRequests);\n',
    '',
  ],
  [
    'a directory holds the raise, and has the old format',
    storage,
    'if (level > 0) await',
    'if (level > 1) await',
  ],
  [
    'a snapshot of level 1 leaves the old format',
    storage,
    '        await this.makeFitFor(this.levelIn(first));\n',
    '',
  ],
  [
    'a command of level 1 is applied at level 0',
    state,
    '> this.level.current) return',
    '> this.level.current + 1) return',
  ],
  [
    'a snapshot of level 0 has a record of level 1',
    state,
    "(this.level.has('checksums') ? [this.results.records()] : [])",
    '[this.results.records()]',
  ],
  [
    'the sums of results do not start again with level 1',
    state,
    "if (!hasFeature(from, 'checksums')) this.results.restart();",
    'if (from < 0) this.results.restart();',
  ],
  ['a server that has missed results reports sums', sums, ' || !this.isKnown', ''],
  [
    'a file that was written again is forgotten',
    files,
    '      if (!this.wasDeletedBy(name, deletedByMs)) continue;\n',
    '',
  ],
  [
    'a snapshot has dates that came after it',
    files,
    'deletion === undated ? undefined : deletion?.byMs',
    'deletion?.byMs',
  ],
  [
    'an update after forgetting lands at the wrong place of the list',
    files,
    'if (list[ordinal]?.[0] === name) return ordinal;',
    'return ordinal;',
  ],
  [
    'a folder sends a forgotten file again',
    sync,
    'state.rebase(name, { ...entry, version: FORGOTTEN })',
    'state.rebase(name, undefined)',
  ],
  ['any file that the store lacks is taken for forgotten', sync, ' && now.names > names', ''],
  ['what a restored store lacks is taken for forgotten', sync, 'cluster === now.cluster && ', ''],
  ['a file above all forgotten versions is taken for forgotten', sync, 'entry.version > now.version || ', ''],
  [
    'release 0.3 stores the entry that raises the level to 2',
    'src/server/upgrade/entryKinds.ts',
    "level === 1 ? 'level'",
    "level >= 1 ? 'level'",
  ],
  [
    'the timer raises the level above that of an older peer',
    levels,
    'Math.min(common.level, this.goal)',
    'this.goal',
  ],
  [
    'the timer enables revisions in a cluster in memory',
    levels,
    'this.risesOnDemand ? IN_MEMORY_LEVEL : this.supported',
    'this.supported',
  ],
  [
    'a client that names its session fences release 0.3',
    node,
    'this.raise(LEVEL_OF.openingRequests)',
    'this.raise(LEVEL_OF.revisions)',
  ],
  ['a cluster of an older version is taken for a new one', levels, 'configuration.index === 0 || ', ''],
  [
    'a new cluster waits for the timer if its first leader fails',
    node,
    'core.lastIndex > 1) await this.read().promise;',
    'core.lastIndex > 1) return;',
  ],
  [
    'a new cluster begins at the highest level beside an older version',
    levels,
    'Math.min(Math.max(LEVEL_OF.membership, this.lowestSeen), this.supported)',
    'this.supported',
  ],
  ['a transaction enters the log below level 2', node, ' && needed > current)', ' && false)'],
  ['a transaction raises the level of an upgraded cluster', node, 'levels.risesOnDemandTo(needed)', 'true'],
  [
    'a new leader rejects a transaction before it has applied its log',
    node,
    'read.promise.then(',
    'Promise.resolve().then(',
  ],
  ['a restarted leader takes a cluster of release 0.4 for a new one', node, 'core.lastIndex > 1', 'false'],
  ['a transaction raises a cluster in memory to level 3', node, '? needed :', '? LEVEL :'],
  ['an upgraded cluster keeps history', node, ' && level === this.levels.initialIn(this.status.core)', ''],
];

/** Bugs in rolling upgrades, and in the purging of tombstones. */
export const levelMutations: readonly Mutation[] = bugs.map(([title, file, find, replace], at) => ({
  id: `lv${at + 1}`,
  title,
  source: 'ours',
  edits: [{ file, find, replace }],
}));
