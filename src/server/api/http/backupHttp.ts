import {
  type BackupHeader,
  CHUNK_CHARS,
  FORMAT,
  FORMAT_VERSION,
  Seal,
} from '../../../protocol/backupFormat.js';
import { ServiceError } from '../../../protocol/errors.js';
import type { LeaderRouter } from '../../../node/leaderRouter.js';
import { waitFor } from '../../../node/pendingRequests.js';
import { InputError } from '../../../protocol/inputError.js';
import type { HttpCall } from '../../../wire/http/httpCall.js';
import { sliceQueue } from '../../../wire/slices/sliceQueue.js';
import { partsOfText } from '../../../wire/slices/sliced.js';
import type { ServiceState } from '../../stateMachine/serviceState.js';
import type { SnapshotReader } from '../../../node/stateMachine.js';
import { checkRange, checkTimeout, TIMEOUT_MS } from '../../service/commands.js';
import type { Route } from '../apis.js';
import { answerError, queryOf } from './jsonCall.js';

/** Limit on concurrent backups. Each one retains the old value of everything that changes while it runs. */
const IN_FLIGHT_MAX = 2;

/** Release 0.4 names no level in its request, and reads backups up to this feature level. */
const DEFAULT_LEVEL_MAX = 2;

const HEADERS = { 'Content-Type': 'application/jsonl' };

/** The part of a replica that a backup uses. */
interface BackedUpReplica {
  readonly node: {
    requireRunning(): void;
    readonly status: { readonly core: Pick<BackupHeader, 'cluster' | 'term'> };
  };
  readonly router: Pick<LeaderRouter<unknown>, 'read'>;
  readonly state: ServiceState;
}

/** Pieces of the response. Undefined marks a slice of work that has produced no output yet. */
type Pieces = Generator<Buffer | undefined, void, undefined>;

/**
 * `GET /admin/backup`: streams the state after a linearizable read, without the blocks (docs/reference.md). It reads
 * the same copy-on-write view as snapshots do, in slices between other work, and no faster than the client receives it.
 */
export class BackupHttp implements Route {
  readonly needs = { 'GET /admin/backup': 'operate' } as const;
  private inFlight = 0;

  constructor(
    private readonly replica: BackedUpReplica,
    private readonly server: Pick<BackupHeader, 'program' | 'bucket'>,
  ) {}

  matches(path: string): boolean {
    return path === '/admin/backup';
  }

  handle(call: HttpCall): void {
    call.begin('backup', call.isRead ? 'GET' : 'unknown');
    if (call.isRead) this.answer(call).catch((error: unknown) => answerError(call, error));
    else call.text(405, 'A backup is read with GET.', { Allow: 'GET, HEAD' });
  }

  private async answer(call: HttpCall): Promise<void> {
    const { node, router, state } = this.replica;
    const query = queryOf(call);
    const timeout = query.get('timeout_ms');
    const levelMax = checkRange('level_max', Number(query.get('level_max') ?? DEFAULT_LEVEL_MAX), 0, 1_000);
    await waitFor(router.read(timeout === null ? TIMEOUT_MS : checkTimeout(Number(timeout))), call);
    node.requireRunning();
    if (state.level.current > levelMax)
      throw new InputError(
        `this backup needs feature level ${state.level.current}, and the caller reads only ${levelMax}; save it with version ${this.server.program}`,
      );
    if (this.inFlight >= IN_FLIGHT_MAX)
      throw new ServiceError(
        'overloaded',
        `${IN_FLIGHT_MAX} backups are already in progress on this server; try again later`,
      );
    if (call.isGone || call.answersPrecondition({})) return;
    call.beginReply(200, HEADERS);
    if (call.request.method === 'HEAD') {
      end(call);
      return;
    }
    // Both are taken synchronously, so that the header describes exactly this state.
    const [header, reader] = [this.header(), state.frozenView(CHUNK_CHARS)];
    this.inFlight += 1;
    const release = (): void => {
      this.inFlight -= 1;
      reader.return?.();
    };
    call.onHangUp(release);
    this.send(call, piecesOf(header, reader), release);
  }

  private header(): BackupHeader {
    const { node, state } = this.replica;
    const { cluster, term } = node.status.core;
    const { program, bucket } = this.server;
    return {
      format: FORMAT,
      version: FORMAT_VERSION,
      program,
      time: new Date().toISOString(),
      cluster,
      term,
      index: state.lastApplied,
      files: state.files.size,
      keys: state.keys.size,
      sessions: state.sessions.size,
      bucket,
    };
  }

  /** @param finished called after the last piece, and not if the connection closes first */
  private send(call: HttpCall, pieces: Pieces, finished: () => void): void {
    const slice = (): boolean => {
      if (call.isGone) return false;
      try {
        this.replica.node.requireRunning();
        const { done, value } = pieces.next();
        if (done === true) {
          finished();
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

function* piecesOf(header: BackupHeader, reader: SnapshotReader): Pieces {
  const seal = new Seal();
  yield seal.endLine(JSON.stringify(header));
  for (;;) {
    const chunk = reader.nextInSlices === undefined ? reader.next().value : yield* reader.nextInSlices();
    if (chunk === undefined) break;
    for (const part of partsOfText(chunk)) yield seal.add(part);
    yield seal.endLine();
  }
  yield Buffer.from(`${seal.line}\n`);
}
