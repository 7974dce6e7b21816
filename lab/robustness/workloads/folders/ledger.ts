import { createHash } from 'node:crypto';
import { createReadStream, existsSync, lstatSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';

/** Thrown when the sync client violates one of its guarantees. */
export class GuaranteeViolation extends Error {
  override readonly name = 'GuaranteeViolation';
}

const OWN_FOLDER = '.surfstore';
const TRASH = join(OWN_FOLDER, 'trash');
/** Smaller files are hashed at once, in this thread. */
const STREAMED_BYTES = 4 * 1024 * 1024;
/** No bytes: nothing of it can be lost. */
const EMPTY = createHash('sha256').digest('hex');

/** The files of a folder by their contents, as seen from outside. */
export class FolderView {
  /** The hash of an inode; every change of it, a further name too, changes its ctime. */
  private readonly known = new Map<string, string>();

  constructor(readonly path: string) {}

  /** The hash of the content of each file, the client's own aside. */
  async files(): Promise<Map<string, string>> {
    const found = new Map<string, string>();
    for (const name of readdirSync(this.path).sort())
      if (name !== OWN_FOLDER && name !== 'index.txt')
        found.set(name, await this.hashOf(join(this.path, name)));
    return found;
  }

  /** The contents of all files, and of those in the trash. */
  async kept(): Promise<Set<string>> {
    const hashes = new Set((await this.files()).values());
    const trash = join(this.path, TRASH);
    for (const day of existsSync(trash) ? readdirSync(trash) : [])
      for (const name of readdirSync(join(trash, day))) hashes.add(await this.hashOf(join(trash, day, name)));
    return hashes;
  }

  /** The hash of the content of a file; undefined when there is none. */
  async content(name: string): Promise<string | undefined> {
    const path = join(this.path, name);
    return existsSync(path) ? this.hashOf(path) : undefined;
  }

  private async hashOf(path: string): Promise<string> {
    const { ino, size, ctimeNs } = lstatSync(path, { bigint: true });
    const key = `${ino} ${size} ${ctimeNs}`;
    const known = this.known.get(key);
    if (known !== undefined) return known;
    const hash = createHash('sha256');
    if (size < STREAMED_BYTES) hash.update(readFileSync(path));
    else await pipeline(createReadStream(path, { highWaterMark: STREAMED_BYTES }), hash);
    const digest = hash.digest('hex');
    this.known.set(key, digest);
    return digest;
  }
}

/** Knows every content that a user wrote, and which of them no user has replaced or deleted since. */
export class Ledger {
  /** Where each content was written, for the report. */
  private readonly written = new Map<string, string>();
  private readonly released = new Set<string>();

  wrote(hash: string, where: string): void {
    this.written.set(hash, where);
  }

  /** A user who had it has replaced or deleted it. */
  release(hash: string): void {
    this.released.add(hash);
  }

  /** After a sync, ended or killed: it may move the contents of a folder, but not lose one. */
  checkKept(before: ReadonlyMap<string, string>, kept: ReadonlySet<string>, where: string): void {
    for (const [name, hash] of before)
      if (hash !== EMPTY && !kept.has(hash))
        throw new GuaranteeViolation(
          `${where}: the content of ${name} is neither in the folder nor in its trash`,
        );
  }

  /** Folders in step are equal, have all that no user took away, and nothing that no user wrote. */
  checkEqual(folders: readonly ReadonlyMap<string, string>[]): void {
    const [first = new Map<string, string>(), ...others] = folders;
    for (const other of others)
      for (const name of new Set([...first.keys(), ...other.keys()]))
        if (first.get(name) !== other.get(name))
          throw new GuaranteeViolation(`the folders differ in ${name}, though no client has anything to do`);
    const there = new Set(first.values());
    for (const [hash, where] of this.written)
      if (hash !== EMPTY && !this.released.has(hash) && !there.has(hash))
        throw new GuaranteeViolation(`lost: ${where}`);
    for (const [name, hash] of first)
      if (!this.written.has(hash)) throw new GuaranteeViolation(`nobody wrote the content of ${name}`);
  }
}
