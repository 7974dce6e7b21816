import { HASHES_MAX } from '../api/blocksHttp.js';
import { blockBatches, packBlocks, SMALL_BLOCK_BYTES, type NamedBlock } from '../../protocol/blockBatches.js';
import { Batches, WorkLimit } from '../../util/concurrency.js';
import { BlockStoreFullError } from '../blocks/blockStore.js';
import { BLOCK_BYTES_MAX, PING } from '../../protocol/blocks.js';
import { PeerUnavailableError, type BlockPeer } from '../blocks/clusterBlocks.js';
import { HttpError, type HttpRequest } from '../../wire/http/client.js';
import type { HttpResponse } from '../../wire/http/message.js';
import { membersOf, questionTo, reasonIn } from '../../wire/http/idleTimeoutRequest.js';
import { sharedPing, travelMsOf } from '../../wire/net/silence.js';
import { LinkCutError, type PeerClient } from './peerClient.js';

/** The most concurrent requests to one peer: this many that store, and this many that read or ask. */
const REQUESTS_MAX = 8;
/** A peer that has not begun to answer a question after this long is skipped for a while. */
const HEAD_MS = 2_000;
/** The same for one that shows no sign of life while a block travels. */
const SILENCE_MS = 30_000;
const SKIPPED_MS = 3_000;
/** Answers other than blocks. */
const TEXT_BYTES_MAX = 128 * 1024;

/** The block store of another server, over the same HTTP as clients use, but asked for its own blocks only. */
export class HttpBlockPeer implements BlockPeer {
  readonly id: number;
  private skippedUntil = 0;
  /** Separate, so that no read waits behind large blocks that are being sent over a slow link. */
  private readonly writes = new WorkLimit(REQUESTS_MAX);
  private readonly reads = new WorkLimit(REQUESTS_MAX);
  /** Whether each block was new; undefined when it must be sent individually. */
  private readonly small = new Batches<NamedBlock, boolean | undefined>(blockBatches, (blocks) =>
    this.putAll(blocks),
  );

  /**
   * @param self the number of this server, which it gives with each request
   * @param silenceMs for tests
   */
  constructor(
    private readonly self: number,
    private readonly peer: PeerClient,
    private readonly silenceMs = SILENCE_MS,
  ) {
    this.id = peer.id;
  }

  async put(block: Uint8Array, hash: string): Promise<{ readonly isNew: boolean }> {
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
    if (response.status === 404) return undefined;
    if (response.status !== 200) throw this.refusal(response);
    return response.body;
  }

  async has(hashes: readonly string[]): Promise<string[]> {
    const stored: string[] = [];
    for (let from = 0; from < hashes.length; from += HASHES_MAX) {
      const part = hashes.slice(from, from + HASHES_MAX);
      const body = Buffer.from(JSON.stringify({ hashes: part }));
      const response = await this.request('POST', '/blocks/stored', body);
      if (response.status !== 200) throw this.refusal(response);
      stored.push(...listIn(response, 'stored').filter((hash) => typeof hash === 'string'));
    }
    return stored;
  }

  private async putAll(blocks: readonly NamedBlock[]): Promise<(boolean | undefined)[]> {
    const response =
      blocks.length > 1 ? await this.request('PUT', '/blocks/batch', packBlocks(blocks)) : undefined;
    const isNew = response?.status === 200 ? listIn(response, 'isNew') : [];
    return blocks.map((_block, at) => (isNew[at] === undefined ? undefined : isNew[at] === true));
  }

  /** The time limits start when it is the request's turn. */
  private request(method: 'GET' | 'POST' | 'PUT', path: string, body?: Buffer): Promise<HttpResponse> {
    const { id, host, port } = this.peer.address;
    const request: HttpRequest = {
      ...{ method, host, port, path: this.localPath(path) },
      headers: method === 'POST' ? { 'Content-Type': 'application/json' } : {},
      body: body === undefined ? [] : [body],
      bodyBytesMax: (status) => (status === 200 && method === 'GET' ? BLOCK_BYTES_MAX : TEXT_BYTES_MAX),
      headMs: method === 'PUT' ? undefined : HEAD_MS,
    };
    const busy = { forMs: travelMsOf(body?.length ?? 0), ping: this.ping };
    return (method === 'PUT' ? this.writes : this.reads).run(0, async () => {
      if (performance.now() < this.skippedUntil)
        throw new PeerUnavailableError(`server ${id} did not answer a moment ago`);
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
    return new PeerUnavailableError(`server ${this.id} refuses: ${reasonIn(response)}`);
  }
}

/** Another server of this cluster made it, but perhaps one of another version. */
function listIn(response: HttpResponse, name: string): unknown[] {
  const list = membersOf(response)[name];
  return Array.isArray(list) ? list : [];
}
