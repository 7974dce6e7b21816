import { ServiceError, shuttingDown } from '../protocol/errors.js';

/**
 * A server's lifecycle state:
 * - `starting` until its storage is loaded, then `running`
 * - `crashed` by the crash hook, then `restoring` until its storage is loaded again
 * - `failed` after a storage error or an invariant violation
 * - `replaced` when its data directory was replaced, or the server was removed from the cluster
 * - `stopped` after shutdown
 */
export type LifecycleState =
  'starting' | 'running' | 'crashed' | 'restoring' | 'failed' | 'replaced' | 'stopped';

export const REPLACED =
  'this data directory was replaced, or its server was removed from the cluster; stop this process, and remove ' +
  'everything in the directory except the folder blocks before you use it again';

/** The states in which a server does not participate in the cluster, and which it does not leave by itself. */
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

  /** Whether the server has been crashed by the hook, or is still being restored. */
  get isCrashed(): boolean {
    return this.current === 'crashed' || this.current === 'restoring';
  }

  /** Makes the transition if it is allowed. Every transition except the one to `running` starts a new epoch. */
  enter(next: LifecycleState): boolean {
    if (!allowed[this.current].includes(next)) return false;
    this.current = next;
    if (next !== 'running') this.currentEpoch += 1;
    if (next !== 'restoring') for (const done of this.waiting.splice(0)) done();
    return true;
  }

  /** Calls back as soon as the state is not `restoring`: immediately, or at the next transition. */
  onceRestored(done: () => void): void {
    if (this.current === 'restoring') this.waiting.push(done);
    else done();
  }

  /** @throws ServiceError that says why this server is not running */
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
