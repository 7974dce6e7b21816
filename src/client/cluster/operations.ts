import { setTimeout } from '../../util/realTime.js';
import { FOR_CLEAN_UP } from './internals.js';
import {
  ClientOperation,
  DEFAULT_DEADLINE_MS,
  type Effect,
  followsProgress,
  type OperationDefaults,
  type OperationOptions,
} from './operation.js';
import type { ServerList } from './serverList.js';

/** How long a closed client keeps its connections in order to undo writes. */
const UNDO_AFTER_CLOSE_MS = 3_000;

/** The running operations of one connection. */
export class Operations {
  private readonly running = new Set<ClientOperation>();
  /** The writes that are running or being undone, and may outlast `close`. */
  private readonly undoable = new Set<Promise<void>>();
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
    if (FOR_CLEAN_UP in Object(options))
      return new Promise((resolve, reject) => {
        const settle = (operation: ClientOperation): Promise<void> => action(operation).then(resolve, reject);
        void this.delayClosing(this.runInBackground(settle, UNDO_AFTER_CLOSE_MS));
      });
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
  async runInBackground(
    action: (operation: ClientOperation) => Promise<unknown>,
    deadlineMs = DEFAULT_DEADLINE_MS,
  ): Promise<void> {
    const limits = { deadlineMs, signal: this.disconnected.signal };
    const operation = new ClientOperation('write', limits, this.defaults);
    await action(operation).catch(() => undefined);
    operation.end();
  }

  /** Keeps the connections of a closed client open for this work, which must not reject. */
  async delayClosing(work: Promise<void>): Promise<void> {
    this.undoable.add(work);
    await work;
    this.undoable.delete(work);
  }

  /** Ends all running and future operations with `aborted`, and calls `disconnect` when the last write is undone. */
  close(disconnect: () => void): void {
    if (this.isClosed) return;
    this.isClosed = true;
    for (const operation of this.running) operation.abort();
    const end = (): void => {
      this.disconnected.abort();
      disconnect();
    };
    if (this.undoable.size === 0) end();
    else {
      setTimeout(() => this.disconnected.abort(), UNDO_AFTER_CLOSE_MS).unref();
      void Promise.all(this.undoable).then(end);
    }
  }
}
