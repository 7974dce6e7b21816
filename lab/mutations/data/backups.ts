import type { Mutation } from '../mutation.js';

const ours = 'our own';
const service = 'src/server/service/backupService.ts';
const route = 'src/server/api/http/backupHttp.ts';
const reader = 'src/backup/backupFile.ts';
const blocks = 'src/backup/savedBlocks.ts';
const source = 'src/backup/backupSource.ts';
const save = 'src/backup/save.ts';
const prune = 'src/backup/prune.ts';
const newTimeline = 'src/backup/newTimeline.ts';
const restore = 'src/backup/restore.ts';
const directory = 'src/backup/newDirectory.ts';
const history = 'src/backup/newTimeline.ts';
const extract = 'src/backup/extract.ts';
const changeFile = 'src/backup/changes/changeFile.ts';
const changeWriter = 'src/backup/changes/changeWriter.ts';
const follower = 'src/backup/changes/follower.ts';

type Row = readonly [title: string, file: string, find: string, replace: string];

/** New rows go at the end: a row's place is its id. */
const rows: readonly Row[] = [
  [
    'a restore leaves out the sessions',
    newTimeline,
    '  epoch.install();',
    '  epoch.install();\n  state.sessions.load().install();',
  ],
  [
    'a restored cluster keeps the old id',
    restore,
    'const id = generateId();',
    'const id = backup.header.cluster ?? generateId();',
  ],
  ['a backup needs no last line', reader, 'if (!this.isSealed)', 'if (this.number === 0)'],
  ['a block that a backup lacks goes unnoticed', blocks, 'if (!absent.has(hash)) count.lost.add(hash);', ''],
  [
    'a corrupt block of a backup is accepted as intact',
    blocks,
    'keyOf(block) === hash ? block : undefined',
    'block',
  ],
  ['the checksum of a backup is not compared', reader, 'line !== this.seal.line', '!line.endsWith("}")'],
  [
    'a backup of a newer version is read without what is new',
    reader,
    'if (this.unknownLine !== undefined)\n',
    'if (this.unknownLine === 0)\n',
  ],
  [
    'a backup is made without a linearizable read',
    service,
    'await this.log.linearizableRead(',
    'void this.log.linearizableRead(',
  ],
  [
    'a backup is made faster than it is read',
    route,
    'if (value === undefined || call.reply.write(value)) return true;',
    'if (value === undefined || [call.reply.write(value)].length > 0) return true;',
  ],
  ['an abandoned backup keeps its frozen view', service, 'context.caller.onHangUp(release);', ''],
  [
    'a restore raises the epoch by one, which the old cluster may have reached',
    newTimeline,
    'randomInt(EPOCH_JUMP_MIN, EPOCH_JUMP_MAX)',
    '1',
  ],
  [
    'a restore shares the prefix of the old cluster',
    restore,
    'if (first.done === true) return;',
    'if (first.done !== undefined) return;',
  ],
  [
    'a restore writes into a directory that holds something',
    directory,
    'if (other !== undefined)',
    "if (other === '')",
  ],
  [
    'a block that is collected during a save counts as never stored',
    save,
    'every((hash) => known.has(hash))',
    'every(() => true)',
  ],
  [
    'a save trusts the blocks of earlier backups unread',
    save,
    '(await saved.read(hash)) !== undefined',
    'existsSync(saved.pathOf(hash))',
  ],
  [
    'a block that is out of reach counts as never stored',
    source,
    'this.options.allowMissingBlocks && isOutOfReach(failures)',
    'isOutOfReach(failures)',
  ],
  ['a save does not fence off a running prune', save, 'await PruneFence.revokeAll(saved.folder);', ''],
  ['a prune ignores saves in progress', prune, 'if (isUnfinished(name)) await this.add(name);', ';'],
  ['a restored cluster repeats the revisions of the lost one', history, 'level, atLeast }', 'level }'],
  [
    'a restored cluster accepts the cursors of the lost one',
    history,
    'id: generateId(), atLeast }',
    'id: generateId() }',
  ],
  ['a clock that is behind the stored revision is accepted', history, 'revision <= stored', 'revision <= 0'],
  [
    'extract follows a symbolic link to a folder',
    extract,
    "if (existing?.kind === 'directory') return;",
    'if (existing !== undefined) return;',
  ],
  ['extract writes files with unsafe names', extract, '[...trees.remote],', '[...remote],'],
  [
    'keys of level 3 are restored where release 0.4 may take part',
    history,
    'hasVersionedKeys(state) ?',
    'false ?',
  ],
  ['a recovered cluster keeps versions of the lost one', history, 'state.frozenView(', 'state.snapshot('],
  [
    'a change counts without its checksum',
    changeFile,
    'if (!line.endsWith(',
    'if (at < 0 && !line.endsWith(',
  ],
  [
    'a follower keeps the torn end of its last file',
    changeWriter,
    'if (isOpen) await truncate(path, bytes);',
    '',
  ],
  [
    'a restarted follower forgets the blocks that it had not fetched',
    follower,
    'this.fetcher.add(jobsFor(pending, before));',
    '',
  ],
  ['a collected block is listed as absent', follower, 'revision < page.collected', 'revision < 0'],
  ['prune deletes the blocks of recorded changes', prune, '.flatMap(blocksOfChange)', '.flatMap(() => [])'],
];

/** Saving, checking and restoring backups. */
export const backupMutations: readonly Mutation[] = rows.map(([title, file, find, replace], at) => ({
  id: `bk${String(at + 1).padStart(2, '0')}`,
  title,
  source: ours,
  edits: [{ file, find, replace }],
}));
