import type { Fault } from './fault.js';

/** A garbage collection of blocks without a grace period, so that only the epoch protects the uploads in flight. */
export const collection: Fault = {
  async inject({ operator, say }) {
    say('without a grace period');
    if (operator.disturbance !== undefined) {
      const { disturbance } = operator;
      if ((await operator.attempt('blocks gc', '--grace', '0s', '--discard-versions')) === undefined) return;
      // A collection needs every server to have a leader, and a second fault ends before the election that it causes.
      await disturbance;
      await operator.untilHealthy();
    }
    await operator.run('blocks gc', '--grace', '0s', '--discard-versions');
  },
};
