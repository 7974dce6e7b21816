// Appends to the files of changes. A failed write leaves them as they were, so the caller may try again.
import { existsSync } from 'node:fs';
import { copyFile, open, readFile, rename, rm, truncate, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { ChangesHeader, Checkpoint } from '../../protocol/allChanges.js';
import { BackupError } from '../../protocol/backupFormat.js';
import { PRIVATE_FILE, syncDirectory } from '../../server/storage/fileSystem.js';
import { giveToFollower } from '../ownership.js';
import { type ChangeFile, changePathIn, CHANGES_FORMAT, checksumOf } from './changeFile.js';

/** The file that a follower writes to. */
export class ChangeWriter {
  /** A file of an earlier process counts as infinitely old, so that the follower begins the next one. */
  createdAt = -Infinity;

  private constructor(
    private readonly directory: string,
    readonly header: ChangesHeader,
    public checkpoint: Checkpoint,
    public bytes: number,
    private lastLine: string,
  ) {}

  /** A file gets its name only when its header is durable. @throws BackupError, or an error of the file system */
  static async create(directory: string, header: ChangesHeader): Promise<ChangeWriter> {
    const path = changePathIn(directory, header.number);
    const unfinished = join(dirname(path), 'unfinished');
    const text = JSON.stringify({ ...CHANGES_FORMAT, ...header }).slice(0, -1);
    const line = text + checksumOf(text, '');
    refuseSuccessor(directory, header.number - 1);
    await writeFile(unfinished, `${line}\n`, { mode: PRIVATE_FILE, flush: true });
    await giveToFollower(directory, unfinished);
    await rename(unfinished, path);
    await syncDirectory(dirname(path)).catch(async (error: unknown) => {
      await rm(path);
      throw error;
    });
    const writer = new ChangeWriter(directory, header, header, Buffer.byteLength(line) + 1, line);
    return Object.assign(writer, { createdAt: performance.now() });
  }

  /** Reopens the last file of an earlier process, and cuts it after its last intact checkpoint. A damaged file is copied first. */
  static async reopen(directory: string, file: ChangeFile): Promise<ChangeWriter | undefined> {
    const { path, header, checkpoint, checkpointLine: line, damage } = file;
    if (header === undefined || checkpoint === undefined) return undefined;
    const at = (await readFile(path)).lastIndexOf(`${line}\n`);
    const bytes = at + Buffer.byteLength(line) + 1;
    const isOpen = at >= 0 && !checkpoint.closed;
    if (isOpen && damage !== undefined)
      await copyFile(path, `${path}.damaged`).then(() => giveToFollower(directory, `${path}.damaged`));
    if (isOpen) await truncate(path, bytes);
    return new ChangeWriter(
      directory,
      header,
      isOpen ? checkpoint : { ...checkpoint, closed: true },
      bytes,
      line,
    );
  }

  /** Resolves when the records are durable. @throws BackupError, or an error of the file system */
  async append(records: readonly object[], checkpoint: Checkpoint): Promise<void> {
    const { directory, header } = this;
    if (checkpoint.closed !== true) refuseSuccessor(directory, header.number);
    const lines = [...records, checkpoint].map((record) => JSON.stringify(record));
    const text = lines.join('\n').slice(0, -1);
    const ending = checksumOf(text, this.lastLine);
    const bytes = Buffer.from(`${text}${ending}\n`);
    const file = await open(changePathIn(directory, header.number), 'r+');
    try {
      for (let done = 0; done < bytes.length;)
        done += (await file.write(bytes, done, undefined, this.bytes + done)).bytesWritten;
      await file.datasync();
    } catch (error) {
      await file.truncate(this.bytes);
      throw error;
    } finally {
      await file.close();
    }
    this.checkpoint = checkpoint;
    this.bytes = this.bytes + bytes.length;
    this.lastLine = ending;
  }

  /** Called once the next file exists, so that a reader notices the loss of that file. A failure does no harm. */
  async close(): Promise<void> {
    const { through, complete, recent, timeline, closed } = this.checkpoint;
    if (!closed)
      await this.append([], { through, complete, recent, timeline, closed: true }).catch(() => undefined);
  }
}

/** The lock does not reach a follower on another machine, but that follower begins with a new file. */
function refuseSuccessor(directory: string, number: number): void {
  if (existsSync(changePathIn(directory, number + 1)))
    throw new BackupError('usage', `another follower has begun to write to ${directory}; run only one`);
}
