import { expect } from 'chai';
import fc from 'fast-check';
import { SINGLE, type ChangeResult, type CommandResult } from '../../../src/protocol/command.js';
import type { ClientChange, Command } from '../../../src/server/stateMachine/commandTable.js';
import { encodeCommand } from '../../../src/server/stateMachine/entry/encode.js';
import { ServiceState } from '../../../src/server/stateMachine/serviceState.js';
import { SESSIONS_MAX } from '../../../src/server/stateMachine/sessions.js';
import {
  append,
  apply,
  applyTexts,
  install,
  numbered,
  opened,
  SALT,
  openSession,
  put,
} from './serviceStates.js';

function update(name: string, version: number): ClientChange {
  return { type: 'updateFile', name, version, hashList: [`${name}${version}`] };
}

/** Names that clients may choose. */
const NAMES = ['a', '7', '1c'];

/** A request of a session, by its number. */
function used(clientId: string, sequence: number): Command {
  return numbered(clientId, sequence, append('used', `${clientId}${sequence}`));
}

describe('sessions', () => {
  describe('a retry', () => {
    it('of an append has its result and no second effect', () => {
      const state = new ServiceState();
      const request = numbered(opened(state), 1, append('a', 'x'));
      expect(apply(state, request, request, request)).to.deep.equal(['applied', 'applied', 'applied']);
      expect(state.keys.get('a')).to.deep.equal(['x']);
    });

    it('of a put does not undo what others have put since', () => {
      const state = new ServiceState();
      const request = numbered(opened(state), 1, put('a', 'mine'));
      expect(apply(state, request, put('a', 'theirs'), request)).to.deep.equal([
        'applied',
        'applied',
        'applied',
      ]);
      expect(state.keys.get('a')).to.equal('theirs');
    });

    it('of an update that was done does not turn into a refusal', () => {
      const state = new ServiceState();
      const request = numbered(opened(state), 1, update('a', 1));
      expect(apply(state, request, request, update('a', 2), request)).to.deep.equal([
        'applied',
        'applied',
        'applied',
        'applied',
      ]);
      expect(state.files.versionOf('a')).to.equal(2);
    });

    it('of an update that was refused stays refused, though it would be right by now', () => {
      const state = new ServiceState();
      const request = numbered(opened(state), 1, update('a', 2));
      expect(apply(state, request, update('a', 1), request)).to.deep.equal(['refused', 'applied', 'refused']);
      expect(state.files.versionOf('a')).to.equal(1);
    });

    it('of an append to no list stays notAList', () => {
      const state = new ServiceState();
      const request = numbered(opened(state), 1, append('a', 'x'));
      expect(apply(state, put('a', 0), request, put('a', []), request)[3]).to.equal('notAList');
      expect(state.keys.get('a')).to.deep.equal([]);
    });

    it('without a request id is none: it is a command of its own', () => {
      const state = new ServiceState();
      apply(state, append('a', 'x'), append('a', 'x'));
      expect([state.keys.get('a'), state.sessions.size]).to.deep.equal([['x', 'x'], 0]);
    });
  });

  it('a request before the last one of its session is stale, and takes no effect', () => {
    const state = new ServiceState();
    const me = opened(state);
    const first = numbered(me, 1, append('a', 1));
    const second = numbered(me, 2, append('a', 2));
    expect(apply(state, first, second, first, numbered(me, 1, append('a', 3)), second)).to.deep.equal([
      'applied',
      'applied',
      'stale',
      'stale',
      'applied',
    ]);
    expect(state.keys.get('a')).to.deep.equal([1, 2]);
  });

  describe('a request id that comes with another command is reused, and takes no effect', () => {
    const others: Record<string, ClientChange> = {
      'another item': append('a', 'y'),
      'another key': append('b', 'x'),
      'another kind': put('a', ['x']),
      'an update': update('a', 1),
    };
    for (const [what, other] of Object.entries(others)) {
      it(what, () => {
        const state = new ServiceState();
        const me = opened(state);
        const first = numbered(me, 3, append('a', 'x'));
        apply(state, used(me, 1), first);
        expect(apply(state, numbered(me, 3, other), first)).to.deep.equal(['reused', 'applied']);
        expect([state.keys.get('a'), state.keys.get('b'), state.files.size]).to.deep.equal([
          ['x'],
          undefined,
          0,
        ]);
      });
    }
  });

  describe('a session', () => {
    it('has the index of the entry that opened it as its id', () => {
      const state = new ServiceState();
      expect(apply(state, openSession, put('a', 1), openSession, openSession)).to.deep.equal([
        `opened:1${SALT}`,
        'applied',
        `opened:3${SALT}`,
        `opened:4${SALT}`,
      ]);
      expect([state.sessions.size, state.keys.size]).to.deep.equal([3, 1]);
    });

    it('that was never opened takes no request, whatever its number: nobody can tell whether it is a retry', () => {
      const state = new ServiceState();
      opened(state);
      for (const name of [`2${SALT}`, `01${SALT}`, '9'.repeat(11), '9'.repeat(40)])
        expect(apply(state, used(name, 1), used(name, 2))).to.deep.equal([
          'sessionExpired',
          'sessionExpired',
        ]);
      expect([state.keys.get('used'), state.sessions.size]).to.deep.equal([undefined, 1]);
    });

    it('may begin with any number, leave numbers out, and not come back to them', () => {
      const state = new ServiceState();
      const me = opened(state);
      const sequences = [3, 5, 100, 50, 101, Number.MAX_SAFE_INTEGER, 1];
      expect(apply(state, ...sequences.map((sequence) => used(me, sequence)))).to.deep.equal([
        'applied',
        'applied',
        'applied',
        'stale',
        'applied',
        'applied',
        'stale',
      ]);
    });

    it('has nothing to do with another', () => {
      const state = new ServiceState();
      const ids = [opened(state), opened(state), opened(state)];
      for (const id of ids)
        expect(apply(state, used(id, 1), used(id, 2))).to.deep.equal(['applied', 'applied']);
      for (const id of ids)
        expect(apply(state, used(id, 1), used(id, 2))).to.deep.equal(['stale', 'applied']);
      expect(state.keys.get('used')).to.have.length(2 * ids.length);
    });
  });

  describe('a client that names itself', () => {
    const names = ['laptop-7', '7', '1234567890', '7a', ' 7', '7.0', '-7', '٧', '__proto__', '8e03978e-40d5'];

    it('opens its session with its first request', () => {
      const state = new ServiceState();
      for (const name of names)
        expect(apply(state, used(name, 1), used(name, 1), used(name, 2), used(name, 1)), name).to.deep.equal([
          'applied',
          'applied',
          'applied',
          'stale',
        ]);
      expect(state.keys.get('used')).to.deep.equal(names.flatMap((name) => [`${name}1`, `${name}2`]));
      expect(state.sessions.size).to.equal(names.length);
    });

    it('begins with 1: any other number could be that of a retry', () => {
      const state = new ServiceState();
      expect(apply(state, used('me', 2), used('me', Number.MAX_SAFE_INTEGER))).to.deep.equal([
        'sessionExpired',
        'sessionExpired',
      ]);
      expect([state.keys.get('used'), state.sessions.size]).to.deep.equal([undefined, 0]);
    });

    it('has its first result again, were it a refusal', () => {
      const state = new ServiceState();
      const request = numbered('me', 1, update('a', 2));
      expect(apply(state, request, update('a', 1), request)).to.deep.equal(['refused', 'applied', 'refused']);
    });

    it('stays refused in a log of an earlier version, where its requests were refused', () => {
      const state = new ServiceState();
      const text = '{"type":"kvPut","key":"a","value":1,"request":{"clientId":"me","sequence":1}}';
      expect(applyTexts(state, text)).to.deep.equal(['sessionExpired']);
      expect([state.keys.size, state.sessions.size]).to.deep.equal([0, 0]);
    });

    it('is known by its request 1 also when an earlier version wrote the first attempt into the log', () => {
      const state = new ServiceState();
      install(state, ['[{"s":["me",0,"none",0,1]}]'], 1);
      const text = '{"type":"kvAppend","key":"a","items":["x"],"request":{"clientId":"me","sequence":1}}';
      expect(applyTexts(state, text)).to.deep.equal(['applied']);
      expect(apply(state, numbered('me', 1, append('a', 'x')))).to.deep.equal(['applied']);
      expect(state.keys.get('a')).to.deep.equal(['x']);
    });

    it('is forgotten like any other: its next request is refused, and its first one is done again', () => {
      const state = new ServiceState(1);
      expect(apply(state, used('me', 1), openSession, used('me', 2), used('me', 1))).to.deep.equal([
        'applied',
        `opened:2${SALT}`,
        'sessionExpired',
        'applied',
      ]);
      expect(state.keys.get('used')).to.deep.equal(['me1', 'me1']);
    });
  });

  describe('that a server has made up when it had applied an index', () => {
    const made = (clientId: string, opens: number): Command => ({
      ...append('used', clientId),
      request: { clientId, sequence: 1, opens },
    });

    it('is opened by its first request, for as many entries as there may be sessions', () => {
      for (const [before, result] of [
        [2, 'applied'],
        [3, 'sessionExpired'],
      ] as const) {
        const state = new ServiceState(3);
        apply(state, ...Array.from({ length: before }, () => openSession));
        expect(apply(state, made('07', 0), made('07', 0))).to.deep.equal([result, result]);
        expect(state.keys.get('used')).to.deep.equal(result === 'applied' ? ['07'] : undefined);
      }
    });

    it('is not opened by an entry from before', () => {
      const state = new ServiceState(3);
      expect(apply(state, openSession, made('07', 2), made('07', 2))).to.deep.equal([
        `opened:1${SALT}`,
        'sessionExpired',
        'applied',
      ]);
    });

    it('does nothing twice, however soon it is forgotten and its first request comes again', () => {
      for (let others = 0; others < 6; others += 1) {
        const state = new ServiceState(3);
        apply(state, made('07', 0), ...Array.from({ length: others }, () => openSession), made('07', 0));
        expect(state.keys.get('used'), `${others} others`).to.deep.equal(['07']);
      }
    });
  });

  describe('forgets', () => {
    it('the session that was silent the longest, when there is one more than it remembers', () => {
      const state = new ServiceState(3);
      const a = opened(state);
      const b = opened(state);
      const c = opened(state);
      const d = opened(state);
      expect(state.sessions.size).to.equal(3);
      expect(apply(state, used(a, 1), used(b, 1), used(c, 1), used(d, 1))).to.deep.equal([
        'sessionExpired',
        'applied',
        'applied',
        'applied',
      ]);
    });

    it('none that has had a request since, or one again', () => {
      const state = new ServiceState(3);
      const a = opened(state);
      const b = opened(state);
      const c = opened(state);
      apply(state, used(b, 1), used(c, 1), used(a, 2), used(b, 1));
      const d = opened(state);
      expect(apply(state, used(c, 2), used(a, 3), used(b, 2), used(d, 2))).to.deep.equal([
        'sessionExpired',
        'applied',
        'applied',
        'applied',
      ]);
    });

    it('none on account of a request that it refuses', () => {
      const state = new ServiceState(2);
      const a = opened(state);
      const b = opened(state);
      apply(state, used(a, 3), used(b, 1), used(`77${SALT}`, 1), used('d', 9), used(a, 2));
      opened(state);
      expect(apply(state, used(b, 2), used(a, 4))).to.deep.equal(['applied', 'sessionExpired']);
    });

    it('a session for good: a retry is not done a second time, were it the first request', () => {
      const state = new ServiceState(1);
      const me = opened(state);
      expect(apply(state, used(me, 1), openSession, used(me, 1), used(me, 2))).to.deep.equal([
        'applied',
        `opened:3${SALT}`,
        'sessionExpired',
        'sessionExpired',
      ]);
      expect(state.keys.get('used')).to.deep.equal([`${me}1`]);
    });

    it('none of 50,000', () => {
      const state = new ServiceState();
      for (let session = 0; session < SESSIONS_MAX; session += 1) opened(state);
      expect(state.sessions.size).to.equal(50_000);
      expect(apply(state, used(`1${SALT}`, 2))).to.deep.equal(['applied']);
      opened(state);
      expect(apply(state, ...[1, 2, 3].map((index) => used(`${index}${SALT}`, 3)))).to.deep.equal([
        'applied',
        'sessionExpired',
        'applied',
      ]);
    });
  });

  it('is the same as a plain list of sessions in order of their last use, whatever is sent', () => {
    const request = fc.record({
      clientId: fc.oneof(
        fc.integer({ min: 1, max: 12 }).map((index) => `${index}${SALT}`),
        fc.constantFrom(...NAMES),
      ),
      sequence: fc.integer({ min: 1, max: 4 }),
      item: fc.nat(1),
    });
    const requests = fc.array(fc.option(request, { freq: 3 }), { maxLength: 60 });
    fc.assert(
      fc.property(fc.integer({ min: 1, max: 5 }), requests, (max, sent) => {
        const state = new ServiceState(max);
        const model = new Model(max);
        for (const each of [null, null, ...sent]) {
          const command =
            each === null ? openSession : numbered(each.clientId, each.sequence, append('a', each.item));
          expect(apply(state, command)).to.deep.equal([model.apply(command)]);
          expect([state.sessions.size, state.keys.get('a') ?? []]).to.deep.equal([
            model.sessions.length,
            model.items,
          ]);
        }
      }),
      { numRuns: 500 },
    );
  });

  it('a request with a name of its own takes effect once, belongs to no session, and has none forgotten', () => {
    const state = new ServiceState(2);
    const me = opened(state);
    const single = numbered(me, SINGLE, append('a', 'once'));
    const client = numbered(me, 1, append('a', 'client'));
    expect(apply(state, single, client, single, client)).to.deep.equal([
      'applied',
      'applied',
      'applied',
      'applied',
    ]);
    expect(state.keys.get('a')).to.deep.equal(['once', 'client']);
    expect(apply(state, numbered(me, SINGLE, append('a', 'another')))).to.deep.equal(['reused']);
    for (let name = 0; name < 10; name += 1) apply(state, numbered(`${name}`, SINGLE, append('b', 'x')));
    expect(apply(state, numbered(me, 2, append('a', 'two')))).to.deep.equal(['applied']);
    expect(state.sessions.size).to.equal(3);
  });
});

/** A model of the sessions, written without regard to speed. */
class Model {
  sessions: { id: string; sequence: number; text: string; result: ChangeResult }[] = [];
  readonly items: unknown[] = [];
  private index = 0;

  constructor(private readonly max: number) {}

  apply(command: Command): CommandResult {
    this.index += 1;
    if (command.type === 'openSession') {
      this.use({ id: `${this.index}${SALT}`, sequence: 0, text: '', result: 'none' });
      return `opened:${this.index}${SALT}`;
    }
    const { clientId = '', sequence = 0 } = command.request ?? {};
    const text = encodeCommand(command);
    const known = this.sessions.find(({ id }) => id === clientId);
    const isNamed = NAMES.includes(clientId);
    if (known === undefined && !(isNamed && sequence === 1)) return 'sessionExpired';
    if (known !== undefined && sequence < known.sequence) return 'stale';
    const isRetry = sequence === known?.sequence;
    if (isRetry && known.text !== text) return 'reused';
    if (!isRetry && command.type === 'kvAppend') this.items.push(...command.items);
    this.use({ id: clientId, sequence, text, result: 'applied' });
    return 'applied';
  }

  private use(session: Model['sessions'][number]): void {
    this.sessions = [...this.sessions.filter(({ id }) => id !== session.id), session].slice(-this.max);
  }
}
