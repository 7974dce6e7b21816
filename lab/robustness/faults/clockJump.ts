import { endure, variantOf, victimOf, type Fault } from './fault.js';

const HOUR_MS = 3_600_000;

/** The wall clock of a server jumps, and later jumps back. Its monotonic clock and that of OpenSSL are not affected. */
export const clockJump: Fault = {
  isTransient: true,
  async inject(context) {
    const id = await victimOf(context);
    const hours = variantOf(context, [1, -1, 90 * 24, -90 * 24]);
    context.say(`${hours} hours on server ${id}`);
    context.bed.host.set({ clockOffsetsMs: { [id]: hours * HOUR_MS } });
    await endure(context, 0);
    context.bed.host.set({ clockOffsetsMs: {} });
  },
};
