import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect } from 'chai';
import { historiesAtRisk } from '../../../src/server/health/retentionRisk.js';
import { historyCompactor } from '../../../src/server/replica/historyCompaction.js';
import type { Command } from '../../../src/server/stateMachine/commandTable.js';
import { encodeCommand } from '../../../src/server/stateMachine/entry/encode.js';
import { ServiceState } from '../../../src/server/stateMachine/serviceState.js';
import { BYTES_PER_CHAR_MAX } from '../../../src/server/stateMachine/statePart.js';
import { DiskLimit } from '../../../src/server/storage/diskLimit.js';
import { rejection } from '../blocks/suite.js';

const DISK_BYTES = 4_000_000;
const put = (key: string, chars = 10_000): Command => ({ type: 'kvPut', key, value: 'x'.repeat(chars) });

describe('the history on a small disk', () => {
  const space = { totalBytes: DISK_BYTES, freeBytes: 0, usedBytes: 0, stagedBytes: 0, segmentBytes: 5_000 };
  let state: ServiceState;
  let limit: DiskLimit;
  let warnings: number;

  function leaveFree(freeBytes: number): void {
    Object.assign(space, { freeBytes, usedBytes: DISK_BYTES - freeBytes });
  }

  function propose(command: string): Promise<unknown> {
    limit.reserve(command, 0);
    return Promise.resolve(state.apply({ term: 1, index: state.lastApplied + 1, kind: 'command', command }));
  }

  async function write(command: Command, times = 1): Promise<void> {
    for (let count = 0; count < times; count += 1) {
      await propose(encodeCommand(command));
      await nextTurn();
    }
  }

  beforeEach(async () => {
    leaveFree(DISK_BYTES);
    state = new ServiceState();
    warnings = 0;
    limit = new DiskLimit({
      ...{ server: 0, state, memory: { reserve: () => 0 }, bytesPerCharMax: BYTES_PER_CHAR_MAX },
      disk: { space, announcedBytes: 0, announce: () => undefined },
    });
    limit.compact = historyCompactor(state, async (command) => propose(encodeCommand(command)), {
      warn: () => void (warnings += 1),
    });
    limit.mayCompact = true;
    await write({ type: 'raiseLevel', level: 3, historyBytes: 10 * DISK_BYTES });
  });

  it('is compacted before an overwrite is refused, and the smaller history is spared', async () => {
    await write({ type: 'transact', steps: [{ file: 'f', hashlist: ['h'] }] }, 3);
    await write(put('k'), 500);
    expect(state.historyBytes).to.be.within(350_000, 520_000);
    expect([state.files.history.size, warnings]).to.deep.equal([3, 1]);
  });

  it('gives its space up to the state, in which a delete makes room at once', async () => {
    await write(put('k0'), 40);
    for (let key = 1; key < 98; key += 1) await write(put(`k${key}`));
    limit.limitHistory();
    await nextTurn();
    expect(limit.stateBytesMax).to.equal(1_000_000);
    expect(state.bytes + state.historyBytes).to.be.at.most(1_000_000);
    expect(String(await rejection(write(put('new'))))).to.include('this would add');
    await write({ type: 'kvDelete', key: 'k1' });
    await write(put('new'));
  });

  it('counts for the next snapshot, and is kept until the disks of the peers have been compared', async () => {
    await write(put('k'), 40);
    leaveFree(200_000);
    for (const mayCompact of [false, true]) {
      limit.mayCompact = mayCompact;
      limit.limitHistory();
      await nextTurn();
      expect(limit.isShort).to.equal(!mayCompact);
    }
  });

  it('makes room for a large write that only the history has prevented', async () => {
    await write(put('k'), 20);
    leaveFree(500_000);
    expect(String(await rejection(write(put('large', 200_000))))).to.include('compacted; try again');
    await nextTurn();
    await write(put('large', 200_000));
  });

  describe('with a retention time of keys', () => {
    beforeEach(async () => {
      await write({ type: 'raiseLevel', level: 4 });
      await write({ type: 'retainHistory', keys_for_ms: 7 * 86_400_000 });
    });

    async function atRiskAfter(command: Command, times: number): Promise<readonly string[]> {
      await write(command, times);
      await write({ type: 'dateHistory', atMs: Date.now() });
      return historiesAtRisk(state, limit);
    }

    it('is at risk once half of its room is used, before the disk has discarded anything', async () => {
      expect(await atRiskAfter(put('k'), 10)).to.deep.equal([]);
      expect(await atRiskAfter(put('k'), 25)).to.deep.equal(['keys']);
      expect(warnings).to.equal(0);
    });

    it('is at risk while the disk discards versions, unless the peers have room', async () => {
      expect(await atRiskAfter(put('k'), 500)).to.deep.equal(['keys']);
      limit.isLifted = true;
      expect(historiesAtRisk(state, limit)).to.deep.equal([]);
    });

    it('is at risk if the disk has room for no version at all', async () => {
      await write(put('k'), 3);
      leaveFree(25_000);
      limit.limitHistory();
      await nextTurn();
      expect(state.historyBytes).to.equal(0);
      expect(historiesAtRisk(state, limit)).to.deep.equal(['keys']);
    });
  });

  it('is not mistaken for an expansion of the values in a snapshot', async () => {
    await write(put('k'), 20);
    limit.noteState();
    limit.calibrate(state.bytes + state.historyBytes);
    expect(limit.stateBytesMax).to.equal(1_000_000);
  });

  it('does not retain what is removed on a full disk, which also accepts any number of renewals', async () => {
    const ids = Array.from({ length: 2_000 }, (_, number) => `1${String(number).padStart(18, '0')}`);
    await write({ type: 'grantLease', id: '7', ttlMs: 5_000 });
    await write(put('k'), 3);
    leaveFree(0);
    await write({ type: 'renewLeases', ids });
    await write({ type: 'expireLeases', leases: ids.map((id) => [id, 1]) });
    await write({ type: 'kvDeletePrefix', prefix: 'k' });
    await write({ type: 'revokeLease', id: '7' });
    expect([state.bytes, state.historyBytes]).to.deep.equal([0, 0]);
    expect(String(await rejection(write({ type: 'grantLease', id: '8', ttlMs: 5_000 })))).to.include(
      'too few',
    );
  });
});
