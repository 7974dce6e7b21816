import { expect } from 'chai';
import { systemClock } from '../../../src/driver/clock.js';
import { eventually, Service } from './service.js';

describe('the steps of a call share one deadline:', () => {
  const real = { ...systemClock };
  let service: Service;
  let skippedMs: number;
  let delaysMs: number[];

  beforeEach(async () => {
    service = await Service.leading();
    await service.node.propose(
      JSON.stringify({ type: 'keepHistory', files_bytes: 100_000, keys_bytes: 100_000 }),
    ).promise;
    skippedMs = 0;
    delaysMs = [];
    systemClock.now = () => real.now() + skippedMs;
    systemClock.schedule = (delayMs, callback) => {
      delaysMs.push(delayMs);
      return real.schedule(delayMs, callback);
    };
  });
  afterEach(() => Object.assign(systemClock, real));

  for (const [name, argument] of [
    ['compacthistory', () => ({ of: 'keys' })],
    ['holdhistory', () => ({ of: 'keys', prefix: '', at: service.state.revisions.current })],
  ] as const) {
    it(`${name} gives its write only the time that its read has left`, async () => {
      const call = service.json(name, { ...argument(), timeout_ms: 100_000 });
      await eventually(() => delaysMs.length > 0);
      skippedMs = 80_000;
      await call;
      expect(delaysMs.length).to.be.above(1);
      expect(Math.max(...delaysMs.slice(1))).to.be.at.most(20_000);
    });

    it(`${name} does not start its write after the deadline`, async () => {
      const { lastApplied } = service.state;
      const call = service.json(name, { ...argument(), timeout_ms: 100_000 });
      await eventually(() => delaysMs.length > 0);
      skippedMs = 100_000;
      expect(await call.catch((error: unknown) => error)).to.include({
        kind: 'noLeader',
        outcome: 'notDone',
      });
      expect(service.node.status.core.lastIndex).to.equal(lastApplied);
    });
  }
});
