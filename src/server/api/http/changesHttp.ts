import type { Principal } from '../../../config/tokensFile.js';
import { InputError } from '../../../protocol/inputError.js';
import type { HttpCall } from '../../../wire/http/httpCall.js';
import type { FileService } from '../../service/fileService.js';
import { sendJson, answerError, queryOf, timeoutIn } from './jsonCall.js';
import type { Route } from '../apis.js';

/** How long a request waits for a change by default. */
const WAIT_MS = 30_000;

/** `GET /changes?since=INDEX`: a long poll for changes to files (docs/reference/blocks.md). */
export class ChangesHttp implements Route {
  readonly needs = { 'GET /changes': 'prefix read' } as const;

  constructor(private readonly files: FileService) {}

  matches(path: string): boolean {
    return path === '/changes';
  }

  handle(call: HttpCall, principal: Principal): void {
    call.begin('changes', call.isRead ? 'GET' : 'unknown');
    if (!call.isRead) {
      call.text(405, 'Method not allowed; use GET.', { Allow: 'GET, HEAD' });
      return;
    }
    this.poll(call, principal).catch((error: unknown) => answerError(call, error));
  }

  private async poll(call: HttpCall, principal: Principal): Promise<void> {
    this.files.requireRunning();
    const query = queryOf(call);
    const since = sinceIn(query);
    const waitMs = timeoutIn(query, WAIT_MS);
    sendJson(call, 200, await this.files.awaitChange(since, waitMs, { principal, caller: call }));
  }
}

/** @throws InputError */
function sinceIn(query: URLSearchParams): number {
  const text = query.get('since') ?? '';
  if (!/^\d{1,15}$/.test(text)) throw new InputError('since must be the index of the last answer, or 0');
  return Number(text);
}
