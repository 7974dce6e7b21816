import { expect } from 'chai';
import { COUNTER_KEY, judge } from '../../../lab/robustness/checks/etcdHistory.js';

const put = {
  kind: 'kvPut',
  key: 'k',
  value: 'v',
  revision: 2,
  invokedAt: 0,
  returnedAt: 1,
  outcome: { status: 'ok' },
};
const increment = { kind: 'increment', key: COUNTER_KEY, value: '1', revision: 3 };
const putEvent = { key: 'k', value: 'v', revision: 2 };
const incrementEvent = { key: COUNTER_KEY, value: '1', revision: 3 };
const events = [putEvent, incrementEvent];

function verdict(moreCalls: readonly object[], ...seen: readonly (readonly object[])[]) {
  const watched = seen.flatMap((each, watcher) =>
    each.map((event) => ({ kind: 'event', ...event, watcher })),
  );
  const output = [put, increment, ...moreCalls, ...watched].map((line) => `${JSON.stringify(line)}\n`);
  return judge(output.join(''), { watchers: [...seen.keys()], revision: 9, counter: 1 });
}

describe("the verdict on etcd's Go clients", () => {
  it('accepts a correct run', () => {
    expect(verdict([], events, events)).to.include({ events: 2, gaps: 0 });
  });

  it('rejects missing, repeated and reordered events', () => {
    expect(() => verdict([], events, [incrementEvent])).to.throw('no event for');
    expect(() => verdict([], events, [putEvent, ...events])).to.throw('repeated');
    expect(() => verdict([], events, [incrementEvent, putEvent])).to.throw('out of order');
  });

  it('excuses a watcher for exactly the revisions that it was told are compacted', () => {
    expect(verdict([], events, [{ kind: 'gap', from: 1, to: 2 }, incrementEvent])).to.include({ gaps: 1 });
    expect(() => verdict([], events, [{ kind: 'gap', from: 1, to: 1 }, incrementEvent])).to.throw(
      'no event for',
    );
    expect(() => verdict([], [{ kind: 'gap', from: 1, to: 2 }, incrementEvent], [incrementEvent])).to.throw(
      'no event for',
    );
  });

  it('rejects a stale read', () => {
    const read = { kind: 'kvGet', key: 'k', invokedAt: 2, returnedAt: 3, outcome: { status: 'ok' } };
    expect(() => verdict([read], events)).to.throw('"ok":false');
  });

  it('rejects a lost increment', () => {
    const again = { ...incrementEvent, revision: 4, previous: 3 };
    expect(() => verdict([{ ...increment, revision: 4 }], [...events, again])).to.throw('written twice');
  });
});
