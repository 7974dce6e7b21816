import type { Replica } from '../replica.js';
import { encodeCommand } from '../stateMachine/commandText.js';

const CHECK_MS = 1_000;

/** A deletion gets its date at most this much later: it costs an entry. */
const DATE_EVERY_MS = 60 * 60 * 1000;

/** Proposes the entries that time makes due, while this server leads; returns the function that ends this. */
export function keepUp({ node, state, raiseIfDue }: Replica): () => void {
  const { level, files } = state;
  let datedAt = Number.NEGATIVE_INFINITY;
  const date = async (): Promise<void> => {
    datedAt = performance.now();
    await node.propose(encodeCommand({ type: 'dateDeletions', atMs: Date.now() }), 'commit').promise;
  };
  const timer = setInterval(() => {
    raiseIfDue();
    const isDue = files.hasUndatedDeletions && performance.now() - datedAt >= DATE_EVERY_MS;
    // If it fails, the files get a later date, and are only remembered for longer.
    if (isDue && node.isLeader && level.current >= 1) date().catch(() => undefined);
  }, CHECK_MS).unref();
  return () => clearInterval(timer);
}
