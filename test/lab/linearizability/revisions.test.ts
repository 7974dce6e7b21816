import { expect } from 'chai';
import {
  checkRevisions,
  type RevisionCall,
  type RevisionOperation,
} from '../../../lab/kit/linearizability/index.js';
import type { KeyRecord, RemovedRecord, Step } from '../../../src/protocol/records.js';

/** A call, which by default runs alone, after the calls before it. */
type Call = RevisionCall & { readonly during?: readonly [number, number] };

function historyOf(calls: readonly Call[]): RevisionOperation[] {
  return calls.map(({ during, ...call }, position) => {
    const [invokedAt, returnedAt] = during ?? [10 * position, 10 * position + 5];
    return { id: position + 1, invokedAt, returnedAt, ...call };
  });
}

function applied(revision: number, ...steps: Step[]): Call {
  return { kind: 'transact', steps, outcome: { applied: true, revision } };
}

function conflict(failed: number, ...steps: Step[]): Call {
  return { kind: 'transact', steps, outcome: { applied: false, failed } };
}

function read(revision: number, ...keys: (KeyRecord | RemovedRecord)[]): Call {
  return { kind: 'getRecords', revision, files: [], keys };
}

function copy(revision: number, ...records: KeyRecord[]): Call {
  return { kind: 'copy', of: 'keys', prefix: 'a', revision, records };
}

const key = (name: string, revision: number, value: number): KeyRecord => ({ name, revision, value });
const absent = (name: string): RemovedRecord => ({ name, revision: 0, removed: true });
const both = applied(5, { key: 'a', value: 1 }, { key: 'b', value: 1 });

describe('checkRevisions', () => {
  const good: Readonly<Record<string, readonly Call[]>> = {
    'an empty history': [],
    'a compare-and-swap, a conflict and a delete': [
      both,
      applied(7, { key: 'a', ifRevision: 5, value: 2 }),
      conflict(1, { key: 'b', ifRevision: 5, value: 3 }, { key: 'a', ifRevision: 5 }),
      applied(9, { key: 'b', delete: true }, { key: 'c', ifRevision: 0 }),
      read(12, key('a', 7, 2), absent('b'), absent('c')),
    ],
    'a rename, and a write over the tombstone': [
      applied(2, { file: 'f', version: 1, hashlist: ['h'] }, { key: 'f', value: 0 }),
      applied(3, { file: 'g', ifRevision: 0, hashlist: ['h'] }, { file: 'f', ifRevision: 2, delete: true }),
      applied(4, { file: 'f', ifRevision: 3, delete: true }),
      {
        ...{ kind: 'getRecords', revision: 4, keys: [key('f', 2, 0)] },
        files: [{ name: 'f', revision: 3, version: 2, hashlist: ['0'] }],
      },
      conflict(0, { file: 'f', version: 2, hashlist: ['i'] }),
      applied(6, { file: 'f', ifRevision: 0, version: 3, hashlist: ['i'] }),
    ],
    'concurrent transactions whose answers arrive in the other order': [
      { ...applied(6, { key: 'a', ifRevision: 5, value: 2 }), during: [0, 3] },
      { ...both, during: [1, 9] },
    ],
    'a conflict with a state that came and went during the call': [
      both,
      applied(6, { key: 'b', delete: true }, { key: 'c', value: 1 }),
      applied(7, { key: 'c', delete: true }),
      { ...conflict(0, { key: 'c', ifRevision: 0 }), during: [0, 99] },
    ],
    'a copy without the names of other prefixes': [both, copy(5, key('a', 5, 1))],
  };
  for (const [title, calls] of Object.entries(good))
    it(`accepts ${title}`, () => expect(checkRevisions(historyOf(calls))).to.deep.equal({ ok: true }));

  const bad: Readonly<Record<string, readonly [calls: readonly Call[], reason: string, shown: number[]]>> = {
    'a revision that is given twice': [
      [both, applied(5, { key: 'c', value: 1 })],
      'transactions #1 and #2 both have revision 5',
      [1, 2],
    ],
    'a lost update': [
      [both, ...[6, 7].map((revision) => applied(revision, { key: 'a', ifRevision: 5, value: 2 }))],
      '#3 was applied at revision 7, although the condition of its step 0 did not hold',
      [2, 3],
    ],
    'half a transaction': [
      [both, read(5, key('a', 5, 1), absent('b'))],
      'read #2 has {"name":"b","removed":true,"revision":0} at revision 5, but the transactions up to that revision give {"name":"b","revision":5,"value":1}',
      [1, 2],
    ],
    'an effect of a conflict': [
      [conflict(1, { key: 'a', value: 1 }, { key: 'b', ifRevision: 3 }), read(4, key('a', 4, 1))],
      'read #2 has {"name":"a","revision":4,"value":1}',
      [2],
    ],
    'a retry that took effect again': [[both, read(6, key('a', 6, 1))], 'read #2 has', [1, 2]],
    'a stale read': [
      [both, read(4, absent('a'))],
      'read #2 has revision 4, although transaction #1 had returned with revision 5 before it began',
      [1, 2],
    ],
    'a read of a later write': [
      [read(5, key('a', 5, 1)), both],
      'transaction #2 has revision 5, although read #1 had returned',
      [1, 2],
    ],
    'a conflict with a state that had ended': [
      [both, conflict(0, { key: 'a', ifRevision: 5 })],
      'no state during transaction #2 explains its conflict',
      [1, 2],
    ],
    'a conflict with a state that had not begun': [
      [conflict(0, { key: 'a', ifRevision: 0 }), both],
      'no state during transaction #1',
      [1],
    ],
    'a conflict that names the wrong step': [
      [both, conflict(1, { key: 'a', ifRevision: 0 }, { key: 'b', ifRevision: 0 })],
      'no state during transaction #2',
      [1, 2],
    ],
    'a read that misses the write that an earlier conflict saw': [
      [{ ...both, during: [0, 99] }, conflict(0, { key: 'a', ifRevision: 0 }), read(4, absent('a'))],
      'read #3 has revision 4, although transaction #2 had returned with revision 5',
      [2, 3],
    ],
    'a copy that lacks a name': [[both, copy(5)], 'copy #2 has {"name":"a","removed":true', [1, 2]],
    'a copy that keeps a removed name': [
      [both, applied(6, { key: 'a', delete: true }), copy(6, key('a', 5, 1))],
      'copy #3 has {"name":"a","revision":5,"value":1} at revision 6',
      [2, 3],
    ],
  };
  for (const [title, [calls, reason, shown]] of Object.entries(bad))
    it(`names ${title}`, () => {
      const verdict = checkRevisions(historyOf(calls));
      if (verdict.ok !== false) expect.fail(`the verdict is ${verdict.ok}`);
      expect(verdict.reason).to.contain(reason);
      expect(verdict.operations.map(({ id }) => id)).to.deep.equal(shown);
    });

  it('does not decide a history with an unknown outcome', () => {
    const history = historyOf([both, { kind: 'transact', steps: [{ key: 'a', value: 2 }], outcome: null }]);
    expect(checkRevisions(history)).to.deep.equal({
      ok: 'unknown',
      reason: 'the outcome of transaction #2 is unknown',
    });
  });
});
