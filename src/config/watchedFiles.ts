import { readFileSync, statSync, type Stats } from 'node:fs';
import { readFile, stat } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { EncodingError, utf8Text } from '../util/utf8.js';
import { ConfigError } from './clusterFile.js';

const PERIOD_MS = 5_000;
/** New contents are accepted once they are unchanged after this time, because an editor may still be writing them. */
const SETTLE_MS = 100;
const FILE_BYTES_MAX = 1024 * 1024;

/** Receives the changes of watched files; must not throw. */
interface FileListener<T> {
  changed(value: T): void;
  /** Called once for each change that makes the files unusable. The last usable value stays in effect. */
  unusable(reason: string): void;
}

interface WatchOptions<T> {
  /** Tries a new value before it replaces the one in use, and rejects with an error for the operator. */
  readonly verify?: (value: T, inUse: T) => Promise<void>;
  /** Follows the message about a file that is not text. */
  readonly adviceIfBinary?: string;
  /** By path: what belongs in a file that does not exist. */
  readonly adviceIfMissing?: Readonly<Record<string, string>>;
}

/** The contents of all files, or the reason why one cannot be read. */
type Reading = readonly Buffer[] | string;

/**
 * Small files that may change while the program runs, and the value that is parsed from them. The files are compared by
 * content, because Kubernetes replaces a secret by swapping links, which changes no modification time.
 */
export class WatchedFiles<T> {
  /** Why the files on disk are not the ones in use; undefined when they are. */
  problem: string | undefined;
  private value: T;
  private last: Reading;
  private readonly listeners = new Set<FileListener<T>>();
  private timer: NodeJS.Timeout | undefined;
  private checking: Promise<void> | undefined;

  /**
   * @param parse gets the texts in the order of the paths, and throws an error for the operator if they are unusable
   * @throws ConfigError when a file cannot be read, and whatever `parse` throws
   */
  constructor(
    private readonly paths: readonly string[],
    private readonly parse: (texts: readonly string[]) => T,
    private readonly options: WatchOptions<T> = {},
  ) {
    this.last = paths.map((path) => readNow(path, options.adviceIfMissing?.[path]));
    this.value = this.valueIn(this.last);
  }

  /** The value of the newest contents that were usable. */
  get current(): T {
    return this.value;
  }

  /** Reads the files every 5 s until the returned function is called. Does not keep the process alive. */
  watch(listener: FileListener<T>): () => void {
    this.listeners.add(listener);
    this.timer ??= setInterval(() => void this.check(), PERIOD_MS).unref();
    return () => {
      this.listeners.delete(listener);
      if (this.listeners.size > 0) return;
      clearInterval(this.timer);
      this.timer = undefined;
    };
  }

  /**
   * Reads the files now, unless a read is in flight: a hanging disk must not occupy every I/O thread. Never rejects.
   */
  check(): Promise<void> {
    return (this.checking ??= this.compare().finally(() => (this.checking = undefined)));
  }

  /** Like {@link check}, but never reuses a read that began before this call. */
  async refresh(): Promise<void> {
    await this.checking;
    await this.check();
  }

  /** Files that were refused are tried again each time: a certificate becomes valid without changing. */
  private async compare(): Promise<void> {
    const reading = await this.read();
    const isNew = !isSame(reading, this.last);
    if (isNew) {
      await sleep(SETTLE_MS);
      if (!isSame(reading, await this.read())) return;
    } else if (this.problem === undefined) return;
    this.last = reading;
    try {
      if (typeof reading === 'string') throw new ConfigError(reading);
      const value = this.valueIn(reading);
      await this.options.verify?.(value, this.value);
      this.value = value;
    } catch (error) {
      this.problem = (error as Error).message;
      if (isNew) for (const listener of this.listeners) listener.unusable(this.problem);
      return;
    }
    this.problem = undefined;
    for (const listener of this.listeners) listener.changed(this.value);
  }

  private valueIn(contents: readonly Buffer[]): T {
    try {
      return this.parse(contents.map((bytes, at) => utf8Text(bytes, this.paths[at] ?? '')));
    } catch (error) {
      throw error instanceof EncodingError
        ? new ConfigError(error.message + (this.options.adviceIfBinary ?? ''))
        : error;
    }
  }

  private async read(): Promise<Reading> {
    const contents: Buffer[] = [];
    for (const path of this.paths) {
      try {
        requireSmallFile(await stat(path));
        contents.push(await readFile(path));
      } catch (error) {
        return unreadable(path, error, this.options.adviceIfMissing?.[path]);
      }
    }
    return contents;
  }
}

function readNow(path: string, adviceIfMissing?: string): Buffer {
  try {
    requireSmallFile(statSync(path));
    return readFileSync(path);
  } catch (error) {
    throw new ConfigError(unreadable(path, error, adviceIfMissing));
  }
}

/** A pipe could be read only once, and a device may have no end. */
function requireSmallFile(stats: Stats): void {
  if (stats.isDirectory()) throw new Error('it is a directory; name a file');
  if (!stats.isFile()) throw new Error('it is not a regular file, so it could not be read again');
  if (stats.size > FILE_BYTES_MAX) throw new Error('it is larger than 1 MiB; is it the right file?');
}

const reasons: Readonly<Record<string, string>> = {
  ENOENT: 'there is no such file',
  EACCES: 'no permission; check its owner and its mode',
};

function unreadable(path: string, error: unknown, adviceIfMissing?: string): string {
  const { code = '', message } = error as NodeJS.ErrnoException;
  const advice = code === 'ENOENT' && adviceIfMissing !== undefined ? `; ${adviceIfMissing}` : '';
  return `cannot read ${path}: ${reasons[code] ?? message}${advice}`;
}

function isSame(one: Reading, other: Reading): boolean {
  if (typeof one === 'string' || typeof other === 'string') return one === other;
  return one.every((content, at) => other[at]?.equals(content));
}
