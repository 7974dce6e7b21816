import type { Fault } from './fault.js';

/** A garbage collection of blocks without a grace period, so that only the epoch protects the uploads in flight. */
export const collection: Fault = {
  async inject({ operator, say }) {
    say('without a grace period');
    await operator.run('blocks gc', '--grace', '0s');
  },
};
