import type { HttpCall } from '../../wire/http/httpCall.js';
import { ServiceError } from '../../protocol/errors.js';
import { waitFor, type PendingCall } from '../../node/pendingRequests.js';
import { sendJson } from './jsonCall.js';
import { checkTimeout, InputError } from './commands.js';
import { answerError, queryOf } from './blocksHttp.js';
import type { Route } from './apis.js';

/** Limit on concurrently waiting clients. */
const WAITING_MAX = 1_000;
/** The default timeout of a request. */
const TIMEOUT_MS = 30_000;
/** Additional time for a majority to confirm that nothing has changed. */
const CONFIRM_MS = 2_000;

/** The replicated state, as far as it reports changes to files. */
interface ChangingFiles {
  readonly lastApplied: number;
  readonly filesChangedAt: number;
  readonly epoch: { readonly current: number };
  onFilesChanged: (() => void) | undefined;
}

interface Waiter {
  readonly since: number;
  readonly call: HttpCall;
  /** Removes the waiter from the set. */
  readonly remove: () => void;
}

/**
 * `GET /changes?since=INDEX`: a long poll for changes to files (docs/blocks.md). File updates cost nothing extra while
 * no client is waiting, and otherwise one scan of the waiters per event loop iteration.
 */
export class Changes implements Route {
  readonly needs = { 'GET /changes': 'read' } as const;
  private readonly waiters = new Set<Waiter>();
  private isDue = false;

  /** @param read a linearizable read: resolves once this server has applied everything that is committed */
  constructor(
    private readonly state: ChangingFiles,
    private readonly requireRunning: () => void,
    private readonly read: (timeoutMs: number) => PendingCall<unknown>,
  ) {}

  /** The number of waiting clients. */
  get waiting(): number {
    return this.waiters.size;
  }

  matches(path: string): boolean {
    return path === '/changes';
  }

  handle(call: HttpCall): void {
    call.begin('changes', call.isRead ? 'GET' : 'unknown');
    if (!call.isRead) {
      call.text(405, 'Method not allowed; use GET.', { Allow: 'GET, HEAD' });
      return;
    }
    try {
      this.requireRunning();
      const query = queryOf(call);
      const since = sinceIn(query);
      const timeoutMs = timeoutIn(query);
      if (this.isAnswered(since)) this.answer(call, true);
      else this.wait(call, since, timeoutMs);
    } catch (error) {
      answerError(call, error);
    }
  }

  /** Call on every lifecycle change. Fails all waiting requests if this server is down. */
  reconsider(): void {
    try {
      this.requireRunning();
    } catch (error) {
      for (const { call, remove } of [...this.waiters]) {
        remove();
        answerError(call, error);
      }
    }
  }

  private wait(call: HttpCall, since: number, timeoutMs: number): void {
    if (this.waiters.size >= WAITING_MAX)
      throw new ServiceError(
        'overloaded',
        `${WAITING_MAX} clients wait for a change already; try again later`,
      );
    const remove = (): void => {
      clearTimeout(timer);
      this.waiters.delete(waiter);
      if (this.waiters.size === 0) this.state.onFilesChanged = undefined;
    };
    const waiter: Waiter = { since, call, remove };
    const timer = setTimeout(() => {
      remove();
      this.confirm(call, since).catch((error: unknown) => answerError(call, error));
    }, timeoutMs);
    this.waiters.add(waiter);
    this.state.onFilesChanged = this.filesChanged;
    call.onHangUp(remove);
  }

  /** A partitioned server sees no changes, so only a linearizable read can confirm that there were none. */
  private async confirm(call: HttpCall, since: number): Promise<void> {
    if (!this.isAnswered(since)) await waitFor(this.read(CONFIRM_MS), call);
    this.answer(call, this.isAnswered(since));
  }

  private readonly filesChanged = (): void => {
    if (this.isDue) return;
    this.isDue = true;
    setImmediate(() => {
      this.isDue = false;
      for (const { since, call, remove } of [...this.waiters]) {
        if (!this.isAnswered(since)) continue;
        remove();
        this.answer(call, true);
      }
    });
  };

  /** An index above `lastApplied` is answered at once: it comes from another log, or this server is behind. */
  private isAnswered(since: number): boolean {
    return this.state.filesChangedAt > since || since > this.state.lastApplied;
  }

  private answer(call: HttpCall, changed: boolean): void {
    const { lastApplied: index, epoch } = this.state;
    sendJson(call, 200, { index, epoch: epoch.current, changed });
  }
}

/** @throws InputError */
function sinceIn(query: URLSearchParams): number {
  const text = query.get('since') ?? '';
  if (!/^\d{1,15}$/.test(text)) throw new InputError('since must be the index of the last answer, or 0');
  return Number(text);
}

/** @throws InputError */
function timeoutIn(query: URLSearchParams): number {
  const text = query.get('timeout_ms');
  return text === null ? TIMEOUT_MS : checkTimeout(/^\d+$/.test(text) ? Number(text) : NaN);
}
