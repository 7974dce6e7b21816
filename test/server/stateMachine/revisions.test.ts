import { expect } from 'chai';
import fc from 'fast-check';
import { contentsOf } from '../../../lab/sim/effects.js';
import { isAsReference, Reference } from '../../../lab/sim/reference.js';
import { levelIn } from '../../../src/server/stateMachine/entry/head.js';
import { recordOf } from '../../../src/server/stateMachine/changeFeed.js';
import type { Command } from '../../../src/server/stateMachine/commandTable.js';
import { encodeCommand } from '../../../src/server/stateMachine/entry/encode.js';
import { SESSIONS_MAX } from '../../../src/server/stateMachine/sessions.js';
import { SnapshotError } from '../../../src/server/stateMachine/statePart.js';
import {
  anyCommand,
  copyOf,
  enableRevisions,
  keepingRemoved,
  newState,
  revisedState,
  transact,
  write,
} from './revisedStates.js';
import { allOf, append, apply, install, put, remove } from './serviceStates.js';

const levelOne: Command = { type: 'raiseLevel', level: 1 };

describe('revisions', () => {
  it('are the indexes of the entries that last changed a name', () => {
    const state = revisedState(
      write('f', 1),
      put('k', []),
      append('k', 1),
      write('f', 1),
      write('gone', 1, ['0']),
    );
    expect([
      recordOf(state, 'files', 'f'),
      recordOf(state, 'keys', 'k'),
      recordOf(state, 'files', 'gone'),
    ]).to.deep.equal([
      { name: 'f', revision: 2, version: 1, hashlist: ['h'] },
      { name: 'k', revision: 4, value: [1] },
      { name: 'gone', revision: 6, version: 1, hashlist: ['0'] },
    ]);
    expect(recordOf(state, 'keys', 'f')).to.deep.equal({ name: 'f', revision: 0, removed: true });
  });

  it('of earlier records are that of the entry that raised the level, with or without a snapshot in between', () => {
    const replayed = newState();
    apply(replayed, write('f', 1), put('k', 1), put('other', 2));
    for (const state of [copyOf(replayed), replayed]) {
      apply(state, enableRevisions, put('other', 3));
      for (const each of [state, copyOf(state)])
        expect([recordOf(each, 'files', 'f').revision, recordOf(each, 'keys', 'k').revision]).to.deep.equal([
          4, 4,
        ]);
    }
  });

  it('do not exist below level 2: the new commands are refused, and snapshots keep their format', () => {
    const state = newState();
    apply(state, levelOne, write('f', 1, ['0']), put('k', 1), put('gone', 1), remove('gone'));
    expect(
      apply(
        state,
        transact({ key: 'k', value: 2 }),
        { type: 'expireKeys', keys: [] },
        { type: 'beginTimeline', id: 't' },
      ),
    ).to.deep.equal(['refused', 'refused', 'refused']);
    const [level, , ...rest] = JSON.parse(allOf(state.snapshot(1_000)).join()) as unknown[];
    expect([level, ...rest]).to.deep.equal([{ level: 1 }, ['f', 1, ['0']], { k: 'k', v: 1 }]);
  });

  it('do not count towards the size of the state, and neither do removed names', () => {
    const commands = [write('f', 1), put('k', [1]), append('k', 2), put('gone', 1), remove('gone')];
    const older = newState();
    apply(older, ...commands);
    expect(revisedState(...commands).bytes).to.equal(older.bytes);
  });

  it('continue above `atLeast` after a restore, also from a snapshot, and never fall', () => {
    const raise = { ...enableRevisions, atLeast: 5_000 };
    expect(levelIn(encodeCommand(raise))).to.equal(2);
    const restored = newState();
    apply(restored, put('old', 1), raise);
    const state = copyOf(restored);
    apply(state, put('new', 1), { type: 'beginTimeline', id: 'a', atLeast: 7 }, put('later', 1));
    apply(state, { type: 'beginTimeline', id: 'b', atLeast: 9_000 }, put('last', 1));
    expect(['old', 'new', 'later', 'last'].map((key) => recordOf(state, 'keys', key).revision)).to.deep.equal(
      [5_000, 5_001, 5_003, 9_001],
    );
  });

  it('are stored in snapshots in a fixed format', () => {
    const state = newState(keepingRemoved(1));
    apply(state, write('old', 1), enableRevisions, { type: 'beginTimeline', id: 't' }, write('f', 1, ['0']));
    apply(
      state,
      transact({ key: 'lock', value: 'me', ttl_ms: 9_000 }, { key: 'x', value: 1 }, { key: 'y', value: 1 }),
    );
    apply(state, remove('x'), remove('y'), put('k', 2));
    const [level, , ...rest] = JSON.parse(allOf(state.snapshot(1_000)).join()) as unknown[];
    expect([level, ...rest]).to.deep.equal([
      { level: 2 },
      ['old', 1, ['h']],
      ['f', 1, ['0'], null, 4],
      { k: 'lock', v: 'me', r: 5, ttl: 9_000, at: 5 },
      { k: 'k', v: 2, r: 8 },
      { revisions: { first: 2, offset: 0, timelines: [{ id: 't', term: 1 }] } },
      { removed: 'keys', horizon: 6 },
      { removed: 'keys', name: 'y', r: 7 },
    ]);
  });

  it('survive a snapshot of a list that is split into several records, as does its time to live', () => {
    const value = Array.from({ length: 30 }, () => 'x'.repeat(1_000));
    const state = revisedState(transact({ key: 'k', value, ttl_ms: 2_000 }), append('k', 1));
    expect(allOf(state.snapshot(200)).join()).to.include('"more"');
    expect(recordOf(copyOf(state), 'keys', 'k')).to.deep.equal({
      name: 'k',
      revision: 3,
      value: [...value, 1],
      ttl_ms: 2_000,
    });
  });

  it('drop the same removed names on a server that has loaded them in another order', () => {
    const state = newState(keepingRemoved(2));
    apply(state, enableRevisions, put('a', 1), put('b', 1), put('c', 1), remove('a'), remove('b'));
    const reader = state.snapshot(1);
    const copy = newState(keepingRemoved(2));
    const later = [remove('c'), put('d', 1)];
    // The first of these drops `a`, which the snapshot then returns after `b`.
    apply(state, ...later);
    install(copy, allOf(reader), 6);
    apply(copy, ...later);
    expect(contentsOf(copy)).to.equal(contentsOf(state));
  });

  for (const chunk of [
    '[["f",1,["h"],null]]',
    '[["f",1,["h"],null,-1]]',
    '[{"k":"k","v":1,"r":"2"}]',
    '[{"k":"k","v":1,"r":2,"ttl":5}]',
    '[{"k":"k","v":1,"ttl":5,"at":2}]',
    '[{"revisions":null}]',
    '[{"revisions":{"first":1,"offset":0,"timelines":[{"id":"t"}]}}]',
    '[{"removed":"blocks","name":"a","r":1}]',
    '[{"removed":"keys","name":"a"}]',
    '[{"removed":"keys","name":"a","r":1},{"removed":"keys","name":"a","r":2}]',
  ])
    it(`are refused in a corrupt snapshot: ${chunk}`, () => {
      expect(() => install(newState(), [chunk], 1)).to.throw(SnapshotError);
    });

  it('agree with the reference implementation after every entry, and predict their growth', () => {
    fc.assert(
      fc.property(
        fc.array(anyCommand, { minLength: 20, maxLength: 60 }),
        fc.nat(10),
        (commands, enableAt) => {
          const state = newState();
          const reference = new Reference(SESSIONS_MAX);
          for (const commandFor of commands.toSpliced(enableAt, 0, () => enableRevisions)) {
            const command = encodeCommand(commandFor(state));
            const entry = { index: state.lastApplied + 1, term: 1, kind: 'command', command } as const;
            const before = state.bytes;
            const growth = state.growthBy(command);
            const { result, isEffective } = reference.apply(entry);
            expect(state.apply(entry), command).to.equal(result);
            expect(isAsReference(state, reference), command).to.equal(true);
            if (isEffective || (result === 'applied' && !command.includes('"request"')))
              expect(state.bytes - before, command).to.equal(growth);
          }
        },
      ),
    );
  });

  it('are the same on a server that loads a snapshot which was read while entries were applied', () => {
    const commands = fc.array(anyCommand, { minLength: 15, maxLength: 40 });
    fc.assert(
      fc.property(commands, commands, (before, after) => {
        const state = newState(keepingRemoved(3));
        const copy = newState(keepingRemoved(3));
        apply(state, enableRevisions);
        for (const commandFor of before) apply(state, commandFor(state));
        const index = state.lastApplied;
        const reader = state.snapshot(1);
        const later = after.map((commandFor) => {
          const command = commandFor(state);
          return { command, results: apply(state, command) };
        });
        install(copy, allOf(reader), index);
        for (const { command, results } of later) expect(apply(copy, command)).to.deep.equal(results);
        expect(contentsOf(copy)).to.equal(contentsOf(state));
      }),
    );
  });
});
