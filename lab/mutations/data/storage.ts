import { type Mutation, mutation } from '../mutation.js';

const ours = 'our own';
const storage = 'src/server/storage/writeAheadLog.ts';
const recovery = 'src/server/storage/recovery.ts';
const records = 'src/server/storage/records.ts';
const segments = 'src/server/storage/logFiles.ts';
const snapshots = 'src/server/storage/snapshotFiles.ts';
const directory = 'src/server/storage/directory.ts';
const levels = 'src/server/upgrade/levels.ts';
const migrate = 'src/server/upgrade/leveldb/migrate.ts';

/** The data directory. */
export const storageMutations: readonly Mutation[] = [
  {
    id: 's80',
    title: 'a write is acknowledged while it is on its way',
    source: ours,
    edits: [
      {
        file: storage,
        find: '    while (!(await this.writer.write(bytes))) bytes = this.encode(changes, number);\n',
        replace: '    void this.writer.write(bytes).catch(() => undefined);\n',
      },
    ],
  },
  {
    id: 's81',
    title: 'a failed write is forgotten, and the next one tried',
    source: 'hashicorp#503',
    edits: [
      {
        file: storage,
        find: '      this.failure ??= storageErrorOf(this.directory, doing, error);\n',
        replace:
          '      if (doing.length === 0) this.failure ??= storageErrorOf(this.directory, doing, error);\n',
      },
    ],
  },
  {
    id: 's82',
    title: 'the end of the log may be missing',
    source: ours,
    edits: [{ file: recovery, find: 'if (replay.groups < acknowledged)', replace: 'if (replay.groups < 0)' }],
  },
  {
    id: 's83',
    title: 'the checksum of a group covers its head alone',
    source: 'robustness table: corruption in the middle',
    edits: [
      {
        file: records,
        find: 'return crc32(bytes.subarray(at + HEADER_BYTES, at + HEADER_BYTES + length), header);',
        replace: 'return length < 0 ? 0 : header;',
      },
    ],
  },
  {
    id: 's84',
    title: 'a segment of another directory passes for one of this',
    source: 'stale segments that are used again',
    edits: [
      {
        file: records,
        find: 'return crc32(`${logId}/${segment}`);',
        replace: 'return crc32(`${logId.length}/${segment}`);',
      },
    ],
  },
  {
    id: 'w01',
    title: 'a segment under the number of another passes for it',
    source: 'stale segments that are used again',
    edits: [
      {
        file: records,
        find: 'return crc32(`${logId}/${segment}`);',
        replace: 'return segment < 0 ? 0 : crc32(logId);',
      },
      {
        file: recovery,
        find: 'if (!isFirst && group.number !== this.groups + 1)',
        replace: 'if (isFirst && group.number < 1)',
      },
      {
        file: recovery,
        find: 'if (entry.index !== last.index + 1 ||',
        replace: 'if (entry.index > last.index + 1 ||',
      },
      {
        file: recovery,
        find: '} else if (!isDeepStrictEqual(record.meta, this.meta))',
        replace: '} else if (name.length === 0)',
      },
    ],
  },
  {
    id: 's85',
    title: 'a snapshot may lack its last chunk',
    source: ours,
    edits: [
      {
        file: snapshots,
        find: 'while (offsets.length < record.chunkCount)',
        replace: 'while (offsets.length + 1 < record.chunkCount)',
      },
      {
        file: snapshots,
        find: 'if (from !== record.bytes || digest !== record.digest)',
        replace: 'if (from > record.bytes && digest !== record.digest)',
      },
    ],
  },
  {
    id: 's86',
    title: 'the directory of another server will do',
    source: ours,
    edits: [
      { file: directory, find: 'if (server !== claimant.server)', replace: 'if (claimant.server < 0)' },
    ],
  },
  {
    id: 's87',
    title: 'the directory of another cluster will do',
    source: ours,
    edits: [
      {
        file: 'src/server/storage/directory.ts',
        find: 'if (hasChanged && claimant.isMove?.(servers, claimant.servers) !== true)',
        replace: 'if (servers.length !== claimant.servers.length)',
      },
    ],
  },
  {
    id: 's88',
    title: 'a batch without a term and a vote forgets those of the batch before',
    source: ours,
    edits: [
      {
        file: 'src/server/storage/logMeta.ts',
        find: 'hardState: batch.hardState ?? current.hardState,',
        replace: 'hardState: batch.hardState ?? { term: current.hardState.term, votedFor: null },',
      },
      {
        file: storage,
        find: '      if (batch.hardState !== null) encoder.hardState(batch.hardState);\n',
        replace:
          '      encoder.hardState(batch.hardState ?? { term: this.meta.hardState.term, votedFor: null });\n',
      },
    ],
  },
  {
    id: 'w02',
    title: 'what a torn write left behind stays there',
    source: 'torn group',
    edits: [
      {
        file: storage,
        find: '  if (isTorn) await segment.zero(end.position);\n',
        replace: '  if (isTorn && end.position < 0) await segment.zero(end.position);\n',
      },
    ],
  },
  {
    id: 'w03',
    title: 'corruption in the middle of the log is mistaken for a torn write',
    source: 'torn group',
    edits: [
      { file: recovery, find: '  if (later !== null)\n', replace: '  if (later !== null && later < 0)\n' },
    ],
  },
  {
    id: 'w04',
    title: 'the name of a new segment is not made durable',
    source: 'missing sync of a directory',
    edits: [
      {
        file: segments,
        find: '    await syncDirectory(directory);\n',
        replace: '    if (number < 0) await syncDirectory(directory);\n',
      },
    ],
  },
  {
    id: 'w05',
    title: 'a directory says whose it is before its log is durable',
    source: 'wrong order of syncs',
    edits: [
      {
        file: storage,
        find: '  const segment = await Segment.create(directory, 1, sizes.first);\n',
        replace:
          '  await writeOwner(directory, owner, logId);\n  const segment = await Segment.create(directory, 1, sizes.first);\n',
      },
    ],
  },
  {
    id: 'w06',
    title: 'the writes to the log are not synced',
    source: ours,
    edits: [{ file: segments, find: 'constants.O_RDWR | constants.O_DSYNC', replace: 'constants.O_RDWR' }],
  },
  {
    id: 'w07',
    title: 'a segment is deleted although the log has entries in it',
    source: ours,
    edits: [
      {
        file: storage,
        find: 'if (first.number === this.writer.number || first.highestIndex > base.index) break;',
        replace: 'if (first.number === this.writer.number || base.index < 0) break;',
      },
    ],
  },
  {
    id: 'w08',
    title: 'a snapshot is deleted while a follower receives it',
    source: ours,
    edits: [
      {
        file: storage,
        find: 'record.last.index < base.index)',
        replace: 'record.last.index <= base.index)',
      },
    ],
  },
  {
    id: 'w09',
    title: 'a group counts as acknowledged before it is written',
    source: 'wrong order of syncs',
    edits: [
      {
        file: storage,
        find: '    while (!(await this.writer.write(bytes))) bytes = this.encode(changes, number);\n    this.acknowledged.write(number);\n',
        replace:
          '    this.acknowledged.write(number);\n    while (!(await this.writer.write(bytes))) bytes = this.encode(changes, number);\n',
      },
    ],
  },
  {
    id: 'w10',
    title: 'two processes may use one directory',
    source: ours,
    edits: [
      {
        file: 'src/server/storage/directoryLock.ts',
        find: '    if (holder !== null)\n',
        replace: '    if (holder !== null && name.length === 0)\n',
      },
    ],
  },
  {
    id: 'w11',
    title: 'text that UTF-8 cannot hold becomes another one',
    source: ours,
    edits: [
      {
        file: 'src/server/storage/textEncodings.ts',
        find: 'text.isWellFormed()',
        replace: 'text.length >= 0',
      },
    ],
  },
  {
    id: 'w12',
    title: 'a torn write is mistaken for corruption',
    source: 'torn group',
    edits: [
      {
        file: recovery,
        find: '  replay.isTorn = true;\n',
        replace: "  throw new Corruption('something is behind the end');\n",
      },
    ],
  },
  {
    id: 'w13',
    title: 'the event loop keeps writing to a disk that has stalled',
    source: ours,
    edits: [{ file: segments, find: '      this.remaining = this.probation;\n', replace: '' }],
  },
  {
    id: 'w14',
    title: 'the event loop writes to a disk that is slow for good',
    source: ours,
    edits: [{ file: segments, find: 'ms < QUICK_MS ? 1 : 0', replace: '1' }],
  },
  {
    id: 'w15',
    title: 'a command of a newer version is skipped',
    source: ours,
    edits: [
      {
        file: 'src/server/stateMachine/serviceState.ts',
        find: 'if (isNewerCommand(entry.command)) throw',
        replace: 'if (entry.index < 0) throw',
      },
    ],
  },
  {
    id: 'w16',
    title: 'a server takes part before it notices that a newer version wrote its log',
    source: ours,
    edits: [{ file: recovery, find: 'find((index) => index > base.index)', replace: 'find(() => false)' }],
  },
  {
    id: 'w17',
    title: 'a directory of a newer version is reported as corrupt, with the advice to remove it',
    source: ours,
    edits: [
      {
        file: 'src/server/storage/storage.ts',
        find: 'export class NewerData extends Error {}',
        replace: 'export class NewerData extends Corruption {}',
      },
    ],
  },
  {
    id: 'w18',
    title: 'a client named by digits loses its session when its log is brought over',
    source: ours,
    edits: [
      { file: migrate, find: 'return isOpening ?', replace: 'return command.length < 0 && isOpening ?' },
    ],
  },
  {
    id: 'w19',
    title: 'a migrated directory bootstraps a cluster',
    source: 'two emptied servers elect each other',
    edits: [{ file: migrate, find: ", standing: 'voter' }", replace: ' }' }],
  },
  {
    id: 'w20',
    title: 'files that were not moved before the process ended are forgotten',
    source: ours,
    edits: [
      {
        file: migrate,
        find: 'return names.includes(LEVEL) || names.includes(WORK);',
        replace: 'return names.includes(LEVEL);',
      },
    ],
  },
  {
    id: 'w21',
    title: 'the end of an older log may be missing',
    source: ours,
    edits: [
      {
        file: 'src/server/upgrade/leveldb/levelDatabase.ts',
        find: 'if (meta.generation < (acknowledged ?? 0))',
        replace: 'if (meta.generation < 0)',
      },
    ],
  },
  mutation(
    'lv11',
    'a directory holds the raise of the level, and has the old format',
    storage,
    'if (level > 0) await',
    'if (level > 1) await',
  ),
  mutation(
    'lv12',
    'a snapshot of level 1 leaves the old format',
    storage,
    'await this.makeFitFor(this.levelIn(first));',
    '',
  ),
  mutation(
    'lv13',
    "every leader's raise of the level sets the budget of the history",
    levels,
    'if (isBootstrap) return',
    'if (!isEmpty) return',
  ),
  mutation(
    'lv14',
    'the requests of a release below the lowest level are accepted',
    levels,
    'this.requireUnfenced(request.from);',
    '',
  ),
  mutation(
    'lv15',
    'an older release is accepted until the log is applied',
    levels,
    'if (level >= this.current) this.fenced',
    'if (level >= this.options.level.current) this.fenced',
  ),
];
