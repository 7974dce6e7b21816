import { S3ServiceError, S3mini } from 's3mini';
import { messageOf } from '../../util/errors.js';
import { BlockStoreFullError } from './blockStore.js';
import { BlocksUnavailableError } from './clusterBlocks.js';
import { S3Http, type S3HttpOptions } from './s3Http.js';

/** The number of objects in one page of a listing. */
export const PAGE = 1_000;
/** A name that no object has. */
const NO_OBJECT = 'no-such-object';
/** The empty object that a probe writes and removes. */
const PROBE_OBJECT = 'health-check';
const PROBE_MS = 5_000;

/** The location of the blocks in an object store. */
export interface S3Location {
  /** Such as `http://localhost:7480`. */
  readonly endpoint: string;
  readonly bucket: string;
  /** The start of every name; either empty or ending in a slash. */
  readonly prefix: string;
  readonly region: string;
  /** Where requests name the bucket: `HOST/BUCKET` or `BUCKET.HOST`. @default 'path' */
  readonly style?: 'path' | 'host';
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
}

interface ListedObject {
  readonly name: string;
  readonly bytes: number;
  /** When it was written, in milliseconds since 1970. */
  readonly writtenAt: number;
}

/**
 * The objects under a prefix, by their names relative to it. Only the simplest S3 calls are used, which all such stores
 * implement alike.
 *
 * Every method throws BlockStoreFullError or BlocksUnavailableError when the object store fails or refuses.
 */
export class S3Objects {
  private readonly http: S3Http;
  private readonly s3: S3mini;

  /** @param onUnsettledDelete the store may still carry out an abandoned attempt to remove this path */
  constructor(
    private readonly location: S3Location,
    onUnsettledDelete: (path: string) => void,
    private readonly options: S3HttpOptions,
  ) {
    const { endpoint, bucket, region, style, accessKeyId, secretAccessKey } = location;
    this.http = new S3Http(endpoint, { ping: () => this.has(NO_OBJECT), onUnsettledDelete }, options);
    const origin = endpoint.replace(/\/$/, '');
    this.s3 = new S3mini({
      endpoint: style === 'host' ? origin.replace('://', `://${bucket}.`) : `${origin}/${bucket}`,
      ...{ region, accessKeyId, secretAccessKey, fetch: this.http.fetch },
    });
  }

  /**
   * Checks that the bucket exists and can be read. Responses to HEAD have no body, so they show neither whether the
   * bucket or only the object is missing, nor the reason for a refusal, nor whether they come from an object store at
   * all.
   */
  async check(): Promise<void> {
    if ((await this.get(NO_OBJECT)) !== undefined)
      throw this.http.unavailable(
        'answers 200 for an object that does not exist; check the endpoint in --blocks',
      );
  }

  /** Checks that objects can be read and written. Only garbage collection needs to delete, so that may fail. */
  probe(): Promise<void> {
    return new Promise((resolve, reject) => {
      const late = this.http.unavailable(`does not complete a read and a write within ${PROBE_MS} ms`);
      const timer = setTimeout(() => reject(late), PROBE_MS).unref();
      this.check()
        .then(() => this.put(PROBE_OBJECT, new Uint8Array()))
        .then(() => this.remove(PROBE_OBJECT).catch(() => undefined))
        .then(resolve, reject)
        .finally(() => clearTimeout(timer));
    });
  }

  async put(name: string, bytes: Uint8Array): Promise<void> {
    await this.ask(() => this.s3.putObject(this.keyOf(name), new Uint8Array(bytes)));
  }

  async get(name: string): Promise<Uint8Array | undefined> {
    const found = await this.ask(() => this.s3.getObjectArrayBuffer(this.keyOf(name)));
    return found === null ? undefined : new Uint8Array(found);
  }

  async has(name: string): Promise<boolean> {
    return (await this.ask(() => this.s3.objectExists(this.keyOf(name)))) === true;
  }

  async remove(name: string): Promise<void> {
    await this.ask(() => this.s3.deleteObject(this.keyOf(name)));
  }

  /** @returns false when there is no such object */
  async copy(from: string, to: string): Promise<boolean> {
    // s3mini would mistake the first label of the host for the bucket, whose name may have dots.
    const source = `/${this.location.bucket}/${encodeURIComponent(this.keyOf(from))}`;
    const options = { additionalHeaders: { 'x-amz-copy-source': source } };
    const copied = await this.ask(() =>
      this.s3.copyObject(this.keyOf(from), this.keyOf(to), options).catch((error: unknown) => {
        if (error instanceof S3ServiceError && error.status === 404) return undefined;
        throw error;
      }),
    );
    return copied !== undefined;
  }

  /** @param start the prefix of the names */
  async *list(start: string): AsyncIterable<ListedObject> {
    const { prefix } = this.location;
    let token: string | undefined;
    do {
      const page = await this.ask(() => this.s3.listObjectsPaged('/', this.keyOf(start), PAGE, token));
      for (const { Key, Size, LastModified } of page?.objects ?? []) {
        const time = LastModified.getTime();
        // Treat an object of unknown age as new, because garbage collection removes old ones.
        yield {
          name: Key.slice(prefix.length),
          bytes: Size,
          writtenAt: Number.isNaN(time) ? Date.now() : time,
        };
      }
      if (token !== undefined && page?.nextContinuationToken === token)
        throw this.http.unavailable('repeats a page of a list: it does not understand ListObjectsV2');
      token = page?.nextContinuationToken;
    } while (token !== undefined && token !== '');
  }

  close(): void {
    this.http.close();
  }

  private keyOf(name: string): string {
    return `${this.location.prefix}${name}`;
  }

  private async ask<T>(request: () => Promise<T>): Promise<T> {
    try {
      return await request();
    } catch (error) {
      this.options.onFailure?.();
      if (error instanceof BlockStoreFullError || error instanceof BlocksUnavailableError) throw error;
      throw this.http.unavailable(`failed the request: ${messageOf(error)}`);
    }
  }
}
