import type { Mutation } from '../mutation.js';

/** Bugs in the data directory, and in the order of writes to it. */
export const storage: readonly Mutation[] = [
  {
    id: 'lv11',
    title: 'a directory holds the raise of the level, and has the old format',
    source: 'ours',
    killer: { file: 'test/server/upgrade/directory.test.ts' },
    edits: [
      {
        file: 'src/server/storage/writeAheadLog.ts',
        find: 'if (level > 0) await',
        replace: 'if (level > 1) await',
      },
    ],
  },
  {
    id: 'lv12',
    title: 'a snapshot of level 1 leaves the old format',
    source: 'ours',
    killer: { file: 'test/server/upgrade/directory.test.ts' },
    edits: [
      {
        file: 'src/server/storage/writeAheadLog.ts',
        find: 'await this.makeFitFor(this.levelIn(first));',
        replace: '',
      },
    ],
  },
  {
    id: 's11',
    title: 'a disk that fails while its server is crashed is forgotten',
    source: 'ours',
    killer: { file: 'test/driver/acrossCrashes.test.ts' },
    edits: [
      {
        file: 'src/driver/persistQueue.ts',
        find: '      if (error !== null) {\n',
        replace: '      if (error !== null && epoch === this.epoch) {\n',
      },
    ],
  },
  {
    id: 's24',
    title: 'a write from before the crash vouches for the log after it',
    source: 'ours',
    killer: { file: 'test/driver/persistQueue.test.ts' },
    edits: [
      { file: 'src/driver/persistQueue.ts', find: '      if (epoch !== this.epoch) return;\n', replace: '' },
    ],
  },
  {
    id: 's25',
    title: 'an acknowledgement overtakes the write that it speaks of',
    source: 'ours',
    killer: { file: 'test/driver/persistQueue.test.ts' },
    edits: [
      {
        file: 'src/driver/persistQueue.ts',
        find: '    else if (newest !== undefined) pushAll(newest.deliveries, deliveries);\n',
        replace: '    else if (newest === undefined && this.epoch < 0) return;\n',
      },
    ],
  },
  {
    id: 's46',
    title: 'the log stays on the disk when a snapshot replaces it',
    source: 'figure 13',
    killer: { file: 'test/paper/section7_follower.test.ts' },
    edits: [
      {
        file: 'src/raft/snapshot.ts',
        find: '  if (state.log.lastIndex >= state.log.firstIndex) state.changes.truncateFrom = state.log.firstIndex;\n',
        replace: '',
      },
    ],
  },
  {
    id: 's47',
    title: 'the disk is not told where the log begins after a snapshot',
    source: 'figure 13',
    killer: { file: 'test/driver/snapshots.test.ts' },
    edits: [{ file: 'src/raft/snapshot.ts', find: '  state.changes.compactTo = last;\n', replace: '' }],
  },
  {
    id: 's57',
    title: 'a snapshot is acknowledged before it is durable',
    source: 'figure 13',
    killer: { file: 'test/paper/section7_follower.test.ts' },
    edits: [
      {
        file: 'src/raft/follower.ts',
        find: 'if (matchIndex > 0) state.sendAfterPersist(response);\n    else state.send',
        replace: 'state.send',
      },
    ],
  },
  {
    id: 's68',
    title: 'a received snapshot is ready before it is stored',
    source: 'ours',
    killer: { file: 'test/driver/snapshotReceiver.test.ts' },
    edits: [
      {
        file: 'src/driver/snapshotReceiver.ts',
        find: 'this.parts.storage.stage({ ...snapshot, chunks: incoming }, this.whenStaged());',
        replace:
          'this.parts.storage.stage({ ...snapshot, chunks: incoming }, () => undefined);\nthis.prepare({ ...snapshot, chunks: incoming });',
      },
    ],
  },
  {
    id: 's69',
    title: 'a new process begins with an empty state machine although its log is compacted',
    source: 'ours',
    killer: { file: 'test/driver/snapshots.test.ts' },
    edits: [
      {
        file: 'src/driver/snapshots.ts',
        find: 'snapshot !== null && snapshot.last.index > stateMachine.lastApplied;',
        replace: 'snapshot !== null && snapshot.last.index < 0;',
      },
    ],
  },
  {
    id: 's70',
    title: 'a snapshot that was begun before a crash is stored after it',
    source: 'ours',
    killer: { file: 'test/driver/snapshots.test.ts' },
    edits: [
      {
        file: 'src/driver/snapshots.ts',
        find: '  cancel(): void {\n    this.epoch += 1;\n    this.taker.cancel();\n',
        replace: '  cancel(): void {\n',
      },
    ],
  },
  {
    id: 's80',
    title: 'a write is acknowledged while it is on its way',
    source: 'ours',
    killer: {
      file: 'test/server/storage/writeAheadLog.test.ts',
      grep: 'gives back the newest term and vote',
    },
    edits: [
      {
        file: 'src/server/storage/writeAheadLog.ts',
        find: '    while (!(await this.writer.write(bytes))) bytes = this.encode(changes, number);\n',
        replace: '    void this.writer.write(bytes).catch(() => undefined);\n',
      },
    ],
  },
  {
    id: 's81',
    title: 'a failed write is forgotten, and the next one tried',
    source: 'hashicorp#503',
    killer: {
      file: 'test/server/storage/writeAheadLog.test.ts',
      grep: 'fails everything that waits and everything later, once each',
    },
    edits: [
      {
        file: 'src/server/storage/writeAheadLog.ts',
        find: '      this.failure ??= storageErrorOf(this.directory, doing, error);\n',
        replace:
          '      if (doing.length === 0) this.failure ??= storageErrorOf(this.directory, doing, error);\n',
      },
    ],
  },
  {
    id: 's82',
    title: 'the end of the log may be missing',
    source: 'ours',
    killer: {
      file: 'test/server/storage/corruptDirectory.test.ts',
      grep: 'is refused when the number of acknowledged groups is ahead',
    },
    edits: [
      {
        file: 'src/server/storage/recovery.ts',
        find: 'if (replay.groups < acknowledged)',
        replace: 'if (replay.groups < 0)',
      },
    ],
  },
  {
    id: 's83',
    title: 'the checksum of a group covers its head alone',
    source: 'robustness table: corruption in the middle',
    killer: {
      file: 'test/server/storage/corruptDirectory.test.ts',
      grep: 'says which file is corrupt, and at which byte',
    },
    edits: [
      {
        file: 'src/server/storage/records.ts',
        find: 'return crc32(bytes.subarray(at + HEADER_BYTES, at + HEADER_BYTES + length), header);',
        replace: 'return length < 0 ? 0 : header;',
      },
    ],
  },
  {
    id: 's84',
    title: 'a segment of another directory passes for one of this',
    source: 'stale segments that are used again',
    killer: {
      file: 'test/server/storage/corruptDirectory.test.ts',
      grep: 'does not take a segment of another directory, or one under',
    },
    edits: [
      {
        file: 'src/server/storage/records.ts',
        find: 'return crc32(`${logId}/${segment}`);',
        replace: 'return crc32(`${logId.length}/${segment}`);',
      },
    ],
  },
  {
    id: 's85',
    title: 'a snapshot may lack its last chunk',
    source: 'ours',
    killer: {
      file: 'test/server/storage/corruptDirectory.test.ts',
      grep: 'is refused, now and later, or loads exactly as it was',
    },
    edits: [
      {
        file: 'src/server/storage/snapshotFiles.ts',
        find: 'while (offsets.length < record.chunkCount)',
        replace: 'while (offsets.length + 1 < record.chunkCount)',
      },
      {
        file: 'src/server/storage/snapshotFiles.ts',
        find: 'if (from !== record.bytes || digest !== record.digest)',
        replace: 'if (from > record.bytes && digest !== record.digest)',
      },
    ],
  },
  {
    id: 's86',
    title: 'the directory of another server will do',
    source: 'ours',
    killer: {
      file: 'test/server/storage/writeAheadLog.test.ts',
      grep: 'refuses another server’s, and says whose it is',
    },
    edits: [
      {
        file: 'src/server/storage/directory.ts',
        find: 'if (server !== claimant.server)',
        replace: 'if (claimant.server < 0)',
      },
    ],
  },
  {
    id: 's87',
    title: 'the directory of another cluster will do',
    source: 'ours',
    killer: { file: 'test/server/storage/writeAheadLog.test.ts', grep: 'refuses another cluster’s' },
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
    source: 'ours',
    killer: { file: 'test/server/storage/writeAheadLog.test.ts', grep: 'a new process finds the snapshot' },
    edits: [
      {
        file: 'src/server/storage/logMeta.ts',
        find: 'hardState: batch.hardState ?? current.hardState,',
        replace: 'hardState: batch.hardState ?? { term: current.hardState.term, votedFor: null },',
      },
      {
        file: 'src/server/storage/writeAheadLog.ts',
        find: '      if (batch.hardState !== null) encoder.hardState(batch.hardState);\n',
        replace:
          '      encoder.hardState(batch.hardState ?? { term: this.meta.hardState.term, votedFor: null });\n',
      },
    ],
  },
  {
    id: 'w01',
    title: 'a segment under the number of another passes for it',
    source: 'stale segments that are used again',
    killer: { file: 'test/server/storage/corruptDirectory.test.ts', grep: 'does not replay the stale bytes' },
    edits: [
      {
        file: 'src/server/storage/records.ts',
        find: 'return crc32(`${logId}/${segment}`);',
        replace: 'return segment < 0 ? 0 : crc32(logId);',
      },
      {
        file: 'src/server/storage/recovery.ts',
        find: 'if (!isFirst && group.number !== this.groups + 1)',
        replace: 'if (isFirst && group.number < 1)',
      },
      {
        file: 'src/server/storage/recovery.ts',
        find: 'if (entry.index !== last.index + 1 ||',
        replace: 'if (entry.index > last.index + 1 ||',
      },
      {
        file: 'src/server/storage/recovery.ts',
        find: '} else if (!isDeepStrictEqual(record.meta, this.meta))',
        replace: '} else if (name.length === 0)',
      },
    ],
  },
  {
    id: 'w02',
    title: 'what a torn write left behind stays there',
    source: 'torn group',
    killer: {
      file: 'test/server/storage/corruptDirectory.test.ts',
      grep: 'removes what is behind the end before it goes on: nothing of',
    },
    edits: [
      {
        file: 'src/server/storage/writeAheadLog.ts',
        find: '  if (isTorn) await segment.zero(end.position);\n',
        replace: '  if (isTorn && end.position < 0) await segment.zero(end.position);\n',
      },
    ],
  },
  {
    id: 'w03',
    title: 'corruption in the middle of the log is mistaken for a torn write',
    source: 'torn group',
    killer: {
      file: 'test/server/storage/corruptDirectory.test.ts',
      grep: 'says which file is corrupt, and at which byte',
    },
    edits: [
      {
        file: 'src/server/storage/recovery.ts',
        find: '  if (later !== null)\n',
        replace: '  if (later !== null && later < 0)\n',
      },
    ],
  },
  {
    id: 'w04',
    title: 'the name of a new segment is not made durable',
    source: 'missing sync of a directory',
    killer: { file: 'test/server/storage/syncs.test.ts' },
    edits: [
      {
        file: 'src/server/storage/logFiles.ts',
        find: '    await syncDirectory(directory);\n',
        replace: '    if (number < 0) await syncDirectory(directory);\n',
      },
    ],
  },
  {
    id: 'w05',
    title: 'a directory says whose it is before its log is durable',
    source: 'wrong order of syncs',
    killer: { file: 'test/server/storage/syncs.test.ts' },
    edits: [
      {
        file: 'src/server/storage/writeAheadLog.ts',
        find: '  const segment = await Segment.create(directory, 1, sizes.first);\n',
        replace:
          '  await writeOwner(directory, owner, logId);\n  const segment = await Segment.create(directory, 1, sizes.first);\n',
      },
    ],
  },
  {
    id: 'w06',
    title: 'the writes to the log are not synced',
    source: 'ours',
    killer: { file: 'test/server/storage/syncs.test.ts' },
    edits: [
      {
        file: 'src/server/storage/logFiles.ts',
        find: 'constants.O_RDWR | constants.O_DSYNC',
        replace: 'constants.O_RDWR',
      },
    ],
  },
  {
    id: 'w07',
    title: 'a segment is deleted although the log has entries in it',
    source: 'ours',
    killer: {
      file: 'test/server/storage/writeAheadLog.test.ts',
      grep: 'writes what gathers during one sync with the next one',
    },
    edits: [
      {
        file: 'src/server/storage/writeAheadLog.ts',
        find: 'if (first.number === this.writer.number || first.highestIndex > base.index) break;',
        replace: 'if (first.number === this.writer.number || base.index < 0) break;',
      },
    ],
  },
  {
    id: 'w08',
    title: 'a snapshot is deleted while a follower receives it',
    source: 'ours',
    killer: {
      file: 'test/server/storage/writeAheadLog.test.ts',
      grep: 'a snapshot can be read as long as the log goes on from',
    },
    edits: [
      {
        file: 'src/server/storage/writeAheadLog.ts',
        find: 'record.last.index < base.index)',
        replace: 'record.last.index <= base.index)',
      },
    ],
  },
  {
    id: 'w09',
    title: 'a group counts as acknowledged before it is written',
    source: 'wrong order of syncs',
    killer: {
      file: 'test/server/storage/writeAheadLog.test.ts',
      grep: 'what failed is not there later, and what was acknowledged is',
    },
    edits: [
      {
        file: 'src/server/storage/writeAheadLog.ts',
        find: '    while (!(await this.writer.write(bytes))) bytes = this.encode(changes, number);\n    this.acknowledged.write(number);\n',
        replace:
          '    this.acknowledged.write(number);\n    while (!(await this.writer.write(bytes))) bytes = this.encode(changes, number);\n',
      },
    ],
  },
  {
    id: 'w10',
    title: 'two processes may use one directory',
    source: 'ours',
    killer: {
      file: 'test/server/storage/writeAheadLog.test.ts',
      grep: 'refuses one that is in use, and leaves it alone',
    },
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
    source: 'ours',
    killer: { file: 'test/server/storage/writeAheadLog.test.ts', grep: 'keeps commands of any text' },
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
    killer: {
      file: 'test/server/storage/corruptDirectory.test.ts',
      grep: 'loads as after some group that was not acknowledged before',
    },
    edits: [
      {
        file: 'src/server/storage/recovery.ts',
        find: '  replay.isTorn = true;\n',
        replace: "  throw new Corruption('something is behind the end');\n",
      },
    ],
  },
  {
    id: 'w13',
    title: 'the event loop keeps writing to a disk that has stalled',
    source: 'ours',
    killer: { file: 'test/server/storage/diskPace.test.ts' },
    edits: [
      {
        file: 'src/server/storage/logFiles.ts',
        find: '      this.remaining = this.probation;\n',
        replace: '',
      },
    ],
  },
  {
    id: 'w14',
    title: 'the event loop writes to a disk that is slow for good',
    source: 'ours',
    killer: { file: 'test/server/storage/diskPace.test.ts' },
    edits: [{ file: 'src/server/storage/logFiles.ts', find: 'ms < QUICK_MS ? 1 : 0', replace: '1' }],
  },
  {
    id: 'w15',
    title: 'a command of a newer version is skipped',
    source: 'ours',
    killer: { file: 'test/server/stateMachine/newerVersion.test.ts' },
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
    source: 'ours',
    killer: { file: 'test/server/storage/newerData.test.ts' },
    edits: [
      {
        file: 'src/server/storage/recovery.ts',
        find: 'find((index) => index > base.index)',
        replace: 'find(() => false)',
      },
    ],
  },
  {
    id: 'w17',
    title: 'a directory of a newer version is reported as corrupt, with the advice to remove it',
    source: 'ours',
    killer: { file: 'test/server/storage/newerData.test.ts' },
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
    source: 'ours',
    killer: {
      file: 'test/server/upgrade/leveldb/migrate.test.ts',
      grep: 'marks the requests that opened a session, those of clients',
    },
    edits: [
      {
        file: 'src/server/upgrade/leveldb/migrate.ts',
        find: 'return isOpening ?',
        replace: 'return command.length < 0 && isOpening ?',
      },
    ],
  },
  {
    id: 'w19',
    title: 'a migrated directory bootstraps a cluster',
    source: 'two emptied servers elect each other',
    killer: {
      file: 'test/server/upgrade/leveldb/migrate.test.ts',
      grep: 'belongs to the same cluster as those of the other servers',
    },
    edits: [{ file: 'src/server/upgrade/leveldb/migrate.ts', find: ", standing: 'voter' }", replace: ' }' }],
  },
  {
    id: 'w20',
    title: 'files that were not moved before the process ended are forgotten',
    source: 'ours',
    killer: {
      file: 'test/server/upgrade/leveldb/migrate.test.ts',
      grep: 'is intact, in the old or the new format, at whichever step',
    },
    edits: [
      {
        file: 'src/server/upgrade/leveldb/migrate.ts',
        find: 'return names.includes(LEVEL) || names.includes(WORK);',
        replace: 'return names.includes(LEVEL);',
      },
    ],
  },
  {
    id: 'w21',
    title: 'the end of an older log may be missing',
    source: 'ours',
    killer: {
      file: 'test/server/upgrade/leveldb/corruptDatabase.test.ts',
      grep: 'is refused with an explanation and left as it was found, or',
    },
    edits: [
      {
        file: 'src/server/upgrade/leveldb/levelDatabase.ts',
        find: 'if (meta.generation < (acknowledged ?? 0))',
        replace: 'if (meta.generation < 0)',
      },
    ],
  },
];
