import { expect } from 'chai';
import { startOfCommit } from '../../src/revert/commit.js';
import { HistorySource } from '../../src/revert/historySource.js';
import type { RevertStore } from '../../src/revert/store.js';

const HOUR_MS = 3_600_000;

describe('the start of a commit whose predecessors have left the history', () => {
  /** The history begins at revision 10 and at time 0, with a key that the commit changes in revision 20. */
  function findStart(committedAtMs: number): Promise<number> {
    const old = { name: 'app/host', revision: 5, created: 5, value: 'db1' };
    const changed = {
      ...old,
      revision: 20,
      value: 'db2',
      author: { kind: 'anonymous', name: '' },
      note: 'c2',
    };
    const archive = { oldest: 10, oldest_time: new Date(0).toISOString() };
    const client = {
      getHistory: () => Promise.resolve({ revision: 30, keys: { oldest: 25, archive } }),
      getChanges: ({ cursor }: { cursor?: string }) =>
        Promise.resolve(
          cursor === undefined
            ? { records: [old], revision: 10, cursor: 'changes', more: false }
            : { records: [changed], revision: 30, cursor, more: false },
        ),
      getVersions: () =>
        Promise.resolve({ versions: [{ ...changed, time: new Date(committedAtMs).toISOString() }] }),
    };
    const store = { client, kindOf: () => undefined } as unknown as RevertStore;
    const scope = { of: 'keys', name: 'app/', isPrefix: true, deletesNewer: true, byNote: 'c2' } as const;
    return startOfCommit(store, new HistorySource(store, scope), scope);
  }

  it('is known if the history begins more than a day before it', async () => {
    expect(await findStart(25 * HOUR_MS)).to.equal(19);
  });

  it('is otherwise in doubt', async () => {
    expect(await findStart(23 * HOUR_MS).catch(String)).to.include('may lack the first changes');
  });
});
