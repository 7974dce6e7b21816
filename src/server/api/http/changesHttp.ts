import { InputError } from '../../../protocol/inputError.js';
import type { HttpCall } from '../../../wire/http/httpCall.js';
import { waitFor, type PendingCall } from '../../../node/pendingRequests.js';
import type { ChangeWaiters } from '../../revisions/changeWaiters.js';
import { sendJson, answerError, queryOf } from './jsonCall.js';
import { checkTimeout } from '../../service/commands.js';
import type { Route } from '../apis.js';

/** The default timeout of a request. */
const TIMEOUT_MS = 30_000;
/** Additional time for a majority to confirm that nothing has changed. */
const CONFIRM_MS = 2_000;

/** The replicated state, as far as it reports changes to files. */
interface ChangingFiles {
  readonly lastApplied: number;
  readonly filesChangedAt: number;
  readonly epoch: { readonly current: number };
}

/** `GET /changes?since=INDEX`: a long poll for changes to files (docs/blocks.md). */
export class Changes implements Route {
  readonly needs = { 'GET /changes': 'read' } as const;

  /** @param read a linearizable read: resolves once this server has applied everything that is committed */
  constructor(
    private readonly state: ChangingFiles,
    private readonly waiters: Pick<ChangeWaiters, 'wait'>,
    private readonly requireRunning: () => void,
    private readonly read: (timeoutMs: number) => PendingCall<unknown>,
  ) {}

  matches(path: string): boolean {
    return path === '/changes';
  }

  handle(call: HttpCall): void {
    call.begin('changes', call.isRead ? 'GET' : 'unknown');
    if (!call.isRead) {
      call.text(405, 'Method not allowed; use GET.', { Allow: 'GET, HEAD' });
      return;
    }
    this.poll(call).catch((error: unknown) => answerError(call, error));
  }

  private async poll(call: HttpCall): Promise<void> {
    this.requireRunning();
    const query = queryOf(call);
    const since = sinceIn(query);
    const timeoutMs = timeoutIn(query);
    if (!this.isAnswered(since)) await waitFor(this.waiters.wait('files', '', timeoutMs), call);
    // A partitioned server sees no changes, so only a linearizable read can confirm that there were none.
    if (!this.isAnswered(since)) await waitFor(this.read(CONFIRM_MS), call);
    const { lastApplied: index, epoch } = this.state;
    sendJson(call, 200, { index, epoch: epoch.current, changed: this.isAnswered(since) });
  }

  /** An index above `lastApplied` is answered at once: it comes from another log, or this server is behind. */
  private isAnswered(since: number): boolean {
    return this.state.filesChangedAt > since || since > this.state.lastApplied;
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
