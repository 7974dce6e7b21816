import { keysIn } from '../../protocol/blocks.js';
import type { HashList, JsonValue } from '../../protocol/command.js';
import type { NameSpace } from '../../protocol/records.js';
import { counted } from '../../util/format.js';
import type { HttpCall } from '../../wire/http/httpCall.js';
import { inSlices } from '../../wire/slices/inSlices.js';
import type { Sliced } from '../../wire/slices/sliced.js';
import { jsonPieces } from '../../wire/slices/writeJson.js';
import { InputError } from '../../protocol/inputError.js';
import { sendLongJson, queryOf, answerError } from '../api/http/jsonCall.js';
import type { ClusterBlocks } from '../blocks/clusterBlocks.js';
import type { Access } from '../api/access.js';
import type { ExpiryTimer } from '../revisions/expiry.js';
import { recordOf } from '../stateMachine/changeFeed.js';
import { isTombstone } from '../stateMachine/fileMetadata.js';
import type { ServiceState } from '../stateMachine/serviceState.js';
import type { SortedKeys } from '../stateMachine/sortedKeys.js';
import type {
  FileBlocks,
  FolderEntry,
  FolderPage,
  Permissions,
  StoredRecord,
} from '../service/browseTypes.js';
import { listFolder } from '../service/folders.js';

const SUMMARY_CHARS = 120;
/** A listing yields to other work after it has summarized a value of this size. */
const LARGE_BYTES = 16 * 1024;
/** The number of a file's blocks whose locations are looked up. */
const BLOCKS_MAX = 200;

export interface DataOptions {
  readonly state: ServiceState;
  readonly blocks: Pick<ClusterBlocks, 'heldBy' | 'isShared'>;
  readonly expiry: Pick<ExpiryTimer, 'leftMsOf'>;
  /** Undefined without `--tokens`. */
  readonly access?: Pick<Access, 'allows'> | undefined;
}

/**
 * The reads of the data browser. They use this server's applied state, because `/feed` and `/records` need a majority
 * and may append entries to the log, and viewing a cluster must not change it. The page writes with `/transactions`.
 */
export class DataRoutes {
  private readonly routes = new Map<string, (call: HttpCall) => object | Promise<object>>([
    ['folder', (call) => this.folder(queryOf(call))],
    ['record', (call) => this.record(queryOf(call))],
    ['blocks', (call) => this.blocks(queryOf(call))],
    ['permissions', (call) => this.permissions(call)],
  ]);
  /** The sorts that are in progress, which all viewers share. */
  private readonly sorting = new Map<NameSpace, Promise<SortedKeys>>();

  constructor(private readonly options: DataOptions) {}

  /** @param path the path below `/ui/` */
  has(path: string): boolean {
    return this.routes.has(path);
  }

  async send(call: HttpCall, path: string): Promise<void> {
    try {
      const result = await this.routes.get(path)?.(call);
      sendLongJson(call, result);
    } catch (error) {
      answerError(call, error);
    }
  }

  private async folder(query: URLSearchParams): Promise<FolderPage> {
    const of = nameSpaceIn(query);
    const { files } = this.options.state;
    const hidesDeleted = of === 'files' && query.get('deleted') !== 'true';
    const { names, next } = listFolder(await this.sorted(of), {
      prefix: query.get('prefix') ?? '',
      after: query.get('after') ?? undefined,
      isHidden: (name) => hidesDeleted && files.recordOf(name)?.deletion !== undefined,
    });
    return { entries: await inSlices(this.entries(of, names)), next };
  }

  private sorted(of: NameSpace): Promise<SortedKeys> {
    const job =
      this.sorting.get(of) ??
      Promise.resolve(inSlices(this.options.state.changes[of].sortedNames())).finally(() =>
        this.sorting.delete(of),
      );
    this.sorting.set(of, job);
    return job;
  }

  private *entries(of: NameSpace, names: ReturnType<typeof listFolder>['names']): Sliced<FolderEntry[]> {
    const { state } = this.options;
    const entries: FolderEntry[] = [];
    for (const { name, isFolder } of names) {
      if (isFolder) {
        entries.push({ name, isFolder });
        continue;
      }
      const record = recordOf(state, of, name);
      const { revision } = record;
      if ('hashlist' in record)
        entries.push({ name, revision, version: record.version, summary: lengthOf(record.hashlist) });
      else if ('value' in record) {
        entries.push({
          name,
          revision,
          summary: beginningOf(record.value),
          ...this.expiryOf(name),
        });
        if (state.keys.bytesAt(name) > LARGE_BYTES) yield;
      }
    }
    return entries;
  }

  private record(query: URLSearchParams): StoredRecord {
    const { state } = this.options;
    const [of, name] = [nameSpaceIn(query), query.get('name') ?? ''];
    return {
      record: recordOf(state, of, name),
      ...(of === 'keys' && this.expiryOf(name)),
    };
  }

  /** Omits the member for a permanent key, because `jsonPieces` cannot write undefined. */
  private expiryOf(key: string): { readonly expiresInMs?: number } {
    const expiresInMs = this.options.expiry.leftMsOf(key);
    return expiresInMs === undefined ? {} : { expiresInMs };
  }

  private async blocks(query: URLSearchParams): Promise<FileBlocks> {
    const { state, blocks } = this.options;
    const hashList = state.files.recordOf(query.get('name') ?? '')?.hashList;
    const hashes = keysIn(Array.isArray(hashList) ? hashList.slice(0, BLOCKS_MAX) : hashList);
    const held = [...(await blocks.heldBy([...new Set(hashes)]))].sort(([a], [b]) => a - b);
    return {
      blocks: hashes.map((hash) => ({
        hash,
        servers: held.flatMap(([server, keys]) => (keys?.includes(hash) === true ? [server] : [])),
      })),
      silent: held.flatMap(([server, keys]) => (keys === undefined ? [server] : [])),
      isShared: blocks.isShared,
    };
  }

  private permissions({ request: { headers } }: HttpCall): Permissions {
    return {
      mayWrite:
        headers.authorization === undefined || (this.options.access?.allows(headers, 'write') ?? true),
    };
  }
}

function nameSpaceIn(query: URLSearchParams): NameSpace {
  const of = query.get('of');
  if (of !== 'files' && of !== 'keys') throw new InputError('of must be "files" or "keys"');
  return of;
}

/** Counts hashes instead of blocks, because the items of a hash list need not name blocks. */
function lengthOf(hashList: HashList): string {
  return isTombstone(hashList)
    ? 'deleted'
    : counted(Array.isArray(hashList) ? hashList.length : 1, 'hash', 'hashes');
}

function beginningOf(value: JsonValue): string {
  let text = '';
  for (const piece of jsonPieces(value)) {
    text += piece;
    if (text.length > SUMMARY_CHARS) return `${text.slice(0, SUMMARY_CHARS).replace(/\p{Cs}$/u, '')}…`;
  }
  return text;
}
