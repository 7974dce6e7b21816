// The lines of a backup file (docs/reference/backups.md). Every later version must read what a release has written.
import { createHash } from 'node:crypto';

export const FORMAT = 'surfstore-backup';
/** The format of a file that has the lines of a backup, but only the records of the tokens. */
export const TOKENS_FORMAT = 'surfstore-tokens';
export const FORMAT_VERSION = 1;

/** The length of a line of records in UTF-16 units, unless a single record is longer: under a millisecond of work. */
export const CHUNK_CHARS = 32_768;

/** The first line. */
export interface BackupHeader {
  readonly format: typeof FORMAT | typeof TOKENS_FORMAT;
  readonly version: number;
  /** The version of the server that wrote it. */
  readonly program: string;
  /** ISO 8601, by that server's clock. */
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

/** A line that lists the blocks that files refer to but that the cluster could not provide. */
export interface AbsentLine {
  readonly absent: readonly string[];
}

/** Computes the trailer of a backup, a last line with the line count and checksum. A file without it is incomplete. */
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
 * Why a backup or restore command failed:
 * - `damaged`: the file or its blocks are corrupt.
 * - `usage`: a wrong path was given.
 * - `noLeader`: no server could provide a state confirmed by a majority.
 * - `failed`: anything else.
 */
type BackupErrorKind = 'damaged' | 'usage' | 'noLeader' | 'failed';

/** The message is for the operator: what is wrong, and what to do. */
export class BackupError extends Error {
  override readonly name = 'BackupError';

  constructor(
    readonly kind: BackupErrorKind,
    readonly problem: string,
    advice?: string,
  ) {
    super(advice === undefined ? problem : `${problem}; ${advice}`);
  }
}
