import { cpSync, mkdtempSync, readFileSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { mutate, type Mutation } from './mutation.js';

const root = join(import.meta.dirname, '..', '..');

const needed = ['src', 'lab', 'chaos', 'test', 'docs', 'package.json'];

/** A copy of the sources and tests in a fresh directory; the packages are shared by a link. */
export class Workspace {
  readonly directory = realpathSync(mkdtempSync(join(tmpdir(), 'surfstore-mutation-')));
  private readonly removeAtExit = (): void => rmSync(this.directory, { recursive: true, force: true });

  /** Copies these parts of the working tree as it is now. */
  constructor(paths: readonly string[] = needed) {
    process.once('exit', this.removeAtExit);
    for (const name of paths) cpSync(join(root, name), join(this.directory, name), { recursive: true });
    symlinkSync(realpathSync(join(root, 'node_modules')), join(this.directory, 'node_modules'));
  }

  /**
   * Runs `action` with a mutation in the sources, and takes it out again. The loader caches compiled files by their path,
   * so a fresh copy for each mutation would compile all of them again.
   *
   * @throws OutdatedMutation
   */
  async withMutation<T>(mutation: Mutation, action: () => Promise<T>): Promise<T> {
    const read = (file: string): string => readFileSync(join(this.directory, file), 'utf8');
    const changed = mutate(mutation, read);
    const originals = new Map([...changed.keys()].map((file) => [file, read(file)]));
    this.write(changed);
    try {
      return await action();
    } finally {
      this.write(originals);
    }
  }

  private write(files: ReadonlyMap<string, string>): void {
    for (const [file, text] of files) writeFileSync(join(this.directory, file), text);
  }

  remove(): void {
    process.removeListener('exit', this.removeAtExit);
    this.removeAtExit();
  }
}

/** The text of a source file of the working tree. */
export function readSource(file: string): string {
  return readFileSync(join(root, file), 'utf8');
}
