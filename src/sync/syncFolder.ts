import { shown } from '../config/savedText.js';
import { AttributeSync } from './attributeSync.js';
import {
  checksBeforePlan,
  checksOnPlan,
  renamesIn,
  usableBase,
  type SafetyCheck,
  type SafetyCheckKind,
} from './safetyChecks.js';
import { baseOfCopy, isCopy } from './copiedFolder.js';
import { parentOf, reasonOf, systemCodeOf, unlessRefused, type FileSystem } from './fileSystem.js';
import type { FolderRegistry } from './folder.js';
import { applyPurges, recordPurges } from './purgedNames.js';
import { followIgnoreRules } from './ignoredPaths.js';
import type { IgnoreRules } from './ignoreRules.js';
import { IncomingRules } from './incomingRules.js';
import { IndexFile } from './indexFile.js';
import { CACHE_FILE, type MapCache } from './mapCache.js';
import {
  checkNames,
  treesOf,
  isOutside,
  problemOfName,
  OWN_FOLDER,
  type Profile,
  type LeftFile,
} from './names.js';
import { carryOut, type RoundOutcome } from './operations.js';
import {
  isSame,
  plan,
  type AnyOperation,
  type Content,
  type SyncEvent,
  type SyncOperation,
  type Trees,
} from './plan.js';
import { ruleFor } from './nearMisses.js';
import { storeUnder } from './prefix.js';
import { BUSY, rescanFiles, scanFolder, type Scan } from './scan.js';
import { Spellings } from './spellings.js';
import { SyncState } from './state.js';
import type { RemoteMap, Store } from './store.js';
import { Temporaries } from './temporaries.js';
import { Trash } from './trash.js';

export interface SyncOptions extends IgnoreRules {
  readonly files: FileSystem;
  readonly store: Store;
  /** The folder stands for the names that begin with this, which ends with a slash. @default the whole store */
  readonly prefix?: string | undefined;
  /** Looks for files of the store under this prefix in another letter case or Unicode form, and returns that spelling. */
  readonly otherSpellingOf?: (prefix: string) => Promise<string | undefined>;
  /** The cache through which `store` reads the map. It is saved when the base is. */
  readonly cache?: MapCache | undefined;
  readonly profile: Profile;
  readonly blockSize: number;
  /** The name of this machine, for conflict copies. */
  readonly host: string;
  /** The safety checks that the user has overridden. */
  readonly allowed: ReadonlySet<SafetyCheckKind>;
  /** Only the plan is made; nothing changes anywhere. */
  readonly isDryRun: boolean;
  /**
   * The number of small files in flight at a time. When the user stops the sync, those in flight are finished first,
   * which takes a long time over a slow link.
   *
   * @default SMALL_FILES_AT_ONCE
   */
  readonly smallFilesAtOnce?: number | undefined;
  /** How long replaced and deleted files are kept. */
  readonly trashDays: number;
  /** Addresses of all servers, to be remembered in the folder. */
  readonly servers: readonly string[];
  readonly registry: FolderRegistry | undefined;
  readonly nowMs: () => number;
  readonly sleep: (ms: number) => Promise<void>;
  /** Returns a globally unique id. */
  readonly newId: () => string;
  readonly emit: (event: SyncEvent) => void;
  readonly isStopping: () => boolean;
}

/** The result of a sync. */
export interface SyncResult {
  /** The operations that were carried out; in a dry run, those that were planned. */
  readonly operations: readonly AnyOperation[];
  /** The files that were skipped, with their reasons. */
  readonly left: readonly LeftFile[];
  /** The safety checks that stopped the sync before it changed anything. */
  readonly failedChecks: readonly SafetyCheck[];
  /** The sync was asked to stop before everything was done. */
  readonly isStopped: boolean;
}

/** Other clients may write at the same time; after this many plans in a row the rest is left to the next sync. */
const ROUNDS_MAX = 10;

/**
 * Makes folder and store equal, except for files that cannot be synced.
 *
 * @throws when the store fails, the folder cannot be listed, or the base cannot be read or created
 */
export async function syncFolder(options: SyncOptions): Promise<SyncResult> {
  const { prefix, store } = options;
  const sync = new Sync(prefix === undefined ? options : { ...options, store: storeUnder(prefix, store) });
  try {
    return await sync.run();
  } finally {
    await sync.end();
  }
}

/** The state of folder and store at roughly the same moment. */
interface View {
  readonly scan: Scan;
  readonly map: RemoteMap;
}

interface SelectedView extends View {
  readonly trees: Trees;
}

/** The trees without the skipped files. `wanted` also has the names that wait for a colliding name to be deleted. */
interface Selection {
  readonly trees: Trees;
  readonly left: LeftFile[];
  readonly wanted: Trees;
}

/** A sync that has passed the safety checks. */
interface Session {
  readonly state: SyncState;
  readonly trash: Trash;
  /** The latest view, or undefined if it is out of date. */
  readonly view: (View & { readonly selection?: Selection }) | undefined;
}

class Sync {
  private state: SyncState | undefined;
  private readonly done: AnyOperation[] = [];
  /** Files that an operation has given up on; a later sync tries again. */
  private readonly failed = new Map<string, string>();
  private readonly surprises = new Set<string>();
  private readonly index: IndexFile;
  private readonly temporaries: Temporaries;
  private readonly rules: IncomingRules;
  /** The notes that this sync has emitted. */
  private readonly notes = new Set<string>();
  /** In a tree only. */
  private attributes: AttributeSync | undefined;

  constructor(private readonly options: SyncOptions) {
    this.temporaries = new Temporaries(options.files, options.newId);
    this.index = new IndexFile(options.files, this.temporaries);
    this.rules = new IncomingRules(options);
  }

  async run(): Promise<SyncResult> {
    const { isDryRun, isStopping, host } = this.options;
    const session = await this.begin();
    if (Array.isArray(session)) return this.result([], session);
    const { state } = session;
    let { view } = session;
    let left: readonly LeftFile[] = [];
    let waiting: readonly LeftFile[] = [];
    /** The last view, unless something has changed since. */
    let last: SelectedView | undefined;
    for (let rounds = 0; rounds < ROUNDS_MAX; rounds += 1) {
      view ??= await this.look(state);
      const { scan, map, selection } = view;
      view = undefined;
      this.renewStamps(scan.files);
      recordPurges(state, map);
      state.setHeader({ mounts: scan.mounts.length === 0 ? undefined : scan.mounts });
      const selected = selection ?? this.selectFiles(scan, map, state);
      ({ left } = selected);
      const operations = plan(selected.trees, { host });
      const renames = renamesIn(operations, selected.wanted);
      const held = checksOnPlan(operations, selected.trees, renames);
      if (this.isHeld(held)) return this.result(left, held);
      this.announce(operations, scan);
      last = operations.length === 0 || isDryRun ? { scan, map, trees: selected.trees } : undefined;
      if (isDryRun) {
        this.done.push(...operations);
        break;
      }
      const outcome = await this.carryOut(operations, renames, { scan, map, trees: selected.trees }, session);
      waiting = [...outcome.open.map((name) => ({ name, reason: BUSY })), ...outcome.blocked];
      // A deleted file may have had the name of one that was refused.
      const isNameFree = outcome.done.length > 0 && left.length + outcome.blocked.length > 0;
      if (isStopping() || !(outcome.open.length > 0 || isNameFree)) break;
    }
    if (!isStopping()) await this.temporaries.clearPartials();
    await this.stampChangedFiles(this.done, state);
    const leftAttributes = await this.settleAttributes(last, state);
    const leftOwn = await this.finish(session);
    for (const { name, reason } of waiting) this.failed.set(name, reason);
    return this.result([...left, ...this.failures(left), ...leftAttributes, ...leftOwn], []);
  }

  /** Keeps all that was recorded, however the sync ended. On a full disk, the appended lines have to suffice. */
  async end(): Promise<void> {
    if (this.options.isDryRun || this.state === undefined) return;
    await unlessRefused(this.state.save());
    await this.options.cache?.save();
  }

  /** Loads the base and completes the pending updates of an earlier sync. @returns the failed safety checks, if any */
  private async begin(): Promise<Session | SafetyCheck[]> {
    const { files, store, profile, prefix, registry, allowed, isDryRun, servers, newId, nowMs } =
      this.options;
    const fresh = { id: newId(), profile, prefix, cluster: undefined, servers: [] };
    const { state, marker, problem } = await SyncState.load(files, fresh);
    const last = await registry?.lookUp();
    const cluster = await store.clusterId(false);
    // A client of the course knows no prefix, so its index describes other files.
    const view =
      marker === undefined && prefix === undefined ? await this.firstLook(state) : await this.look(state);
    this.index.know(view.map.files.keys());
    const { header } = state;
    if (marker === undefined || header.prefix !== prefix || view.map.files.size === 0)
      await this.checkPrefix();
    const isCopied = marker !== undefined && (await isCopy(state, view.scan, last !== undefined));
    const selection = this.selectFiles(view.scan, view.map, state);
    const { trees } = selection;
    const failedChecks = checksBeforePlan(trees, {
      baseProblem: problem,
      isOtherFolder: last !== undefined && last !== marker,
      prefixes: { last: header.prefix, now: prefix },
      hasOtherFiles:
        view.scan.skipped.some(({ reason }) => reason === BUSY) ||
        [...view.scan.files.keys()].some((name) => problemOfName(name, profile) === undefined),
      clusters:
        header.cluster === undefined ? undefined : { last: header.cluster, now: cluster ?? 'unknown' },
    });
    if (this.isHeld(failedChecks)) return failedChecks.filter(({ kind }) => !allowed.has(kind));
    if (failedChecks.length > 0) state.forgetBase(usableBase(trees, failedChecks));
    if (isCopied) this.distrustCopy(state, view.scan);
    const { unmounted } = view.scan;
    if (unmounted.length > 0 && allowed.has('other-folder')) {
      const isAway = (name: string): boolean => unmounted.some((folder) => name.startsWith(`${folder}/`));
      state.forgetBase(new Map([...state.base].filter(([name]) => !isAway(name))));
    }
    this.state = state;
    if (profile === 'tree') this.attributes = new AttributeSync({ ...this.options, state });
    const trash = new Trash(files, this.temporaries, nowMs, (await state.stat())?.mtimeMs);
    const isBaseKept = failedChecks.length === 0 && !isCopied;
    const first = isBaseKept ? { ...view, selection } : view;
    const session = { state, trash, view: unmounted.length === 0 ? first : undefined };
    if (isDryRun) return session;
    const isMissing = (name: string, content: Content | null): boolean =>
      content !== null && !isSame(content, trees.local.get(name)?.content ?? null);
    await this.temporaries.clear(view.scan.temporaries, () =>
      [...trees.remote].flatMap(([name, { content }]) => (isMissing(name, content) ? [name] : [])),
    );
    const named = cluster ?? (await store.clusterId(true));
    state.setHeader({ cluster: named, servers, prefix });
    await state.settleIn().catch(async (error: unknown) => {
      if (!['ENOSPC', 'EDQUOT'].includes(systemCodeOf(error))) throw error;
      // Partial downloads, or the cache, may be what fills the disk.
      await unlessRefused(files.remove(CACHE_FILE));
      await this.temporaries.clearPartials();
      await state.settleIn();
    });
    await registry?.record(state.header.id);
    if (state.intents.size === 0) return session;
    await this.settleIntents(state);
    return { ...session, view: undefined };
  }

  /** A client of the course may have synced the folder: its index becomes the base. */
  private async firstLook(state: SyncState): Promise<View> {
    const { store, blockSize } = this.options;
    const index = await this.index.read(async () => (await store.readMap()).files.keys());
    for (const [name, file] of index ?? []) state.restamp(name, { ...file, blockSize, stamp: undefined });
    return this.look(state);
  }

  private distrustCopy(state: SyncState, scan: Scan): void {
    const { kept, missing } = baseOfCopy(state, scan);
    state.forgetBase(kept);
    if (missing === 0) return;
    const text = `the folder is a copy, and lacks ${missing} of its files: they are fetched, not deleted in the store`;
    this.options.emit({ kind: 'note', text });
  }

  /**
   * Resends updates of unknown outcome with their original request ids. Afterwards each update has either taken effect
   * or never can.
   */
  private async settleIntents(state: SyncState): Promise<void> {
    for (const [name, intent] of [...state.intents]) {
      const { version, content, request, epoch, blockSize, records } = intent;
      const result = await this.options.store.update({ name, version, content, request, epoch });
      if (result !== 'applied') await state.abandon(name);
      else if (records !== undefined) await state.attributesApplied(name);
      else await state.record(name, { version, content, blockSize, stamp: undefined });
    }
  }

  /** Files that were only touched, or read too early after a change, need not be read next time. */
  private renewStamps(files: Scan['files']): void {
    for (const [name, { content, stamp, blockSize }] of files) {
      const entry = this.state?.base.get(name);
      if (entry === undefined || stamp === undefined || entry.blockSize !== blockSize) continue;
      if (stamp !== entry.stamp && isSame(entry.content, content))
        this.state?.restamp(name, { ...entry, stamp });
    }
  }

  /** Stamps the files of these operations, so that the next sync need not read them. */
  private async stampChangedFiles(operations: readonly AnyOperation[], { base }: SyncState): Promise<void> {
    if (this.options.isDryRun) return;
    const names = [...new Set(operations.map(({ name }) => name))].filter((name) => {
      const entry = base.get(name);
      return entry !== undefined && entry.content !== null && entry.stamp === undefined;
    });
    this.renewStamps(await rescanFiles(this.options.files, names, { ...this.options, base }));
  }

  /** Permissions, times and empty folders. @param last undefined when something has changed since */
  private async settleAttributes(last: SelectedView | undefined, state: SyncState): Promise<LeftFile[]> {
    const { attributes } = this;
    if (attributes === undefined) return [];
    const look = async (): Promise<SelectedView> => {
      const view = await this.look(state);
      return { ...view, trees: this.selectFiles(view.scan, view.map, state).trees };
    };
    const { operations, left } = await attributes.settle(
      last,
      look,
      new Set(this.done.map(({ name }) => name)),
    );
    this.done.push(...operations);
    await this.stampChangedFiles(operations, state);
    return [...left];
  }

  private async look(state: SyncState): Promise<View> {
    const { files, store } = this.options;
    const { base, attributes, header } = state;
    const spellings = new Spellings();
    spellings.addFiles(base);
    spellings.addFolders(attributes.keys());
    const scanNow = (): Promise<Scan> =>
      scanFolder(files, {
        ...this.options,
        ...this.rules.current,
        base,
        spellings,
        mounts: header.mounts ?? [],
      });
    let scan = await scanNow();
    const listed = await store.readMap();
    this.index.know(base.keys());
    const map = applyPurges(state, listed);
    const paths = [...scan.files.keys(), ...scan.folders.keys()];
    const unknown = paths.filter((path) => spellings.otherFormOf(path) === undefined);
    spellings.addFiles(map.files);
    const isRespelled = unknown.some((path) => spellings.otherFormOf(path) !== undefined);
    const hasNewRules = await this.rules.follow(map, scan, base);
    if (isRespelled || hasNewRules) scan = await scanNow();
    followIgnoreRules(state, scan, this.rules.current.isIgnored);
    return { scan, map };
  }

  private isHeld(failedChecks: readonly SafetyCheck[]): boolean {
    return failedChecks.some(({ kind }) => !this.options.allowed.has(kind));
  }

  private selectFiles(scan: Scan, map: RemoteMap, { base }: SyncState): Selection {
    const { profile } = this.options;
    const { isIgnored } = this.rules.current;
    const left = [...scan.skipped, ...this.reportDoubts(map, scan), ...this.rules.heldBack(scan, map)];
    const isLive = (name: string): boolean => (map.files.get(name)?.content ?? null) !== null;
    for (const name of scan.occupied)
      if (isLive(name)) left.push({ name, reason: 'the folder has something else of this name' });
    for (const [name, { reason }] of map.foreign) if (!isIgnored(name)) left.push({ name, reason });
    const excluded = new Set([...scan.occupied, ...this.failed.keys(), ...left.map(({ name }) => name)]);
    const sound = treesOf(
      { local: scan.files, remote: map.files, base },
      (name) => !excluded.has(name) && !scan.isIgnored(name),
    );
    const { trees, refused } = checkNames(sound, profile);
    const isWanted = (name: string): boolean =>
      !isOutside(name, profile) && problemOfName(name, profile) === undefined;
    const wanted = refused.length === 0 ? trees : treesOf(sound, isWanted);
    return { trees, left: [...left, ...refused], wanted };
  }

  /** The paths on either side that a rule only almost matches. Those that differ only in case get a note instead. */
  private reportDoubts(map: RemoteMap, scan: Scan): LeftFile[] {
    const { profile } = this.options;
    const { doubtAbout } = this.rules.current;
    if (doubtAbout === undefined) return [];
    const reported = new Set([...scan.skipped, ...scan.doubts].map(({ name }) => name));
    const isReported = (path: string): boolean =>
      path !== '' && (reported.has(path) || isReported(parentOf(path)));
    const inStore = [...map.files].flatMap(([name, { content }]) => {
      const doubt = content === null || isOutside(name, profile) ? undefined : doubtAbout(name);
      return doubt === undefined || isReported(name) ? [] : [{ name, ...doubt }];
    });
    const left: LeftFile[] = [];
    for (const { name, reason, isOnlyCase } of [...scan.doubts, ...inStore]) {
      const text = `${shown(name)} is ignored: ${reason}`;
      if (!isOnlyCase) left.push({ name, reason });
      else this.note(text);
    }
    return left;
  }

  private async checkPrefix(): Promise<void> {
    const { prefix, otherSpellingOf } = this.options;
    if (prefix === undefined) return;
    const other = await otherSpellingOf?.(prefix);
    if (other === undefined) return;
    const difference = other.normalize() === prefix.normalize() ? 'Unicode form' : 'letter case';
    this.note(
      `warning: the store has the folder ${JSON.stringify(other)}, which differs from --prefix ${shown(prefix)} in ${difference}, ` +
        'so its files are not synced: if you meant that folder, copy its name from this message',
    );
  }

  /** Emits a note once for each key. */
  private note(text: string, key = text): void {
    if (this.notes.size < this.notes.add(key).size) this.options.emit({ kind: 'note', text });
  }

  private announce(operations: readonly SyncOperation[], scan: Scan): void {
    for (const { kind, name } of operations) {
      const rule = kind === 'upload' ? this.rules.current.ruleMeantFor?.(name) : undefined;
      if (rule === undefined) continue;
      const advice = `to ignore it, add the line ${ruleFor(name)}`;
      this.note(
        `warning: ${shown(name)} is synced, because the rule ${shown(rule)} does not match it: ${advice}`,
        rule,
      );
    }
    const sizes = operations.map(({ kind, name }) =>
      kind === 'upload' ? (scan.files.get(name)?.stat.size ?? 0) : 0,
    );
    this.options.emit({ kind: 'planned', operations, bytes: sizes.reduce((sum, size) => sum + size, 0) });
  }

  private async carryOut(
    operations: readonly SyncOperation[],
    renames: ReadonlyMap<string, string>,
    { scan, map, trees }: SelectedView,
    { state, trash }: Session,
  ): Promise<RoundOutcome> {
    const { options, temporaries, surprises } = this;
    const arrivals = this.attributes?.arrivalsIn(scan, map);
    const isFirstSurprise = (name: string): boolean => surprises.size < surprises.add(name).size;
    const outcome = await carryOut(
      operations,
      { ...options, state, scan, arrivals, temporaries, trash, renames, isFirstSurprise },
      {
        smallFilesAtOnce: options.smallFilesAtOnce,
        isHeld: (renamed) => this.isHeld(checksOnPlan(operations, trees, renamed)),
      },
    );
    for (const operation of outcome.done) this.done.push(operation);
    for (const { name, reason } of outcome.failed) this.failed.set(name, reason);
    return outcome;
  }

  /** Prunes the trash, saves the base, and updates the course's index file. */
  private async finish({ state, trash }: Session): Promise<LeftFile[]> {
    const { profile, prefix, trashDays, isDryRun } = this.options;
    const left = isDryRun ? [] : await trash.prune(trashDays);
    try {
      if (!isDryRun) await state.save();
    } catch (error) {
      left.push({ name: OWN_FOLDER, reason: reasonOf('the record of this sync cannot be finished', error) });
    }
    const hasIndex = profile === 'classic' && prefix === undefined;
    return [...left, ...(await this.index.update(state.base, hasIndex && !isDryRun))];
  }

  private failures(left: readonly LeftFile[]): LeftFile[] {
    const known = new Set(left.map(({ name }) => name));
    return [...this.failed].filter(([name]) => !known.has(name)).map(([name, reason]) => ({ name, reason }));
  }

  private result(left: readonly LeftFile[], failedChecks: readonly SafetyCheck[]): SyncResult {
    return { operations: this.done, left, failedChecks, isStopped: this.options.isStopping() };
  }
}
