import { expect } from 'chai';
import { mock } from 'node:test';
import { setImmediate as settled } from 'node:timers/promises';
import { Recorder } from '../../../src/server/dashboard/recorder.js';
import { POINT_MS, POINTS_MAX } from '../../../src/protocol/sample.js';
import { serverSample } from './samples.js';

describe('dashboard: the history of a server', () => {
  let clock: number;
  let writes: number;
  let recorder: Recorder;

  beforeEach(() => {
    clock = 0;
    writes = 0;
    mock.timers.enable({ apis: ['setInterval'] });
    recorder = new Recorder({
      metrics: {
        readings: () =>
          Promise.resolve({
            ...serverSample(0).readings,
            writes: { answered: writes, buckets: [0, writes, 0, 0] },
          }),
      },
      waitingCalls: () => 2,
      failed: (error) => {
        throw error;
      },
      clockMs: () => clock,
    });
  });
  afterEach(() => {
    recorder.close();
    mock.timers.reset();
  });

  async function measureAfter(ms: number): Promise<void> {
    clock += ms;
    mock.timers.tick(POINT_MS);
    await settled();
  }

  it('has the rates and latency of each second, and the length of a stall', async () => {
    await measureAfter(POINT_MS);
    writes += 40;
    await measureAfter(POINT_MS);
    await measureAfter(POINT_MS + 600_000);
    const [first, busy, stalled] = recorder.history();
    expect(first).to.include({ agoMs: 602_000, rates: null, waitingCalls: 2 });
    expect([busy?.rates?.writes, busy?.latency?.p50Ms]).to.deep.equal([40, 5.5]);
    expect(stalled).to.include({ agoMs: 0, latency: null, eventLoopMs: 600_000 });
  });

  it('keeps only the last minutes', async () => {
    for (let second = 0; second < POINTS_MAX + 20; second += 1) await measureAfter(POINT_MS);
    expect(recorder.history()).to.have.length(POINTS_MAX);
    expect(recorder.history()[0]?.agoMs).to.equal((POINTS_MAX - 1) * POINT_MS);
  });
});
