import { expect } from 'chai';
import fc from 'fast-check';
import { crc32 } from 'node:zlib';
import type { HashList } from '../../../src/protocol/command.js';
import { LEVEL } from '../../../src/protocol/levels.js';
import { levelIn } from '../../../src/server/stateMachine/entry/head.js';
import type { Command } from '../../../src/server/stateMachine/commandTable.js';
import { encodeCommand } from '../../../src/server/stateMachine/entry/encode.js';
import { isNewerCommand } from '../../../src/server/stateMachine/entry/head.js';
import { ServiceState } from '../../../src/server/stateMachine/serviceState.js';
import { NewerVersionError, SnapshotError } from '../../../src/server/stateMachine/statePart.js';
import { isAsReference, Reference } from '../../../lab/sim/reference.js';
import { allOf, apply, install, put, remove } from '../stateMachine/serviceStates.js';

const raise: Command = { type: 'raiseLevel', level: 1 };
const write = (name: string, version: number, hashList: HashList): Command => ({
  ...{ type: 'updateFile', name, version, hashList },
});
const date = (atMs: number): Command => ({ type: 'dateDeletions', atMs });
const forget = (deletedByMs: number, ...names: string[]): Command => ({
  type: 'forgetFiles',
  deletedByMs,
  names,
});

function stateAfter(...commands: readonly Command[]): ServiceState {
  const state = new ServiceState();
  apply(state, ...commands);
  return state;
}

function loaded(chunks: readonly string[], index: number): ServiceState {
  const state = new ServiceState();
  install(state, chunks, index);
  return state;
}

const copyOf = (state: ServiceState): ServiceState => loaded(allOf(state.snapshot(50)), state.lastApplied);

describe('the level of a state', () => {
  it('refuses the commands of level 1 until it has risen, and rises once', () => {
    const state = stateAfter(write('a', 1, ['0']));
    expect(apply(state, date(1), forget(1, 'a'), raise, raise, date(1), forget(1, 'a'))).to.deep.equal([
      ...['refused', 'refused', 'applied', 'refused', 'applied', 'applied'],
    ]);
  });

  it('leaves snapshots of level 0 as older versions read them', () => {
    const state = stateAfter(write('a', 1, ['0']), put('k', 1));
    expect(allOf(state.snapshot(1000))).to.deep.equal(['[["a",1,["0"]],{"k":"k","v":1}]']);
  });

  it('begins a snapshot, so that a storage sees it, and survives it', () => {
    const state = stateAfter(write('a', 1, ['h']), raise);
    for (const chunkChars of [1, 1000])
      expect(levelIn(allOf(state.snapshot(chunkChars))[0] ?? '')).to.equal(1);
    expect(copyOf(state).level.current).to.equal(1);
  });

  it("is not taken from a client's value", () => {
    const state = stateAfter(put('level', { level: 7 }));
    expect([encodeCommand(put('k', [{ level: 7 }])), ...allOf(state.snapshot(1))].map(levelIn)).to.deep.equal(
      [0, 0],
    );
  });

  it('stops a server whose version does not support it', () => {
    const higher: Command = { type: 'raiseLevel', level: LEVEL + 1 };
    expect([raise, higher].map(encodeCommand).map(isNewerCommand)).to.deep.equal([false, true]);
    expect(() => stateAfter(higher)).to.throw(NewerVersionError, `level ${LEVEL + 1}`);
    expect(() => loaded([`[{"level":${LEVEL + 1}}]`], 1)).to.throw(NewerVersionError);
  });

  for (const records of [
    '{"level":0}',
    '{"level":1},{"level":1}',
    '{"results":"x"}',
    '{"results":1,"newest":null}',
    '{"forgotten":1}',
    '["a",1,["0"],"yesterday"]',
  ])
    it(`refuses a snapshot with ${records}`, () => {
      expect(() => loaded([`[${records}]`], 1)).to.throw(SnapshotError);
    });
});

describe('the sums of results', () => {
  const puts = (count: number): Command[] => Array.from({ length: count }, () => put('k', 1));

  it('are the CRC-32 of all results so far, at every 1,000th entry', () => {
    const { sums } = stateAfter(remove('none'), ...puts(2_100)).results;
    const wanted = [1_000, 2_000].map((index) => ({
      index,
      crc: crc32(`missing${'applied'.repeat(index - 1)}`)
        .toString(16)
        .padStart(8, '0'),
    }));
    expect(sums).to.deep.equal(wanted);
  });

  it('are the newest sixteen', () => {
    const { sums } = stateAfter(...puts(18_000)).results;
    expect([sums.length, sums[0]?.index]).to.deep.equal([16, 3_000]);
  });

  it('are unknown after a snapshot of level 0, and agree again once the level has risen', () => {
    const state = stateAfter(...puts(500));
    const copy = copyOf(state);
    for (const each of [state, copy]) apply(each, ...puts(600));
    expect(copy.results.sums).to.deep.equal([]);
    for (const each of [state, copy]) apply(each, raise, ...puts(1_000));
    expect(copy.results.sums).to.have.lengthOf(1).and.to.deep.equal(state.results.sums);
  });

  it('continue through a snapshot of level 1', () => {
    const state = stateAfter(raise, ...puts(1_500));
    const copy = copyOf(state);
    for (const each of [state, copy]) apply(each, ...puts(500));
    expect(copy.results.sums).to.have.lengthOf(2).and.to.deep.equal(state.results.sums);
  });
});

describe('forgetting deleted files', () => {
  it('takes every form of a tombstone, but no empty file', () => {
    const lists: HashList[] = [['0'], [0], '0', 0, [], ['0', '0'], ['-1']];
    const names = lists.map((_list, at) => `f${at}`);
    const writes = lists.map((list, at) => write(`f${at}`, 1, list));
    const { files } = stateAfter(raise, ...writes, date(1), forget(1, ...names));
    expect([...files.names()]).to.deep.equal(['f4', 'f5', 'f6']);
  });

  it('spares a file that was deleted later, has no date, or was written again', () => {
    const { files } = stateAfter(
      ...[raise, write('old', 1, ['h']), write('old', 2, '0'), write('back', 1, '0'), date(10)],
      ...[write('back', 2, ['h']), write('young', 1, '0'), date(11), write('undated', 1, '0')],
      forget(10, 'old', 'back', 'young', 'undated'),
    );
    expect([...files.names()]).to.deep.equal(['back', 'young', 'undated']);
    expect(files.forgotten).to.deep.equal({ forgotten: 1, version: 2 });
  });

  it('lets the name start again at version 1, and frees its memory', () => {
    const state = stateAfter(raise, write('a', 1, '0'), date(1), forget(1, 'a'));
    expect([state.bytes, state.filesChangedAt]).to.deep.equal([0, 4]);
    expect(apply(state, write('a', 2, ['h']), write('a', 1, ['h']))).to.deep.equal(['refused', 'applied']);
  });

  it('does not show in a snapshot that was begun before, nor does a date', () => {
    const state = stateAfter(raise, write('a', 1, '0'), write('b', 1, '0'));
    const wanted = allOf(state.snapshot(1));
    const reader = state.snapshot(1);
    apply(state, date(1), forget(1, 'b'));
    expect(allOf(reader)).to.deep.equal(wanted);
  });

  it('agrees with the second implementation, in the order of the list too, through snapshots', () => {
    const name = fc.constantFrom('a', 'b', 'c', 'd', 'e');
    const step = fc.oneof(
      { weight: 5, arbitrary: fc.record({ name, hashList: fc.constantFrom<HashList>(['0'], ['h']) }) },
      { weight: 2, arbitrary: fc.nat(3).map(date) },
      {
        weight: 2,
        arbitrary: fc.tuple(fc.nat(3), fc.array(name)).map(([ms, names]) => forget(ms, ...names)),
      },
      { weight: 1, arbitrary: fc.constant('snapshot' as const) },
    );
    const holds = fc.property(fc.array(step, { minLength: 30, maxLength: 60 }), (steps) => {
      let state = new ServiceState();
      const reference = new Reference(10);
      for (const each of [raise, ...steps]) {
        if (each === 'snapshot') {
          state = copyOf(state);
          continue;
        }
        const next =
          'type' in each ? each : write(each.name, state.files.versionOf(each.name) + 1, each.hashList);
        const entry = {
          term: 1,
          index: state.lastApplied + 1,
          kind: 'command',
          command: encodeCommand(next),
        } as const;
        const bytes = state.bytes + state.growthBy(entry.command);
        expect(state.apply(entry)).to.equal(reference.apply(entry).result);
        expect([state.bytes, isAsReference(state, reference)]).to.deep.equal([bytes, true]);
        expect(state.files.list().map(([file]) => file)).to.deep.equal([...reference.files.keys()]);
      }
    });
    fc.assert(holds, { seed: 1, numRuns: 30 });
  });
});
