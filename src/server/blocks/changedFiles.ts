import type { FileList, FileMetadata } from '../stateMachine/fileMetadata.js';

/** Bounds the memory. After more changes than this, it is as cheap to read the whole map. */
const NAMES_MAX = 100_000;

/** Records which files were written. */
export class ChangedFiles {
  /** Undefined while any file may have changed. */
  private names: Set<string> | undefined;

  constructor(private readonly files: Pick<FileMetadata, 'onChange' | 'recordOf'>) {
    files.onChange = (name) => {
      if (name === undefined || this.names?.size === NAMES_MAX) this.names = undefined;
      else this.names?.add(name);
    };
  }

  /** The files that were written since the last call; undefined if they are not known. */
  take(): FileList | undefined {
    const { names, files } = this;
    this.names = new Set();
    if (names === undefined) return undefined;
    return [...names].flatMap((name) => {
      const record = files.recordOf(name);
      return record === undefined ? [] : [[name, record] as const];
    });
  }
}
