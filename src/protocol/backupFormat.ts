// The lines of a backup file (docs/reference.md). Every later version must read what a release has written.
import { createHash } from 'node:crypto';

export const FORMAT = 'surfstore-backup';
export const FORMAT_VERSION = 1;

/** The length of a line of records in UTF-16 units, unless a single record is longer: less than a millisecond's work. */
export const CHUNK_CHARS = 32_768;

/** The first line. */
export interface BackupHeader {
  readonly format: typeof FORMAT;
  readonly version: number;
  /** The version of the server that wrote it. */
  readonly program: string;
  /** By that server's clock, as in ISO 8601. */
  readonly time: string;
  /** Null for a cluster without data directories. */
  readonly cluster: string | null;
  /** The term of the server, which is at least that of the entry at `index`. */
  readonly term: number;
  /** The last entry that the state includes. */
  readonly index: number;
  readonly files: number;
  readonly keys: number;
  readonly sessions: number;
  /** Whether the cluster kept its blocks in an object store. */
  readonly bucket: boolean;
}

/** A line that lists blocks which files name, and which the cluster could not give. */
export interface AbsentLine {
  readonly absent: readonly string[];
}

/** Sums up the lines of a backup for its last line, without which a file is not whole. */
export class Seal {
  private readonly hash = createHash('sha256');
  private lines = 0;

  /** Adds a part of a line, and returns its bytes. */
  add(part: string): Buffer {
    const bytes = Buffer.from(part);
    this.hash.update(bytes);
    return bytes;
  }

  /** Adds a line or its last part, and returns its bytes with the line feed. */
  endLine(rest = ''): Buffer {
    this.lines += 1;
    return this.add(`${rest}\n`);
  }

  /** The last line for the lines so far, without its line feed. */
  get line(): string {
    return JSON.stringify({ lines: this.lines, sha256: this.hash.copy().digest('hex') });
  }
}

/**
 * The kind of a failure of a backup's command.
 * - `damaged`: the file, or its blocks, cannot be trusted.
 * - `usage`: a path is the wrong one.
 * - `noLeader`: no server could give a state that a majority has confirmed.
 * - `failed`: anything else.
 */
type BackupErrorKind = 'damaged' | 'usage' | 'noLeader' | 'failed';

/** The message is for the operator: what is wrong, and what to do. */
export class BackupError extends Error {
  override readonly name = 'BackupError';

  constructor(
    readonly kind: BackupErrorKind,
    message: string,
  ) {
    super(message);
  }
}
