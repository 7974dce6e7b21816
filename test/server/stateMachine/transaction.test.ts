import { expect } from 'chai';
import { recordOf } from '../../../src/server/stateMachine/changeFeed.js';
import { definitionOf, type Command } from '../../../src/server/stateMachine/commandTable.js';
import { decodeCommand } from '../../../src/server/stateMachine/entry/forms.js';
import { commandOf, encodeCommand } from '../../../src/server/stateMachine/entry/encode.js';
import { copyOf, revisedState, transact, write } from './revisedStates.js';
import { append, apply, numbered, put } from './serviceStates.js';

describe('a transaction', () => {
  const rename = transact(
    { file: 'new', ifRevision: 0, hashlist: ['h'] },
    { file: 'old', ifRevision: 2, delete: true },
  );

  it('gives all changed names one revision, and returns it', () => {
    const state = revisedState(write('old', 1));
    expect(apply(state, rename)).to.deep.equal(['applied:3']);
    expect([recordOf(state, 'files', 'new'), recordOf(state, 'files', 'old')]).to.deep.equal([
      { name: 'new', revision: 3, version: 1, hashlist: ['h'] },
      { name: 'old', revision: 3, version: 2, hashlist: ['0'] },
    ]);
    expect(state.filesChangedAt).to.equal(3);
  });

  it('changes nothing if any condition fails, and returns the position of the first that does', () => {
    const state = revisedState(write('old', 1), write('old', 2));
    expect(apply(state, rename)).to.deep.equal(['conflict:1']);
    expect([state.files.versionOf('new'), state.files.versionOf('old'), state.filesChangedAt]).to.deep.equal([
      0, 2, 3,
    ]);
  });

  it('matches a deleted file by revision 0 or by the revision of its tombstone, and continues its versions', () => {
    const state = revisedState(write('f', 1, ['0']));
    const steps = [
      { ifRevision: 2 },
      { ifRevision: 0, delete: true },
      { ifRevision: 0, hashlist: ['h'] },
      { ifRevision: 0 },
    ] as const;
    expect(apply(state, ...steps.map((step) => transact({ file: 'f', ...step })))).to.deep.equal([
      'applied:3',
      'applied:4',
      'applied:5',
      'conflict:0',
    ]);
    expect(state.files.versionOf('f')).to.equal(2);
  });

  it('treats a version as a condition, and checks the epoch before the steps', () => {
    const state = revisedState({ type: 'raiseEpoch', epoch: 1 });
    const withEpoch = (epoch: number, version: number): Command => ({
      type: 'transact',
      steps: [{ file: 'f', hashlist: [], version }],
      epoch,
    });
    expect(apply(state, withEpoch(0, 2), withEpoch(1, 2), withEpoch(1, 1))).to.deep.equal([
      'epochMoved',
      'conflict:0',
      'applied:5',
    ]);
  });

  it('answers a retry with the first result, also after a snapshot', () => {
    const commands = [
      numbered('a', 1, transact({ key: 'k', ifRevision: 0, value: 1 })),
      numbered('b', 1, transact({ key: 'k', ifRevision: 0, value: 2 })),
    ];
    const state = revisedState(...commands, transact({ key: 'k', delete: true }));
    for (const each of [copyOf(state), state]) {
      expect(apply(each, ...commands)).to.deep.equal(['applied:2', 'conflict:0']);
      expect(each.keys.size).to.equal(0);
    }
  });

  it('has one text, whatever the order of the members of its steps', () => {
    expect(encodeCommand(commandOf(transact({ ttl_ms: 5, value: null, ifRevision: 0, key: 'k' })))).to.equal(
      '{"type":"transact","steps":[{"key":"k","ifRevision":0,"value":null,"ttl_ms":5}]}',
    );
  });

  it('is accepted on a nearly full disk only if it stores nothing', () => {
    const freesSpace = (command: Command) => definitionOf(command).freesSpace?.(0, command);
    const harmless = [
      { file: 'f', delete: true },
      { key: 'a', ifRevision: 2, renew: true },
      { key: 'b' },
    ] as const;
    expect(
      [transact(...harmless), transact(...harmless, { key: 'c', value: null })].map(freesSpace),
    ).to.deep.equal([true, false]);
  });

  for (const steps of [
    '{}',
    '[null]',
    '[[]]',
    '[{}]',
    '[{"file":null}]',
    '[{"file":"a","key":"a"}]',
    '[{"key":"a"},{"key":"a"}]',
    '[{"key":"a","hashlist":[]}]',
    '[{"key":"a","value":1,"delete":true}]',
    '[{"key":"a","delete":false}]',
    '[{"key":"a","renew":true}]',
    '[{"key":"a","ttl_ms":1000}]',
    '[{"key":"a","value":1,"ttl_ms":0}]',
    '[{"key":"a","ifRevision":"1"}]',
    '[{"file":"a","hashlist":null}]',
    '[{"file":"a","version":1}]',
  ])
    it(`is not a command with the steps ${steps}`, () => {
      expect(decodeCommand(`{"type":"transact","steps":${steps}}`)).to.equal(undefined);
    });
});

describe('a key with a time to live', () => {
  const acquire = transact({ key: 'lock', ifRevision: 0, value: ['me'], ttl_ms: 3_000 });
  const renew = transact({ key: 'lock', ifRevision: 2, renew: true });
  const expire = (renewedAt: number): Command => ({ type: 'expireKeys', keys: [['lock', renewedAt]] });

  it('exists until an entry removes it, and the next holder gets a higher revision', () => {
    const state = revisedState(acquire);
    expect(apply(copyOf(state), acquire, expire(2), renew, acquire)).to.deep.equal([
      'conflict:0',
      'applied',
      'conflict:0',
      'applied:6',
    ]);
  });

  it('keeps its revision at a renewal, which an expiry that was proposed earlier cannot override', () => {
    const state = revisedState(acquire, renew);
    expect(apply(state, expire(2))).to.deep.equal(['missing']);
    expect(recordOf(state, 'keys', 'lock')).to.deep.equal({
      name: 'lock',
      revision: 2,
      value: ['me'],
      ttl_ms: 3_000,
    });
    expect(apply(state, expire(3))).to.deep.equal(['applied']);
  });

  it('no longer expires after a put', () => {
    expect(apply(revisedState(acquire, put('lock', 1)), expire(2), expire(3))).to.deep.equal([
      'missing',
      'missing',
    ]);
  });

  it('gets a new revision from an append, but no more time', () => {
    expect(apply(revisedState(acquire, append('lock', 1)), renew, expire(2))).to.deep.equal([
      'conflict:0',
      'applied',
    ]);
  });
});
