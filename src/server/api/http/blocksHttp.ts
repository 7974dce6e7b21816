import type { Principal } from '../../../config/tokensFile.js';
import type { CutLinks } from '../../../driver/cutLinks.js';
import { unpackBlocks } from '../../../protocol/blockBatches.js';
import { InputError } from '../../../protocol/inputError.js';
import { BLOCK_BYTES_MAX, isKey } from '../../../protocol/blocks.js';
import { HASHES_MAX } from '../../blocks/clusterBlocks.js';
import type { HttpCall } from '../../../wire/http/httpCall.js';
import { type BlockService, type BlockScope, blockNotFound } from '../../service/blockService.js';
import type { RequestContext } from '../../service/context.js';
import { readJson, sendJson, queryOf, answerError, jsonObjectIn } from './jsonCall.js';
import type { Route } from '../apis.js';

const PREFIX = '/blocks/';
const STORED = '/blocks/stored';
const BATCH = '/blocks/batch';
const BYTES = 'application/octet-stream';
/** Large enough for the longest list of hashes. */
const QUESTION_BYTES_MAX = 128 * 1024;
/** A block never changes. */
const CACHED = 'private, max-age=31536000, immutable';

/**
 * Raw blocks at `/blocks/HASH`, and the query for which blocks are stored (docs/reference/blocks.md). Available on every server.
 */
export class BlocksHttp implements Route {
  readonly needs = {
    'GET /blocks/*': 'prefix read',
    'POST /blocks/stored': 'prefix read',
    'PUT /blocks/*': 'prefix write',
    'PUT /blocks/batch': 'prefix write',
  } as const;

  constructor(
    private readonly blocks: BlockService,
    private readonly cutLinks: CutLinks,
  ) {}

  matches(path: string): boolean {
    return path.startsWith(PREFIX);
  }

  claimsPeer(call: HttpCall): boolean {
    return queryOf(call).has('from');
  }

  handle(call: HttpCall, principal: Principal): void {
    const query = queryOf(call);
    // Clients send no server id, and the link to NaN is never cut.
    const from = Number(query.get('from') ?? NaN);
    this.cutLinks.deliver(from, () => this.route(call, query, { principal, caller: call }));
  }

  private route(call: HttpCall, query: URLSearchParams, context: RequestContext): void {
    const { path } = call;
    const { method } = call.request;
    const scope = query.get('local') === '1' ? 'local' : 'cluster';
    const isOne = path !== STORED && path !== BATCH;
    const fail = (error: unknown): void => answerError(call, error);
    if (path === STORED && method === 'POST') {
      call.begin('blocks', 'stored');
      readJson(call, QUESTION_BYTES_MAX, (text) => void this.stored(call, text, scope, context).catch(fail));
    } else if (path === BATCH && method === 'PUT') {
      call.begin('blocks', 'batch');
      this.receive(call, context, () => (body) => this.storeAll(call, body, scope, context));
    } else if (call.isRead && isOne) {
      call.begin('blocks', 'GET');
      this.get(call, scope, context).catch(fail);
    } else if (method === 'PUT' && isOne) {
      call.begin('blocks', 'PUT');
      this.receive(call, context, () => {
        const hash = hashIn(call);
        return (body) => this.store(call, hash, body, scope, context);
      });
    } else {
      call.begin('blocks', 'unknown');
      const allowed = path === STORED ? 'POST' : 'PUT';
      call.text(405, 'Blocks are read with GET and stored with PUT; /blocks/stored is queried with POST.', {
        Allow: isOne ? 'GET, HEAD, PUT' : allowed,
      });
    }
  }

  /** @param begin validates the request before its body arrives, and returns the function that stores the body */
  private receive(
    call: HttpCall,
    context: RequestContext,
    begin: () => (body: Buffer) => Promise<void>,
  ): void {
    const done = async (
      body: Buffer | 'not inflatable',
      store: (body: Buffer) => Promise<void>,
    ): Promise<void> => {
      if (body === 'not inflatable')
        throw new InputError('the block is not compressed as its Content-Encoding says');
      this.blocks.admit('write', context);
      await store(body);
    };
    try {
      this.blocks.admit('write', context);
      const store = begin();
      call.readBody({ bytesMax: BLOCK_BYTES_MAX, format: 'block' }, (body) => {
        done(body, store).catch((error: unknown) => answerError(call, error));
      });
    } catch (error) {
      answerError(call, error);
    }
  }

  private async store(
    call: HttpCall,
    hash: string,
    block: Buffer,
    scope: BlockScope,
    context: RequestContext,
  ): Promise<void> {
    const { isNew, copies } = await this.blocks.put(block, hash, scope, context);
    this.blocks.admit('write', context);
    const headers = { ETag: `"${hash}"`, 'Surfstore-Copies': copies };
    if (isNew) call.text(201, 'stored', headers);
    else call.nothing(headers);
  }

  /** If one block fails, others may still be stored, which is harmless. */
  private async storeAll(
    call: HttpCall,
    body: Buffer,
    scope: BlockScope,
    context: RequestContext,
  ): Promise<void> {
    const blocks = unpackBlocks(body);
    if (blocks === undefined) throw new InputError('the last block is not complete');
    const placed = await Promise.all(
      blocks.map(({ hash, block }) => this.blocks.put(block, hash, scope, context)),
    );
    this.blocks.admit('write', context);
    sendJson(call, 200, { isNew: placed.map(({ isNew }) => isNew) });
  }

  private async get(call: HttpCall, scope: BlockScope, context: RequestContext): Promise<void> {
    this.blocks.admit('read', context);
    const hash = hashIn(call);
    const block = await this.blocks.get(hash, scope, context);
    this.blocks.admit('read', context);
    if (block === undefined) throw blockNotFound(scope);
    const { headers, method } = call.request;
    const common = { ETag: `"${hash}"`, 'Accept-Ranges': 'bytes', 'Cache-Control': CACHED };
    if (call.answersPrecondition(common)) return;
    const size = block.byteLength;
    // RFC 9110, sections 14.2 and 13.1.5.
    const wantsPart = method === 'GET' && (headers['if-range'] ?? common.ETag) === common.ETag;
    const range = wantsPart ? rangeOf(headers.range, size) : undefined;
    if (range === 'not satisfiable') {
      call.text(416, `the block has ${size} bytes`, { 'Content-Range': `bytes */${size}` });
      return;
    }
    if (range === undefined) await call.sendPieces(200, BYTES, [block], common);
    else
      // A copy, because a part would keep the whole block in memory.
      await call.sendPieces(206, BYTES, [Buffer.from(block.subarray(range.from, range.to + 1))], {
        ...common,
        'Content-Range': `bytes ${range.from}-${range.to}/${size}`,
      });
  }

  private async stored(
    call: HttpCall,
    text: string,
    scope: BlockScope,
    context: RequestContext,
  ): Promise<void> {
    this.blocks.admit('read', context);
    const answer = await this.blocks.stored(hashesIn(text), scope, context, queryOf(call).get('any') === '1');
    this.blocks.admit('read', context);
    sendJson(call, 200, answer);
  }
}

/** @throws InputError */
function hashIn({ path }: HttpCall): string {
  const hash = path.slice(PREFIX.length);
  if (!isKey(hash))
    throw new InputError('a block is at /blocks/HASH: its SHA-256, 64 digits in lower case hex');
  return hash;
}

/** @throws InputError */
function hashesIn(text: string): string[] {
  const { hashes } = jsonObjectIn(text);
  if (!Array.isArray(hashes) || hashes.length > HASHES_MAX)
    throw new InputError(`hashes must be a list of up to ${HASHES_MAX} hashes`);
  return hashes.map((hash: unknown) => {
    if (typeof hash !== 'string' || !isKey(hash))
      throw new InputError('every hash must be a SHA-256 of 64 digits in lower case hex');
    return hash;
  });
}

/** A byte range; both ends are inclusive. */
interface ByteRange {
  readonly from: number;
  readonly to: number;
}

/**
 * Parses a `Range` header with a single range (RFC 9110, section 14.2). Returns undefined if the header is absent,
 * malformed or has several ranges; the whole body is sent then.
 * @param size the size of the whole body, in bytes
 */
export function rangeOf(header: string | undefined, size: number): ByteRange | 'not satisfiable' | undefined {
  const [, first = '', last = ''] = /^bytes=(\d{0,15})-(\d{0,15})$/.exec(header?.trim() ?? '') ?? [];
  if (first === '' && last === '') return undefined;
  if (first === '') {
    const length = Math.min(Number(last), size);
    return length === 0 ? 'not satisfiable' : { from: size - length, to: size - 1 };
  }
  const from = Number(first);
  const to = last === '' ? size - 1 : Math.min(Number(last), size - 1);
  if (last !== '' && Number(last) < from) return undefined;
  return from >= size ? 'not satisfiable' : { from, to };
}
