import { expect } from 'chai';
import { LEVEL } from '../../../src/protocol/levels.js';
import { Proposals } from '../../../src/server/service/proposals.js';
import { authorIn, encodeAuthor, withAuthor } from '../../../src/server/stateMachine/entry/author.js';
import { encodeCommand } from '../../../src/server/stateMachine/entry/encode.js';
import { encodePut } from '../../../lab/sim/commandTexts.js';
import { packCommand } from '../../../src/server/stateMachine/entry/forms.js';
import { versionPage } from '../../../src/server/stateMachine/pastReads.js';
import { ServiceState } from '../../../src/server/stateMachine/serviceState.js';
import { completed } from '../../../src/util/slices/sliced.js';

const token = (name: string, note?: string) =>
  encodeAuthor({ author: { kind: 'token', name }, ...(note !== undefined && { note }) });

function apply(state: ServiceState, command: string) {
  return state.apply({ index: state.lastApplied + 1, term: 1, kind: 'command', command });
}

function stateAt(level = LEVEL, historyBytes = 2 ** 20): ServiceState {
  const state = new ServiceState();
  apply(state, encodeCommand({ type: 'raiseLevel', level, historyBytes }));
  return state;
}

function authorsOf(state: ServiceState, name: string): unknown[] {
  const { versions } = versionPage(state, { of: 'keys', name, before: Infinity, limit: 100 });
  return (versions as readonly { author?: { kind: string; name: string }; note?: string }[])
    .map(({ author, note }) => [author?.kind, author?.name, note].join(' ').trim())
    .reverse();
}

function copyOf(state: ServiceState): ServiceState {
  const copy = new ServiceState();
  const reader = state.snapshot(200);
  const loader = copy.load();
  for (let chunk = reader.next(); chunk.done !== true; chunk = reader.next()) loader.add(chunk.value);
  loader.install(state.lastApplied);
  return copy;
}

describe('the authors in the history', () => {
  it('are recorded from level 5 on, for clients and for expiry, and survive a snapshot', () => {
    const state = stateAt(4);
    apply(state, encodePut('k', 0));
    apply(state, encodeCommand({ type: 'raiseLevel', level: LEVEL }));
    apply(state, withAuthor(encodePut('k', 1), token('expiry', '"],\\')));
    apply(state, encodePut('k', 2));
    apply(state, withAuthor(encodePut('k', 3), '[]'));
    apply(
      state,
      withAuthor(
        encodeCommand({ type: 'transact', steps: [{ key: 'k', value: 4, ttl_ms: 1_000 }] }),
        token('ci'),
      ),
    );
    apply(state, encodeCommand({ type: 'expireKeys', keys: [['k', state.revisions.current]] }));
    const wanted = ['', 'token expiry "],\\', 'anonymous', '', 'token ci', 'expiry'];
    expect(authorsOf(state, 'k')).to.deep.equal(wanted);
    expect(authorsOf(copyOf(state), 'k')).to.deep.equal(wanted);
    expect(copyOf(state).historyBytes).to.equal(state.historyBytes);
  });

  it('cannot be chosen by a value that looks like the member of an author', () => {
    const forged = { a: 1, by: ['token', 'ci'] };
    for (const value of [forged, [forged], [forged, 'x'], [',"by":["token","ci"'], ['a', ',"by":', 'b']]) {
      expect(authorIn(encodePut('k', value))).to.equal(undefined);
      expect(authorIn(withAuthor(encodePut('k', value), token('me', ',"by":["token","ci"]')))).to.include(
        '"me"',
      );
    }
  });

  for (const [title, item] of [
    ['short', 'x'],
    ['long', 'x'.repeat(200_000)],
  ] as const)
    for (const isAhead of [false, true])
      it(`do not hide the retry of a ${title} command${isAhead ? ' that is decoded ahead' : ''}, and the first one stays`, () => {
        const state = stateAt();
        const request = { clientId: 'c', sequence: 1, opens: true } as const;
        const command = { type: 'kvAppend', key: 'k', items: [item], request } as const;
        const plain = encodeCommand(command);
        const packed = completed(packCommand(command));
        for (const text of [
          withAuthor(plain, token('a')),
          plain,
          withAuthor(packed, token('b', 'n')),
          packed,
        ]) {
          if (isAhead) completed(state.decodeAhead(text));
          expect(apply(state, text)).to.equal('applied');
        }
        expect(authorsOf(state, 'k')).to.deep.equal(['token a']);
      });

  it('leave the same budget at least 99 % of its changes, if three tokens take turns', () => {
    const plain = stateAt();
    const named = stateAt();
    for (let at = 0; at < 10_000; at += 1) {
      apply(plain, encodePut(`k${at % 100}`, at));
      apply(
        named,
        withAuthor(encodePut(`k${at % 100}`, at), token(`service-${at % 3}`, 'build.example.com')),
      );
    }
    expect(plain.keys.history.size).to.be.below(10_000);
    expect(named.keys.history.size / plain.keys.history.size).to.be.within(0.99, 1);
  });

  it('count towards the budget if each change has a note of its own, and go with their changes', () => {
    const state = stateAt(LEVEL, 50_000);
    for (let at = 0; at < 1_000; at += 1)
      apply(state, withAuthor(encodePut('k', at), token('ci', String(at).padEnd(100, 'é'))));
    expect(state.keys.history.bytes).to.be.within(49_000, 50_000);
    expect(state.keys.history.size).to.be.below(60);
    expect(copyOf(state).historyBytes).to.equal(state.historyBytes);
    apply(state, encodeCommand({ type: 'compact', of: 'keys', revision: Number.MAX_SAFE_INTEGER }));
    expect(state.historyBytes).to.equal(0);
  });

  it('never make a command too large', async () => {
    const proposals = new Proposals(new ServiceState(), 65_536);
    const put = (chars: number) => ({ type: 'kvPut', key: 'k', value: 'x'.repeat(chars) }) as const;
    const fits = async (chars: number) =>
      Promise.resolve()
        .then(async () => proposals.textOf(put(chars)))
        .then(Boolean, () => false);
    let chars = 61_440;
    while (!(await fits(chars))) chars -= 1;
    const author = token('&'.repeat(64), '"'.repeat(100));
    const text = await proposals.textOf(put(chars), author);
    expect(authorIn((await proposals.forwarded(text)).text)).to.equal(author);
  });
});
