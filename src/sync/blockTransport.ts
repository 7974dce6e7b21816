import { setTimeout as sleep } from 'node:timers/promises';
import { blockBatches, packBlocks, SMALL_BLOCK_BYTES, type NamedBlock } from '../protocol/blockBatches.js';
import { Batches, WorkLimit } from '../util/concurrency.js';
import { BLOCK_BYTES_MAX, PING } from '../protocol/blocks.js';
import { credentialsOf } from '../client/credentials.js';
import { Denials } from '../client/denials.js';
import { ClientError, type ServerInfo, type SurfStoreClient } from '../client/index.js';
import { MemberTracker } from '../client/memberTracker.js';
import { readyServer } from '../client/readyServer.js';
import { HttpClient, HttpError, type HttpRequest } from '../wire/http/client.js';
import type { HttpResponse } from '../wire/http/message.js';
import {
  isAnswered,
  membersOf,
  questionTo,
  reasonIn,
  TRANSIENT_STATUSES,
  requestWithIdleTimeout,
} from '../wire/http/idleTimeoutRequest.js';
import { addressOf, endpointOf } from '../wire/net/connections.js';
import { transferMsOf } from '../wire/net/silence.js';
import { hashOf } from './fileSystem.js';
import type { StoredBlocks } from './store.js';

/** The store refuses a block, and would refuse it again. */
export class StoreRefusal extends Error {
  override readonly name = 'StoreRefusal';
}

/** How blocks reach the servers. Every method tries the servers in turn until the signal is aborted. */
export interface BlockTransport {
  stored(hashes: readonly string[]): Promise<StoredBlocks>;
  put(hash: string, block: Uint8Array): Promise<void>;
  get(hash: string): Promise<Uint8Array | undefined>;
  /** Why the last attempt at a call failed, as text for the user. */
  readonly trouble?: string | undefined;
  close(): void;
}

/** If a server sends nothing for this long, the client moves on to the next server. */
const SILENCE_MS = 30_000;
const PAUSE_MIN_MS = 50;
const PAUSE_MAX_MS = 1_000;
const CONNECTIONS = 16;
/** How long a server that was ready is used without asking again. */
const CHOICE_MS = 2_000;

/** Cycles through the servers until one has an answer; a server that failed is not asked first again. */
class Rounds {
  private first = 0;

  constructor(
    private readonly servers: readonly ServerInfo[],
    private readonly signal: AbortSignal,
    private readonly onFailedRound?: () => void,
  ) {}

  /** The server that answered last. */
  get preferred(): ServerInfo | undefined {
    return this.servers[this.first % this.servers.length];
  }

  prefer(server: ServerInfo): void {
    this.first = Math.max(0, this.servers.indexOf(server));
  }

  /** @param attempt returns undefined when another server, or a later attempt, may do better */
  async until<T>(attempt: (server: ServerInfo, round: number) => Promise<T | undefined>): Promise<T> {
    for (let round = 0; ; round += 1) {
      for (let turn = 0; turn < this.servers.length; turn += 1) {
        this.signal.throwIfAborted();
        const index = (this.first + turn) % this.servers.length;
        const server = this.servers[index];
        const result = server && (await attempt(server, round));
        if (result === undefined) continue;
        this.first = index;
        return result;
      }
      this.onFailedRound?.();
      await sleep(Math.min(PAUSE_MAX_MS, PAUSE_MIN_MS * 2 ** Math.min(round, 10)), undefined, {
        signal: this.signal,
      });
    }
  }
}

/** Transfers blocks over the `/blocks/HASH` routes of SurfStore servers. Any server can return any block. */
export class HttpBlocks implements BlockTransport {
  trouble: string | undefined;
  private readonly members: MemberTracker;
  private readonly client: HttpClient;
  private readonly connections = new WorkLimit(CONNECTIONS);
  /** Limits the blocks that are sent individually; halved when a server or a proxy times an upload out. */
  private readonly uploads = new WorkLimit(CONNECTIONS);
  private readonly rounds: Rounds;
  private choice = { made: Promise.resolve(), until: 0 };
  /** Batches small blocks. The result says whether each block was stored; a block that was not is sent individually. */
  private readonly small = new Batches<NamedBlock, boolean>(blockBatches, (blocks) =>
    this.putTogether(blocks),
  );

  constructor(
    servers: readonly ServerInfo[],
    private readonly signal: AbortSignal,
    private readonly limiter: Limiter,
    private readonly silenceMs = SILENCE_MS,
  ) {
    const credentials = credentialsOf();
    this.members = MemberTracker.of(servers, credentials);
    this.client = new HttpClient({ credentials, onResponse: this.members.onResponse });
    this.rounds = new Rounds(this.members.servers, signal, () => this.members.suspect());
  }

  /** Turns to another server if the one in use is not ready. Calls in quick succession share one check. */
  preferReady(): Promise<void> {
    const { client, members, rounds } = this;
    const { preferred } = rounds;
    if (preferred !== undefined && performance.now() >= this.choice.until) {
      const made = readyServer(client, members.servers, preferred).then((server) => {
        if (server !== preferred) rounds.prefer(server);
        this.choice.until = performance.now() + CHOICE_MS;
      });
      this.choice = { made, until: Infinity };
    }
    return this.choice.made;
  }

  /** Whether the servers support these routes; undefined when none of them answers. @throws ClientError `denied` */
  async isOffered(): Promise<boolean | undefined> {
    const { preferred } = this.rounds;
    const servers = this.members.servers.toSorted(
      (a, b) => Number(b === preferred) - Number(a === preferred),
    );
    const denials = new Denials(servers.length);
    for (const server of servers) {
      const answer = await this.ask(questionTo(server, '/blocks/stored', { hashes: [] }));
      if (denials.addIfDenial(server, answer)) continue;
      if (answer instanceof HttpError || TRANSIENT_STATUSES.has(answer.status)) continue;
      // Many XML-RPC servers answer every request with 200 and a fault.
      return answer.status === 200 && 'stored' in membersOf(answer);
    }
    denials.check();
    return undefined;
  }

  stored(hashes: readonly string[]): Promise<StoredBlocks> {
    return this.rounds.until((server, round) =>
      this.settle(questionTo(server, '/blocks/stored', { hashes }), round, (answer) => {
        const { stored, epoch } = membersOf(answer);
        if (answer.status !== 200 || !Array.isArray(stored)) return undefined;
        return { stored: new Set(stored.map(String)), epoch: typeof epoch === 'number' ? epoch : undefined };
      }),
    );
  }

  async put(hash: string, block: Uint8Array): Promise<void> {
    await this.limiter.pass(block.length, this.signal);
    if (block.length <= SMALL_BLOCK_BYTES && (await this.small.add({ hash, block }))) return;
    const isStored = ({ status }: HttpResponse): true | undefined => {
      if (status === 408) this.uploads.halve();
      // Other 2xx statuses do not count as success: a login page answers every request with 200.
      return status === 201 || status === 204 || undefined;
    };
    await this.rounds.until((server, round) =>
      this.uploads.run(0, () => this.settle(transferOf(server, hash, block), round, isStored)),
    );
  }

  async get(hash: string): Promise<Uint8Array | undefined> {
    const { status, body } = await this.rounds.until((server, round) =>
      this.settle(transferOf(server, hash), round, (answer) =>
        [200, 404].includes(answer.status) ? answer : undefined,
      ),
    );
    await this.limiter.pass(body.length, this.signal);
    return status === 404 ? undefined : body;
  }

  close(): void {
    this.client.close();
    this.members.close();
  }

  private async putTogether(blocks: readonly NamedBlock[]): Promise<readonly boolean[]> {
    const server = blocks.length > 1 ? this.rounds.preferred : undefined;
    const answer = server && (await this.ask(transferOf(server, 'batch', packBlocks(blocks))));
    const areStored =
      answer !== undefined &&
      !(answer instanceof HttpError) &&
      answer.status === 200 &&
      'isNew' in membersOf(answer);
    return blocks.map(() => areStored);
  }

  /**
   * @param read returns undefined for an inconclusive answer
   * @returns undefined when another attempt may do better
   * @throws StoreRefusal
   */
  private async settle<T>(
    request: HttpRequest,
    round: number,
    read: (answer: HttpResponse) => T | undefined,
  ): Promise<T | undefined> {
    const answer = await this.ask(request);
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
    const isRefusal = (status >= 400 && status < 500 && !TRANSIENT_STATUSES.has(status)) || status === 507;
    if (isRefusal) throw new StoreRefusal(`${addressOf(request)} refuses a block: ${reason}`);
    // The complaint of one server, such as a removed one, does not explain the wait for the next server.
    if (round === 0 && this.members.servers.length > 1) return undefined;
    // The caller appends the time waited to this sentence.
    this.trouble = `${addressOf(request)}: ${reason.replace(/\.$/, '')}`;
    return undefined;
  }

  private ask(request: HttpRequest): Promise<HttpResponse | HttpError> {
    const { client, signal, silenceMs } = this;
    // The server may have to get a block from another one first, over a slow link.
    const bytes = request.body[0]?.length ?? BLOCK_BYTES_MAX;
    const ping = (): Promise<boolean> =>
      isAnswered(client, questionTo(request, '/blocks/stored?local=1', PING), { silenceMs, signal });
    const idleTimeout = { silenceMs, signal, busy: { forMs: transferMsOf(bytes), ping } };
    return this.connections.run(0, () => requestWithIdleTimeout(client, request, idleTimeout));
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

/** The number of rounds in which no server has a block before the client gives up on it. */
const MISSING_ROUNDS = 3;

/**
 * Transfers blocks with the XML-RPC calls of the course assignment, for servers that support nothing else. Such servers
 * do not replicate blocks, so a block is sent to every server that answers, and is looked for on all of them.
 */
export class CourseBlocks implements BlockTransport {
  private readonly rounds: Rounds;

  constructor(
    private readonly client: SurfStoreClient,
    private readonly servers: readonly ServerInfo[],
    private readonly signal: AbortSignal,
    private readonly limiter: Limiter,
  ) {
    this.rounds = new Rounds(servers, signal);
  }

  async stored(hashes: readonly string[]): Promise<StoredBlocks> {
    if (hashes.length === 0) return { stored: new Set(), epoch: undefined };
    return this.rounds.until(async (_server, round) => {
      const answers = await this.onAll((id) => this.client.hasBlocks(id, hashes, this.limitsIn(round)));
      return answers.length === 0 ? undefined : { stored: new Set(answers.flat()), epoch: undefined };
    });
  }

  async put(_hash: string, block: Uint8Array): Promise<void> {
    await this.limiter.pass(block.length, this.signal);
    await this.rounds.until(async (_server, round) => {
      const answers = await this.onAll((id) =>
        this.client.putBlock(id, block, this.limitsIn(round)).then(() => true),
      );
      return answers.length > 0 ? true : undefined;
    });
  }

  async get(hash: string): Promise<Uint8Array | undefined> {
    const found = await this.rounds.until(async (server, round) => {
      const block = await this.client
        .getBlock(server.id, hash, this.limitsIn(round))
        .catch((error: unknown) => {
          if (!(error instanceof ClientError)) throw error;
          return undefined;
        });
      // Wrong bytes count as a missing block.
      if (block !== undefined && hashOf(block) === hash) return block;
      const isLast = round >= MISSING_ROUNDS && server === this.servers.at(-1);
      return isLast ? new Uint8Array(0) : undefined;
    });
    await this.limiter.pass(found.length, this.signal);
    // There is no empty block: an empty file has none.
    return found.length === 0 ? undefined : found;
  }

  close(): void {
    // The connections belong to the client.
  }

  /** The deadline of these calls covers the whole transfer, so it grows until a block gets through a slow link. */
  private limitsIn(round: number): { deadlineMs: number; signal: AbortSignal } {
    return {
      deadlineMs: Math.min(SILENCE_MS * 4 ** round, transferMsOf(BLOCK_BYTES_MAX)),
      signal: this.signal,
    };
  }

  /** The answers of the servers that respond. @throws StoreRefusal when all refuse */
  private async onAll<T>(action: (id: number) => Promise<T>): Promise<T[]> {
    const answers: T[] = [];
    const refusals: string[] = [];
    await Promise.all(
      this.servers.map(async ({ id }) => {
        try {
          answers.push(await action(id));
        } catch (error) {
          if (!(error instanceof ClientError)) throw error;
          if (error.code === 'refused') refusals.push(error.message);
        }
      }),
    );
    if (answers.length === 0 && refusals.length === this.servers.length)
      throw new StoreRefusal(refusals[0] ?? 'every server refuses');
    return answers;
  }
}

/** A rate limiter: each transfer waits until the earlier transfers have used up their share of time. */
export class Limiter {
  private freeAtMs = 0;

  /** @param bytesPerSecond undefined: no limit */
  constructor(
    private readonly bytesPerSecond: number | undefined,
    private readonly nowMs: () => number,
    private readonly sleep: (ms: number, signal: AbortSignal) => Promise<void>,
  ) {}

  /** @param signal ends the waiting, which then fails with its reason */
  async pass(bytes: number, signal: AbortSignal): Promise<void> {
    if (this.bytesPerSecond === undefined) return;
    const now = this.nowMs();
    const startsAt = Math.max(now, this.freeAtMs);
    this.freeAtMs = startsAt + (bytes / this.bytesPerSecond) * 1_000;
    if (this.freeAtMs > now) await this.sleep(this.freeAtMs - now, signal);
  }
}
