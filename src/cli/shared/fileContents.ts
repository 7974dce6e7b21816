import { randomUUID } from 'node:crypto';
import { type RemoteBlocks, ContentError, readContent, writeContent } from '../../client/api/contents.js';
import { CallDeadline, type Deadline } from '../../client/cluster/deadline.js';
import { StoreRefusal } from '../../client/cluster/httpBlocks.js';
import { expiryOf } from '../../client/cluster/operation.js';
import type { Moment } from '../../client/index.js';
import { isTombstone } from '../../protocol/hashLists.js';
import { Limiter } from '../../sync/remote/blockTransport.js';
import { ClusterStore } from '../../sync/remote/clusterStore.js';
import type { Content } from '../../sync/plan/plan.js';
import type { UpdateResult } from '../../sync/remote/store.js';
import { CommandError, EXIT, type Session } from './command.js';
import { getFile } from './fileListing.js';

/**
 * Reads and writes the content of single files, in the same format and through the same store as the sync client. The
 * timeout applies to each request, so a large file may take longer. Unlike the library's `Files`, this class also works
 * with other implementations of the assignment.
 */
export class FileContents {
  /** The block store, with the timeout. */
  readonly blocks: RemoteBlocks = {
    storedBlocks: (hashes) => this.limited((deadline) => this.store.storedBlocks(hashes, deadline)),
    putBlock: (hash, block) => this.limited((deadline) => this.store.putBlock(hash, block, deadline)),
    getBlock: (hash) => this.limited((deadline) => this.store.getBlock(hash, deadline)),
  };
  private readonly store: ClusterStore;
  private readonly timedOut = new AbortController();
  private waitReason: string | undefined;

  constructor(
    readonly session: Session,
    private readonly timeoutMs: number,
  ) {
    this.store = new ClusterStore({
      connection: session.connection,
      signal: this.timedOut.signal,
      limiter: new Limiter(
        undefined,
        () => 0,
        () => Promise.resolve(),
      ),
      onWaiting: (reason) => (this.waitReason = reason),
      newId: randomUUID,
    });
  }

  close(): void {
    this.timedOut.abort();
  }

  /** The verified blocks of a file, or undefined if the file does not exist. @throws CommandError */
  async read(name: string, at?: Moment): Promise<AsyncIterable<Uint8Array> | undefined> {
    const file = await getFile(this.session, this.timeoutMs, name, at);
    return file === undefined || isTombstone(file.hashList)
      ? undefined
      : readContent(this.blocks, name, file.hashList);
  }

  /** Stores the blocks and then the file's entry. @returns the new version @throws CommandError */
  async write(name: string, blocks: AsyncIterable<Buffer>): Promise<number> {
    // Read first, so that a missing leader or an invalid name is reported before the upload.
    let version = await this.nextVersion(name);
    return writeContent<number>(this.blocks, blocks, async (hashes, epoch) => {
      for (;;) {
        const result = await this.update(name, version, hashes, epoch);
        if (result !== 'refused') return result === 'applied' ? version : result;
        version = requireNewer(await this.nextVersion(name), version);
      }
    });
  }

  /** False if the file does not exist. @throws CommandError */
  async delete(name: string): Promise<boolean> {
    for (let version = 0; ;) {
      const file = await getFile(this.session, this.timeoutMs, name);
      if (file === undefined || isTombstone(file.hashList)) return false;
      version = requireNewer(file.version + 1, version);
      if ((await this.update(name, version, null, undefined)) === 'applied') return true;
    }
  }

  /** Replaces a small file by a function of its content, again if another client is faster. */
  async edit(name: string, change: (bytes: Buffer) => Uint8Array[]): Promise<void> {
    for (let version = 0; ;) {
      const file = await getFile(this.session, this.timeoutMs, name);
      version = requireNewer((file?.version ?? 0) + 1, version);
      const parts: Uint8Array[] = [];
      for await (const block of readContent(this.blocks, name, file?.hashList ?? [])) parts.push(block);
      const blocks = change(Buffer.concat(parts));
      const commit = (hashes: Content, epoch: number | undefined): Promise<string> =>
        this.update(name, version, hashes, epoch);
      if ((await writeContent(this.blocks, blocks, commit)) === 'applied') return;
    }
  }

  private async nextVersion(name: string): Promise<number> {
    return ((await getFile(this.session, this.timeoutMs, name))?.version ?? 0) + 1;
  }

  private async update(
    name: string,
    version: number,
    content: Content | null,
    epoch: number | undefined,
  ): Promise<Extract<UpdateResult, string>> {
    const update = { name, version, content, request: randomUUID(), epoch };
    const result = await this.limited(
      (deadline) => this.store.update(update, deadline),
      '; the change may still take effect',
    );
    if (typeof result === 'string') return result;
    throw new CommandError(result.reason);
  }

  /** Ends a request of the store, which would otherwise retry forever, after the timeout. */
  private async limited<Result>(
    request: (deadline: Deadline) => Promise<Result>,
    consequence = '',
  ): Promise<Result> {
    const deadline = new CallDeadline(this.timeoutMs, this.session.connection.operations.followsProgress());
    const ended = new AbortController();
    void expiryOf(deadline, ended.signal).then(() => ended.signal.aborted || this.timedOut.abort());
    try {
      return await request(deadline);
    } catch (error) {
      if (error instanceof StoreRefusal) throw new ContentError(error.message);
      if (!this.timedOut.signal.aborted) throw error;
      const reason = this.waitReason ?? 'on a slow link, raise --timeout';
      throw new CommandError(`the cluster did not answer in time: ${reason}${consequence}`, EXIT.noLeader);
    } finally {
      ended.abort();
    }
  }
}

/** An update is refused only if another client was faster. Any other refusal would repeat forever. */
function requireNewer(version: number, refused: number): number {
  if (version !== refused) return version;
  throw new CommandError(`the leader refused version ${version}, although it follows the stored version`);
}
