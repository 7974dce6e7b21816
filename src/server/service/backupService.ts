import type { SnapshotReader } from '../../driver/stateMachine.js';
import {
  type BackupHeader,
  CHUNK_CHARS,
  FORMAT,
  FORMAT_VERSION,
  Seal,
  TOKENS_FORMAT,
} from '../../protocol/backupFormat.js';
import { ServiceError } from '../../protocol/errors.js';
import { partsOfText } from '../../util/slices/sliced.js';
import type { StatusSource } from '../replica/statusSource.js';
import { ChunkReader } from '../stateMachine/chunks.js';
import { BACKUP_LEVEL } from '../stateMachine/features.js';
import type { ServiceState } from '../stateMachine/serviceState.js';
import type { RequestContext } from './context.js';
import { requireLevel } from './permissions.js';
import type { ReplicatedLog } from './replicatedLog.js';

/** Limit on concurrent backups. Each one retains the old value of everything that changes while it runs. */
const IN_FLIGHT_MAX = 2;

/** The part of a replica that a backup uses. */
interface BackedUpReplica {
  readonly node: {
    requireRunning(): void;
    readonly status: { readonly core: Pick<BackupHeader, 'cluster' | 'term'> };
  };
  readonly state: ServiceState;
  readonly status?: Pick<StatusSource, 'memory' | 'backup'>;
}

type BackupPart = 'state' | 'tokens';

/** Undefined marks a slice of work that has produced no output yet. */
export type BackupPieces = Generator<Buffer | undefined, void, undefined>;

/** Backups of the state, without the blocks. A backup reads the same copy-on-write view as snapshots do. */
export class BackupService {
  /** The tokens have a limit of their own, so that long backups do not delay the record of a revocation. */
  private readonly inFlight: Record<BackupPart, number> = { state: 0, tokens: 0 };

  constructor(
    private readonly replica: BackedUpReplica,
    private readonly log: Pick<ReplicatedLog, 'linearizableRead'>,
    private readonly server: Pick<BackupHeader, 'program' | 'bucket'>,
  ) {}

  /**
   * Makes a linearizable read, and passes the backup to `send`. The view of the state is released after the last piece,
   * when the client hangs up, or when the old values that it keeps alive fill the heap.
   * @param send calls `begin` synchronously, or not at all if the client wants no content; `begin` takes the function
   *   that cuts the client off
   */
  async take(
    context: RequestContext,
    send: (begin: (cutOff: () => void) => BackupPieces) => void,
    part: BackupPart = 'state',
  ): Promise<void> {
    requireLevel(context, 'backup');
    const { node, state } = this.replica;
    await this.log.linearizableRead(context);
    node.requireRunning();
    if (this.inFlight[part] >= IN_FLIGHT_MAX)
      throw new ServiceError(
        'overloaded',
        `${IN_FLIGHT_MAX} backups are already in progress on this server; try again later`,
      );
    send((cutOff) => {
      // Both are taken synchronously, so that the header describes exactly this state.
      const header = this.header(part);
      const reader =
        part === 'state'
          ? state.frozenView(CHUNK_CHARS, BACKUP_LEVEL)
          : new ChunkReader(state.tokens.records(), CHUNK_CHARS);
      this.inFlight[part] += 1;
      let isReleased = false;
      const release = (): void => {
        if (isReleased) return;
        isReleased = true;
        this.inFlight[part] -= 1;
        reader.return?.();
        unwatch?.();
      };
      const unwatch = this.replica.status?.memory.watchBackup(() => {
        release();
        cutOff();
      });
      context.caller.onHangUp(release);
      return this.whileRunning(piecesOf(header, reader), release, () => isReleased);
    });
  }

  /** Makes this server forget that the cluster has a continuous backup, until a follower reports again. */
  async retire(context: RequestContext): Promise<void> {
    requireLevel(context, 'backup');
    await this.replica.status?.backup?.retire();
  }

  /** @param finished called after the last piece */
  private *whileRunning(pieces: BackupPieces, finished: () => void, isReleased: () => boolean): BackupPieces {
    for (const piece of pieces) {
      this.replica.node.requireRunning();
      // A released view ends early, and what was read of it must not get a seal.
      if (isReleased()) throw new ServiceError('overloaded', 'the backup was ended, because memory is short');
      yield piece;
    }
    finished();
  }

  private header(part: BackupPart): BackupHeader {
    const { node, state } = this.replica;
    const { cluster, term } = node.status.core;
    const { program, bucket } = this.server;
    return {
      format: part === 'state' ? FORMAT : TOKENS_FORMAT,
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
}

function* piecesOf(header: BackupHeader, reader: SnapshotReader): BackupPieces {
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
