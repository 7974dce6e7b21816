import { setImmediate } from 'node:timers/promises';
import type { Activity } from '../../protocol/activity.js';
import { attributionOf } from '../../protocol/authors.js';
import { keysIn } from '../../protocol/blocks.js';
import type { HashList, JsonValue } from '../../protocol/command.js';
import type { Version } from '../../protocol/pagedReads.js';
import type { NameSpace, NamedRecord } from '../../protocol/records.js';
import { counted } from '../../util/format.js';
import { inSlices } from '../../util/slices/inSlices.js';
import type { Sliced } from '../../util/slices/sliced.js';
import { jsonPieces } from '../../util/slices/writeJson.js';
import type { ClusterBlocks } from '../blocks/clusterBlocks.js';
import { activityOf } from '../revisions/activity.js';
import type { ActivityQuery } from '../revisions/bursts.js';
import type { ExpiryTimer } from '../revisions/expiry.js';
import { lastChangeOf, prepareRemovedKeys, removedKeys } from '../revisions/store.js';
import { recordOf } from '../stateMachine/changeFeed.js';
import { spellBytes } from '../stateMachine/longValues.js';
import { isTombstone } from '../stateMachine/fileMetadata.js';
import { type VersionQuery, versionPage } from '../stateMachine/pastReads.js';
import type { ServiceState } from '../stateMachine/serviceState.js';
import { type SortedKeys, mergedNames } from '../stateMachine/sortedKeys.js';
import { buildAnswer } from './answerMemory.js';
import type {
  FolderPage,
  FolderEntry,
  StoredRecord,
  FileBlocks,
  VersionList,
  Contender,
  LeaseOverview,
} from './browseTypes.js';
import type { RequestContext } from './context.js';
import { listFolder, searchFolder } from './folders.js';
import { leaseOverview } from './leaseOverview.js';
import { readablePrefixes, requireName } from './permissions.js';

const VERSIONS_PER_PAGE = 20;
const SUMMARY_CHARS = 120;
/** A listing yields to other work after it has summarized a value of this size. */
const LARGE_BYTES = 16 * 1024;
/** The number of a file's blocks whose locations are looked up. */
const BLOCKS_MAX = 200;

interface BrowseParts {
  readonly state: ServiceState;
  readonly blocks: Pick<ClusterBlocks, 'heldBy' | 'isShared'>;
  readonly expiry: Pick<ExpiryTimer, 'leftMsOf'>;
  readonly leaseTimer: Pick<ExpiryTimer, 'leftMsOf'>;
}

/**
 * The reads of the data browser. They use this server's applied state, because `/feed` and `/records` need a majority
 * and may append entries to the log, and viewing a cluster must not change it. The page writes with `/transactions`.
 */
export class BrowseService {
  /** The sorts that are in progress, which all viewers share. */
  private readonly sorting = new Map<NameSpace, Promise<SortedKeys>>();

  constructor(private readonly parts: BrowseParts) {}

  /** @throws ServiceError while this server is loading a snapshot */
  private get state(): ServiceState {
    return this.parts.state.requireContents();
  }

  /** @param query `after` is the `next` of the previous page; an empty `search` lists the folder */
  async folder(
    of: NameSpace,
    query: {
      readonly prefix: string;
      readonly after: string | undefined;
      readonly showsDeleted: boolean;
      readonly search: string;
    },
    context: RequestContext,
  ): Promise<FolderPage> {
    const prefixes = readablePrefixes(context, of, query.prefix);
    const { state } = this;
    const { files, keys } = state;
    const addsDeleted = of === 'keys' && query.showsDeleted;
    if (addsDeleted) while (!prepareRemovedKeys(state)) await setImmediate();
    const hidesDeleted = of === 'files' && !query.showsDeleted;
    const sorted = await this.sorted(of);
    const readable: Pick<SortedKeys, 'after'> = {
      after: (_prefix, last) =>
        mergedNames(
          sorted.within(prefixes, last, true),
          addsDeleted ? removedKeys(state).within(prefixes, last, true) : [].values(),
        ),
    };
    // The removed names include those whose changes are compacted, but not yet freed.
    const isHidden = (name: string): boolean =>
      addsDeleted
        ? keys.recordOf(name) === undefined && lastChangeOf(state, 'keys', name) === undefined
        : hidesDeleted && files.recordOf(name)?.deletion !== undefined;
    const folder = { ...query, isHidden };
    const { names, next } =
      query.search === ''
        ? listFolder(readable, folder)
        : await buildAnswer(context.caller, () =>
            state.reading(searchFolder(readable, folder, query.search)),
          );
    return { entries: await inSlices(this.state.reading(this.entries(of, names))), next };
  }

  private sorted(of: NameSpace): Promise<SortedKeys> {
    const job =
      this.sorting.get(of) ??
      Promise.resolve(inSlices(this.parts.state.changes[of].sortedNames())).finally(() =>
        this.sorting.delete(of),
      );
    this.sorting.set(of, job);
    return job;
  }

  private *entries(of: NameSpace, names: ReturnType<typeof listFolder>['names']): Sliced<FolderEntry[]> {
    const { state } = this;
    const entries: FolderEntry[] = [];
    for (const { name, isFolder } of names) {
      if (isFolder) {
        entries.push({ name, isFolder });
        continue;
      }
      const record = recordOf(state, of, name);
      const { revision } = record;
      if ('hashlist' in record)
        entries.push({ name, revision, version: record.version, summary: summaryOf(record) });
      else if ('value' in record) {
        entries.push({
          name,
          revision,
          summary: summaryOf(record),
          ...this.expiryOf(name),
        });
        if (state.keys.bytesAt(name) > LARGE_BYTES) yield;
      } else
        entries.push({
          name,
          revision: lastChangeOf(state, of, name) ?? 0,
          summary: summaryOf(record),
        });
    }
    return entries;
  }

  record(of: NameSpace, name: string, context: RequestContext): StoredRecord {
    requireName(context, 'read', of, name);
    const { state } = this;
    return {
      record: recordOf(state, of, name),
      ...(of === 'keys' && this.expiryOf(name)),
    };
  }

  versions(query: Omit<VersionQuery, 'limit'>, context: RequestContext): VersionList {
    requireName(context, 'read', query.of, query.name);
    const { state } = this;
    if (!state[query.of].history.isKept) return { isKept: false, versions: [], more: false };
    const page = versionPage(state, { ...query, limit: VERSIONS_PER_PAGE });
    const versions = page.versions.map((record: Version) => ({
      revision: record.revision,
      ...(record.time !== undefined && { time: record.time }),
      ...attributionOf(record),
      summary: summaryOf(record),
      isDeleted: 'hashlist' in record ? isTombstone(record.hashlist) : 'removed' in record,
      ...(('lease' in record || 'ttl_ms' in record) && { isExpiring: true as const }),
    }));
    return { isKept: true, versions, more: page.more };
  }

  /** Empty if no history is kept. The page asks for files and for keys, so a token that lacks one of them gets no error. */
  async activity(query: ActivityQuery, context: RequestContext): Promise<Partial<Activity>> {
    const { state } = this;
    const prefixes = readablePrefixes(context, query.of, '').flatMap((each) =>
      query.prefix.startsWith(each) ? query.prefix : each.startsWith(query.prefix) ? each : [],
    );
    return state[query.of].history.isKept
      ? buildAnswer(context.caller, (reserve) =>
          state.reading(activityOf(state, query, prefixes, reserve, context)),
        )
      : {};
  }

  async leases(filter: string, { principal }: RequestContext): Promise<LeaseOverview> {
    const { state } = this;
    const { leaseTimer } = this.parts;
    const contenderOf = (key: string): Contender => {
      const record = recordOf(state, 'keys', key);
      // `surfstore lock` writes a list with the name of its holder, and other clients write nothing.
      const summary = summaryOf(record).replace(/^null$|^\[?"([^"]*)"\]?$/, '$1');
      return { key, summary, ...('lease' in record && { lease: record.lease }), ...this.expiryOf(key) };
    };
    return inSlices(
      state.reading(
        leaseOverview({ state, contenderOf, leftMsOf: (id) => leaseTimer.leftMsOf(id) }, filter, principal),
      ),
    );
  }

  /** Omits the member for a permanent key, because `jsonPieces` cannot write undefined. */
  private expiryOf(key: string): { readonly expiresInMs?: number } {
    const { state, expiry, leaseTimer } = this.parts;
    const lease = state.keys.recordOf(key)?.lease;
    const expiresInMs = lease === undefined ? expiry.leftMsOf(key) : leaseTimer.leftMsOf(lease);
    return expiresInMs === undefined ? {} : { expiresInMs };
  }

  async blocks(name: string, context: RequestContext): Promise<FileBlocks> {
    requireName(context, 'read', 'files', name);
    const { state } = this;
    const { blocks } = this.parts;
    const hashList = state.files.recordOf(name)?.hashList;
    const hashes = keysIn(Array.isArray(hashList) ? hashList.slice(0, BLOCKS_MAX) : hashList);
    const held = [...(await blocks.heldBy([...new Set(hashes)]))].sort(([a], [b]) => a - b);
    return {
      blocks: hashes.map((hash) => ({
        hash,
        servers: held.flatMap(([server, keys]) => (keys?.includes(hash) === true ? [server] : [])),
      })),
      silent: held.flatMap(([server, keys]) => (keys === undefined ? [server] : [])),
      asked: held.map(([server]) => server),
      isShared: blocks.isShared,
    };
  }
}

function summaryOf(record: NamedRecord): string {
  if ('removed' in record) return 'deleted';
  if ('hashlist' in record) return lengthOf(record.hashlist);
  return record.encoding === undefined
    ? beginningOf(record.value)
    : `binary, ${counted(Buffer.byteLength(...spellBytes(record.value, 'base64')), 'byte')}`;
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
