import { type RemoteBlocks, ContentError } from './contents.js';
import type { Connection } from '../cluster/connection.js';
import type { Deadline } from '../cluster/deadline.js';
import { ClientError } from '../cluster/errors.js';
import { HttpBlocks, StoreRefusal } from '../cluster/httpBlocks.js';
import { type OperationOptions, Semaphore } from '../cluster/operation.js';

const REQUESTS_AT_ONCE = 256;
/** Well below the default deadline, so that a server that hangs leaves time for the others. */
const SILENCE_MS = 5_000;

/** Transfers blocks over the connections of a client. Each request is an operation with its own deadline. */
export class ClientBlocks {
  /** Not the client's semaphore, so that transfers do not delay its other calls. */
  private readonly semaphore = new Semaphore(REQUESTS_AT_ONCE);
  private readonly http: HttpBlocks;

  constructor(private readonly connection: Connection) {
    this.http = new HttpBlocks(connection, undefined, SILENCE_MS);
  }

  with(limits: OperationOptions): RemoteBlocks {
    const { http } = this;
    return {
      storedBlocks: (hashes) =>
        this.request(limits, (signal, deadline) => http.stored(hashes, signal, deadline)),
      putBlock: (hash, block) =>
        this.request(limits, (signal, deadline) => http.put(hash, block, signal, deadline)),
      getBlock: (hash) => this.request(limits, (signal, deadline) => http.get(hash, signal, deadline)),
    };
  }

  private request<T>(
    limits: OperationOptions,
    send: (signal: AbortSignal, deadline: Deadline) => Promise<T>,
  ): Promise<T> {
    return this.connection.operations.run('read', limits, async (operation) => {
      const transfer = this.semaphore.pass(operation, async () => {
        await this.http.preferReady();
        return { value: await send(operation.signal, operation.deadline) };
      });
      const done = await operation.within(transfer).catch((error: unknown) => {
        operation.checkAborted();
        throw error instanceof StoreRefusal ? new ContentError(error.message) : error;
      });
      if (done !== undefined) return done.value;
      operation.checkAborted();
      operation.abort();
      const reason = this.http.trouble ?? 'on a slow link, raise deadlineMs';
      throw new ClientError(
        'deadline',
        `a block was not transferred within the deadline: ${reason}`,
        'notDone',
      );
    });
  }
}
