import { expect } from 'chai';
import type { Increment, RevisionFacts } from '../../chaos/checks/facts.js';
import { runChecks } from '../../chaos/checks/index.js';
import type { RevisionCall } from '../../lab/kit/linearizability/index.js';
import type { CheckResult, VerdictName } from '../../lab/kit/runRecord.js';
import type { KeyRecord } from '../../src/protocol/records.js';
import { facts } from './support/facts.js';

const SUM = 'transfers keep their sum';
const COPIES = 'copies equal the store';
const COUNTER = 'a fenced counter loses nothing';

function balances(revision: number, ...values: number[]): KeyRecord[] {
  return values.map((value, at) => ({ name: `a/${at}`, revision, value }));
}

function transfer(revision: number, amount: number): RevisionCall {
  const steps = balances(revision, -amount, amount).map(({ name, value }) => ({ key: name, value }));
  return { kind: 'transact', steps, outcome: { applied: true, revision } };
}

function read(revision: number, ...values: number[]): RevisionCall {
  return { kind: 'getRecords', revision, files: [], keys: balances(revision, ...values) };
}

function copy(revision: number, ...values: number[]): RevisionCall {
  return { kind: 'copy', of: 'keys', prefix: 'a/', revision, records: balances(revision, ...values) };
}

/** Two transfers, and then these calls, one after another. */
function after(...calls: RevisionCall[]): Pick<RevisionFacts, 'accounts'> {
  const all = [transfer(5, 1), transfer(6, 2), ...calls];
  return {
    accounts: all.map((call, at) => ({ id: at + 1, invokedAt: 2 * at, returnedAt: 2 * at + 1, ...call })),
  };
}

function wrote(token: number, value: number, revision = token + 1): Increment {
  return { token, value, heldMs: 20, outcome: { applied: true, revision } };
}

const fenced: Increment = { token: 20, value: 2, heldMs: 1_200, outcome: { applied: false, failed: 1 } };

const good: RevisionFacts = {
  ...after(read(6, -2, 2), copy(6, -2, 2)),
  increments: [wrote(10, 1), wrote(30, 2), fenced],
  counter: 2,
  lastError: '503 levelTooLow',
};

function resultOf(name: VerdictName, changes: Partial<RevisionFacts>): CheckResult | undefined {
  return runChecks(facts({ revisions: { ...good, ...changes } })).find((check) => check.name === name);
}

describe('the checks of --revisions', () => {
  it('are absent without the flag', () => {
    const names = runChecks(facts()).map(({ name }) => name);
    for (const name of [SUM, COPIES, COUNTER]) expect(names).not.to.include(name);
  });

  it('pass a correct run', () => {
    for (const name of [SUM, COPIES, COUNTER] as const)
      expect(resultOf(name, {})?.verdict, name).to.equal('pass');
  });

  const bad: readonly (readonly [title: string, VerdictName, Partial<RevisionFacts>, summary: string])[] = [
    ['a read of half a transfer', SUM, after(read(6, -2, 1)), 'sum to -1 instead of 0 at revision 6'],
    ['a copy of half a transfer', SUM, after(copy(6, -1, 2)), 'sum to 1 instead of 0'],
    ['a lost transfer', SUM, after(read(6, -1, 1)), 'Read #3 has'],
    ['no transfer', SUM, { accounts: [] }, 'No transfer was applied'],
    ['a copy that missed a change', COPIES, after(copy(6, -1, 1)), 'Copy #3 has'],
    ['a stale copy', COPIES, after(copy(5, -1, 1)), 'Copy #3 has revision 5, although'],
    ['no copy', COPIES, after(), 'No watcher completed a copy'],
    [
      'a write with a stale token',
      COUNTER,
      { increments: [wrote(10, 1), wrote(30, 2), wrote(20, 2, 40)] },
      'token 20 wrote 2 after the holder of token 30 had written 2',
    ],
    ['a lost increment', COUNTER, { counter: 1 }, 'is 1 after 2 acknowledged increments'],
    ['an effect of a refused write', COUNTER, { counter: 3 }, 'is 3 after 2'],
    ['an early expiry', COUNTER, { increments: [{ ...fenced, heldMs: 900 }] }, 'was lost within 900 ms'],
    ['no increment', COUNTER, { increments: [], counter: 0 }, 'No increment was applied'],
    ['no expiry', COUNTER, { increments: [wrote(10, 1), wrote(30, 2)] }, 'No paused holder lost its lock'],
  ];
  for (const [title, name, changes, summary] of bad)
    it(`fail "${name}" on ${title}`, () => {
      const result = resultOf(name, changes);
      expect(result?.verdict).to.equal('fail');
      expect(result?.summary).to.contain(summary);
    });

  it('name the last error when nothing was exercised', () => {
    expect(resultOf(SUM, { accounts: [] })?.details).to.deep.equal([
      'the last call that failed: 503 levelTooLow',
    ]);
  });

  it('do not pass while an outcome or the last value of the counter is unknown', () => {
    const unsettled = after(copy(6, -2, 2), { kind: 'transact', steps: [], outcome: null });
    expect(resultOf(SUM, unsettled)?.verdict).to.equal('unknown');
    expect(resultOf(COPIES, unsettled)?.verdict).to.equal('unknown');
    expect(resultOf(COUNTER, { counter: undefined })?.verdict).to.equal('unknown');
  });
});
