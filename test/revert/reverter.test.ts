import { mock } from 'node:test';
import { expect } from 'chai';
import { revertStore } from '../../src/client/api/revertStore.js';
import { Reverter } from '../../src/revert/reverter.js';
import type { MetadataClient } from '../../src/client/index.js';

const HOLD_MS = 60_000;

describe('a revert that takes longer than its hold', () => {
  beforeEach(() => mock.timers.enable({ apis: ['setInterval'] }));
  afterEach(() => mock.timers.reset());

  it('renews the hold at the same revision, also after a failed renewal, until the revert ends', async () => {
    const holds: object[] = [];
    const failure = new Error('no leader');
    const client = {
      holdHistory: (query: object) =>
        holds.push(query) === 2 ? Promise.reject(failure) : Promise.resolve({ revision: 7, for_ms: HOLD_MS }),
      getHistory: () => Promise.resolve({ revision: 9, keys: {} }),
      // The listing lasts as long as two holds, and then fails.
      getChanges: async () => {
        for (let ms = 0; ms < 2 * HOLD_MS; ms += 1_000) {
          mock.timers.tick(1_000);
          await Promise.resolve();
        }
        throw failure;
      },
    } as unknown as MetadataClient;
    const scope = { of: 'keys', name: 'app/', isPrefix: true, deletesNewer: false } as const;
    const time = '2026-01-01T00:00:00Z';
    const reverter = new Reverter(
      revertStore(client, undefined as never),
      { ...scope, isDryRun: false },
      undefined as never,
    );

    expect(await reverter.revert(time).catch((error: unknown) => error)).to.equal(failure);
    mock.timers.tick(HOLD_MS);
    expect(holds).to.deep.equal([time, 7, 7, 7, 7, 7, 7].map((at) => ({ of: 'keys', prefix: 'app/', at })));
  });
});
