import { closeSync, openSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { Connection } from '../client/cluster/connection.js';
import { denialOf } from '../client/cluster/denials.js';
import { readKind } from '../client/cluster/errorText.js';
import { isServerErrorStatus, isTransientStatus } from '../client/cluster/failures.js';
import type { Rotation } from '../client/cluster/rounds.js';
import type { ServerInfo } from '../client/index.js';
import type { AllChangesPage, Checkpoint } from '../protocol/allChanges.js';
import {
  BACKUP_HEADER,
  type BackupReport,
  encodeBackupReport,
  RETIRE_PATH,
} from '../protocol/backupReport.js';
import { BLOCK_BYTES_MAX, keyOf } from '../protocol/blocks.js';
import { LEVEL } from '../protocol/levels.js';
import { OPERATIONS } from '../protocol/operations/operations.js';
import { PRIVATE_FILE } from '../server/storage/fileSystem.js';
import { HttpError, type HttpRequest } from '../wire/http/client.js';
import type { HttpResponse } from '../wire/http/message.js';
import { membersOf, questionTo, reasonIn } from '../wire/http/idleTimeoutRequest.js';
import { type BackupSummary, summarizeBackup } from './backupSummary.js';
import { readTokens, type SavedTokens } from './savedTokens.js';
import { BackupError } from '../protocol/backupFormat.js';

/** If a server sends nothing for this long, the next server is tried. */
const SILENCE_MS = 30_000;
/** How long one server may look for a majority before the next one is asked. */
const READ_MS = 2_000;
const PAUSE_MS = 200;
/** Short, because a change must be recorded within seconds even if the server that is asked first is cut off. */
const POLL_READ_MS = 1_000;
const POLL_OTHERS_MS = 5_000;

type PageOrRefusal = AllChangesPage | { readonly kind: string | undefined; readonly refusal: string };

/** Why a request to one server failed. */
class Failure {
  constructor(
    readonly reason: string,
    /** Whether the same server may do better later. */
    readonly isTransient = true,
  ) {}
}

/** The retry policy for requests to a cluster. */
interface SourceOptions {
  /** How long to keep retrying after all servers have failed. */
  readonly timeoutMs: number;
  /** Whether a block counts as absent if it may exist only on an unreachable server or object store. */
  readonly allowMissingBlocks: boolean;
  /** Whether the list of servers changes with the members of the cluster. */
  readonly followsMembers?: boolean;
}

/** A running cluster as the source of a backup. Any server will do; the one that answered last is asked first. */
export class BackupSource {
  private readonly connection: Connection;
  private readonly rotation: Rotation;
  private readonly closing = new AbortController();
  /** Aborted by {@link close}. */
  readonly signal = this.closing.signal;
  private pollSilenceMs = READ_MS;
  private polledOthersAt = -Infinity;

  constructor(
    servers: readonly ServerInfo[],
    private readonly options: SourceOptions,
  ) {
    this.connection = new Connection({ servers }, { followsMembers: options.followsMembers === true });
    this.rotation = this.connection.rotation();
  }

  /**
   * The next page of changes, or why the history does not continue from there.
   *
   * @param last undefined to begin at the current revision
   * @param report reaches the server that answers, and all other servers every few seconds
   * @throws BackupError, of the kind `noLeader` if a later attempt may succeed
   */
  async changes(last: Checkpoint | undefined, report?: BackupReport): Promise<PageOrRefusal> {
    const position = { after: last?.through.revision, timeline: last?.timeline };
    const outcome = await this.fromAny<PageOrRefusal>(async (server) => {
      const answer = await this.poll(server, position, report);
      if (answer instanceof HttpError) return failureOf(answer);
      if (answer.status === 410)
        return { kind: readKind(reasonIn(answer)), refusal: reasonIn(answer).replace(/^\w+: /, '') };
      const page = membersOf(answer);
      return Array.isArray(page['records']) ? (page as unknown as AllChangesPage) : failureOf(answer);
    });
    // A server may need longer for a page with a very large revision.
    this.pollSilenceMs = Array.isArray(outcome) ? Math.min(SILENCE_MS, 2 * this.pollSilenceMs) : READ_MS;
    if ('records' in outcome && report !== undefined) this.pollOthers(outcome, report);
    if (!Array.isArray(outcome)) return outcome;
    this.connection.members.suspect();
    const kind = outcome.some(({ isTransient }) => isTransient) ? 'noLeader' : 'failed';
    throw new BackupError(kind, `no server can provide the changes: ${reasonsOf(outcome)}`);
  }

  /**
   * Writes a linearizable copy of the state to a file, and verifies the file.
   *
   * @throws BackupError, or an error of the file system
   */
  async state(path: string): Promise<BackupSummary> {
    await this.rotation.preferReady(this.connection.pool);
    return this.download(`level_max=${LEVEL}`, path, (name) => summarizeBackup(path, name));
  }

  /** Like {@link state}, for the tokens alone. */
  tokens(path: string): Promise<SavedTokens> {
    return this.download('only=tokens', path, (name) => readTokens(path, { name }));
  }

  /**
   * Which of these blocks are stored. The request restarts their grace period, so garbage collection keeps them.
   *
   * @throws BackupError
   */
  async stored(hashes: readonly string[]): Promise<ReadonlySet<unknown>> {
    return (await this.askStored(hashes))?.stored ?? new Set();
  }

  /** The garbage collection epoch, which every collection increments. @throws BackupError */
  async epoch(): Promise<unknown> {
    return (await this.askStored([]))?.epoch;
  }

  /** The block, verified; undefined when the cluster does not have it. @throws BackupError */
  async block(hash: string): Promise<Buffer | undefined> {
    const found = await this.aboutBlocks(async (server) => {
      const request = { ...questionTo(server, `/blocks/${hash}`), bodyBytesMax: () => BLOCK_BYTES_MAX };
      const answer = await this.ask(request);
      if (answer instanceof HttpError) return failureOf(answer);
      if (answer.status === 200 && keyOf(answer.body) === hash) return { block: answer.body };
      // The 404 of a proxy says nothing about the block.
      return readKind(reasonIn(answer)) === 'blockNotFound' ? { block: undefined } : failureOf(answer);
    });
    return found?.block;
  }

  close(): void {
    this.closing.abort();
    this.connection.close();
  }

  /** Has every server forget its record of the continuous backup. Returns the reasons of the servers that have not. */
  async retire(): Promise<string[]> {
    const reasons = this.connection.servers.map(async (server) => {
      const answer = await this.ask(questionTo(server, RETIRE_PATH, {}), 2 * READ_MS);
      const isDone = !(answer instanceof HttpError) && answer.status === 200;
      return isDone ? [] : [`server ${server.id}: ${failureOf(answer).reason}`];
    });
    return (await Promise.all(reasons)).flat();
  }

  private poll(
    server: ServerInfo,
    position: object,
    report: BackupReport | undefined,
  ): Promise<HttpResponse | HttpError> {
    const request = questionTo(server, OPERATIONS.getAllChanges.path, {
      ...position,
      timeout_ms: POLL_READ_MS,
    });
    const headers = { ...request.headers, ...(report && { [BACKUP_HEADER]: encodeBackupReport(report) }) };
    return this.ask({ ...request, headers, bodyBytesMax: () => Infinity }, this.pollSilenceMs);
  }

  /** Any server may be the next to answer the follower or a monitor, so all must know the report, and keep the changes. */
  private pollOthers({ revision: after, timeline }: AllChangesPage, report: BackupReport): void {
    if (performance.now() - this.polledOthersAt < POLL_OTHERS_MS) return;
    this.polledOthersAt = performance.now();
    for (const server of this.connection.servers)
      if (server.id !== this.rotation.preferred?.id)
        this.poll(server, { after, timeline }, report).catch(() => undefined);
  }

  /** @param verify reads the file, and calls it by this name in messages */
  private async download<T extends object>(
    query: string,
    path: string,
    verify: (name: string) => Promise<T>,
  ): Promise<T> {
    const outcome = await this.fromAny<T>(async (server) => {
      const answer = await this.receive(
        questionTo(server, `/admin/backup?timeout_ms=${READ_MS}&${query}`),
        path,
      );
      if (answer instanceof HttpError) return failureOf(answer);
      if (answer.status !== 200) return failureOf(answer);
      try {
        return await verify(`the backup of server ${server.id}`);
      } catch (error) {
        if (!(error instanceof BackupError) || error.kind !== 'damaged') throw error;
        return new Failure('its answer is not a complete backup');
      }
    });
    if (!Array.isArray(outcome)) return outcome;
    const kind = outcome.some(({ isTransient }) => isTransient) ? 'noLeader' : 'failed';
    throw new BackupError(kind, `no server can provide a backup: ${reasonsOf(outcome)}`);
  }

  /** Writes synchronously, so that a slow disk applies backpressure to the server instead of filling memory here. */
  private async receive(request: HttpRequest, path: string): Promise<HttpResponse | HttpError> {
    const file = openSync(path, 'w', PRIVATE_FILE);
    const writing = new AbortController();
    const onBody = (piece: Buffer): void => {
      try {
        writeFileSync(file, piece);
      } catch (error) {
        writing.abort(error);
      }
    };
    try {
      // A server that works answers within `READ_MS`, so a short timeout need not wait long for a frozen one.
      const silenceMs = Math.min(SILENCE_MS, Math.max(this.options.timeoutMs, 2 * READ_MS));
      const answer = await this.connection.pool.request(
        { ...request, bodyBytesMax: () => Infinity, onBody },
        { silenceMs, signal: writing.signal },
      );
      if (!(answer instanceof HttpError)) onBody(answer.body);
      writing.signal.throwIfAborted();
      return answer;
    } finally {
      closeSync(file);
    }
  }

  private askStored(
    hashes: readonly string[],
  ): Promise<{ stored: ReadonlySet<unknown>; epoch: unknown } | undefined> {
    return this.aboutBlocks(async (server) => {
      const answer = await this.ask(questionTo(server, '/blocks/stored?any=1', { hashes }));
      const { stored, epoch } = answer instanceof HttpError ? {} : membersOf(answer);
      return Array.isArray(stored) ? { stored: new Set<unknown>(stored), epoch } : failureOf(answer);
    });
  }

  /** Undefined when the blocks are unreachable and the user has allowed missing blocks. */
  private async aboutBlocks<T extends object>(
    attempt: (server: ServerInfo) => Promise<T | Failure>,
  ): Promise<T | undefined> {
    const isExcused = (failures: readonly Failure[]): boolean =>
      this.options.allowMissingBlocks && isOutOfReach(failures);
    const outcome = await this.fromAny(attempt, isExcused);
    if (!Array.isArray(outcome)) return outcome;
    if (isExcused(outcome)) return undefined;
    const advice = isOutOfReach(outcome) ? '; to save what can be reached, add --allow-missing-blocks' : '';
    throw new BackupError('failed', `no server can provide the blocks: ${reasonsOf(outcome)}${advice}`);
  }

  /** Asks the servers in turn, round after round. Returns the first result, or the last failure of each server. */
  private fromAny<T extends object>(
    attempt: (server: ServerInfo) => Promise<T | Failure>,
    isFinal: (failures: readonly Failure[]) => boolean = () => false,
  ): Promise<T | Failure[]> {
    const failures: Failure[] = [];
    let giveUpAt: number | undefined;
    const attemptAt = async (server: ServerInfo): Promise<T | undefined> => {
      const outcome = await attempt(server);
      if (!(outcome instanceof Failure)) return outcome;
      failures[server.id] = outcome;
      giveUpAt ??= performance.now() + this.options.timeoutMs;
      return undefined;
    };
    return this.rotation.until<T | Failure[]>(attemptAt, this.signal, async () => {
      const isHopeless = isFinal(failures) || !failures.some(({ isTransient }) => isTransient);
      return isHopeless || performance.now() >= (giveUpAt ?? 0) ? failures : sleep(PAUSE_MS, undefined);
    });
  }

  private ask(request: HttpRequest, silenceMs = SILENCE_MS): Promise<HttpResponse | HttpError> {
    return this.connection.pool.request(request, { silenceMs });
  }
}

function failureOf(answer: HttpResponse | HttpError): Failure {
  const denial =
    answer instanceof HttpError ? denialOf(answer) : denialOf(new Error(reasonIn(answer)), answer.status);
  if (denial !== undefined) return new Failure(denial.error.message, false);
  if (answer instanceof HttpError) return new Failure(answer.message);
  if (answer.status === 200) return new Failure('its answer is not what was asked for');
  return new Failure(
    reasonIn(answer),
    isServerErrorStatus(answer.status) || isTransientStatus(answer.status),
  );
}

function isOutOfReach(failures: readonly Failure[]): boolean {
  return failures.some(({ reason }) => readKind(reason) === 'blockUnavailable');
}

function reasonsOf(failures: readonly Failure[]): string {
  // The array has gaps where the server numbers do, and `flatMap` skips them.
  return failures.flatMap(({ reason }, id) => `server ${id}: ${reason}`).join('; ');
}
