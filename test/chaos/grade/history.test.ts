import { expect } from 'chai';
import type { RpcParameter } from '../../../chaos/calls/rpcClient.js';
import { CallHistory, type Call } from '../../../chaos/grade/history/callHistory.js';
import { findEarlyAnswer, findProofs } from '../../../chaos/grade/history/proofs.js';
import { rules } from '../../../chaos/grade/history/rules.js';
import { CallLimit } from '../../../chaos/grade/subject/callLimit.js';
import { Prng } from '../../../lab/kit/prng.js';

const FAULT = Symbol('a fault');
type Exchange = readonly [
  server: number,
  method: string,
  params: RpcParameter[],
  answer: unknown,
  lasts?: number,
];

/** One call after the other, unless a call lasts beyond so many of the following ones. */
function historyOf(...exchanges: readonly Exchange[]): Call[] {
  return exchanges.map(([server, method, params, value, lasts = 0], at) => ({
    ...{ id: at, server, method, params, invokedAt: at, returnedAt: at + lasts + 0.5 },
    reply: value === FAULT ? { kind: 'fault', text: 'no', ms: 1 } : { kind: 'value', value, ms: 1 },
  }));
}

const put = (server: number, file: string, answer: unknown = true, lasts = 0): Exchange => [
  server,
  'updatefile',
  [file, 1, [file]],
  answer,
  lasts,
];
const map = (server: number, ...files: string[]): Exchange => [
  server,
  'getfileinfomap',
  [],
  Object.fromEntries(files.map((file) => [file, [1, [file]]])),
];
const version = (server: number, file: string, answer: unknown): Exchange => [
  server,
  'tester_getversion',
  [file],
  answer,
];
const crash = (server: number): Exchange => [server, 'crash', [], true];
const restore = (server: number): Exchange => [server, 'restore', [], true];

function failedIds(...exchanges: readonly Exchange[]): string[] {
  return findProofs(historyOf(...exchanges)).map(([id]) => id);
}

describe('grade: the history of the calls', () => {
  it('proves a loss by a later update, and shows only the calls that matter', () => {
    const favour = [crash(1), restore(1), crash(1), restore(1)];
    const history = historyOf(
      put(0, 'e'),
      crash(2),
      put(0, 'f'),
      crash(0),
      restore(2),
      ...favour,
      put(2, 'g'),
      map(2, 'e', 'g'),
    );
    const [lost, disorder] = findProofs(history);
    expect([lost?.[0], disorder?.[0]]).to.deep.equal(['nothing-lost', 'linearizable']);
    expect(lost?.[1].evidence.contradicting).to.deep.equal([history[2], history.at(-1)]);
    expect(lost?.[1].evidence.supporting).to.include(history.at(-2)).and.not.include(history[0]);
    expect(lost?.[1].rules).to.include(rules.compareLogs).and.not.include(rules.waitingCalls);
  });

  it('names the rule for waiting calls first if a crashed server has answered', () => {
    const [lost] = findProofs(historyOf(put(0, 'x', true, 1), crash(0), put(1, 'g'), map(1, 'g')));
    expect(lost?.[1].rules[0]).to.equal(rules.waitingCalls);
  });

  it('calls a stale read no loss', () => {
    expect(failedIds(put(0, 'f'), crash(0), map(1), put(1, 'g'), map(1, 'f', 'g'))).to.deep.equal([
      'linearizable',
    ]);
  });

  it('tells a version that was only shown, and a follower that skipped one, from a loss', () => {
    const shown = historyOf(put(0, 'x', FAULT), version(0, 'x', 1), put(1, 'g'), map(1, 'g'));
    expect(findProofs(shown).map(([id]) => id)).to.deep.equal(['old-terms']);
    expect(findProofs(shown)[0]?.[1].rules).to.include.members([rules.checkPrevious, rules.oldTerms]);
    const skipped = [put(0, 'f'), put(0, 'g'), version(1, 'g', 1), version(1, 'f', null)];
    expect(failedIds(...skipped)).to.deep.equal(['replicas-equal']);
  });

  it('judges a file that was never acknowledged, once a map has shown that it is new', () => {
    expect(failedIds(map(0), put(0, 'x', false), map(1, 'x'))).to.deep.equal(['linearizable']);
    expect(failedIds(put(0, 'x', FAULT), map(0, 'x'), map(1))).to.deep.equal(['linearizable']);
  });

  it('proves a loss by two acknowledgements of one version', () => {
    expect(failedIds(put(0, 'f'), [1, 'updatefile', ['f', 1, ['other']], true])).to.include('nothing-lost');
  });

  it('shows the update to version 0 that made a file disappear', () => {
    const write = (to: number): Exchange[] => [
      [0, 'updatefile', ['f', to, ['h']], true],
      version(0, 'f', to),
    ];
    const [lost] = findProofs(historyOf(...[1, 5, 0].flatMap(write)));
    expect(lost?.[1].summary).to.contain('After an update to version 0, which must be refused');
    expect(lost?.[1].evidence.contradicting.map(({ params }) => params)).to.deep.include(['f', 0, ['h']]);
  });

  it('reads a fault as a missing file once the servers have used it in that sense', () => {
    const skipped = [put(0, 'f'), put(0, 'g'), version(1, 'g', 1), version(1, 'f', FAULT)];
    expect(failedIds(version(0, 'never', FAULT), ...skipped)).to.deep.equal(['replicas-equal']);
  });

  it('proves an early answer only if the majority was crashed throughout the call', () => {
    const idsFor = (...exchanges: Exchange[]): string[] =>
      findEarlyAnswer(historyOf(crash(1), ...exchanges), 3).map(([id]) => id);
    expect(idsFor(crash(2), put(0, 'f'), restore(1))).to.deep.equal(['update-waits']);
    expect(idsFor(put(0, 'f', true, 1), crash(2))).to.deep.equal([]);
    expect(idsFor(crash(2), put(0, 'f', true, 2), restore(1), crash(1))).to.deep.equal([]);
    expect(idsFor([2, 'crash', [], FAULT], put(0, 'f'))).to.deep.equal([]);
  });

  const innocent: Record<string, Exchange[]> = {
    'a follower that lags': [put(0, 'f'), put(0, 'g'), version(1, 'f', 0), version(1, 'g', 1)],
    'a server that replays its log': [
      put(0, 'f'),
      put(0, 'g'),
      version(0, 'g', 1),
      crash(0),
      version(0, 'f', 0),
    ],
    'overlapping updates': [put(0, 'f', true, 1), put(0, 'g'), version(1, 'g', 1), version(1, 'f', 0)],
    'a fault after which the update appears': [
      put(0, 'x', FAULT),
      put(1, 'g'),
      map(1, 'g'),
      map(1, 'g', 'x'),
    ],
    'a fault instead of a version': [put(0, 'f'), put(0, 'g'), version(0, 'g', 1), version(0, 'f', FAULT)],
    'files from an earlier run': [put(0, 'old', false), put(0, 'f'), map(0, 'old', 'older', 'f')],
    'a garbled hash list': [put(0, 'f'), [0, 'getfileinfomap', [], { f: [1, ['F']] }]],
    'a map of another form': [put(0, 'f'), put(0, 'g'), [0, 'getfileinfomap', [], [{ g: 1 }, {}]]],
  };
  for (const [name, exchanges] of Object.entries(innocent))
    it(`proves nothing by ${name}`, () => expect(failedIds(...exchanges)).to.deep.equal([]));

  it('proves nothing about random correct clusters, and finds an entry that is taken out of their log', () => {
    for (let seed = 1; seed <= 200; seed += 1) {
      const prng = new Prng(seed);
      const log = ['first'];
      const applied = [0, 0, 0];
      const exchanges = [put(0, 'first')];
      for (let step = 0; step < 40; step += 1) {
        const server = prng.between(0, 2);
        const file = `f${step}`;
        const kind = prng.between(0, 5);
        const asked = prng.pick(log);
        applied[server] = kind === 0 ? 0 : prng.between(applied[server] ?? 0, log.length);
        if (kind === 0) exchanges.push(crash(server), restore(server));
        else if (kind === 1) exchanges.push(map(server, ...log));
        else if (kind > 2)
          exchanges.push(version(server, asked, Number(log.indexOf(asked) < applied[server])));
        else {
          const isCommitted = prng.chance(0.7);
          if (isCommitted) log.push(file);
          exchanges.push(
            put(server, file, isCommitted && prng.chance(0.7) ? true : FAULT, prng.between(0, 3)),
          );
        }
      }
      expect(failedIds(...exchanges), `seed ${seed}`).to.deep.equal([]);
      const damaged = [...exchanges, put(0, 'last'), map(0, ...log.slice(1), 'last')];
      expect(failedIds(...damaged), `seed ${seed}`).to.include('nothing-lost');
    }
  });

  it('ends when a process is killed or started', () => {
    let epoch = 0;
    const history = new CallHistory(() => epoch);
    const answer = history.begin({ id: 0, server: 0, method: 'updatefile', params: ['f', 1, []] });
    epoch += 1;
    answer({ kind: 'value', value: true, ms: 1 });
    history.begin({ id: 1, server: 0, method: 'getfileinfomap', params: [] })({
      kind: 'value',
      value: {},
      ms: 1,
    });
    expect(history.histories.map((calls) => calls.map(({ reply }) => reply?.kind))).to.deep.equal([
      [undefined],
      ['value'],
    ]);
  });
});

describe('grade: the limit on calls', () => {
  it('holds back a call for a second, and lets one with a higher limit pass it', async () => {
    const limit = new CallLimit();
    const since = performance.now();
    const order = [] as number[];
    await Promise.all(
      [2, 2, 2, 3].map((callsMax, number) => limit.take(callsMax).then(() => order.push(number))),
    );
    expect(order).to.deep.equal([0, 1, 3, 2]);
    expect(performance.now() - since).to.be.at.least(1_000);
  });
});
