import { once } from 'node:events';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import type { S3Location } from '../../src/server/blocks/s3BlockStore.js';
import type { Prng } from '../../lab/kit/prng.js';

const PAGE_MAX = 7;

/** A wrong answer, or the end of the connection. */
export type InjectedFault = {
  /** Whether the request is carried out all the same. */
  readonly isDone?: boolean;
} & (
  | { readonly status: number; readonly code: string }
  | { readonly status: number; readonly page: string }
  | { readonly connection: 'reset' | 'cut' | 'silent' }
);

/** The transient errors that are normal in real stores, and in their proxies. */
const PASSING: readonly InjectedFault[] = [
  { status: 503, code: 'SlowDown' },
  { status: 500, code: 'InternalError' },
  { status: 500, code: 'InternalError', isDone: true },
  { status: 429, code: 'TooManyRequests' },
  { status: 400, code: 'RequestTimeout' },
  { status: 502, page: '<html><title>502 Bad Gateway</title></html>' },
  { status: 504, page: '<html><title>504 Gateway Time-out</title></html>', isDone: true },
  { connection: 'reset' },
  { connection: 'reset', isDone: true },
  { connection: 'cut', isDone: true },
];
const XML_TYPES = ['application/xml', 'application/xml; charset=utf-8', 'text/xml', 'text/plain'];

/** The parts of a request by which a fault is chosen. */
interface S3Call {
  readonly kind: 'GET' | 'HEAD' | 'PUT' | 'DELETE' | 'copy' | 'list';
  readonly name: string;
}

interface Reply {
  readonly status: number;
  readonly body?: Buffer | string;
}

interface Version {
  readonly object: Buffer;
  readonly writtenAt: number;
}

/**
 * An S3-compatible object store: objects of one bucket, in memory; checks no signature. It can be as busy, slow and
 * late as real ones are.
 */
export class FakeS3 {
  readonly objects = new Map<string, Buffer>();
  /** Its clock, in milliseconds since 1970. */
  now = Date.now;
  /** Refuses to store more, as a bucket with a quota does. */
  isFull = false;
  /** Requests so far. */
  asked = 0;
  /** The one bucket that exists, named in the path or, where `style` says so, before `.store.test` in the host. */
  bucket = 'bucket';
  style: 'path' | 'host' = 'path';
  /** Without this right a missing object is 403, as at Amazon. */
  mayList = true;
  /** For this long a removed object is still found, and a new one is not listed. */
  lagMs = 0;
  /** The Content-Type of every answer. */
  typeOf = (): string => 'application/xml';
  faultOf: (call: S3Call) => InjectedFault | undefined = () => undefined;
  /** An answer is sent when this has resolved. */
  delayOf: (call: S3Call) => Promise<unknown> | undefined = () => undefined;
  private readonly times = new Map<string, number>();
  private readonly removed = new Map<string, Version & { readonly removedAt: number }>();
  private readonly connections = new Set<Socket>();
  private dead = new Set<Socket>();
  private readonly server: Server;

  private constructor() {
    this.server = createServer((request, response) => void this.answer(request, response));
    this.server.on('connection', (socket) => {
      this.connections.add(socket);
      socket.once('close', () => this.connections.delete(socket));
    });
  }

  static async start(): Promise<FakeS3> {
    const fake = new FakeS3();
    await once(fake.server.listen(0, '127.0.0.1'), 'listening');
    return fake;
  }

  get endpoint(): string {
    return `http://127.0.0.1:${(this.server.address() as AddressInfo).port}`;
  }

  async close(): Promise<void> {
    this.server.closeAllConnections();
    await new Promise((resolve) => this.server.close(resolve));
  }

  /** From now on this share of the requests fails, answers take their time, and their types vary. */
  beBusy(random: Prng, share: number): void {
    this.typeOf = () => random.pick(XML_TYPES);
    this.delayOf = () => (random.chance(share) ? sleep(random.between(1, 5)) : undefined);
    this.faultOf = ({ kind }) => {
      if (!random.chance(share)) return undefined;
      if (kind === 'copy' && random.chance(0.3)) return { status: 200, code: 'InternalError' };
      const fault = random.pick(PASSING);
      // An answer to HEAD has no code, and 400 alone is no reason to try again.
      return kind === 'HEAD' && 'status' in fault && fault.status === 400 ? undefined : fault;
    };
  }

  /** Injects these faults into the next requests, one each. */
  failNext(...faults: InjectedFault[]): void {
    this.faultOf = () => faults.shift();
  }

  /** The place of a store of blocks in its bucket. */
  locationOf(prefix: string): S3Location {
    const { endpoint, bucket } = this;
    return { endpoint, bucket, prefix, region: 'us-east-1', accessKeyId: 'key', secretAccessKey: 'secret' };
  }

  /** Each connection that is open now is reset at its next use; returns their number. */
  failOver(): number {
    this.dead = new Set(this.connections);
    return this.dead.size;
  }

  private async answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    this.asked += 1;
    const body = await buffer(request).catch(() => undefined);
    if (body === undefined) return;
    const { headers, method, socket } = request;
    const { pathname, searchParams } = new URL(request.url ?? '/', this.endpoint);
    const path = pathname.split('/').slice(1).map(decodeURIComponent);
    const bucket = this.style === 'host' ? headers.host?.split('.store.test')[0] : path.shift();
    const source = headers['x-amz-copy-source'];
    const kind = searchParams.has('list-type') ? 'list' : source === undefined ? method : 'copy';
    const call = { kind, name: path.join('/') } as S3Call;
    const carryOut = (): Reply => {
      if (headers.authorization?.startsWith('AWS4-HMAC-SHA256 Credential=') !== true)
        return refusal(403, 'AccessDenied');
      if (bucket !== this.bucket) return refusal(404, 'NoSuchBucket');
      if (kind === 'list') return this.list(searchParams);
      if (kind === 'copy') return this.copy(call.name, decodeURIComponent(String(source)));
      if (kind === 'PUT') return this.put(call.name, body);
      return kind === 'DELETE' ? this.remove(call.name) : this.read(call.name);
    };
    const fault: InjectedFault | undefined = this.dead.has(socket)
      ? { connection: 'reset' }
      : this.faultOf(call);
    const reply = fault === undefined || fault.isDone === true ? carryOut() : { status: 200 };
    await this.delayOf(call);
    if (fault === undefined) this.send(response, reply);
    else if ('code' in fault) this.send(response, refusal(fault.status, fault.code));
    else if ('page' in fault) this.send(response, { status: fault.status, body: fault.page });
    else if (fault.connection === 'cut' && method !== 'HEAD')
      response.writeHead(200, { 'Content-Length': 1_000 }).write('<', () => socket.destroy());
    else if (fault.connection !== 'silent') socket.resetAndDestroy();
  }

  private send(response: ServerResponse, { status, body = '' }: Reply): void {
    response.writeHead(status, { 'Content-Type': this.typeOf(), 'Content-Length': Buffer.byteLength(body) });
    response.end(body);
  }

  private put(name: string, object: Buffer): Reply {
    if (this.isFull) return refusal(403, 'QuotaExceeded');
    this.objects.set(name, object);
    this.times.set(name, this.now());
    return { status: 200 };
  }

  private copy(name: string, source: string): Reply {
    const start = `/${this.bucket}/`;
    if (!source.startsWith(start)) return refusal(404, 'NoSuchBucket');
    const object = this.found(source.slice(start.length))?.object;
    const reply = object === undefined ? refusal(404, 'NoSuchKey') : this.put(name, object);
    return { body: '<CopyObjectResult><ETag>"x"</ETag></CopyObjectResult>', ...reply };
  }

  private remove(name: string): Reply {
    const version = this.objects.has(name) ? this.found(name) : undefined;
    if (version !== undefined) this.removed.set(name, { ...version, removedAt: this.now() });
    this.objects.delete(name);
    return { status: 204 };
  }

  private read(name: string): Reply {
    const body = this.found(name)?.object;
    if (body !== undefined) return { status: 200, body };
    return this.mayList ? refusal(404, 'NoSuchKey') : refusal(403, 'AccessDenied');
  }

  private found(name: string): Version | undefined {
    const object = this.objects.get(name);
    if (object !== undefined) return { object, writtenAt: this.times.get(name) ?? 0 };
    const removed = this.removed.get(name);
    return removed !== undefined && this.lags(removed.removedAt) ? removed : undefined;
  }

  private lags(changedAt: number): boolean {
    return this.lagMs > 0 && this.now() < changedAt + this.lagMs;
  }

  private list(query: URLSearchParams): Reply {
    if (!this.mayList) return refusal(403, 'AccessDenied');
    const prefix = query.get('prefix') ?? '';
    const after = query.get('continuation-token') ?? '';
    const listed = [...new Set([...this.objects.keys(), ...this.removed.keys()])]
      .filter((name) => name.startsWith(prefix) && name > after)
      .sort()
      .flatMap((name) => {
        const version = this.found(name);
        return version === undefined || this.lags(version.writtenAt) ? [] : [{ name, ...version }];
      });
    const page = listed.slice(0, PAGE_MAX);
    const contents = page.map(
      ({ name, object, writtenAt }) =>
        `<Contents><Key>${name}</Key><LastModified>${new Date(writtenAt).toISOString()}</LastModified>` +
        `<ETag>"x"</ETag><Size>${object.length}</Size><StorageClass>STANDARD</StorageClass></Contents>`,
    );
    const more =
      listed.length > page.length
        ? `<IsTruncated>true</IsTruncated><NextContinuationToken>${page.at(-1)?.name}</NextContinuationToken>`
        : '<IsTruncated>false</IsTruncated>';
    const body = `<?xml version="1.0"?><ListBucketResult><Name>bucket</Name>${more}${contents.join('')}</ListBucketResult>`;
    return { status: 200, body };
  }
}

function refusal(status: number, code: string): Reply {
  return { status, body: `<?xml version="1.0"?><Error><Code>${code}</Code><Message>no</Message></Error>` };
}
