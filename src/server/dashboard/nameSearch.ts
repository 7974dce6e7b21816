import { keysIn } from '../../protocol/blocks.js';
import { counted } from '../../util/format.js';
import type { ClusterBlocks } from '../blocks/clusterBlocks.js';
import type { HashList, JsonValue } from '../../protocol/command.js';
import type { FileBlocks, NamePage, NameRow } from '../health/sample.js';

/** Names compared per event loop iteration: well under a millisecond of work. */
const NAMES_PER_TURN = 2_000;
/** A search stops after this many matches. */
const MATCHES_MAX = 200_000;
/** Results are cached for this long, so that their pages are consistent and scrolling costs nothing. */
const FRESH_MS = 3_000;
/** The number of cached searches. */
const SEARCHES_MAX = 4;
/** Limit on queued searches. One runs at a time. */
const WAITING_MAX = 8;
export const ROWS_MAX = 200;
export const QUERY_CHARS_MAX = 200;
const TEXT_CHARS = 120;

/** The part of the state that the search reads. */
export interface NamedState {
  readonly files: {
    readonly size: number;
    names(): IterableIterator<string>;
    recordOf(name: string): { readonly version: number; readonly hashList: HashList } | undefined;
  };
  readonly keys: {
    readonly size: number;
    names(): IterableIterator<string>;
    get(key: string): JsonValue | undefined;
  };
}

/** A request for one page of search results. */
export interface NameQuery {
  readonly kind: NamePage['kind'];
  /** A case-insensitive substring. The empty string matches all names. */
  readonly text: string;
  readonly offset: number;
  readonly limit: number;
}

interface Found {
  readonly atMs: number;
  readonly names: readonly string[];
  readonly isCut: boolean;
}

/** Too many searches at once. */
export class TooBusyError extends Error {
  override readonly name = 'TooBusyError';
}

/**
 * Finds files and keys by substring in this server's applied state. It compares names in small batches and yields to
 * the event loop in between. Results are in order of the first write.
 */
export class NameSearch {
  private readonly searches = new Map<string, Promise<Found>>();
  private last: Promise<unknown> = Promise.resolve();
  private waiting = 0;

  /** @param clockMs a monotonic clock, for tests */
  constructor(
    private readonly state: NamedState,
    private readonly clockMs: () => number = performance.now.bind(performance),
  ) {}

  /** @throws TooBusyError */
  async find({ kind, text, offset, limit }: NameQuery): Promise<NamePage> {
    const { names, isCut } = await this.found(kind, text);
    const rows = names
      .slice(offset, offset + limit)
      .map((name) => (kind === 'files' ? this.fileRow(name) : this.keyRow(name)));
    return { kind, total: this.state[kind].size, matches: names.length, isCut, offset, rows };
  }

  /** Clears the cache; called when the last viewer has left. */
  forget(): void {
    this.searches.clear();
  }

  private async found(kind: NamePage['kind'], text: string): Promise<Found> {
    const key = `${kind} ${text}`;
    const known = await this.searches.get(key);
    if (known !== undefined && this.clockMs() - known.atMs < FRESH_MS) return known;
    if (this.waiting >= WAITING_MAX) throw new TooBusyError('too many searches are in progress; try again');
    this.waiting += 1;
    const search = this.last.then(() => this.search(kind, text)).finally(() => (this.waiting -= 1));
    this.last = search.catch(() => undefined);
    this.remember(key, search);
    return search;
  }

  private remember(key: string, search: Promise<Found>): void {
    this.searches.delete(key);
    this.searches.set(key, search);
    // Do not cache a failed search. Its callers receive the error.
    search.catch(() => this.searches.delete(key));
    const [oldest] = this.searches.keys();
    if (this.searches.size > SEARCHES_MAX && oldest !== undefined) this.searches.delete(oldest);
  }

  private async search(kind: NamePage['kind'], text: string): Promise<Found> {
    const wanted = text.toLowerCase();
    const names: string[] = [];
    let left = NAMES_PER_TURN;
    for (const name of this.state[kind].names()) {
      if (wanted === '' || name.toLowerCase().includes(wanted)) names.push(name);
      if (names.length >= MATCHES_MAX) return { atMs: this.clockMs(), names, isCut: true };
      left -= 1;
      if (left > 0) continue;
      left = NAMES_PER_TURN;
      await new Promise((resolve) => setImmediate(resolve));
    }
    return { atMs: this.clockMs(), names, isCut: false };
  }

  private fileRow(name: string): NameRow {
    const record = this.state.files.recordOf(name);
    if (record === undefined) return gone(name);
    const { version, hashList } = record;
    return { name, version, text: hashesText(hashList) };
  }

  private keyRow(name: string): NameRow {
    const value = this.state.keys.get(name);
    if (value === undefined) return gone(name);
    return { name, version: null, text: valueText(value) };
  }
}

/** Clients delete a file by writing a tombstone as its hash list, usually `["0"]`. */
function hashesText(hashList: HashList): string {
  const hashes: readonly unknown[] = Array.isArray(hashList) ? hashList : [hashList];
  if (hashes.length === 1 && (hashes[0] === '0' || hashes[0] === 0)) return 'deleted';
  return counted(hashes.length, 'block');
}

/** The row for a name that was deleted after the search. */
function gone(name: string): NameRow {
  return { name, version: null, text: 'gone' };
}

function valueText(value: JsonValue): string {
  if (!Array.isArray(value)) return shortened(JSON.stringify(value));
  const items = value as readonly JsonValue[];
  // Show the end of a list, which holds the latest appends.
  const end = items.slice(-3).map((item) => shortened(JSON.stringify(item)));
  const dots = items.length > end.length ? '... ' : '';
  return shortened(`${counted(items.length, 'item')}: ${dots}${end.join(', ')}`);
}

function shortened(text: string): string {
  return text.length > TEXT_CHARS ? `${text.slice(0, TEXT_CHARS)}...` : text;
}

/** The number of a file's blocks whose locations are looked up for display. */
const BLOCKS_MAX = 200;

/** The blocks of a file as this server knows it; undefined when there is no such file. */
export async function findFileBlocks(
  name: string,
  files: Pick<NamedState['files'], 'recordOf'>,
  cluster: Pick<ClusterBlocks, 'heldBy' | 'isShared'>,
): Promise<FileBlocks | undefined> {
  const record = files.recordOf(name);
  if (record === undefined) return undefined;
  const { version, hashList } = record;
  const hashes = keysIn(hashList);
  const shown = hashes.slice(0, BLOCKS_MAX);
  const held = [...(await cluster.heldBy([...new Set(shown)]))].map(
    ([server, keys]) => [server, keys === undefined ? undefined : new Set(keys)] as const,
  );
  return {
    name,
    version,
    count: hashes.length,
    blocks: shown.map((hash) => ({
      hash,
      servers: held
        .flatMap(([server, keys]) => (keys?.has(hash) === true ? [server] : []))
        .sort((a, b) => a - b),
    })),
    silent: held.flatMap(([server, keys]) => (keys === undefined ? [server] : [])),
    isShared: cluster.isShared,
  };
}
