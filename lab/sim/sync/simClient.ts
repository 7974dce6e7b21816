import { INDEX_FILE, isAttributesEntry, type Profile } from '../../../src/protocol/treeNames.js';
import type { Prng } from '../../kit/prng.js';
import type { Trace } from '../trace.js';
import { systemCodeOf } from '../../../src/sync/folder/fileSystem.js';
import type { LeftFile } from '../../../src/sync/plan/names.js';
import { CACHE_FILE, MapCache } from '../../../src/sync/remote/mapCache.js';
import type { AnyOperation, SyncOperation } from '../../../src/sync/plan/plan.js';
import { FolderError } from '../../../src/sync/folder/folder.js';
import { syncFolder } from '../../../src/sync/syncFolder.js';
import type { SyncOptions, SyncResult } from '../../../src/sync/syncOptions.js';
import { Drive } from './drive.js';
import type { AttributeLedger } from './attributeLedger.js';
import { ClientProcess, type LastStep } from './clientProcess.js';
import { MachineFaults } from './machineFaults.js';
import { isVisible } from './memoryFileSystem.js';
import type { PrivateModes } from './privateModes.js';
import { RuleFile, UNFETCHED_RULES } from './ruleFile.js';
import { SimFolder } from './simFolder.js';
import { SimRules } from './simRules.js';
import { SimStore, type StoreWorld } from './simStore.js';
import { familyOf, KEPT_FILE, SimUser, type UserNames } from './simUser.js';
import { SimWatch } from './simWatch.js';
import type { FolderPlan } from './syncPlan.js';

/** The moment at which every run begins. */
const BEGINNING_MS = Date.UTC(2026, 10, 28, 14, 3);
const RESTART_MAX_MS = 1_500;
const OWN_INDEX = 'Chapter 1\nChapter 2\n';

/** The store gives up, as it does when the deadline of a sync passes. */
class DeadlinePassed extends Error {}

/** Counts for the summary. */
export interface ClientCounts {
  syncs: number;
  kills: number;
  powerLosses: number;
  dryRuns: number;
  conflicts: number;
  steps: number;
  operations: number;
  left: number;
  /** Syncs that could not begin, for lack of space for their base. */
  unbegun: number;
  brokenCopies: number;
  /** Files that users have deleted while they were ignored. */
  ignoredDeletions: number;
  /** Syncs whose deadline has passed during a download. */
  deadlines: number;
  /** Syncs that have read the map through the change feed. */
  cachedSyncs: number;
  lostCaches: number;
  /** Syncs that began with a file which rules from the store had uncovered. */
  uncoveredSyncs: number;
  incrementalRounds: number;
  incrementalOperations: number;
}

interface ClientWorld extends StoreWorld {
  readonly trace: Trace;
  readonly names: UserNames;
  readonly profile: Profile;
  readonly prefix: string;
  readonly isWatched: boolean;
  readonly attributes: AttributeLedger;
  readonly modes: PrivateModes;
  readonly counts: ClientCounts;
}

/** One machine: a folder, its user, and a client that syncs it again and again, and is killed now and then. */
export class SimClient {
  readonly folder: SimFolder;
  readonly user: SimUser;
  readonly machineFaults: MachineFaults;
  /** Undefined if each sync is a command of its own. */
  watch: SimWatch | undefined;
  private readonly hasOwnIndex: boolean;
  private readonly rules: SimRules;
  /** Takes the place of `rules` if the rules travel through the store. */
  private readonly ruleFile: RuleFile | undefined;
  /** Files that a broken copy has lost, or that were deleted while ignored, until the folder has them again. */
  private readonly lost = new Set<string>();
  private clientProcess: ClientProcess | undefined;
  private starts = 0;
  /** The cache of the map in a watch, and an earlier text of its file. */
  private cache: MapCache | undefined;
  private staleCache = '';
  private isChaos = true;
  /** When the last sync began. */
  private beganMs = 0;
  /** Records may be gone, so that it may meet its own changes again. */
  hasLostRecords = false;
  /** Called when the running sync ends. */
  private onEnd: (result: SyncResult) => void = () => undefined;

  constructor(
    readonly id: number,
    private readonly plan: FolderPlan,
    private readonly world: ClientWorld,
    private readonly random: Prng,
  ) {
    const { ledger, attributes } = world;
    this.folder = new SimFolder(
      () => this.now(plan.tickMs),
      () => world.time.nowMs,
      new Drive(plan.drive),
      plan.tickMs,
      {
        authored: (name, text, atMs) => {
          this.lost.delete(name);
          ledger.wrote(id, name, text);
          attributes.wrote(text, atMs);
          world.modes.gave(name, this.folder.modeOf(name));
        },
        chose: (name, mode) => world.modes.gave(name, mode),
        released: (name, text) => ledger.released(name, text),
        missed: (name, text) => ledger.missed(name, text),
        missedMode: (name) => attributes.missed(name),
        dropped: (name, text) => ledger.dropped(id, name, text),
        modeReplaced: (name) => {
          if (world.profile === 'classic' && plan.drive.refusesAttributes !== true)
            ledger.fail('a file that is replaced keeps its permissions', `${name} of folder ${id}`);
        },
        baseWritten: (text) => this.checkBase(text),
      },
    );
    this.user = new SimUser(id, this.folder, world.names, ledger, attributes, random.fork(1));
    this.machineFaults = new MachineFaults(world.time, this.folder, random.fork(2), (what) =>
      this.note('mishap', what),
    );
    this.rules = new SimRules(world.names, random.fork(3));
    const hasRuleFile = world.profile === 'tree' && world.names.faultKinds.includes('storedRules');
    this.ruleFile = hasRuleFile ? new RuleFile(this.folder, world.names, random.fork(5)) : undefined;
    this.watch = world.isWatched ? new SimWatch(random.fork(4), world.names.faultKinds) : undefined;
    this.folder.onChanged = (path) => {
      this.watch?.changed(path);
      this.ruleFile?.forgetMissing();
    };
    this.hasOwnIndex = id === 1 && world.names.faultKinds.includes('ownIndex');
  }

  start(): void {
    this.folder.save(KEPT_FILE, 'kept by everybody');
    // Each has one of its own, with permissions of its own.
    this.world.attributes.missed(KEPT_FILE);
    if (this.hasOwnIndex) this.folder.write(INDEX_FILE, OWN_INDEX);
    this.machineFaults.start(this.world.names.faultKinds);
    this.thenAct();
    this.thenSync();
  }

  /** The user stops editing, and the client is no longer killed. */
  stop(): void {
    this.isChaos = false;
    this.machineFaults.end();
  }

  /** Those of the files that a sync has left alone which could have been synced. */
  syncable(left: readonly LeftFile[]): LeftFile[] {
    return left.filter(
      ({ name }) => this.folder.drive.takes(name) && !(this.hasOwnIndex && name === INDEX_FILE),
    );
  }

  get isSyncing(): boolean {
    return this.clientProcess !== undefined;
  }

  /** One undisturbed sync. @param obeysRuleFile otherwise nothing is ignored or held back from now on */
  sync(obeysRuleFile = false): Promise<SyncResult> {
    return new Promise((resolve) => {
      this.onEnd = resolve;
      this.rules.remove();
      if (!obeysRuleFile) this.ruleFile?.end();
      this.begin(false);
    });
  }

  private thenAct(): void {
    this.world.time.after(this.plan.userMaxMs * this.random.next(), () => {
      if (!this.isChaos) return;
      const what = this.ruleFile?.mayEdit() ?? this.user.act();
      this.ruleFile?.forgetMissing();
      this.note('user', what);
      this.thenAct();
    });
  }

  private thenSync(): void {
    this.world.time.after(this.plan.syncMaxMs * this.random.next(), () => {
      if (!this.isChaos) return;
      if (this.world.names.faultKinds.includes('brokenCopies') && this.random.chance(0.1)) this.breakCopy();
      if (this.world.names.faultKinds.includes('ignoreRules') && this.ruleFile === undefined)
        this.changeRules();
      if (this.world.names.faultKinds.includes('lostCaches')) this.damageCache();
      this.onEnd = () => this.thenSync();
      this.begin(this.random.chance(this.plan.dryRuns));
    });
  }

  private damageCache(): void {
    const { random, folder } = this;
    if (!folder.has(CACHE_FILE) || random.chance(0.5)) return;
    const text = folder.textOf(CACHE_FILE);
    const at = random.between(0, text.length);
    const [what, damaged] = random.pick([
      ['lost', undefined],
      ['torn', text.slice(0, at)],
      ['corrupt', text.replace(/",(\d+),\[/, '",1$1,[')],
      ['stale', this.staleCache],
    ] as const);
    this.staleCache = text;
    if (damaged === undefined) folder.delete(CACHE_FILE);
    else folder.write(CACHE_FILE, damaged);
    this.world.counts.lostCaches += 1;
    this.note('mishap', `the cache is ${what}`);
  }

  private changeRules(): void {
    this.deleteIgnored();
    const change = this.rules.mayChange(this.committedNames());
    if (change !== undefined) this.note('user', change);
  }

  private committedNames(): string[] {
    const { folder, world } = this;
    return folder.userNames.filter((name) => world.ledger.wasCommitted(name, folder.textOf(name)));
  }

  /** The user frees disk space by deleting ignored files that the store has. */
  private deleteIgnored(): void {
    const { folder, world } = this;
    for (const name of this.committedNames()) {
      if (!this.rules.isLocalOnly(name) || this.random.chance(0.2)) continue;
      folder.loseInCopy(name, undefined);
      this.lost.add(name);
      world.attributes.missed(name);
      world.counts.ignoredDeletions += 1;
      this.note('user', `delete ${name}, which is ignored`);
    }
  }

  /** The folder moves to another machine, and the copy is interrupted. It loses only what the store can give back. */
  breakCopy(): void {
    const { random, folder, world } = this;
    folder.becomeCopy();
    this.watch?.restart();
    for (const name of folder.userNames) {
      const text = folder.textOf(name);
      if (name === KEPT_FILE || !world.ledger.wasCommitted(name, text) || random.chance(0.5)) continue;
      folder.loseInCopy(
        name,
        text !== '' && random.chance(0.3) ? random.between(0, text.length - 1) : undefined,
      );
      if (!folder.has(name)) this.lost.add(name);
    }
    world.counts.brokenCopies += 1;
    this.hasLostRecords = true;
    world.attributes.isExcused = true;
    this.note('mishap', 'a copy of the folder was interrupted');
  }

  private begin(isDryRun: boolean): void {
    const { random, plan, world, folder } = this;
    const isKilled = this.isChaos && random.chance(plan.kills);
    const isInterrupted =
      this.isChaos && world.names.faultKinds.includes('interruptedDownloads') && random.chance(0.5);
    const killedInDownload =
      isInterrupted && random.chance(0.5)
        ? { kind: 'write .surfstore/tmp/', count: random.between(2, 6) }
        : undefined;
    this.starts += 1;
    const name = `${this.id}.${this.starts}`;
    const clientProcess = new ClientProcess(world.time, random.fork(10 + this.starts), {
      name,
      stepMaxMs: plan.stepMaxMs,
      lastStep: isKilled ? randomLastStep(random, plan.lastStepMax) : killedInDownload,
      isDryRun,
      onStep: (step) => this.note('step', step),
      onForbidden: (step) => world.ledger.fail('a dry run changes nothing', step),
      onLastStep: () =>
        world.time.after(plan.stepMaxMs * random.next(), () => {
          if (this.clientProcess === clientProcess) this.kill(clientProcess);
        }),
    });
    this.clientProcess = clientProcess;
    this.beganMs = Math.floor(world.time.nowMs / plan.tickMs) * plan.tickMs;
    let hasPlan = false;
    this.note('begin', isDryRun ? 'dry run' : name);
    folder.onStep = (step) => clientProcess.step(step);
    const ofStore = random.fork(1_000_000 + this.starts);
    // A watch keeps its cache in memory from one sync to the next.
    const cache =
      (ofStore.chance(0.5) || this.watch !== undefined ? this.cache : undefined) ??
      new MapCache(folder, world.prefix);
    this.cache = undefined;
    const store = new SimStore(clientProcess, world, ofStore, cache);
    if (isInterrupted && killedInDownload === undefined) giveUpAfter(store, random.between(1, 6));
    if (isDryRun) this.watch?.restart();
    this.watch?.deliver(this.isChaos ? 0.5 : 1);
    const options: SyncOptions = {
      files: folder,
      store,
      cache,
      prefix: world.prefix === '' ? undefined : world.prefix,
      profile: world.profile,
      blockSize: plan.blockSize,
      host: plan.host,
      allowed: new Set(['mass-deletion']),
      isDryRun,
      isIgnored: this.rules.isIgnored,
      source: this.rules.rule,
      ...this.ruleFile?.beginSync(),
      trashDays: 30,
      servers: [],
      // A full round begins here, also if it takes over from an incremental round that had a plan.
      registry: {
        lookUp: () => {
          hasPlan = false;
          return Promise.resolve(undefined);
        },
        record: () => Promise.resolve(),
      },
      nowMs: () => this.now(1),
      sleep: (ms) => new Promise((resolve) => void clientProcess.host.after(ms, resolve)),
      newId: () => clientProcess.newId(),
      emit: (event) => {
        hasPlan ||= event.kind === 'planned';
        if (event.kind === 'planned' && !isDryRun) this.checkPlanned(event.operations);
        if (event.kind === 'done') world.modes.check(this.id, folder);
        if (event.kind === 'done' && 'version' in event.operation) this.checkDone(event.operation);
      },
      isStopping: () => false,
    };
    if (this.ruleFile?.hasUncovered === true) world.counts.uncoveredSyncs += 1;
    syncFolder(options, isDryRun ? undefined : this.watch?.kept).then(
      (result) => this.ended(clientProcess, isDryRun, result, cache),
      (error: unknown) => this.failed(clientProcess, error, hasPlan),
    );
  }

  private checkPlanned(operations: readonly AnyOperation[]): void {
    for (const { kind, name } of operations)
      if ((kind === 'upload' || kind === 'conflict') && this.ruleFile?.isPrivate(name) === true)
        this.world.ledger.fail(
          'no folder uploads a file that it has ignored, unless its user has allowed that',
          `${name} by client ${this.id}`,
        );
  }

  private checkDone(operation: SyncOperation): void {
    const { ledger, attributes, counts } = this.world;
    const { kind, name } = operation;
    const where = `${name} by client ${this.id}`;
    if (this.rules.isIgnored(name)) ledger.fail('an ignored file is not synced', where);
    if (kind === 'deleteRemote' && this.lost.has(name))
      ledger.fail(
        'a file that was lost in an interrupted copy, or deleted while ignored, stays in the store',
        where,
      );
    if (kind !== 'download' && kind !== 'conflict') return;
    // A file that was deleted while ignored comes back, although its time may never have been published. A new file of
    // that name conflicts with it, whoever wrote it.
    const mayReturn = this.rules.wasEverIgnored(name) || this.ruleFile?.wasEverIgnored(name) === true;
    if (mayReturn) attributes.cameBack(ledger.textOf(operation.content) ?? '');
    if (kind !== 'conflict') return;
    counts.conflicts += 1;
    // Its permissions went with the copy.
    attributes.missed(name);
    // Another folder that was copied may have brought back an old text of this one.
    if (!mayReturn && !this.hasLostRecords && counts.brokenCopies === 0 && familyOf(name) === undefined)
      ledger.checkConflict(this.id, name, operation.content);
  }

  private ended(clientProcess: ClientProcess, isDryRun: boolean, result: SyncResult, cache: MapCache): void {
    if (this.clientProcess !== clientProcess) return;
    const { counts, ledger } = this.world;
    this.clientProcess = undefined;
    this.cache = cache;
    if (cache.lastRead !== undefined) counts.cachedSyncs += 1;
    counts.steps += clientProcess.steps;
    if (isDryRun) counts.dryRuns += 1;
    else {
      counts.syncs += 1;
      this.rules.synced();
      counts.operations += result.operations.length;
      counts.left += result.left.length;
      if (result.isIncremental) {
        counts.incrementalRounds += 1;
        counts.incrementalOperations += result.operations.length;
      } else if (this.syncable(result.left).length === 0) {
        this.folder.told(this.beganMs);
        this.folder.repaired(this.rules.isIgnored);
      }
      this.checkTidy();
    }
    this.note(
      'end',
      `${result.operations.length} operations, ${result.left.length} left${result.isIncremental ? ', incremental' : ''}`,
    );
    for (const { kind, reason } of result.failedChecks)
      ledger.fail('no safety check stops a sync without cause', `client ${this.id}: ${kind}: ${reason}`);
    this.onEnd(result);
  }

  /** Temporary files may stay only where a locked or ignored folder may have kept the client from removing them. */
  private checkTidy(): void {
    const { names, ledger } = this.world;
    const mayBeLocked = (path: string): boolean =>
      names.faultKinds.includes('lockedFiles') && !path.startsWith('.surfstore/');
    // Those of a killed client's base are written over when it is written next.
    const stayed = this.folder.temporaries.filter(
      (path) =>
        !mayBeLocked(path) &&
        !(this.ruleFile?.mayHide(path) ?? this.rules.isIgnored(path)) &&
        !path.endsWith('.new'),
    );
    if (stayed.length > 0)
      ledger.fail('no temporary file outlasts a sync', `folder ${this.id}: ${stayed.join()}`);
  }

  private failed(clientProcess: ClientProcess, error: unknown, hasPlan: boolean): void {
    if (this.clientProcess !== clientProcess) return;
    if (error instanceof DeadlinePassed) {
      this.world.counts.deadlines += 1;
      this.kill(clientProcess);
      return;
    }
    // The store's rules may be replaced, and their blocks collected, after the client has read the map.
    if (error instanceof FolderError && error.message.startsWith(UNFETCHED_RULES)) {
      this.clientProcess = undefined;
      this.note('end', UNFETCHED_RULES);
      this.onEnd({ operations: [], left: [], failedChecks: [], isStopped: true });
      return;
    }
    if (systemCodeOf(error) === 'ENOSPC' && !hasPlan) {
      this.clientProcess = undefined;
      this.world.counts.unbegun += 1;
      this.note('end', 'no space left for the base');
      this.onEnd({ operations: [], left: [], failedChecks: [], isStopped: true });
      return;
    }
    const { message } = error instanceof Error ? error : new Error(String(error));
    this.world.ledger.fail(
      'a sync does not fail by itself',
      `client ${this.id}: ${message} ${systemCodeOf(error)}`,
    );
  }

  private kill(clientProcess: ClientProcess): void {
    const { random, plan, world, folder } = this;
    clientProcess.kill();
    this.watch?.restart();
    this.clientProcess = undefined;
    world.counts.kills += 1;
    world.counts.steps += clientProcess.steps;
    this.note('kill', `after ${clientProcess.steps} steps`);
    // A change that the client does not know yet is followed by another one.
    const { lastUpdated = KEPT_FILE } = clientProcess;
    const isFile =
      lastUpdated !== KEPT_FILE &&
      isVisible(lastUpdated) &&
      !isAttributesEntry(lastUpdated) &&
      familyOf(lastUpdated) === undefined;
    if (isFile && random.chance(0.5))
      world.time.after(RESTART_MAX_MS * random.next(), () => {
        if (this.isChaos) this.note('user', this.user.save(lastUpdated));
      });
    world.time.after(RESTART_MAX_MS * random.next(), () => {
      if (this.isChaos) this.onEnd({ operations: [], left: [], failedChecks: [], isStopped: true });
    });
    if (!random.chance(plan.powerLosses)) return;
    // A torn write comes to its end first.
    world.time.after(0, () => {
      world.counts.powerLosses += 1;
      this.hasLostRecords = true;
      world.attributes.isExcused = true;
      this.note('power', 'lost');
      folder.failPower(random);
      this.checkKept();
    });
  }

  /** Everything that the client removed from the user's view is in the trash. */
  checkKept(): void {
    if (this.hasOwnIndex && this.folder.all().get(INDEX_FILE) !== OWN_INDEX)
      this.world.ledger.fail('nothing is lost', `${INDEX_FILE} of the user of folder ${this.id}`);
    for (const text of this.folder.missing())
      this.world.ledger.fail('the trash keeps what was put there', `folder ${this.id}: "${text}"`);
  }

  private checkBase(text: string): void {
    for (const line of text.split('\n')) {
      if (!line.startsWith('{"name"')) continue;
      const { name, entry } = JSON.parse(line) as {
        name: string;
        entry?: { version: number; content: readonly string[] | null };
      };
      if (this.folder.has(name) || line.includes('"placing"')) this.lost.delete(name);
      if (entry !== undefined) this.world.ledger.checkBase(this.id, name, entry.version, entry.content);
    }
  }

  private now(tickMs: number): number {
    const nowMs = BEGINNING_MS + this.plan.clockAheadMs + this.machineFaults.skewMs + this.world.time.nowMs;
    return Math.floor(nowMs / tickMs) * tickMs;
  }

  private note(kind: string, what: string): void {
    this.world.trace.note(kind, null, [this.id, ...Buffer.from(what)], () => `folder ${this.id} ${what}`);
  }
}

/** Makes the store fail once it has been asked for this many blocks. */
function giveUpAfter(store: SimStore, blocks: number): void {
  const getBlock = store.getBlock.bind(store);
  let asked = 0;
  store.getBlock = (hash) => ((asked += 1) > blocks ? Promise.reject(new DeadlinePassed()) : getBlock(hash));
}

/** Any of the steps, or one of a kind after which much depends on what was recorded. */
function randomLastStep(random: Prng, lastStepMax: number): LastStep {
  const kind = random.pick(['', '', 'update ', 'update ', 'rename ', 'link ', 'append ']);
  return { kind, count: random.between(1, kind === '' ? lastStepMax : 4) };
}
