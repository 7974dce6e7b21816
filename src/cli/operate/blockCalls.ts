import type {
  SweepResult,
  ReplacedVersions,
  HistoryOutcome,
  PrefixSharing,
} from '../../protocol/blockCollection.js';
import { keyOf } from '../../protocol/blocks.js';
import { ConnectionPool } from '../../client/cluster/pool.js';
import { readKind } from '../../client/cluster/errorText.js';
import type { ServerInfo } from '../../client/index.js';
import { HttpError } from '../../wire/http/client.js';
import type { HttpResponse } from '../../wire/http/message.js';
import { questionTo, reasonIn } from '../../wire/http/idleTimeoutRequest.js';
import { endpointOf } from '../../wire/net/connections.js';
import { pushAll } from '../../util/arrays.js';

/** Blocks are up to 8 MiB; other answers are shorter. */
const BODY_BYTES_MAX = 16 * 1024 * 1024;
/** A live server answers a short request within this time, even while it works on a long one. */
const SHORT_MS = 5_000;
/** A long-running request is abandoned only after its server has been unresponsive for this long. */
const LONG_MS = 60_000;
/** The maximum number of hashes in one request. */
const HASHES_MAX = 1_000;

/** The usage of the store of a server. */
export interface ServerUsage {
  readonly blocks: number;
  readonly bytes: number;
  readonly damaged: number;
  /** Blocks that the server should have and lacks; null until it has checked. */
  readonly missing: number | null;
  readonly shared: boolean;
  readonly epoch: number;
}

/** A step of a garbage collection on one server. */
type CollectionStep =
  | { readonly step: 'begin' | 'end'; readonly collection: string }
  | { readonly step: 'raise'; readonly epoch: number };

/** The state of a collection on one server after a step. */
interface CollectionState {
  readonly epoch: number;
  /** Whether all servers share one store. In that case a sweep by any server is the whole collection. */
  readonly shared?: boolean;
}

/** A sweep of the store of one server, or of the store that all share, which needs no epoch. */
type SweepStep = { readonly grace_ms: number } & (
  | { readonly dry_run: true }
  | { readonly collection: string; readonly epoch?: number; readonly discard_versions?: boolean }
);

/** The result of a sweep. */
export interface ServerSweep extends SweepResult, HistoryOutcome, PrefixSharing {
  /** Whether all servers share the store. */
  readonly shared: boolean;
}

/** A request to a server failed. The message names the server and the reason. */
export class BlockCallError extends Error {
  override readonly name = 'BlockCallError';

  constructor(
    message: string,
    /** Whether the server did not answer at all. */
    readonly isSilent = false,
  ) {
    super(message);
  }
}

/** A server has refused the request itself, so every other server would refuse it too. */
export class RefusedCallError extends BlockCallError {}

/**
 * Requests about blocks that a command sends to individual servers (docs/reference/blocks.md). A request
 * has no deadline as long as its server answers liveness probes.
 */
export class BlockCalls {
  private readonly pool = new ConnectionPool();

  /** @param limits the idle timeouts, which tests override */
  constructor(private readonly limits = { shortMs: SHORT_MS, longMs: LONG_MS }) {}

  usage(server: ServerInfo): Promise<ServerUsage> {
    return this.json(server, 'GET', '/blocks');
  }

  replacedVersions(server: ServerInfo, after: number): Promise<ReplacedVersions> {
    return this.json(server, 'GET', `/blocks/history?after=${after}`);
  }

  step(server: ServerInfo, step: CollectionStep): Promise<CollectionState> {
    return this.json(server, 'POST', '/blocks/collection', step);
  }

  sweep(server: ServerInfo, sweep: SweepStep): Promise<ServerSweep> {
    return this.json(server, 'POST', '/blocks/collection', { step: 'sweep', ...sweep }, this.limits.longMs);
  }

  /** The hashes whose blocks are in this server's own store. */
  async storedOn(server: ServerInfo, hashes: readonly string[]): Promise<string[]> {
    const stored: string[] = [];
    for (let from = 0; from < hashes.length; from += HASHES_MAX) {
      const part = { hashes: hashes.slice(from, from + HASHES_MAX) };
      const answer = await this.json<{ readonly stored: readonly string[] }>(
        server,
        'POST',
        '/blocks/stored?local=1',
        part,
      );
      pushAll(stored, answer.stored);
    }
    return stored;
  }

  /** The verified block from this server's own store, or undefined if the block is missing or corrupt. */
  async readOn(server: ServerInfo, hash: string): Promise<Buffer | undefined> {
    const response = await this.request(
      server,
      'GET',
      `/blocks/${hash}?local=1`,
      undefined,
      this.limits.longMs,
    );
    // The 404 of a proxy says nothing about the block.
    if (response.status === 404 && readKind(reasonIn(response)) === 'blockNotFound') return undefined;
    if (response.status !== 200) throw refusal(server, response);
    return keyOf(response.body) === hash ? response.body : undefined;
  }

  /** Stores a block in this server's own store. */
  async store(server: ServerInfo, hash: string, block: Buffer): Promise<void> {
    const response = await this.request(server, 'PUT', `/blocks/${hash}?local=1`, block, this.limits.longMs);
    if (response.status !== 201 && response.status !== 204) throw refusal(server, response);
  }

  close(): void {
    this.pool.close();
  }

  private async json<T>(
    server: ServerInfo,
    method: 'GET' | 'POST',
    path: string,
    body?: object,
    silenceMs = this.limits.shortMs,
  ): Promise<T> {
    const bytes = body === undefined ? undefined : Buffer.from(JSON.stringify(body));
    const response = await this.request(server, method, path, bytes, silenceMs);
    if (response.status !== 200) throw refusal(server, response);
    return JSON.parse(response.body.toString('utf8')) as T;
  }

  private async request(
    server: ServerInfo,
    method: 'GET' | 'POST' | 'PUT',
    path: string,
    body: Buffer | undefined,
    silenceMs: number,
  ): Promise<HttpResponse> {
    const { pool } = this;
    const headers: Record<string, string> = method === 'POST' ? { 'Content-Type': 'application/json' } : {};
    // The probe names no block, so a server whose object store hangs still answers. That server reports the problem
    // itself.
    const question = questionTo(server, '/blocks/stored?local=1', { hashes: [] });
    const ping = (): Promise<boolean> => pool.isAnswered(question, { silenceMs });
    const outcome = await pool.request(
      {
        ...endpointOf(server),
        ...{ method, path, headers },
        body: body === undefined ? [] : [body],
        bodyBytesMax: () => BODY_BYTES_MAX,
      },
      { silenceMs, busy: { forMs: Infinity, ping } },
    );
    if (outcome instanceof HttpError)
      throw new BlockCallError(`server ${server.id} does not answer: ${outcome.message}`, true);
    return outcome;
  }
}

function refusal({ id }: ServerInfo, response: HttpResponse): BlockCallError {
  const message = `server ${id}: ${reasonIn(response)}`;
  return response.status === 400 ? new RefusedCallError(message) : new BlockCallError(message);
}
