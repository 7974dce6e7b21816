import { createReadStream } from 'node:fs';
import { ServiceState } from '../server/stateMachine/serviceState.js';
import { NewerVersionError, SnapshotError } from '../server/stateMachine/statePart.js';
import { codeOf, messageOf } from '../util/errors.js';
import { EncodingError } from '../util/utf8.js';
import { BackupError, type BackupHeader, FORMAT, FORMAT_VERSION, Seal } from '../protocol/backupFormat.js';

/** What an intact backup file holds besides its state. */
export interface BackupFrame {
  readonly header: BackupHeader;
  /** Blocks that files refer to, but that the cluster could not return when the backup was saved. */
  readonly absent: ReadonlySet<string>;
}

/** The content of an intact backup file. */
export interface Backup extends BackupFrame {
  readonly state: ServiceState;
}

/** Takes a line of records. @throws SnapshotError */
type AddChunk = (chunk: string) => void | Promise<void>;

/** How the last line begins. */
export const LAST_LINE = '{"lines":';

/**
 * Reads and verifies a whole file, and builds its state in memory.
 *
 * @param name the name of the file in messages
 *
 * @throws BackupError
 */
export async function readBackup(path: string, name = path): Promise<Backup> {
  const state = new ServiceState();
  const loader = state.load();
  const frame = await readChunks(path, name, (chunk) => loader.add(chunk));
  loader.install(frame.header.index);
  return { ...frame, state };
}

/** Reads and verifies a whole file, line by line, and keeps none of its records. @throws BackupError */
export async function readChunks(
  path: string,
  name: string,
  addChunk: AddChunk,
  format: BackupHeader['format'] = FORMAT,
): Promise<BackupFrame> {
  const reader = new BackupReader(name, addChunk, format);
  try {
    for await (const line of linesOf(path)) await reader.add(line);
  } catch (error) {
    if (error instanceof EncodingError) throw new BackupError('damaged', `${name} ${notUtf8(name)}`);
    const code = codeOf(error);
    if (code === undefined) throw error;
    if (code === 'EISDIR')
      throw new BackupError('usage', `${name} is a directory; name one of the .jsonl files in it`);
    throw new BackupError(code === 'ENOENT' ? 'usage' : 'failed', `cannot read ${name}: ${messageOf(error)}`);
  }
  return reader.end();
}

/** What to say after the name of a file that is not UTF-8. Damage and compression look the same. */
export function notUtf8(path: string): string {
  const { message } = new EncodingError(path);
  return `${message.slice(path.length + 1)}, and put the result in its place; if it is compressed, unpack it; otherwise it is damaged`;
}

/** The lines that are not blank. Git and FTP may change the line endings; that is not corruption. @throws EncodingError */
export async function* linesOf(path: string): AsyncIterable<string> {
  const decoder = new TextDecoder('utf-8', { fatal: true });
  const decode = (bytes: Buffer): string => {
    if (bytes.includes(0)) throw new EncodingError(path);
    try {
      return decoder.decode(bytes, { stream: true });
    } catch {
      throw new EncodingError(path);
    }
  };
  let begun = '';
  for await (const bytes of createReadStream(path) as AsyncIterable<Buffer>) {
    const [first = '', ...others] = decode(bytes).split(/[\r\n]/);
    const lines = [begun + first, ...others];
    begun = lines.pop() ?? '';
    yield* withoutBlanks(lines);
  }
  yield* withoutBlanks([begun]);
}

export function withoutBlanks(lines: readonly string[]): string[] {
  return lines.map((line) => line.trim()).filter((line) => line !== '');
}

/**
 * Parses the lines of a backup. Corruption can look like the format of a newer release, so a line that is not
 * understood is only recorded at first. The checksum then decides between the two causes.
 */
class BackupReader {
  private readonly seal = new Seal();
  private readonly absent = new Set<string>();
  private header: BackupHeader | undefined;
  private number = 0;
  private isSealed = false;
  /** The first line that was not understood. */
  private unknownLine: number | undefined;

  constructor(
    private readonly name: string,
    private readonly addChunk: AddChunk,
    private readonly format: BackupHeader['format'],
  ) {}

  /** @throws BackupError */
  async add(line: string): Promise<void> {
    this.number += 1;
    if (this.isSealed) throw this.damaged(this.number, 'it continues after its last line');
    if (this.header === undefined) this.header = this.headerIn(line);
    else if (line.startsWith(LAST_LINE)) this.verify(line);
    else if (this.unknownLine === undefined) await this.load(line);
    this.seal.endLine(line);
  }

  /** @throws BackupError */
  end(): BackupFrame {
    const { name, header, absent } = this;
    if (header === undefined) throw new BackupError('damaged', `${name} is empty`, 'use another backup');
    if (!this.isSealed)
      throw this.damaged(this.number, 'the line with the checksum is missing, as in a file that was cut off');
    if (this.unknownLine !== undefined)
      throw new BackupError(
        'failed',
        `a newer version (${header.program}) wrote ${name}, and this one does not understand line ${this.unknownLine}; ` +
          'use that version or a later one, and keep the file',
      );
    return { header, absent };
  }

  private headerIn(line: string): BackupHeader {
    const header = objectIn(line);
    if (header?.['format'] !== this.format)
      throw new BackupError('damaged', `${this.name} is not a backup of SurfStore, or is damaged at line 1`);
    if (header['version'] !== FORMAT_VERSION) this.unknownLine = 1;
    else if (!isCount(header['term']) || !isCount(header['index']))
      throw this.damaged(1, 'it names no term or no index');
    return header as unknown as BackupHeader;
  }

  private async load(line: string): Promise<void> {
    try {
      if (line.startsWith('[')) await this.addChunk(line);
      else this.loadAbsent(line);
    } catch (error) {
      if (error instanceof NewerVersionError) this.unknownLine = this.number;
      else if (error instanceof SnapshotError) throw this.damaged(this.number, error.message);
      else throw error;
    }
  }

  private loadAbsent(line: string): void {
    const members = objectIn(line);
    if (members === undefined) throw this.damaged(this.number, 'it is not JSON');
    const { absent } = members;
    if (Array.isArray(absent)) for (const hash of absent) this.absent.add(String(hash));
    else this.unknownLine = this.number;
  }

  private verify(line: string): void {
    if (line !== this.seal.line)
      throw this.damaged(
        this.unknownLine ?? this.number,
        'the checksum is wrong, so some part of the file was changed',
      );
    this.isSealed = true;
  }

  private damaged(line: number, what: string): BackupError {
    return new BackupError(
      'damaged',
      `${this.name} is damaged at line ${line}: ${what}`,
      'use another backup',
    );
  }
}

export function objectIn(line: string): Readonly<Record<string, unknown>> | undefined {
  try {
    return line.startsWith('{') ? (JSON.parse(line) as Record<string, unknown>) : undefined;
  } catch {
    return undefined;
  }
}

function isCount(value: unknown): boolean {
  return Number.isSafeInteger(value) && (value as number) > 0;
}
