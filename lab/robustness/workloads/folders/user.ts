import { createCipheriv, createHash } from 'node:crypto';
import {
  appendFileSync,
  closeSync,
  openSync,
  readdirSync,
  renameSync,
  rmSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { join } from 'node:path';
import type { Prng } from '../../../kit/prng.js';
import type { FolderView, Ledger } from './ledger.js';

const MIB = 1024 * 1024;
/** The name of the file that is much larger than all others. */
const LARGE = 'large';
/** Both users make files with these names, so that they meet. */
const NEW_NAMES = 40;
const SIZE_MAX = 12_000;
/** A safety check stops the sync when more files than this vanish from a small folder, which is not tested here. */
const VANISHING_MAX = 4;

/** Saves, edits in place, renames and deletes files of one folder at random. Nothing is written twice. */
export class User {
  private texts = 0;
  private vanished = 0;

  constructor(
    private readonly view: FolderView,
    private readonly name: string,
    private readonly ledger: Ledger,
    private readonly prng: Prng,
  ) {}

  /** Makes this many changes. @param isCareful files are only replaced by others, never written into */
  async work(changes: number, isCareful = false): Promise<void> {
    this.vanished = 0;
    for (let change = 0; change < changes; change += 1) await this.change(isCareful);
  }

  /** New files of `bytes` each. */
  makeFiles(count: number, bytes: number): void {
    for (let file = 0; file < count; file += 1) this.save(`small-${this.name}-${file}`, bytes);
  }

  makeLarge(mebibytes: number): void {
    const hash = createHash('sha256');
    const file = openSync(this.at(LARGE), 'w');
    const stream = this.cipherFor(this.nextText());
    const zeros = Buffer.alloc(MIB);
    for (let written = 0; written < mebibytes; written += 1) {
      const piece = stream.update(zeros);
      hash.update(piece);
      writeSync(file, piece);
    }
    closeSync(file);
    this.ledger.wrote(hash.digest('hex'), `${LARGE} of user ${this.name}`);
  }

  /** Writes some bytes into the middle of the large file. */
  async editLarge(mebibytes: number): Promise<void> {
    await this.release(LARGE);
    const file = openSync(this.at(LARGE), 'r+');
    writeSync(file, this.nextText(), this.prng.between(0, mebibytes * MIB - 100));
    closeSync(file);
    await this.record(LARGE);
  }

  private async change(isCareful: boolean): Promise<void> {
    const { prng } = this;
    const names = readdirSync(this.view.path).filter(
      (name) => !name.startsWith('.') && name !== 'index.txt' && name !== LARGE,
    );
    const fresh = `new-${prng.between(1, NEW_NAMES)}`;
    const choice = prng.next();
    if (names.length === 0 || choice < 0.25) {
      await this.release(fresh);
      this.save(fresh, this.size());
      return;
    }
    const name = prng.pick(names);
    if (choice < 0.5 || this.vanished >= VANISHING_MAX) {
      await this.release(name);
      this.save(name, this.size());
    } else if (choice < 0.65 && !isCareful) {
      await this.release(name);
      appendFileSync(this.at(name), this.nextText());
      await this.record(name);
    } else if (choice < 0.85) {
      this.vanished += 1;
      const to = prng.chance(0.7) ? fresh : prng.pick(names);
      if (to === name) return;
      await this.release(to);
      renameSync(this.at(name), this.at(to));
    } else {
      this.vanished += 1;
      await this.release(name);
      rmSync(this.at(name));
    }
  }

  /** As an editor does it: a new file takes the name. */
  private save(name: string, bytes: number): void {
    const text = this.nextText();
    const content =
      bytes === 0
        ? Buffer.alloc(0)
        : Buffer.concat([Buffer.from(text), this.cipherFor(text).update(Buffer.alloc(bytes))]);
    const beside = this.at(`.${name}.saving`);
    writeFileSync(beside, content);
    renameSync(beside, this.at(name));
    this.ledger.wrote(
      createHash('sha256').update(content).digest('hex'),
      `${name} of user ${this.name}, ${text}`,
    );
  }

  private size(): number {
    return this.prng.chance(0.05) ? 0 : this.prng.between(1, SIZE_MAX);
  }

  private async release(name: string): Promise<void> {
    const hash = await this.view.content(name);
    if (hash !== undefined) this.ledger.release(hash);
  }

  private async record(name: string): Promise<void> {
    const hash = await this.view.content(name);
    if (hash !== undefined) this.ledger.wrote(hash, `${name} of user ${this.name}, text ${this.texts}`);
  }

  /** A text that has not been written before. */
  private nextText(): string {
    this.texts += 1;
    return `text ${this.texts} of user ${this.name}, seed ${this.prng.seed}\n`;
  }

  /** Turns zeros into pseudo-random bytes, different for each text. */
  private cipherFor(text: string): ReturnType<typeof createCipheriv> {
    const key = createHash('sha256').update(text).digest();
    return createCipheriv('aes-256-ctr', key, Buffer.alloc(16));
  }

  private at(name: string): string {
    return join(this.view.path, name);
  }
}
