import { ServiceError, shuttingDown } from '../protocol/errors.js';

/**
 * A server's life: `starting` until its storage is read, then `running`; `crashed` by the hook and
 * `restoring` until its storage is read again; `failed` when its storage or its own rules broke; `replaced` when it runs with
 * another directory elsewhere; `stopped`.
 */
export type LifecycleState =
  'starting' | 'running' | 'crashed' | 'restoring' | 'failed' | 'replaced' | 'stopped';

export const REPLACED = 'this server runs with another directory now; stop this process';

/** The states in which a server takes part in nothing, and which it does not leave by itself. */
export type DownState = Exclude<LifecycleState, 'starting' | 'running' | 'restoring'>;

const allowed: Readonly<Record<LifecycleState, readonly LifecycleState[]>> = {
  starting: ['running', 'crashed', 'failed', 'stopped'],
  running: ['crashed', 'failed', 'replaced', 'stopped'],
  crashed: ['restoring', 'failed', 'stopped'],
  restoring: ['running', 'crashed', 'failed', 'stopped'],
  failed: ['stopped'],
  replaced: ['stopped'],
  stopped: [],
};

/** The state and its epoch. Results of work begun in an earlier epoch (a request, a write, a load) are discarded. */
export class Lifecycle {
  private current: LifecycleState = 'starting';
  private currentEpoch = 0;
  private readonly waiting: (() => void)[] = [];

  get state(): LifecycleState {
    return this.current;
  }

  get epoch(): number {
    return this.currentEpoch;
  }

  /** Whether the crash hook holds the server down, or it is on its way back. */
  get isCrashed(): boolean {
    return this.current === 'crashed' || this.current === 'restoring';
  }

  /** Moves on when the state allows it; every move but the one to `running` begins a new epoch. */
  enter(next: LifecycleState): boolean {
    if (!allowed[this.current].includes(next)) return false;
    this.current = next;
    if (next !== 'running') this.currentEpoch += 1;
    if (next !== 'restoring') for (const done of this.waiting.splice(0)) done();
    return true;
  }

  /** Calls back as soon as the state is not `restoring`: immediately, or with the next move. */
  onceRestored(done: () => void): void {
    if (this.current === 'restoring') this.waiting.push(done);
    else done();
  }

  /** @throws ServiceError that says why this server takes part in nothing */
  requireRunning(): void {
    switch (this.current) {
      case 'running':
        return;
      case 'crashed':
        throw new ServiceError('crashed', 'this server is crashed; call restore to bring it back');
      case 'restoring':
        throw new ServiceError('crashed', 'this server was crashed, and is on its way back: try again');
      case 'failed':
        throw new ServiceError('failed', 'this server has failed and serves no one; see its log');
      case 'replaced':
        throw new ServiceError('stopped', REPLACED);
      case 'starting':
        throw new ServiceError('stopped', 'this server is still starting');
      case 'stopped':
        throw shuttingDown();
    }
  }
}
