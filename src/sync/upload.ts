import { HASHES_PER_QUESTION, storedAmong } from '../client/api/contents.js';
import type { StoredBlocks } from '../client/cluster/httpBlocks.js';
import { hashListOf } from '../protocol/hashLists.js';
import { isSameStat } from './folder/fileSystem.js';
import { keyOf } from '../protocol/blocks.js';
import { forEachOf } from '../util/concurrency.js';
import type { SyncOperation } from './plan/plan.js';
import { TRANSFERS_AT_ONCE, type OperationEnd, type Round } from './round.js';
import { BUSY } from './folder/scan.js';

type Upload = Extract<SyncOperation, { kind: 'upload' }>;
type DeleteRemote = Extract<SyncOperation, { kind: 'deleteRemote' }>;

/** A file with this many blocks may be refused because its hash list is too long. */
const MANY_BLOCKS = 1_000;
/** Limits the retries when garbage collections keep starting. */
const EPOCHS_MAX = 5;

/**
 * Uploads files: first their blocks, then the update, then the base. The update's request id is recorded in the base
 * before it is sent, so that its outcome can be determined even after a crash.
 */
export class Uploads {
  /** Blocks that are being sent, so that files with the same block do not send it twice. */
  private readonly sending = new Map<string, Promise<void>>();

  constructor(private readonly round: Round) {}

  /** The operations in groups, each with those of its blocks that the store already has. */
  async *inGroups(operations: readonly Upload[]): AsyncIterable<[readonly Upload[], StoredBlocks]> {
    let group: Upload[] = [];
    let hashes = new Set<string>();
    for (const operation of operations) {
      group.push(operation);
      for (const hash of hashListOf(operation.content)) hashes.add(hash);
      if (hashes.size < HASHES_PER_QUESTION) continue;
      yield [group, await storedAmong(this.round.store, hashes)];
      group = [];
      hashes = new Set();
    }
    if (group.length > 0) yield [group, await storedAmong(this.round.store, hashes)];
  }

  async upload(operation: Upload, known: StoredBlocks): Promise<OperationEnd> {
    const { name, version, content } = operation;
    let blocks = known;
    for (let epochs = 1; epochs <= EPOCHS_MAX; epochs += 1) {
      const sent = await this.sendBlocks(operation, blocks);
      if (sent !== 'done') return sent;
      const result = await this.update(name, version, content, blocks.epoch);
      if (result !== 'epochMoved') return result;
      blocks = await storedAmong(this.round.store, new Set(hashListOf(content)));
    }
    return { reason: 'garbage collection in the store keeps interrupting the upload' };
  }

  /** Tells the store that the file is gone. */
  async delete({ name, version }: DeleteRemote): Promise<OperationEnd> {
    const { files, isFirstSurprise } = this.round;
    // An editor may have put it back. Where case is ignored, this also finds a file whose case has changed.
    if ((await files.stat(name))?.kind === 'file' && isFirstSurprise(name)) return 'again';
    const result = await this.update(name, version, null, undefined);
    return result === 'epochMoved' ? 'again' : result;
  }

  /** Sends the blocks that are missing; the file must still be the one that was hashed. */
  private async sendBlocks({ name, content }: Upload, { stored }: StoredBlocks): Promise<OperationEnd> {
    const { files, scan, emit } = this.round;
    const scanned = scan.files.get(name);
    if (scanned === undefined) return 'again';
    const { blockSize, stat } = scanned;
    const missing = new Map(hashListOf(content).map((hash, index) => [hash, index]));
    for (const hash of stored) missing.delete(hash);
    const file = await files.open(name);
    try {
      const changed: number[] = [];
      let sentBytes = 0;
      await forEachOf(missing, TRANSFERS_AT_ONCE, async ([hash, index]) => {
        if (changed.length > 0) return;
        // Read no more than the file holds: a full-size buffer for each of many small files would waste memory.
        const block = await file.read(index * blockSize, Math.min(blockSize, stat.size - index * blockSize));
        if (keyOf(block) === hash) {
          await this.send(hash, block);
          sentBytes += block.length;
        } else changed.push(index);
      });
      if (changed.length > 0 || !isSameStat(stat, await files.stat(name))) return { reason: BUSY };
      emit({ kind: 'spared', bytes: stat.size - sentBytes });
      return 'done';
    } finally {
      await file.close();
    }
  }

  private async send(hash: string, block: Uint8Array): Promise<void> {
    const { store, emit } = this.round;
    let sending = this.sending.get(hash);
    if (sending === undefined) {
      sending = store.putBlock(hash, block).finally(() => this.sending.delete(hash));
      this.sending.set(hash, sending);
    }
    await sending;
    emit({ kind: 'bytes', direction: 'up', bytes: block.length });
  }

  private async update(
    name: string,
    version: number,
    content: Upload['content'] | null,
    epoch: number | undefined,
  ): Promise<OperationEnd | 'epochMoved'> {
    const { state, store, scan, newId, blockSize: defaultSize } = this.round;
    const scanned = scan.files.get(name);
    const blockSize = scanned?.blockSize ?? defaultSize;
    const request = newId();
    await state.begin(name, { version, content, blockSize, request, epoch });
    const result = await store.update({ name, version, content, request, epoch });
    if (result === 'applied') {
      await state.record(name, { version, content, blockSize, stamp: scanned?.stamp });
      return 'done';
    }
    await state.abandon(name);
    if (result === 'refused') return 'again';
    if (result === 'epochMoved' || (content?.length ?? 0) < MANY_BLOCKS) return result;
    return { reason: `${result.reason} (with larger blocks, the list of its hashes is shorter)` };
  }
}
