import { setTimeout as sleep } from 'node:timers/promises';
import { blockBatches, packBlocks, SMALL_BLOCK_BYTES, type NamedBlock } from '../../protocol/blockBatches.js';
import { Batches } from '../../util/batches.js';
import { WorkLimit } from '../../util/concurrency.js';
import { BLOCK_BYTES_MAX, PING } from '../../protocol/blocks.js';
import { performance } from '../../util/realTime.js';
import { onAbort } from '../api/cancellation.js';
import type { StoredBlocks } from '../api/contents.js';
import { credentialsOf } from './credentials.js';
import { Denials } from './denials.js';
import { classifyStatus, isTransientStatus } from './failures.js';
import type { ServerInfo } from './leaderFinder.js';
import { MemberTracker } from './memberTracker.js';
import { readyServer } from './readyServer.js';
import { HttpClient, HttpError, type HttpRequest } from '../../wire/http/client.js';
import type { HttpResponse } from '../../wire/http/message.js';
import {
  isAnswered,
  membersOf,
  questionTo,
  reasonIn,
  requestWithIdleTimeout,
} from '../../wire/http/idleTimeoutRequest.js';
import { addressOf, endpointOf } from '../../wire/net/connections.js';
import { transferMsOf } from '../../wire/net/silence.js';

/** The store refuses a block, and would refuse it again. */
export class StoreRefusal extends Error {
  override readonly name = 'StoreRefusal';
}

/** If a server sends nothing for this long, the client moves on to the next server. */
export const SILENCE_MS = 30_000;
const PAUSE_MIN_MS = 50;
const PAUSE_MAX_MS = 1_000;
const CONNECTIONS = 16;
/** How long a server that was ready is used without asking again. */
const CHOICE_MS = 2_000;

interface SmallUpload extends NamedBlock {
  readonly signal: AbortSignal;
}

/** Cycles through the servers until one has an answer; a server that failed is not asked first again. */
export class Rounds {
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
  async until<T>(
    attempt: (server: ServerInfo, round: number) => Promise<T | undefined>,
    signal = this.signal,
  ): Promise<T> {
    for (let round = 0; ; round += 1) {
      for (let turn = 0; turn < this.servers.length; turn += 1) {
        signal.throwIfAborted();
        const index = (this.first + turn) % this.servers.length;
        const server = this.servers[index];
        const result = server && (await attempt(server, round));
        if (result === undefined) continue;
        this.first = index;
        return result;
      }
      this.onFailedRound?.();
      await sleep(Math.min(PAUSE_MAX_MS, PAUSE_MIN_MS * 2 ** Math.min(round, 10)), undefined, { signal });
    }
  }
}

/**
 * Transfers blocks over the `/blocks/HASH` routes of SurfStore servers. Any server can return any block. Each method
 * tries the servers in turn until its signal, by default that of the constructor, is aborted.
 */
export class HttpBlocks {
  trouble: string | undefined;
  private readonly members: MemberTracker;
  private readonly client: HttpClient;
  private readonly connections = new WorkLimit(CONNECTIONS);
  /** Limits the blocks that are sent individually; halved when a server or a proxy times an upload out. */
  private readonly uploads = new WorkLimit(CONNECTIONS);
  private readonly rounds: Rounds;
  private choice = { made: Promise.resolve(), until: 0 };
  /** Batches small blocks. The result says whether each block was stored; a block that was not is sent individually. */
  private readonly small = new Batches<SmallUpload, boolean>(blockBatches, (blocks) =>
    this.putTogether(blocks),
  );

  /** @param shared the connections of a client whose `MemberTracker` has handed out `servers` */
  constructor(
    servers: readonly ServerInfo[],
    private readonly signal: AbortSignal,
    private readonly limiter?: { pass(bytes: number, signal: AbortSignal): Promise<void> },
    private readonly silenceMs = SILENCE_MS,
    private readonly shared?: HttpClient,
  ) {
    const credentials = shared === undefined ? credentialsOf() : undefined;
    this.members = MemberTracker.of(servers, credentials);
    this.client = shared ?? new HttpClient({ credentials, onResponse: this.members.onResponse });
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
      if (answer instanceof HttpError || isTransientStatus(answer.status)) continue;
      // Many XML-RPC servers answer every request with 200 and a fault.
      return answer.status === 200 && 'stored' in membersOf(answer);
    }
    denials.check();
    return undefined;
  }

  stored(hashes: readonly string[], signal = this.signal): Promise<StoredBlocks> {
    return this.rounds.until(
      (server, round) =>
        this.settle(questionTo(server, '/blocks/stored', { hashes }), round, signal, (answer) => {
          const { stored, epoch } = membersOf(answer);
          if (answer.status !== 200 || !Array.isArray(stored)) return undefined;
          return {
            stored: new Set(stored.map(String)),
            epoch: typeof epoch === 'number' ? epoch : undefined,
          };
        }),
      signal,
    );
  }

  async put(hash: string, block: Uint8Array, signal = this.signal): Promise<void> {
    await this.limiter?.pass(block.length, signal);
    if (block.length <= SMALL_BLOCK_BYTES && (await this.small.add({ hash, block, signal }))) return;
    const isStored = ({ status }: HttpResponse): true | undefined => {
      if (status === 408) this.uploads.halve();
      // Other 2xx statuses do not count as success: a login page answers every request with 200.
      return status === 201 || status === 204 || undefined;
    };
    await this.rounds.until(
      (server, round) =>
        this.uploads.run(0, () => this.settle(transferOf(server, hash, block), round, signal, isStored)),
      signal,
    );
  }

  async get(hash: string, signal = this.signal): Promise<Uint8Array | undefined> {
    const { status, body } = await this.rounds.until(
      (server, round) =>
        this.settle(transferOf(server, hash), round, signal, (answer) =>
          [200, 404].includes(answer.status) ? answer : undefined,
        ),
      signal,
    );
    await this.limiter?.pass(body.length, signal);
    return status === 404 ? undefined : body;
  }

  close(): void {
    if (this.shared === undefined) this.client.close();
    this.members.close();
  }

  private async putTogether(blocks: readonly SmallUpload[]): Promise<readonly boolean[]> {
    const server = this.rounds.preferred;
    if (server === undefined || blocks.length < 2) return blocks.map(() => false);
    // The request ends when every call that has a block in it has been aborted.
    const abandoned = new AbortController();
    const signals = [...new Set(blocks.map(({ signal }) => signal))];
    const check = (): void => {
      if (signals.every(({ aborted }) => aborted)) abandoned.abort();
    };
    const listeners = signals.map((signal) => onAbort(signal, check));
    const answer = await this.ask(transferOf(server, 'batch', packBlocks(blocks)), abandoned.signal).finally(
      () => listeners.forEach((remove) => remove()),
    );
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
    round: number,
    signal: AbortSignal,
    read: (answer: HttpResponse) => T | undefined,
  ): Promise<T | undefined> {
    const answer = await this.ask(request, signal);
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
    if (round === 0 && this.members.servers.length > 1) return undefined;
    // The caller appends the time waited to this sentence.
    this.trouble = `${addressOf(request)}: ${reason.replace(/\.$/, '')}`;
    return undefined;
  }

  private ask(request: HttpRequest, signal = this.signal): Promise<HttpResponse | HttpError> {
    const { client, silenceMs } = this;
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
