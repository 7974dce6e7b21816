import { blockBatches, packBlocks, SMALL_BLOCK_BYTES, type NamedBlock } from '../../protocol/blockBatches.js';
import { Batches } from '../../util/batches.js';
import { Semaphore } from '../../util/semaphore.js';
import { BlockStoreFullError } from '../blocks/blockStore.js';
import { BLOCK_BYTES_MAX, PING } from '../../protocol/blocks.js';
import { PeerUnavailableError, type BlockPeer, HASHES_MAX } from '../blocks/clusterBlocks.js';
import { HttpError, type HttpRequest } from '../../wire/http/client.js';
import type { HttpResponse } from '../../wire/http/message.js';
import { membersOf, questionTo, reasonIn } from '../../wire/http/idleTimeoutRequest.js';
import { sharedPing, transferMsOf } from '../../wire/net/silence.js';
import { pushAll } from '../../util/arrays.js';
import { LinkCutError, type PeerClient } from './peerClient.js';

/** Limit on concurrent requests to one peer. Writes and reads each have their own limit of this size. */
const REQUESTS_MAX = 8;
/** A peer that has not begun to answer a read within this time is skipped for `SKIPPED_MS`. */
const HEAD_MS = 2_000;
/** Idle timeout during a block transfer. A peer that exceeds it is skipped too. */
const SILENCE_MS = 30_000;
const SKIPPED_MS = 3_000;
/** During an upload, the peer is pinged at this interval. It counts as silent if it takes `PROBE_MS` to answer. */
const PROBE_EVERY_MS = 250;
const PROBE_MS = 1_500;
/** Size limit for responses other than blocks. */
const TEXT_BYTES_MAX = 128 * 1024;

/** A peer's block store, accessed through the clients' HTTP API but restricted to the peer's local blocks. */
export class HttpBlockPeer implements BlockPeer {
  readonly id: number;
  private skippedUntil = 0;
  private silentUntil = 0;
  private nextProbeAt = 0;
  /** Writes and reads are queued separately, so that no read waits behind large uploads on a slow link. */
  private readonly writes = new Semaphore(REQUESTS_MAX);
  private readonly reads = new Semaphore(REQUESTS_MAX);
  /** Batches small blocks. The result says whether a block was new, or is undefined if it must be sent individually. */
  private readonly small = new Batches<NamedBlock, boolean | undefined>(blockBatches, (blocks) =>
    this.putAll(blocks),
  );

  /**
   * @param self this server's id, which is sent with each request
   * @param silenceMs for tests
   */
  constructor(
    private readonly self: number,
    private readonly peer: PeerClient,
    private readonly silenceMs = SILENCE_MS,
  ) {
    this.id = peer.id;
  }

  isSilent(): boolean {
    const isSilent = performance.now() < this.silentUntil;
    if (isSilent) this.probe();
    return isSilent;
  }

  put(block: Uint8Array, hash: string, onSilent?: () => void): Promise<{ readonly isNew: boolean }> {
    const timer = setInterval(() => {
      if (this.isSilent()) onSilent?.();
      else this.probe();
    }, PROBE_EVERY_MS).unref();
    return this.upload(block, hash).finally(() => clearInterval(timer));
  }

  private async upload(block: Uint8Array, hash: string): Promise<{ readonly isNew: boolean }> {
    const isNew = block.byteLength <= SMALL_BLOCK_BYTES ? await this.small.add({ hash, block }) : undefined;
    if (isNew !== undefined) return { isNew };
    const body = Buffer.from(block.buffer, block.byteOffset, block.byteLength);
    const response = await this.request('PUT', `/blocks/${hash}`, body);
    if (response.status === 507) throw new BlockStoreFullError(block.byteLength, reasonIn(response));
    if (response.status !== 201 && response.status !== 204) throw this.refusal(response);
    return { isNew: response.status === 201 };
  }

  async get(hash: string): Promise<Uint8Array | undefined> {
    const response = await this.request('GET', `/blocks/${hash}`);
    // The 404 of a proxy, or of another program at this address, says nothing about the block.
    if (response.status === 404 && reasonIn(response).startsWith('blockNotFound')) return undefined;
    if (response.status !== 200) throw this.refusal(response);
    return response.body;
  }

  async has(hashes: readonly string[]): Promise<string[]> {
    const stored: string[] = [];
    for (let from = 0; from < hashes.length; from += HASHES_MAX) {
      const part = hashes.slice(from, from + HASHES_MAX);
      const body = Buffer.from(JSON.stringify({ hashes: part }));
      const response = await this.request('POST', '/blocks/stored', body);
      const list = response.status === 200 ? listIn(response, 'stored') : undefined;
      if (list === undefined) throw this.refusal(response);
      pushAll(
        stored,
        list.filter((hash) => typeof hash === 'string'),
      );
    }
    return stored;
  }

  private async putAll(blocks: readonly NamedBlock[]): Promise<(boolean | undefined)[]> {
    const response =
      blocks.length > 1 ? await this.request('PUT', '/blocks/batch', packBlocks(blocks)) : undefined;
    const isNew = response?.status === 200 ? (listIn(response, 'isNew') ?? []) : [];
    return blocks.map((_block, at) => (isNew[at] === undefined ? undefined : isNew[at] === true));
  }

  /** Timeouts start when the request leaves the queue. */
  private request(method: 'GET' | 'POST' | 'PUT', path: string, body?: Buffer): Promise<HttpResponse> {
    const { id, host, port } = this.peer.address;
    const request: HttpRequest = {
      method,
      host,
      port,
      path: this.localPath(path),
      headers: method === 'POST' ? { 'Content-Type': 'application/json' } : {},
      body: body === undefined ? [] : [body],
      bodyBytesMax: (status) => (status === 200 && method === 'GET' ? BLOCK_BYTES_MAX : TEXT_BYTES_MAX),
      headMs: method === 'PUT' ? undefined : HEAD_MS,
    };
    const busy = { forMs: transferMsOf(body?.length ?? 0), ping: this.ping };
    return (method === 'PUT' ? this.writes : this.reads).run(async () => {
      if (performance.now() < this.skippedUntil) {
        this.probe();
        throw new PeerUnavailableError(`server ${id} did not answer a moment ago`);
      }
      try {
        return await this.peer.requestBlocks(request, { silenceMs: this.silenceMs, busy });
      } catch (error) {
        throw this.failure(error);
      }
    });
  }

  private readonly ping = sharedPing(() => {
    const question = questionTo(this.peer.address, this.localPath('/blocks/stored'), PING);
    return this.peer.answersBlocks(question, { silenceMs: this.silenceMs });
  });

  /** Pings the peer in the background, so that a peer that stays silent delays only the first of many requests. */
  private probe(): void {
    if (performance.now() < this.nextProbeAt) return;
    this.nextProbeAt = Infinity;
    const end = (isSilent: boolean): void => {
      const now = performance.now();
      this.nextProbeAt = now + PROBE_EVERY_MS;
      this.silentUntil = isSilent ? now + SKIPPED_MS : 0;
      if (isSilent && now < this.skippedUntil) this.skippedUntil = now + SKIPPED_MS;
    };
    const question = questionTo(this.peer.address, this.localPath('/blocks/stored'), { hashes: [] });
    this.peer.requestBlocks(question, { silenceMs: PROBE_MS }).then(
      () => end(false),
      (error: unknown) => end(error instanceof HttpError && error.code === 'ETIMEDOUT'),
    );
  }

  private localPath(path: string): string {
    return `${path}?local=1&from=${this.self}`;
  }

  private failure(error: unknown): unknown {
    if (error instanceof LinkCutError) return new PeerUnavailableError(error.message);
    if (!(error instanceof HttpError)) return error;
    if (error.code === 'ETIMEDOUT') this.skippedUntil = performance.now() + SKIPPED_MS;
    return new PeerUnavailableError(`server ${this.id} does not answer: ${error.message}`);
  }

  private refusal(response: HttpResponse): PeerUnavailableError {
    // Any other status may come from another program at a stale address.
    if (response.status !== 503) this.peer.reconnect();
    return new PeerUnavailableError(`server ${this.id} refuses: ${reasonIn(response)}`);
  }
}

/** Undefined if the response lacks the list, as that of another program at the peer's address does. */
function listIn(response: HttpResponse, name: string): unknown[] | undefined {
  const list = membersOf(response)[name];
  return Array.isArray(list) ? list : undefined;
}
