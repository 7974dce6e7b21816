import type { Principal } from '../../config/tokensFile.js';
import { Deadline } from '../../driver/deadline.js';
import { waitFor } from '../../driver/pendingRequests.js';
import type { HashList } from '../../protocol/command.js';
import type { Piece } from '../../util/budget.js';
import { isGranted } from '../../util/grants.js';
import { whenReady } from '../../util/slices/inSlices.js';
import { FREE_REPLY_BYTES } from '../../wire/replyMemory.js';
import type { Replica } from '../replica/replica.js';
import type { ChangeWaiters } from '../revisions/changeWaiters.js';
import { referToStored } from '../revisions/referredValues.js';
import { commandOf } from '../stateMachine/entry/encode.js';
import type { FileList } from '../stateMachine/fileMetadata.js';
import { requireKnown } from './commandResults.js';
import type { RequestContext } from './context.js';
import { forgetDeleted, type Purge } from './forgetting.js';
import { requireLevel, requireAnyPrefix, permits, requireName } from './permissions.js';
import type { ReplicatedLog } from './replicatedLog.js';
import { loggedRequest, sessionOpening } from './requestScope.js';

/** The time for a majority to confirm that nothing has changed, in addition to the timeout of a long poll. */
const CONFIRM_MS = 2_000;

/** What a file takes in a list of the file map, besides its name and its record. */
const LISTED_FILE_BYTES = 72;
/** Readers get the same list until a file changes, so its memory counts once. */
const listMemories = new WeakMap<FileList, Piece>();

function memoryOf(list: FileList): Piece {
  const memory = listMemories.get(list) ?? { length: list.length * LISTED_FILE_BYTES };
  listMemories.set(list, memory);
  return memory;
}

/** The operations on the file map. Unless stated otherwise, a follower performs them only if the context says `forward`. */
export class FileService {
  constructor(
    private readonly replica: Pick<Replica, 'node' | 'state' | 'salt' | 'wallClock'>,
    private readonly log: ReplicatedLog,
    private readonly waiters: Pick<ChangeWaiters, 'wait'>,
  ) {}

  /**
   * A linearizable read of all files that the caller may read.
   * @param present receives the files and their approximate size, and the principal if the list was filtered for it
   */
  list<Result>(
    context: RequestContext,
    present: (files: FileList, bytes: number, filteredFor?: Principal) => Result,
  ): Promise<Result> {
    requireAnyPrefix(context, 'read');
    const { files } = this.replica.state;
    return this.routedRead(context).then(() => {
      const { principal, caller } = context;
      const isFiltered = !permits(principal, 'read', 'files', '');
      const list = isFiltered
        ? files.list().filter(([name]) => isGranted(principal.grants, 'read', 'files', name))
        : files.list();
      const bytes = Math.ceil((files.bytes * list.length) / (files.size || 1));
      referToStored(caller, files, () => list);
      const memory = memoryOf(list);
      return whenReady(
        memory.length > FREE_REPLY_BYTES ? caller.ticket?.reply.reserve(memory) : undefined,
        () => present(list, bytes, isFiltered ? principal : undefined),
      );
    });
  }

  /** False unless the version is exactly one above the stored version. */
  update(
    name: string,
    version: number,
    hashList: HashList,
    epoch: number | undefined,
    context: RequestContext,
  ): Promise<boolean> {
    requireName(context, 'write', 'files', name);
    const change = { type: 'updateFile', name, version, hashList, epoch } as const;
    // Only a request id makes it safe to forward the update, because a forwarded command may be sent twice.
    const proposed =
      this.forwards(context) && context.request !== undefined
        ? this.log.propose(change, context)
        : this.log.proposeAsLeader(commandOf(change, loggedRequest(context)), context);
    return proposed.then((result) => requireKnown(result) === 'applied');
  }

  /** The id of a new session. */
  openSession(context: RequestContext): Promise<string> {
    requireAnyPrefix(context, 'write');
    if (this.forwards(context)) return this.log.openSession(context);
    const { command, idIn } = sessionOpening(context, this.replica.salt);
    return this.log.proposeAsLeader(command, context, 'commit').then(idIn);
  }

  /** The version that this server has applied. Any server answers, even a crashed one. */
  localVersionOf(name: string, context: RequestContext): number | Promise<number> {
    requireName(context, 'read', 'files', name);
    const { node, state } = this.replica;
    return whenReady(node.whenReplayed(), () => state.requireContents().files.versionOf(name));
  }

  /** Purges ("forgets") the tombstones of at least this age, and returns their number. */
  forgetDeleted(purge: Purge, context: RequestContext): Promise<number> {
    requireLevel(context, 'operate');
    return forgetDeleted(this.replica, this.log, purge, context);
  }

  /** How many tombstones this cluster has ever purged, and the highest version among them. */
  async forgotten(context: RequestContext): Promise<{ names: number; version: number; cluster: string }> {
    requireAnyPrefix(context, 'read', 'files');
    const { node, state } = this.replica;
    await this.routedRead(context);
    const { forgotten: names, version } = state.files.forgotten;
    return { names, version, cluster: node.status.core.cluster ?? '' };
  }

  /** @throws ServiceError when this server is down */
  requireRunning(): void {
    this.replica.node.requireRunning();
  }

  /** Waits up to `waitMs` for a change to any file after the log index `since`. Any server answers. */
  async awaitChange(
    since: number,
    waitMs: number,
    context: RequestContext,
  ): Promise<{ index: number; epoch: number; changed: boolean }> {
    // The answer depends on all files, so it cannot be limited to a prefix.
    requireName(context, 'read', 'files', '');
    const { caller } = context;
    const { node, state } = this.replica;
    const replay = node.whenReplayed();
    if (replay !== undefined) await replay.then(() => node.requireRunning());
    // An index above `lastApplied` is answered at once: it comes from another log, or this server is behind.
    const hasChanged = (): boolean => state.filesChangedAt > since || since > state.lastApplied;
    if (!hasChanged()) await waitFor(this.waiters.wait('files', '', waitMs), caller);
    // A partitioned server sees no changes, so only a linearizable read can confirm that there were none.
    if (!hasChanged()) await this.log.linearizableRead({ ...context, deadline: new Deadline(CONFIRM_MS) });
    return { index: state.lastApplied, epoch: state.epoch.current, changed: hasChanged() };
  }

  private forwards({ whenElsewhere }: RequestContext): boolean {
    return whenElsewhere === 'forward' && !this.replica.node.isLeader;
  }

  private routedRead(context: RequestContext): Promise<unknown> {
    return this.forwards(context) ? this.log.linearizableRead(context) : this.log.readAsLeader(context);
  }
}
