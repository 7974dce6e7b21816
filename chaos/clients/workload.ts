import { setTimeout as sleep } from 'node:timers/promises';
import type { Prng } from '../../lab/kit/prng.js';
import { HistoryRecorder } from '../../lab/kit/linearizability/index.js';
import type { RunMs, RunOperation, ServerId } from '../../lab/kit/runRecord.js';
import { AttemptLog } from './attempts.js';

/** The pause between two operations of a client. */
const PAUSE_MS_MIN = 30;
const PAUSE_MS_MAX = 150;

/** A client with its task. */
export interface Worker {
  readonly prng: Prng;
  /** Performs one operation, whatever its outcome. */
  work(): Promise<void>;
  /** Abandons the pending operation. */
  hangUp(): void;
}

/** Runs clients until they are told to stop. */
export class Workload {
  private readonly work: readonly Promise<void>[];
  private isEnding = false;

  constructor(private readonly workers: readonly Worker[]) {
    this.work = workers.map((worker) => this.run(worker));
  }

  /**
   * Starts no more operations. Pending calls get this long to be answered; then they are abandoned, with an unknown
   * outcome.
   */
  async end(graceMs: number): Promise<void> {
    this.isEnding = true;
    const timer = setTimeout(() => this.hangUp(), graceMs);
    await Promise.all(this.work);
    clearTimeout(timer);
    this.hangUp();
  }

  private hangUp(): void {
    for (const worker of this.workers) worker.hangUp();
  }

  private async run(worker: Worker): Promise<void> {
    while (!this.isEnding) {
      await worker.work();
      await sleep(worker.prng.between(PAUSE_MS_MIN, PAUSE_MS_MAX));
    }
  }
}

/** The calls of all clients of a run and the answers to them: the history, and each individual call behind it. */
export class ClientLog {
  readonly history: HistoryRecorder;
  readonly calls: AttemptLog;

  constructor(now: () => RunMs) {
    this.history = new HistoryRecorder(now);
    this.calls = new AttemptLog(now);
  }

  /** The history, with the server that was asked last and the number of attempts for each operation. */
  operations(): RunOperation[] {
    const asked = new Map<number, { server: ServerId; attempts: number }>();
    for (const { operation, server } of this.calls.attempts) {
      asked.set(operation, { server, attempts: (asked.get(operation)?.attempts ?? 0) + 1 });
    }
    return this.history.operations().map((operation) => ({
      ...operation,
      server: asked.get(operation.id)?.server ?? null,
      attempts: asked.get(operation.id)?.attempts ?? 0,
    }));
  }
}
