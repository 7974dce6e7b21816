import { storeFull } from '../protocol/errors.js';

/** A state whose size is known. */
interface SizedState {
  /** The size of the applied state, in bytes. */
  readonly bytes: number;
  /** The change of `bytes`, in bytes, if a command were applied now. */
  growthBy(command: string): number;
}

/**
 * Keeps the state from outgrowing memory: the leader refuses a command before appending it. A command that is in the
 * log is applied regardless of the limit, so servers with different limits agree on every result. Commands that do not
 * grow the state, such as deletes, are always accepted. A cancelled call releases its reservation before its entry is
 * applied, so the state may exceed the limit by up to the maximum size of the uncommitted log.
 */
export class StateLimit {
  /**
   * @param limit the limit in bytes, or a function if it can change
   * @param bytesPerCharMax an upper bound on the growth of the state per character of a command
   */
  constructor(
    private readonly state: SizedState,
    private readonly limit: number | (() => number),
    private readonly bytesPerCharMax: number,
  ) {}

  /**
   * The capacity to reserve for the command until it is applied. The command is decoded only near the limit; far below
   * it, the command's length is a sufficient bound.
   *
   * @param inFlightBytes the capacity reserved for all commands that have not been applied yet
   * @throws ServiceError `overloaded` if the command would exceed the limit
   */
  reserve(command: string, inFlightBytes: number): number {
    const { state, limit } = this;
    const bytesMax = typeof limit === 'number' ? limit : limit();
    const atMost = state.bytes + this.bytesPerCharMax * (inFlightBytes + command.length);
    if (atMost <= bytesMax) return command.length;
    const growth = Math.max(0, state.growthBy(command));
    if (growth > 0 && state.bytes + inFlightBytes + growth > bytesMax)
      throw storeFull(
        'state',
        `the state takes ${state.bytes} bytes of at most ${bytesMax}, and this would add ${growth}; ` +
          'delete keys, or raise --state-bytes-max',
      );
    return growth;
  }
}
