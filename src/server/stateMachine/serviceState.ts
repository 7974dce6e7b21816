import { loadingSnapshot } from '../../protocol/errors.js';
import { LEVEL } from '../../protocol/levels.js';
import { readConfiguration } from '../../raft/membership/configuration.js';
import type { Entry } from '../../raft/types.js';
import { checkingEachSlice, completed, SLICE_CHARS, type Sliced } from '../../util/slices/sliced.js';
import type { CommandTarget } from './definition.js';
import { authorOfEntry } from './entry/author.js';
import { historyOf, type ReplicatedHistory } from './history.js';
import type { HistoryRecord } from './historyRecords.js';
import { Leases, type LeaseRecord } from './leases.js';
import { ChunkReader, recordsOf } from './chunks.js';
import { chained, NewerVersionError } from './statePart.js';
import type { SnapshotLoader, SnapshotReader, StateMachine } from '../../driver/stateMachine.js';
import type { CommandResult, JsonValue } from '../../protocol/command.js';
import type { NameSpace } from '../../protocol/records.js';
import { ChangeIndex, type RemovalRecord } from './changeIndex.js';
import { CollectionEpoch, type EpochRecord } from './collectionEpoch.js';
import { isSlowToDecode } from './entry/forms.js';
import { type Command, definitionOf } from './commandTable.js';
import { isNewerCommand } from './entry/head.js';
import { DecodedCommands } from './entry/decodedCommands.js';
import { hasFeature } from './features.js';
import { FileMetadata, type Forgotten, type StoredFile } from './fileMetadata.js';
import type { KeySnapshotRecord } from './keyRecords.js';
import { KeyValue } from './keyValue.js';
import { ClusterLevel, type LevelRecord } from './level.js';
import { Revisions, type RevisionsRecord } from './revisions.js';
import { StateChecksums, type ResultsRecord } from './stateChecksums.js';
import { Sessions, type SessionRecord } from './sessions.js';
import { measure } from '../../protocol/sizes.js';
import type { StoredValue } from './storedValue.js';
import { isTokenTableRecord, TokenTable } from './tokenTable.js';
import { needsHistoryLevel } from './transactionSteps.js';

/** Overrides constants of the state machine, for tests. All servers of a cluster must have the same limits. */
export interface StateLimits {
  readonly removedBytesMax?: number;
  readonly timelinesMax?: number;
}

/**
 * The replicated state: files and keys with their revisions and history, leases, client sessions, tokens, the block
 * garbage collection epoch, the feature level, and a checksum of all results.
 */
export class ServiceState implements StateMachine<CommandResult> {
  readonly files: FileMetadata;
  readonly keys: KeyValue;
  readonly leases: Leases;
  readonly revisions: Revisions;
  readonly changes: Readonly<Record<NameSpace, ChangeIndex>>;
  readonly sessions: Sessions;
  readonly tokens = new TokenTable(() => this.revisions.current);
  readonly epoch = new CollectionEpoch();
  readonly results = new StateChecksums();
  readonly level: ClusterLevel;
  /**
   * Called after each entry, before the histories release any changes, and after a snapshot was installed. Must not
   * change the replicated state.
   */
  onApplied: (() => void) | undefined;
  /** Called with the text and the result of each command that has a request id and changes no file. The same restriction holds. */
  onRequestResult: ((command: string, result: CommandResult) => void) | undefined;
  /** True from {@link drop} until a snapshot is installed. */
  isDropped = false;
  /** The length of the long commands that were decoded ahead and have not been applied. Refused ones never are. */
  private decodedChars = 0;
  private decodedCharsMax = Infinity;
  private decoded = new DecodedCommands();
  private applied = 0;
  private changed = 0;
  private filesAt = 0;

  /** @param sessionsMax sessions that are remembered; the same on all servers */
  constructor(sessionsMax?: number, { removedBytesMax, timelinesMax }: StateLimits = {}) {
    this.level = new ClusterLevel((from) => {
      if (!hasFeature(from, 'checksums')) this.results.restart();
    });
    this.revisions = new Revisions(() => this.applied, timelinesMax);
    const indexOf = (space: NameSpace): ChangeIndex =>
      new ChangeIndex(space, () => this[space], this.revisions, removedBytesMax);
    this.changes = { files: indexOf('files'), keys: indexOf('keys') };
    this.files = new FileMetadata(this.changes.files);
    this.keys = new KeyValue(this.changes.keys, () =>
      this.level.has('history') ? this.revisions : undefined,
    );
    this.leases = new Leases(this.keys, this.revisions);
    this.sessions = new Sessions(sessionsMax);
  }

  get lastApplied(): number {
    return this.applied;
  }

  /** Index of the last entry that changed a file, or of the snapshot that was loaded since. */
  get filesChangedAt(): number {
    return this.filesAt;
  }

  /** The memory used by files, keys, leases and tokens, computed identically on all servers. */
  get bytes(): number {
    return this.files.bytes + this.keys.bytes + this.leases.bytes + this.tokens.bytes;
  }

  /** The size of the removed names, which is limited separately. */
  get removedBytes(): number {
    return this.changes.files.removedBytes + this.changes.keys.removedBytes;
  }

  /** The size of both histories and their archives, which have their own budgets. */
  get historyBytes(): number {
    return this.files.history.totalBytes + this.keys.history.totalBytes;
  }

  get bytesWithHistory(): number {
    return this.bytes + this.historyBytes;
  }

  /** A local, rough measure of all that has entered or left the state and the histories so far. */
  get changedBytes(): number {
    return this.changed;
  }

  private get recordsAuthors(): boolean {
    return this.level.has('authors') && (this.files.history.isKept || this.keys.history.isKept);
  }

  /**
   * Decodes a long command in slices, so that {@link growthBy} and {@link apply} are fast later. Changes no state.
   * @param parsed the result of `decodeLongCommand`, if the caller has it
   */
  decodeAhead(text: string, parsed?: Command): Sliced<void> {
    if (isSlowToDecode(text)) {
      this.limitDecoded(this.decodedCharsMax);
      this.decodedChars += text.length;
    } else if (text.length > SLICE_CHARS) return this.decoded.fingerprintAhead(text, this.sessions);
    return this.decoded.decodeAhead(text, this.applied, parsed);
  }

  /** Forgets what {@link decodeAhead} has cached whenever it exceeds this length. Changes no state. */
  limitDecoded(charsMax: number): void {
    this.decodedCharsMax = charsMax;
    if (this.decodedChars <= charsMax) return;
    this.decoded = new DecodedCommands();
    this.decodedChars = 0;
  }

  /** By how much the command would change {@link bytes} if it were applied now; 0 for text that is not a command. */
  growthBy(text: string): number {
    const command = this.decoded.peek(text);
    return command === undefined ? 0 : definitionOf(command).growth(this.commandTarget, command);
  }

  /** An estimate of the keys that the entry would delete or compare if it were applied now. */
  keysTouchedBy(entry: Entry): number {
    const command = entry.kind === 'command' ? this.decoded.peek(entry.command) : undefined;
    return command === undefined ? 0 : definitionOf(command).keysTouched(this.keys, command);
  }

  apply(entry: Entry): CommandResult {
    this.applied = entry.index;
    this.revisions.enterTerm(entry.term);
    const bytesBefore = this.bytesWithHistory;
    const result = this.effectOf(entry);
    if (this.recordsAuthors) {
      const author = authorOfEntry(entry.command);
      historyOf(this.files).attribute(this.revisions.current, author);
      historyOf(this.keys).attribute(this.revisions.current, author);
    }
    this.onApplied?.();
    if (this.level.has('history')) {
      const hasArchive = this.level.has('archive');
      historyOf(this.files).settle(this.revisions.current, hasArchive);
      historyOf(this.keys).settle(this.revisions.current, hasArchive);
      this.changes.keys.catchUp();
    }
    this.results.add(entry.index, result);
    this.changed += entry.command.length + Math.abs(this.bytesWithHistory - bytesBefore);
    return result;
  }

  /** Stops recording changes, and discards those so far. The result restarts both histories with their former settings. */
  suspendHistories(): (restartRevision: number) => void {
    const suspended = [this.files, this.keys].map((table) => {
      const history = historyOf(table);
      const { bytesMax, forMs } = history.retention;
      history.keep(this.revisions.current, 0);
      return { history, bytesMax, forMs };
    });
    return (restartRevision) => {
      for (const { history, bytesMax, forMs } of suspended) history.keep(restartRevision, bytesMax, forMs);
    };
  }

  /** This state with the replicated part of each history in the place of its summary. Both are the same object. */
  private get commandTarget(): CommandTarget {
    return this as unknown as ServiceState & {
      files: { history: ReplicatedHistory<StoredFile> };
      keys: { history: ReplicatedHistory<StoredValue> };
    };
  }

  private effectOf(entry: Entry): CommandResult {
    // A removed server may have the only copy of a block that a client is about to refer to, so clients must check again.
    if (entry.kind === 'configuration' && readConfiguration(entry).change?.kind === 'remove')
      this.epoch.raise(this.epoch.current + 1);
    if (entry.kind !== 'command') return 'none';
    if (isSlowToDecode(entry.command))
      this.decodedChars = Math.max(0, this.decodedChars - entry.command.length);
    const { command, print } = this.decoded.take(entry.command, entry.index);
    if (command === undefined) {
      if (isNewerCommand(entry.command)) throw new NewerVersionError(`entry ${entry.index}`);
      return 'none';
    }
    const { index } = entry;
    // Below this level such a transaction is not a command, so it does not change a session either.
    if (!this.level.has('history') && command.type === 'transact' && command.steps.some(needsHistoryLevel))
      return 'none';
    if ((definitionOf(command).needsLevel ?? 0) > this.level.current) return 'refused';
    if (command.request === undefined) return definitionOf(command).apply(this.commandTarget, command, index);
    // Below this level there is only one kind of fingerprint.
    const printLike = this.level.has('attachments')
      ? (known: number) => this.decoded.takePrintLike(known, command, entry.command)
      : undefined;
    const result = this.sessions.once({ request: command.request, print, printLike, index }, () =>
      definitionOf(command).apply(this.commandTarget, command, index),
    );
    if (this.filesAt !== index) this.onRequestResult?.(entry.command, result);
    return result;
  }

  snapshot(chunkChars: number): SnapshotReader {
    return this.chunks(chunkChars, this.level.current);
  }

  /**
   * The chunks of a backup, which has the settings of the history but no past versions.
   * @param levelMax the highest level whose forms the chunks may use
   */
  frozenView(chunkChars: number, levelMax = LEVEL): SnapshotReader {
    return this.chunks(chunkChars, Math.min(levelMax, this.level.current), this.revisions.current);
  }

  private chunks(chunkChars: number, level: number, emptyAt?: number): SnapshotReader {
    const records = chained([
      this.level.records(level),
      ...(this.level.has('checksums') ? [this.results.records()] : []),
      this.tokens.records(),
      this.files.records(),
      this.keys.records(),
      this.sessions.records(),
      this.epoch.records(),
      this.revisions.records(),
      this.changes.files.records(),
      this.changes.keys.records(),
      ...(!hasFeature(level, 'history')
        ? []
        : [this.leases.records(), this.files.pastRecords(emptyAt), this.keys.pastRecords(emptyAt)]),
    ]);
    return new ChunkReader(
      records,
      chunkChars,
      hasFeature(level, 'packing'),
      hasFeature(level, 'attachments'),
    );
  }

  load(): SnapshotLoader & { addRecord(record: unknown): void } {
    const files = this.files.load();
    const keys = this.keys.load();
    const leases = this.leases.load();
    const sessions = this.sessions.load();
    const tokens = this.tokens.load();
    const epoch = this.epoch.load();
    const level = this.level.load();
    const results = this.results.load();
    const revisions = this.revisions.load();
    const removed = { files: this.changes.files.load(), keys: this.changes.keys.load() };
    const addRemoved = (record: RemovalRecord): void =>
      (record.removed === 'files' ? removed.files : removed.keys).add(record);
    const addPast = (record: HistoryRecord): void => (record.history === 'files' ? files : keys).add(record);
    function addRecord(record: unknown): void {
      if (Array.isArray(record)) files.add(record);
      else if (hasOneOf(record, 'k', 'more')) keys.add(record as KeySnapshotRecord);
      else if (hasOneOf(record, 's', 'n')) sessions.add(record as SessionRecord);
      else if (hasOneOf(record, 'epoch')) epoch.add(record as EpochRecord);
      else if (hasOneOf(record, 'level')) level.add(record as LevelRecord);
      else if (hasOneOf(record, 'results')) results.add(record as ResultsRecord);
      else if (hasOneOf(record, 'forgotten')) files.add(record as Forgotten);
      else if (hasOneOf(record, 'revisions')) revisions.add(record as RevisionsRecord);
      else if (hasOneOf(record, 'removed')) addRemoved(record as RemovalRecord);
      else if (hasOneOf(record, 'history')) addPast(record as HistoryRecord);
      else if (hasOneOf(record, 'leaseId')) leases.add(record as LeaseRecord);
      else if (isTokenTableRecord(record)) tokens.add(record);
      else throw new NewerVersionError('a record of the snapshot');
    }
    function* addInSlices(chunk: string): Sliced<void> {
      for (const record of yield* recordsOf(chunk)) {
        if (chunk.length > SLICE_CHARS && typeof record === 'object' && record !== null)
          for (const member of Object.values(record)) yield* measure(member as JsonValue);
        addRecord(record);
      }
    }
    return {
      add: (chunk) => completed(addInSlices(chunk)),
      addInSlices,
      *check(chunk) {
        yield* recordsOf(chunk);
      },
      addRecord,
      install: (lastApplied) => {
        this.isDropped = false;
        this.changed += this.bytesWithHistory;
        files.install();
        keys.install();
        leases.install();
        this.keys.onExpiryChanged?.();
        this.leases.onExpiryChanged?.();
        sessions.install();
        epoch.install();
        level.install();
        results.install();
        revisions.install();
        removed.files.install();
        removed.keys.install();
        this.applied = lastApplied;
        this.filesAt = lastApplied;
        tokens.install();
        this.onApplied?.();
      },
    };
  }

  /**
   * The small parts stay, because the messages to the peers depend on the feature level, and every call on the
   * tokens. The expiry timers are not told, because they would restart the time of every key and lease that the
   * snapshot brings back.
   */
  drop(): void {
    this.isDropped = true;
    for (const part of [this.files, this.keys, this.leases, this.changes.files, this.changes.keys])
      part.load().install();
  }

  /** For a reader that has not just passed a linearizable read. @throws ServiceError after {@link drop} */
  requireContents(): this {
    if (this.isDropped) throw loadingSnapshot();
    return this;
  }

  /** Ends a read between two of its slices if the contents have been dropped. */
  reading<Result>(work: Sliced<Result>): Sliced<Result> {
    return checkingEachSlice(work, () => this.requireContents());
  }

  /** To be called by every command that has changed a file. */
  filesChanged(): void {
    this.filesAt = this.applied;
    // With revisions, the index has already reported each name.
    if (!this.revisions.isEnabled) this.changes.files.onChange?.();
  }
}

/** Whether the record has one of these properties, which identify its kind. The part's loader validates the rest. */
function hasOneOf(record: unknown, ...members: readonly string[]): boolean {
  return typeof record === 'object' && record !== null && members.some((member) => member in record);
}
