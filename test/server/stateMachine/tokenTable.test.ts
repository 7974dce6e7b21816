import { expect } from 'chai';
import { LEVEL } from '../../../src/protocol/levels.js';
import type { TokenRecord } from '../../../src/protocol/tokens.js';
import { digestOfToken } from '../../../src/util/tokenDigest.js';
import type { Command } from '../../../src/server/stateMachine/commandTable.js';
import { encodeCommand } from '../../../src/server/stateMachine/entry/encode.js';
import { packCommand } from '../../../src/server/stateMachine/entry/forms.js';
import { freesSpace } from '../../../src/server/stateMachine/entry/head.js';
import { entryLabel } from '../../../src/server/stateMachine/entry/label.js';
import { ServiceState } from '../../../src/server/stateMachine/serviceState.js';
import { SnapshotError } from '../../../src/server/stateMachine/statePart.js';
import { TOKENS_MAX } from '../../../src/server/stateMachine/tokenTable.js';
import { completed } from '../../../src/util/slices/sliced.js';

const token = (name: string): TokenRecord => ({ digest: digestOfToken(name), name, permissions: 'read' });
const tokensOf = (count: number): TokenRecord[] => Array.from({ length: count }, (_, at) => token(`t${at}`));
const add = (...tokens: readonly TokenRecord[]): Command => ({ type: 'addTokens', tokens });
const revoke = (...names: readonly string[]): Command => ({
  type: 'revokeTokens',
  digests: names.map(digestOfToken),
});

/** Also checks the growth that the command announces. */
function apply(state: ServiceState, command: Command): string {
  const text = encodeCommand(command);
  const bytes = state.bytes + state.growthBy(text);
  const result = state.apply({ term: 1, index: state.lastApplied + 1, kind: 'command', command: text });
  if (result !== 'refused') expect(state.bytes).to.equal(bytes);
  return result;
}

function stateAfter(...commands: readonly Command[]): ServiceState {
  const state = new ServiceState();
  for (const command of [{ type: 'raiseLevel', level: LEVEL } as const, ...commands]) apply(state, command);
  return state;
}

function install(state: ServiceState, chunks: Iterator<string>): void {
  const loader = state.load();
  for (const chunk of { [Symbol.iterator]: () => chunks }) loader.add(chunk);
  loader.install(9);
}

describe('the table of tokens', () => {
  it('takes no token below its feature level', () => {
    const state = new ServiceState();
    apply(state, { type: 'raiseLevel', level: 6 });
    expect([apply(state, add(token('a'))), apply(state, revoke('a'))]).to.deep.equal(['refused', 'refused']);
    expect(state.tokens.isEmpty).to.equal(true);
  });

  it('replaces the token of a digest', () => {
    const wider = { ...token('a'), permissions: 'write', expires_at: 5 };
    const { tokens } = stateAfter(add(token('a')), add(token('a'), wider));
    expect([tokens.size, ...tokens.values()]).to.deep.equal([1, wider]);
  });

  it('keeps a digest revoked, whether or not it has had the token', () => {
    const state = stateAfter(add(token('a')), revoke('a', 'a', 'of a file'), revoke('a'));
    expect(apply(state, add(token('a'), token('of a file'), token('b')))).to.equal('applied');
    expect([state.tokens.size, ...state.tokens.values()]).to.deep.equal([1, token('b')]);
    expect(state.tokens.get(digestOfToken('a'))).to.equal('revoked');
  });

  it('refuses all tokens of a command that exceeds its limit, until one is revoked', () => {
    const state = stateAfter();
    state.tokens.add(tokensOf(TOKENS_MAX - 1));
    expect(apply(state, add(token('a'), token('b')))).to.equal('tooLarge');
    expect(state.tokens.get(digestOfToken('a'))).to.equal(undefined);
    apply(state, revoke('t0'));
    expect(apply(state, add(token('a'), token('b'), token('t1')))).to.equal('applied');
  });

  it('accepts a revocation in a full store, however long it is', () => {
    const text = encodeCommand(revoke(...tokensOf(1_000).map(({ name }) => name)));
    expect(freesSpace(text, stateAfter().growthBy(text))).to.equal(true);
  });

  it('is in a snapshot as it was at the beginning, and reports the installation', () => {
    const source = stateAfter(add(token('a'), token('b')), revoke('b'));
    const chunks = source.snapshot(100);
    apply(source, revoke('a'));
    const state = stateAfter(add(token('replaced')));
    let changes = 0;
    state.tokens.onChanged = () => (changes += 1);
    install(state, chunks);
    expect([...state.tokens.values(), ...state.tokens.revokedDigests()]).to.deep.equal([
      token('a'),
      digestOfToken('b'),
    ]);
    expect(changes).to.equal(1);
  });

  it('stays while the state is dropped for a snapshot', () => {
    const state = stateAfter(add(token('a')));
    state.drop();
    expect(state.tokens.get(digestOfToken('a'))).to.deep.equal(token('a'));
  });

  for (const records of [
    [{ token: null }],
    [{ revoked: 'short' }],
    [{ token: token('a') }, { revoked: digestOfToken('a') }],
  ])
    it(`refuses a snapshot with ${JSON.stringify(records).slice(0, 20)}`, () => {
      expect(() => install(new ServiceState(), [JSON.stringify(records)].values())).to.throw(SnapshotError);
    });

  it('changes no key, and leaves nothing in a history', () => {
    const state = stateAfter({ type: 'keepHistory', keys_bytes: 10_000 }, add(token('a')), revoke('b'));
    expect([state.keys.size, state.historyBytes]).to.deep.equal([0, 0]);
  });

  it('shows the readers of the log no digest and no name, in any form of its entries', () => {
    const many = tokensOf(10_000);
    const texts = [
      encodeCommand({ type: 'addTokens', tokens: many }),
      encodeCommand({ type: 'revokeTokens', digests: many.map(({ digest }) => digest) }),
      completed(packCommand(add(token('a')))),
      '{"type":"addTokens","tokens":[{"name":"invalid"}]}',
    ];
    for (const command of texts) expect(entryLabel({ kind: 'command', command })).to.equal('tokens');
  });
});
