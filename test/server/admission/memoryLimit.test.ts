import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect } from 'chai';
import { classifyRefusal } from '../../../src/protocol/errors.js';
import { historiesAtRisk } from '../../../src/server/health/retentionRisk.js';
import type { Heap } from '../../../src/process/heap.js';
import { historyCompactor } from '../../../src/server/replica/historyCompaction.js';
import { type MemoryCollaborators, MemoryLimit } from '../../../src/server/admission/memoryLimit.js';
import type { Command } from '../../../src/server/stateMachine/commandTable.js';
import { encodeCommand } from '../../../src/server/stateMachine/entry/encode.js';
import { historyOf } from '../../../src/server/stateMachine/history.js';
import { ServiceState } from '../../../src/server/stateMachine/serviceState.js';
import { messageOf } from '../../../src/util/errors.js';

const MIB = 1024 * 1024;
/** With a key of two characters, its record takes exactly 1 MiB. */
const VALUE = 'x'.repeat(MIB - 162);

const put = (key: string, value = VALUE): Command => ({ type: 'kvPut', key, value });

describe('the memory limit', () => {
  let state: ServiceState;
  let limit: MemoryLimit;
  let node: ReturnType<MemoryCollaborators['node']>;
  let others: {
    -readonly [
      Name in Exclude<keyof MemoryCollaborators, 'node' | 'compact' | 'watcherBytes'>
    ]: MemoryCollaborators[Name];
  };
  let nowMs: number;
  let heap: { liveBytes: number; garbageBytes: number; slackBytes: number; collections: number };

  function start(heapMiB: number, isDurable = true, stateBytesMax?: number, youngMiB = 48): void {
    state = new ServiceState();
    nowMs = 0;
    heap = { liveBytes: 0, garbageBytes: 0, slackBytes: 0, collections: 0 };
    const fake: Heap = {
      useUpToLimit: () => undefined,
      bytesMax: heapMiB * MIB,
      usableBytes: heapMiB * MIB,
      totalBytesMax: (heapMiB + youngMiB) * MIB,
      read: () => ({ usedBytes: heap.liveBytes + heap.garbageBytes, slackBytes: heap.slackBytes }),
      collect: () => {
        heap.garbageBytes = 0;
        heap.collections += 1;
        nowMs += 10;
      },
    };
    node = {
      bytesSinceSnapshot: 0,
      uncommittedBytes: 0,
      isTakingSnapshot: false,
      isLoadingSnapshot: false,
      isReplaying: false,
      takeSnapshot: () => false,
    };
    others = {
      isVoter: () => true,
      dropCaches: () => undefined,
      logBytes: () => 0,
      transientBytes: () => 0,
      isReplying: () => false,
    };
    limit = new MemoryLimit({
      ...{ server: 0, state, heap: fake, isDurable, stateBytesMax, nowMs: () => nowMs },
      node: () => node,
      isVoter: (server) => others.isVoter(server),
      compact: historyCompactor(state, (command) => Promise.resolve(command).then(apply), {
        warn: () => undefined,
      }),
      dropCaches: () => others.dropCaches(),
      logBytes: () => others.logBytes(),
      watcherBytes: () => 0,
      transientBytes: () => others.transientBytes(),
      isReplying: () => others.isReplying(),
    });
    apply({ type: 'raiseLevel', level: 3, historyBytes: 0 });
  }

  function apply(change: Command): void {
    const command = encodeCommand(change);
    limit.reserve(command, 0);
    state.apply({ term: 1, index: state.lastApplied + 1, kind: 'command', command });
    limit.check();
  }

  function refusalOf(command: Command): string | undefined {
    try {
      limit.reserve(encodeCommand(command), 0);
      return undefined;
    } catch (error) {
      return messageOf(error);
    }
  }

  /** A full collection of V8's own, after which this much is left. */
  function collected(liveMiB: number, garbageMiB = 0): void {
    nowMs += 100;
    Object.assign(heap, { liveBytes: liveMiB * MIB, garbageBytes: garbageMiB * MIB });
    limit.guard.noteCollection();
    limit.check();
  }

  describe('of the state', () => {
    for (const { title, isDurable, given, mib } of [
      { title: 'is the capacity on a durable server', isDurable: true, given: undefined, mib: 348 },
      { title: 'is lower on a server in memory', isDurable: false, given: undefined, mib: 183 },
      {
        title: 'stays if it was given, even as the lower default',
        isDurable: true,
        given: 183.5 * MIB,
        mib: 183,
      },
    ])
      it(title, () => {
        start(750, isDurable, given);
        expect(Math.floor(limit.account.stateBytesMax / MIB)).to.equal(mib);
      });

    it('stays within the capacity with the larger young generation of Node.js 24', () => {
      const limitsMiB = (isDurable: boolean) =>
        [128, 4096].map((heapMiB) => {
          start(heapMiB, isDurable, undefined, 192);
          return Math.floor(limit.account.stateBytesMax / MIB);
        });
      expect(limitsMiB(true)).to.deep.equal([56, 2021]);
      expect(limitsMiB(false)).to.deep.equal([28, 1056]);
    });

    it('leaves room for the default budgets, and names the smallest heap that fits a larger one', () => {
      const sampleWith = (heapMiB: number, budgetMiB: number) => {
        start(heapMiB);
        apply({ type: 'keepHistory', keys_bytes: budgetMiB * MIB });
        return limit.sample;
      };
      expect(Math.floor(sampleWith(750, 64).spareBytes / MIB)).to.equal(110);
      expect(sampleWith(750, 256).heapBytesNeeded).to.equal(1078 * MIB);
      expect(sampleWith(1078, 256).spareBytes).to.be.at.least(0);
      expect(sampleWith(1070, 256).spareBytes).to.be.below(0);
    });
  });

  describe('counts', () => {
    beforeEach(() => start(512));

    it('the values that a backup has not read yet, once they are replaced', () => {
      for (const key of ['k0', 'k1', 'k2']) apply(put(key));
      const backup = state.frozenView(1_000);
      for (const key of ['k0', 'k0', 'k2', 'k3']) apply(put(key));
      expect(limit.sample).to.include({ stateBytes: 4 * MIB, pinnedBytes: 2 * MIB, bytes: 30 * MIB });
      while (backup.next().done !== true);
      expect(limit.sample.pinnedBytes).to.equal(0);
    });

    it('compacted changes while they are retained, and then while a snapshot needs them', () => {
      apply({ type: 'keepHistory', keys_bytes: 64 * MIB });
      for (let count = 0; count < 4; count += 1) apply(put('k0'));
      const { historyBytes } = state;
      const snapshot = state.snapshot(1_000);
      historyOf(state.keys).retainedBytesMin = Infinity;
      apply({ type: 'compact', of: 'keys', revision: Number.MAX_SAFE_INTEGER });
      expect(limit.sample).to.include({ historyBytes, pinnedBytes: 0 });
      historyOf(state.keys).retainedBytesMin = 0;
      historyOf(state.keys).free();
      expect(limit.sample).to.include({ historyBytes: 0, pinnedBytes: historyBytes });
      snapshot.return?.();
      expect(limit.sample.pinnedBytes).to.equal(0);
    });
  });

  describe('compacts the history', () => {
    /** @param realShare the share of their estimate that the values take on the heap */
    async function overwrite(times: number, realShare = 1): Promise<number> {
      for (let count = 0; count < times; count += 1) {
        apply(put('k0'));
        heap.liveBytes = 24 * MIB + realShare * (state.bytes + state.historyBytes);
        await nextTurn();
      }
      limit.limitHistory();
      await nextTurn();
      return Math.round(state.historyBytes / MIB);
    }

    beforeEach(() => {
      start(100);
      apply({ type: 'keepHistory', keys_bytes: 256 * MIB });
    });

    it('only when it outgrows the memory that the state leaves, which puts its retention time at risk', async () => {
      historyOf(state.keys).keep(state.revisions.current, undefined, 60_000);
      expect([await overwrite(34), limit.hasCompacted]).to.deep.equal([33, false]);
      expect(await overwrite(1)).to.equal(25);
      expect(historiesAtRisk(state, undefined, limit)).to.deep.equal(['keys']);
    });

    it('for the voter with the least memory, but not for a learner', async () => {
      others.isVoter = (server) => server === 1;
      limit.heard(2, { dataBytesMax: 0, measuredBytesMax: 0 });
      expect(await overwrite(21)).to.equal(20);
      limit.heard(1, { dataBytesMax: 10 * MIB, measuredBytesMax: 10 * MIB });
      expect(await overwrite(0)).to.equal(6);
    });

    it('only when a measurement confirms the estimate, and then by no more than a quarter', async () => {
      heap.garbageBytes = 30 * MIB;
      expect([await overwrite(66, 0.5), limit.hasCompacted]).to.deep.equal([65, false]);
      expect(limit.computeRequestRoom(0)).to.be.above(20 * MIB);
      expect([await overwrite(5, 0.5), await overwrite(0)]).to.satisfy((sizes: number[]) =>
        sizes.every((mib) => mib >= 50 && mib <= 55),
      );
    });

    it('without a collection for each compaction, if the estimate is right', async () => {
      await overwrite(60);
      expect([limit.hasCompacted, heap.collections]).to.deep.equal([true, 1]);
    });

    it("for a follower's measurement, but not for its estimate of data that take less", async () => {
      limit.heard(1, { dataBytesMax: 10 * MIB, measuredBytesMax: Number.MAX_SAFE_INTEGER });
      expect(await overwrite(21, 0.25)).to.equal(20);
      limit.heard(1, { dataBytesMax: 10 * MIB, measuredBytesMax: 10 * MIB });
      expect(await overwrite(0)).to.equal(6);
    });

    it('when the measured heap is short although it is below the account', async () => {
      await overwrite(80, 0.25);
      expect(limit.report.measuredBytesMax).to.equal(Number.MAX_SAFE_INTEGER);
      collected(87);
      expect(limit.report.measuredBytesMax).to.be.closeTo(78 * MIB, MIB / 2);
    });

    it('when the measured heap is short although the account is not', async () => {
      await overwrite(21);
      collected(89);
      expect([await overwrite(0), limit.isFull]).to.deep.equal([12, false]);
    });
  });

  describe('without a data directory', () => {
    let snapshots: number;

    function logged(mib: number, heapMiB: number): number {
      node = {
        ...node,
        isLoadingSnapshot: false,
        bytesSinceSnapshot: mib * MIB,
        takeSnapshot: () => ++snapshots > 0,
      };
      collected(heapMiB);
      limit.limitLog();
      return snapshots;
    }

    beforeEach(() => {
      snapshots = 0;
      start(100, false);
      for (const key of ['k0', 'k1', 'k2']) apply(put(key));
    });

    it('takes a snapshot early only if the heap is filling up and the log is long', () => {
      expect([logged(20, 69), logged(9, 80), logged(10, 70)]).to.deep.equal([0, 0, 1]);
    });

    it('refuses overwrites on a full heap until a snapshot has freed the log', () => {
      expect(logged(2, 91)).to.equal(1);
      expect(classifyRefusal(refusalOf(put('k0')) ?? '')).to.equal('brieflyFull');
      expect([logged(0, 91), refusalOf(put('k0'))]).to.deep.equal([1, undefined]);
    });

    it('blames the data only when a measurement after the snapshot still finds the heap full', () => {
      const kindOfRefusal = () => classifyRefusal(refusalOf(put('new')) ?? '');
      logged(10, 91);
      Object.assign(node, { bytesSinceSnapshot: 0, isTakingSnapshot: true });
      limit.check();
      expect(kindOfRefusal()).to.equal('brieflyFull');
      Object.assign(node, { isTakingSnapshot: false });
      limit.check();
      expect(kindOfRefusal()).to.equal('brieflyFull');
      nowMs += 100;
      limit.check();
      expect(refusalOf(put('new'))).to.include('delete keys');
    });

    it('frees deleted values by one snapshot', () => {
      expect(logged(0, 91)).to.equal(0);
      for (const key of ['k0', 'k1']) apply({ type: 'kvDelete', key });
      expect([logged(0, 91), logged(0, 91)]).to.deep.equal([1, 1]);
    });
  });

  describe('with a measured heap', () => {
    beforeEach(() => {
      start(100);
      for (const key of ['k0', 'k1', 'k2']) apply(put(key));
    });

    it('forces no collection far from the limit, and refuses nothing for garbage', () => {
      collected(60, 20);
      expect(heap.collections).to.equal(0);
      collected(60, 35);
      expect([heap.collections, refusalOf(put('new'))]).to.deep.equal([1, undefined]);
    });

    it('refuses only what adds data, as a full store', () => {
      collected(91);
      const refusal = refusalOf(put('new')) ?? '';
      expect(refusal).to.include('overloaded: the heap of server 0 is nearly full');
      expect(classifyRefusal(refusal)).to.equal('full');
      const harmless: Command[] = [
        put('k0'),
        { type: 'kvDelete', key: 'k0' },
        { type: 'compact', of: 'keys', revision: 1 },
      ];
      expect(harmless.map(refusalOf)).to.deep.equal([undefined, undefined, undefined]);
    });

    it('finds room by itself, without any write or collection of V8', () => {
      collected(91);
      Object.assign(heap, { liveBytes: 50 * MIB, garbageBytes: 41 * MIB });
      nowMs += 1_999;
      limit.check();
      expect(limit.isFull).to.equal(true);
      nowMs += 1;
      limit.check();
      expect(limit.isFull).to.equal(false);
    });

    it('counts the gaps in pages only beside values that cannot fill them', () => {
      heap.slackBytes = 20 * MIB;
      collected(75);
      expect(limit.isFull).to.equal(false);
      for (let key = 0; key < 150; key += 1) state.keys.put({ key: `m${key}`, value: 'x'.repeat(100_000) });
      collected(75);
      expect(limit.isFull).to.equal(true);
    });

    it("obeys a voter's report while that voter answers", () => {
      limit.heard(2, { dataBytesMax: 0, measuredBytesMax: 0, full: 'data' });
      nowMs += 3_000;
      limit.expireReports();
      expect(refusalOf(put('new'))).to.include('the heap of server 2');
      nowMs += 1;
      limit.expireReports();
      expect(refusalOf(put('new'))).to.equal(undefined);
    });

    it('refuses overwrites while a backup pins old values, and ends a backup that takes too long', () => {
      const backup = state.frozenView(1_000);
      let isEnded = false;
      limit.watchBackup(() => (isEnded = backup.return?.().done === true));
      for (const key of ['k0', 'k1']) apply(put(key));
      collected(50);
      collected(91);
      expect(classifyRefusal(refusalOf(put('k2')) ?? '')).to.equal('brieflyFull');
      expect([refusalOf({ type: 'kvDelete', key: 'k2' }), isEnded]).to.deep.equal([undefined, false]);
      nowMs += 5_000;
      limit.check();
      expect(isEnded).to.equal(true);
    });

    it('does not blame the data between the end of a backup and the next measurement', () => {
      const backup = state.frozenView(1_000);
      for (const key of ['k0', 'k1']) apply(put(key));
      collected(50);
      collected(91);
      backup.return?.();
      heap.liveBytes = 80 * MIB;
      limit.check();
      expect(classifyRefusal(refusalOf(put('new')) ?? '')).to.equal('brieflyFull');
      nowMs += 100;
      limit.check();
      expect(refusalOf(put('new'))).to.equal(undefined);
    });

    it('keeps its report while a snapshot is loaded', () => {
      const { report } = limit;
      node = { ...node, isLoadingSnapshot: true, bytesSinceSnapshot: 0, takeSnapshot: () => false };
      collected(91);
      expect(limit.report).to.deep.equal(report);
    });

    it('leaves requests the free heap, and a little of a full one', () => {
      expect(limit.computeRequestRoom(0)).to.equal(63 * MIB);
      collected(91);
      expect(limit.computeRequestRoom(0)).to.equal(4 * MIB);
    });

    it('leaves requests nothing while entries of clients that have left fill the heap', () => {
      node = { ...node, uncommittedBytes: 32 * MIB, bytesSinceSnapshot: 0 };
      others.logBytes = () => 32 * MIB;
      expect([limit.computeRequestRoom(0), limit.requestBytesMax]).to.deep.equal([0, 63 * MIB]);
    });

    it('drops the caches before it acts on a measurement', () => {
      others.dropCaches = () => (heap.liveBytes = 40 * MIB);
      collected(95);
      expect([limit.isFull, limit.guard.headroomBytes > 20 * MIB]).to.deep.equal([false, true]);
    });

    it('only stops the growth of the history while replies fill the heap, and measures again after them', () => {
      others.isReplying = () => true;
      collected(92);
      expect(limit.historyBytesMax).to.equal(state.historyBytes + MIB);
      others.isReplying = () => false;
      collected(92);
      expect(limit.historyBytesMax).to.equal(0);
    });

    it('does not let the calls in progress shorten the history', () => {
      const { historyBytesMax } = limit;
      others.transientBytes = () => 60 * MIB;
      collected(87);
      expect(limit.historyBytesMax).to.be.at.least(historyBytesMax);
    });

    it('never ends a backup that pins nothing', () => {
      limit.watchBackup(() => expect.fail('ended'));
      collected(96);
      nowMs += 60_000;
      limit.check();
    });
  });
});
