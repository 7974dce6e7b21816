import { blockBatches, packBlocks, SMALL_BLOCK_BYTES, type NamedBlock } from '../../protocol/blockBatches.js';
import { Batches } from '../../util/batches.js';
import { Semaphore } from '../../util/semaphore.js';
import { BLOCK_BYTES_MAX, PING } from '../../protocol/blocks.js';
import { performance } from '../../util/realTime.js';
import type { Connection } from './connection.js';
import { type Deadline, earnedMsOf } from './deadline.js';
import { classifyStatus, isTransientStatus } from './failures.js';
import type { ServerInfo } from './leaderFinder.js';
import { onAbort } from './operation.js';
import type { Rotation } from './rounds.js';
import { SharedLink } from './sharedLink.js';
import { Transfer } from './transfer.js';
import { HttpError, type HttpRequest } from '../../wire/http/client.js';
import type { HttpResponse } from '../../wire/http/message.js';
import { membersOf, questionTo, reasonIn } from '../../wire/http/idleTimeoutRequest.js';
import { addressOf, endpointOf } from '../../wire/net/connections.js';
import { transferMsOf } from '../../wire/net/silence.js';

/** Which of the given blocks are stored, and in which epoch of garbage collection, if the store has epochs. */
export interface StoredBlocks {
  readonly stored: ReadonlySet<string>;
  readonly epoch: number | undefined;
}

/** The store refuses a block, and would refuse it again. */
export class StoreRefusal extends Error {
  override readonly name = 'StoreRefusal';
}

/** If a server sends nothing for this long, the client moves on to the next server. */
export const SILENCE_MS = 30_000;
const CONNECTIONS = 16;
/** How long a server that was ready is used without asking again. */
const CHOICE_MS = 2_000;

/** One attempt of a call. */
interface Turn {
  readonly round: number;
  readonly deadline: Deadline | undefined;
}

interface SmallUpload extends NamedBlock {
  readonly signal: AbortSignal;
  readonly deadline: Deadline | undefined;
}

/**
 * Transfers blocks over the `/blocks/HASH` routes of SurfStore servers. Any server can return any block. Each method
 * tries the servers in turn until its signal is aborted, and reports progress to the deadline, if it gets one.
 */
export class HttpBlocks {
  trouble: string | undefined;
  private readonly connections = new Semaphore(CONNECTIONS);
  /** Limits the blocks that are sent individually; halved when a server or a proxy times an upload out. */
  private readonly uploads = new Semaphore(() => this.uploadsMax);
  private uploadsMax = CONNECTIONS;
  private readonly rotation: Rotation;
  private readonly link = new SharedLink();
  /** When each server last sent bytes, by address. */
  private readonly heardAt = new Map<string, number>();
  private choice = { made: Promise.resolve(), until: 0 };
  /** Batches small blocks. The result says whether each block was stored; a block that was not is sent individually. */
  private readonly small = new Batches<SmallUpload, boolean>(blockBatches, (blocks) =>
    this.putTogether(blocks),
  );

  constructor(
    private readonly connection: Connection,
    private readonly limiter?: { pass(bytes: number, signal: AbortSignal): Promise<void> },
    private readonly silenceMs = SILENCE_MS,
  ) {
    this.rotation = connection.rotation();
  }

  /** Turns to another server if the one in use is not ready. Calls in quick succession share one check. */
  preferReady(): Promise<void> {
    if (performance.now() >= this.choice.until) {
      const made = this.rotation.preferReady(this.connection.pool).then(() => {
        this.choice.until = performance.now() + CHOICE_MS;
      });
      this.choice = { made, until: Infinity };
    }
    return this.choice.made;
  }

  /**
   * Whether the servers support these routes.
   *
   * @param pause runs after each round in which no server has answered
   * @throws ClientError `denied`
   */
  isOffered(signal: AbortSignal, pause: () => Promise<undefined>): Promise<boolean> {
    return this.rotation.until(
      async (server, { denials }) => {
        const answer = await this.ask(questionTo(server, '/blocks/stored', { hashes: [] }), signal);
        if (denials.addIfDenial(server, answer)) return undefined;
        if (answer instanceof HttpError || isTransientStatus(answer.status)) return undefined;
        // Many XML-RPC servers answer every request with 200 and a fault.
        return answer.status === 200 && 'stored' in membersOf(answer);
      },
      signal,
      pause,
    );
  }

  stored(hashes: readonly string[], signal: AbortSignal, deadline?: Deadline): Promise<StoredBlocks> {
    return this.until(
      (server, turn) =>
        this.settle(questionTo(server, '/blocks/stored', { hashes }), turn, signal, (answer) => {
          const { stored, epoch } = membersOf(answer);
          if (answer.status !== 200 || !Array.isArray(stored)) return undefined;
          return {
            stored: new Set(stored.map(String)),
            epoch: typeof epoch === 'number' ? epoch : undefined,
          };
        }),
      signal,
      deadline,
    );
  }

  async put(hash: string, block: Uint8Array, signal: AbortSignal, deadline?: Deadline): Promise<void> {
    await this.limiter?.pass(block.length, signal);
    const addToBatch = (shared?: Deadline): Promise<boolean> =>
      this.small.add({ hash, block, signal, deadline: shared });
    if (block.length <= SMALL_BLOCK_BYTES && (await this.link.use(deadline, addToBatch))) return;
    const isStored = ({ status }: HttpResponse): true | undefined => {
      if (status === 408)
        this.uploadsMax = Math.ceil(Math.min(this.uploadsMax, Math.max(1, this.uploads.used)) / 2);
      // Other 2xx statuses do not count as success: a login page answers every request with 200.
      return status === 201 || status === 204 || undefined;
    };
    await this.until(
      (server, turn) =>
        this.uploads.run(() => this.settle(transferOf(server, hash, block), turn, signal, isStored)),
      signal,
      deadline,
    );
  }

  async get(hash: string, signal: AbortSignal, deadline?: Deadline): Promise<Uint8Array | undefined> {
    const { status, body } = await this.until(
      (server, turn) =>
        this.settle(transferOf(server, hash), turn, signal, (answer) =>
          [200, 404].includes(answer.status) ? answer : undefined,
        ),
      signal,
      deadline,
    );
    await this.limiter?.pass(body.length, signal);
    return status === 404 ? undefined : body;
  }

  private until<T>(
    attemptAt: (server: ServerInfo, turn: Turn) => Promise<T | undefined>,
    signal: AbortSignal,
    deadline: Deadline | undefined,
  ): Promise<T> {
    return this.link.use(deadline, (shared) =>
      this.rotation.until(async (server, { number: round }) => {
        const result = await attemptAt(server, { round, deadline: shared });
        if (result === undefined) deadline?.noteFailure();
        return result;
      }, signal),
    );
  }

  private async putTogether(blocks: readonly SmallUpload[]): Promise<readonly boolean[]> {
    const server = this.rotation.preferred;
    if (server === undefined || blocks.length < 2) return blocks.map(() => false);
    // The request ends when every call that has a block in it has been aborted.
    const abandoned = new AbortController();
    const signals = [...new Set(blocks.map(({ signal }) => signal))];
    const check = (): void => {
      if (signals.every(({ aborted }) => aborted)) abandoned.abort();
    };
    const listeners = signals.map((signal) => onAbort(signal, check));
    const answer = await this.ask(
      transferOf(server, 'batch', packBlocks(blocks)),
      abandoned.signal,
      blocks[0]?.deadline,
    ).finally(() => listeners.forEach((remove) => remove()));
    const areStored = !(answer instanceof HttpError) && answer.status === 200 && 'isNew' in membersOf(answer);
    return blocks.map(() => areStored);
  }

  /**
   * @param read returns undefined for an inconclusive answer
   * @returns undefined when another attempt may do better
   * @throws StoreRefusal
   */
  private async settle<T>(
    request: HttpRequest,
    { round, deadline }: Turn,
    signal: AbortSignal,
    read: (answer: HttpResponse) => T | undefined,
  ): Promise<T | undefined> {
    const answer = await this.ask(request, signal, deadline);
    if (answer instanceof HttpError) {
      // A single server that is down is not worth reporting, and the message of one that answers is more useful.
      if (round > 0) this.trouble ??= answer.message;
      return undefined;
    }
    const result = read(answer);
    this.trouble = undefined;
    if (result !== undefined) return result;
    const { status } = answer;
    const reason = reasonIn(answer);
    const isRefusal = classifyStatus(status) === 'refused' || status === 507;
    if (isRefusal) throw new StoreRefusal(`${addressOf(request)} refuses a block: ${reason}`);
    // The complaint of one server, such as a removed one, does not explain the wait for the next server.
    if (round === 0 && this.connection.servers.length > 1) return undefined;
    // The caller appends the time waited to this sentence.
    this.trouble = `${addressOf(request)}: ${reason.replace(/\.$/, '')}`;
    return undefined;
  }

  private ask(
    request: HttpRequest,
    signal: AbortSignal,
    deadline?: Deadline,
  ): Promise<HttpResponse | HttpError> {
    const { silenceMs } = this;
    const { pool } = this.connection;
    // The server may have to get a block from another one first, over a slow link.
    const bytes = request.body[0]?.length ?? BLOCK_BYTES_MAX;
    const address = addressOf(request);
    // A ping would wait behind the other blocks, whose answers show just as well that the server is alive.
    const ping = async (): Promise<boolean> =>
      performance.now() - (this.heardAt.get(address) ?? -Infinity) < silenceMs / 3 ||
      pool.isAnswered(questionTo(request, '/blocks/stored?local=1', PING), { silenceMs, signal });
    const idleTimeout = { silenceMs, signal, busy: { forMs: transferMsOf(bytes), ping } };
    return this.connections.run(async () => {
      const sentBytes = request.body[0]?.length ?? 0;
      const transfer = deadline && new Transfer(deadline);
      pool.beginTransfer(transfer, request, sentBytes);
      const onBytes = (): void => void this.heardAt.set(address, performance.now());
      const answer = await pool.request(
        Object.assign(request, { extension: transfer, onBytes }),
        idleTimeout,
      );
      transfer?.endUpload();
      if (!(answer instanceof HttpError) && answer.status < 300)
        deadline?.earn(earnedMsOf(sentBytes + answer.body.length));
      return answer;
    });
  }
}

/** A PUT of the bytes, or a GET if there are none. */
function transferOf(server: ServerInfo, name: string, bytes?: Uint8Array): HttpRequest {
  return {
    ...{ ...endpointOf(server), path: `/blocks/${name}`, headers: {}, bodyBytesMax: () => BLOCK_BYTES_MAX },
    method: bytes === undefined ? 'GET' : 'PUT',
    body: bytes === undefined ? [] : [Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)],
  };
}
