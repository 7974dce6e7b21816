import type { Principal } from '../../../config/tokensFile.js';
import { Deadline } from '../../../driver/deadline.js';
import { checkRange, checkTimeout } from '../../../protocol/argumentChecks.js';
import { RETIRE_PATH } from '../../../protocol/backupReport.js';
import { TIMEOUT_MS } from '../../../protocol/command.js';
import { ServiceError } from '../../../protocol/errors.js';
import { InputError } from '../../../protocol/inputError.js';
import type { HttpCall } from '../../../wire/http/httpCall.js';
import { sliceQueue } from '../../../util/slices/sliceQueue.js';
import type { BackupService, BackupPieces } from '../../service/backupService.js';
import { BACKUP_LEVEL } from '../../stateMachine/features.js';
import type { Route } from '../apis.js';
import { answerError, queryOf, readJson, sendLongJson } from './jsonCall.js';

const RETIRE_BODY_BYTES_MAX = 1_024;

const HEADERS = { 'Content-Type': 'application/jsonl' };

/**
 * `GET /admin/backup` streams a backup in slices between other work, and no faster than the client receives it.
 * With `only=tokens`, it has nothing but the table of tokens.
 * `POST /admin/backup/retire` ends this server's warning about a continuous backup.
 */
export class BackupHttp implements Route {
  readonly needs = { 'GET /admin/backup': 'backup', [`POST ${RETIRE_PATH}`]: 'backup' } as const;

  constructor(private readonly service: BackupService) {}

  matches(path: string): boolean {
    return path === '/admin/backup' || path === RETIRE_PATH;
  }

  handle(call: HttpCall, principal: Principal): void {
    if (call.path === RETIRE_PATH) {
      this.retire(call, principal);
      return;
    }
    call.begin('backup', call.isRead ? 'GET' : 'unknown');
    if (call.isRead) this.answer(call, principal).catch((error: unknown) => answerError(call, error));
    else call.text(405, 'A backup is read with GET.', { Allow: 'GET, HEAD' });
  }

  private retire(call: HttpCall, principal: Principal): void {
    const isPost = call.request.method === 'POST';
    call.begin('backup', isPost ? 'POST' : 'unknown');
    if (!isPost) call.text(405, 'Method not allowed; POST the body {}.', { Allow: 'POST' });
    else
      readJson(call, RETIRE_BODY_BYTES_MAX, () => {
        this.service.retire({ principal, caller: call }).then(
          () => sendLongJson(call, {}),
          (error: unknown) => answerError(call, error),
        );
      });
  }

  private async answer(call: HttpCall, principal: Principal): Promise<void> {
    const query = queryOf(call);
    const timeout = query.get('timeout_ms');
    // The caller may name the highest level that it reads.
    checkRange('level_max', Number(query.get('level_max') ?? BACKUP_LEVEL), BACKUP_LEVEL, 1_000);
    const only = query.get('only');
    if (only !== null && only !== 'tokens') throw new InputError('only must be "tokens"');
    const deadline = new Deadline(timeout === null ? TIMEOUT_MS : checkTimeout(Number(timeout)));
    await this.service.take(
      { principal, caller: call, deadline },
      (begin) => {
        if (call.isGone || call.answersPrecondition({})) return;
        call.beginReply(200, HEADERS);
        if (call.request.method === 'HEAD') end(call);
        else
          this.send(
            call,
            begin(() => call.connection.destroy()),
          );
      },
      only ?? 'state',
    );
  }

  private send(call: HttpCall, pieces: BackupPieces): void {
    const slice = (): boolean => {
      if (call.isGone) return false;
      try {
        const { done, value } = pieces.next();
        if (done === true) {
          end(call);
          return false;
        }
        if (value === undefined || call.reply.write(value)) return true;
        call.reply.once('drain', () => sliceQueue.add(slice));
      } catch (error) {
        // The status has been sent. The client notices that the last line is missing.
        if (!(error instanceof ServiceError)) call.internalError(error);
        call.connection.destroy();
      }
      return false;
    };
    sliceQueue.add(slice);
  }
}

function end(call: HttpCall): void {
  call.answered('200');
  call.reply.end();
}
