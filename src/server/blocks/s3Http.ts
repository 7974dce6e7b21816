import { Agent as HttpAgent, type IncomingMessage, request as httpRequest } from 'node:http';
import { Agent as HttpsAgent, request as httpsRequest } from 'node:https';
import type { LookupFunction } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { connectionFailureText } from '../../wire/net/connections.js';
import { redactUrls } from '../../wire/net/credentials.js';
import { lookupOptions } from '../../wire/net/lookup.js';
import { SilenceWatch, sharedPing, transferMsOf } from '../../wire/net/silence.js';
import { BlockStoreFullError } from './blockStore.js';
import { BlocksUnavailableError } from './clusterBlocks.js';

/** The idle timeout of requests to the object store. */
const SILENCE_MS = 30_000;
/** The pauses between these attempts add up to 11 s at most. */
const ATTEMPTS_MAX = 10;
const FIRST_PAUSE_MS = 25;
const PAUSE_MAX_MS = 5_000;

/** The error codes with which object stores report that a bucket or its owner is out of space. */
const FULL = ['QuotaExceeded', 'XMinioStorageFull', 'XMinioAdminBucketQuotaExceeded', 'InsufficientStorage'];
/** Transient errors that are normal in a busy store. */
const TRANSIENT_STATUSES = [408, 429, 500, 502, 503, 504];
const TRANSIENT_CODES = ['RequestTimeout', 'OperationAborted'];
/** Statuses of a proxy that has given up on a request, which the store may still carry out. */
const UNSETTLED_STATUSES = [502, 504];
const LOST = ['ECONNRESET', 'EPIPE'];
/** Statuses whose responses have no body. */
const BODILESS = [204, 304];

const ADVICE: Readonly<Record<string, string>> = {
  NoSuchBucket: 'make the bucket, or correct its name in --blocks',
  AccessDenied: 'the key needs the rights GetObject, PutObject, DeleteObject and ListBucket',
  RequestTimeTooSkewed: 'set the clock of this server, or that of the store',
};

/** The settings of connections to an object store; all but `onFailure` are for tests. */
export interface S3HttpOptions {
  /** Called when a request has failed and will not be retried. */
  readonly onFailure?: () => void;
  readonly silenceMs?: number;
  readonly pause?: (ms: number) => Promise<void>;
  readonly lookup?: LookupFunction;
}

/** The functions that the requests need from their owner. */
interface S3HttpParts {
  /** Sends a short request, and rejects without an answer. */
  readonly ping: () => Promise<unknown>;
  /** Called when the store may still execute an abandoned attempt at this DELETE. */
  readonly onUnsettledDelete: (path: string) => void;
}

interface S3Request {
  readonly url: URL;
  readonly method: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array;
}

interface S3Answer {
  readonly response: IncomingMessage;
  readonly body: Buffer;
}

/** Why an attempt failed. */
interface S3Failure {
  readonly reason: string;
  /** Whether to retry. `atOnce`: an idle connection was dead, which says nothing about the store. */
  readonly again: 'atOnce' | 'later' | 'never';
  readonly isFull?: boolean;
  readonly isUnsettled: boolean;
}

/**
 * Carries the signed requests of `s3mini` to an object store, and retries them after transient errors: all requests
 * used here are idempotent. `s3mini` sees only successes and missing objects, because it mistakes a missing bucket for
 * a missing object, and any 200 for a success.
 */
export class S3Http {
  private readonly agent: HttpAgent;
  private readonly ping: () => Promise<boolean>;
  private isClosed = false;

  constructor(
    private readonly endpoint: string,
    private readonly parts: S3HttpParts,
    private readonly options: S3HttpOptions,
  ) {
    const Agent = endpoint.startsWith('https:') ? HttpsAgent : HttpAgent;
    this.agent = new Agent({ keepAlive: true, ...lookupOptions(new URL(endpoint).hostname, options.lookup) });
    this.ping = sharedPing(() =>
      parts.ping().then(
        () => true,
        () => false,
      ),
    );
  }

  /**
   * The part of `fetch` that `s3mini` uses. For a block of a few kilobytes the real one takes three times as much CPU
   * time.
   *
   * @throws BlockStoreFullError, BlocksUnavailableError
   */
  readonly fetch = async (input: string | URL | Request, init: RequestInit = {}): Promise<Response> => {
    const { silenceMs = SILENCE_MS, pause = sleep } = this.options;
    const request: S3Request = {
      url: new URL(input instanceof Request ? input.url : input),
      method: init.method ?? 'GET',
      headers: Object.fromEntries(new Headers(init.headers)),
      body: init.body instanceof Uint8Array ? init.body : new Uint8Array(),
    };
    const lastAt = performance.now() + silenceMs + transferMsOf(request.body.length);
    for (let attempt = 1; !this.isClosed;) {
      const sent = await this.send(request, silenceMs);
      const outcome = 'reason' in sent ? sent : classify(request, sent);
      if (outcome instanceof Response) return outcome;
      const { reason, again, isFull = false, isUnsettled } = outcome;
      if (isUnsettled && request.method === 'DELETE') this.parts.onUnsettledDelete(request.url.pathname);
      if (again === 'atOnce') continue;
      if (isFull) throw new BlockStoreFullError(request.body.length, `the object store ${reason}`);
      if (again === 'never' || attempt === ATTEMPTS_MAX || performance.now() >= lastAt)
        throw this.unavailable(attempt === 1 ? reason : `${reason} (${attempt} attempts)`);
      // With jitter, so that requests that were refused together do not all come back together.
      await pause((Math.min(PAUSE_MAX_MS, FIRST_PAUSE_MS * 2 ** (attempt - 1)) * (1 + Math.random())) / 2);
      attempt += 1;
    }
    throw this.unavailable('was not contacted: this server is shutting down');
  };

  /** @param predicate completes the sentence "the object store ...", such as `does not answer` */
  unavailable(predicate: string): BlocksUnavailableError {
    return new BlocksUnavailableError(`the object store at ${redactUrls(this.endpoint)} ${predicate}`);
  }

  /** Aborts the requests in flight, and refuses new ones. */
  close(): void {
    this.isClosed = true;
    this.agent.destroy();
  }

  private send({ url, method, headers, body }: S3Request, silenceMs: number): Promise<S3Answer | S3Failure> {
    const { agent, ping } = this;
    return new Promise((resolve) => {
      const end = (outcome: S3Answer | S3Failure): void => {
        watch.end();
        resolve(outcome);
      };
      const fail = (error: NodeJS.ErrnoException, wasKept: boolean): void => {
        const isLost = LOST.includes(error.code ?? '');
        const again = !isLost ? 'never' : wasKept ? 'atOnce' : 'later';
        end({ reason: `does not answer: ${connectionFailureText(error)}`, again, isUnsettled: isLost });
      };
      const ask = url.protocol === 'https:' ? httpsRequest : httpRequest;
      const request = ask(url, { method, headers, agent }, (response) => {
        const chunks: Buffer[] = [];
        watch.heard();
        response.on('data', (chunk: Buffer) => {
          watch.heard();
          chunks.push(chunk);
        });
        response.on('end', () => end({ response, body: Buffer.concat(chunks) }));
        response.on('error', (error) => fail(error, false));
      });
      const watch = new SilenceWatch({ silenceMs, busy: { forMs: transferMsOf(body.length), ping } }, () => {
        end({ reason: `does not answer: silent for ${silenceMs} ms`, again: 'never', isUnsettled: true });
        request.destroy();
        // After a failover the other idle connections are dead too, and each would cost the same timeout.
        for (const socket of Object.values(agent.freeSockets).flat()) socket?.destroy();
      });
      request.on('error', (error) => fail(error, request.reusedSocket));
      request.end(body);
    });
  }
}

/** The response for `s3mini`, or why there is none. The content type is ignored: it differs between stores. */
function classify({ url, method, headers }: S3Request, { response, body }: S3Answer): Response | S3Failure {
  const { statusCode: status = 0 } = response;
  const isList = url.searchParams.has('list-type');
  if (status === 200 && method === 'GET' && !isList) return new Response(body);
  const text = body.toString('utf8', 0, 2_000);
  const error = errorIn(text);
  if (/^\s*<(?:!doctype html|html)/i.test(text) && (status === 200 || status === 404))
    return refusal(status, 'with a web page; check the endpoint in --blocks');
  const isMissing = error === undefined ? status === 404 : error.code === 'NoSuchKey';
  if (isMissing && !isList) return new Response(null, { status: method === 'DELETE' ? 204 : 404 });
  if (error !== undefined) {
    const { code, message } = error;
    const said = `${code}${message === '' ? '' : `: ${message}`}${code in ADVICE ? `; ${ADVICE[code]}` : ''}`;
    if (FULL.includes(code)) return { ...refusal(status, said), isFull: true };
    // A copy is answered with 200 before it is made, and may fail afterwards.
    return refusal(status, said, status === 200 || TRANSIENT_CODES.includes(code));
  }
  if (status < 200 || status > 299) return refusal(status, response.statusMessage ?? '');
  const expected = isList ? '</ListBucketResult>' : 'x-amz-copy-source' in headers ? 'ETag>' : '';
  if (!body.includes(expected)) return refusal(status, 'with an incomplete result', true);
  return new Response(BODILESS.includes(status) ? null : body, { status });
}

function refusal(status: number, said: string, isTransient = false): S3Failure {
  return {
    reason: `answers ${status} ${said}`.trim(),
    again: isTransient || TRANSIENT_STATUSES.includes(status) ? 'later' : 'never',
    isFull: status === 507,
    isUnsettled: UNSETTLED_STATUSES.includes(status),
  };
}

function errorIn(text: string): { readonly code: string; readonly message: string } | undefined {
  const [, code] = /<Error[\s>][^]*?<Code>\s*([\w.]+)\s*<\/Code>/.exec(text) ?? [];
  const [, message = ''] = /<Message>([^<]{0,200})/.exec(text) ?? [];
  return code === undefined ? undefined : { code, message: message.replaceAll(/\s+/g, ' ').trim() };
}
