import { setTimeout } from '../../util/realTime.js';
import {
  ClientOperation,
  DEFAULT_DEADLINE_MS,
  type Effect,
  followsProgress,
  type OperationDefaults,
  type OperationOptions,
} from './operation.js';
import type { ServerList } from './serverList.js';

/** How long a closed client keeps its connections in order to revoke leases. */
const CLEAN_UP_AFTER_CLOSE_MS = 3_000;

/** The running operations of one connection. */
export class Operations {
  private readonly running = new Set<ClientOperation>();
  /** The writes that may outlast `close`. */
  private readonly cleanUps = new Set<Promise<unknown>>();
  private readonly disconnected = new AbortController();
  private isClosed = false;

  constructor(
    private readonly defaults: OperationDefaults,
    private readonly list: ServerList,
  ) {}

  get deadlineMs(): number {
    return this.defaults.deadlineMs;
  }

  /** Whether transfers postpone the deadline of a call with these options. */
  followsProgress(options: OperationOptions = {}): boolean {
    return followsProgress(options, this.defaults);
  }

  /** Runs one operation from its start to its end. The first operation finds the servers. */
  async run<T>(
    effect: Effect,
    options: OperationOptions,
    action: (operation: ClientOperation) => Promise<T>,
  ): Promise<T> {
    const operation = new ClientOperation(effect, options, this.defaults);
    if (this.isClosed) operation.abort();
    this.running.add(operation);
    try {
      operation.checkAborted();
      if (!this.list.isKnown) await this.list.discover(operation);
      return await action(operation);
    } finally {
      this.running.delete(operation);
      operation.end();
    }
  }

  /** Runs a write that `close` does not abort at once. Never rejects, because nobody waits for its result. */
  async cleanUp(action: (operation: ClientOperation) => Promise<unknown>): Promise<void> {
    const limits = { deadlineMs: DEFAULT_DEADLINE_MS, signal: this.disconnected.signal };
    const operation = new ClientOperation('write', limits, this.defaults);
    const work = action(operation).catch(() => undefined);
    this.cleanUps.add(work);
    await work;
    this.cleanUps.delete(work);
    operation.end();
  }

  /** Ends all running and future operations with `aborted`, and calls `disconnect` when the last clean-up has ended. */
  close(disconnect: () => void): void {
    if (this.isClosed) return;
    this.isClosed = true;
    for (const operation of this.running) operation.abort();
    const end = (): void => {
      this.disconnected.abort();
      disconnect();
    };
    if (this.cleanUps.size === 0) end();
    else {
      setTimeout(() => this.disconnected.abort(), CLEAN_UP_AFTER_CLOSE_MS).unref();
      void Promise.all(this.cleanUps).then(end);
    }
  }
}
