import { isDeepStrictEqual } from 'node:util';
import { shown } from '../config/savedText.js';
import { IGNORE_FILE, isAttributesEntry, problemOfName, OWN_FOLDER } from '../protocol/treeNames.js';
import { pushAll } from '../util/arrays.js';
import { counted } from '../util/format.js';
import { AttributeSync } from './attributes/attributeSync.js';
import type { SyncedView } from './attributes/attributeView.js';
import { fetchMissing } from './plan/missingFiles.js';
import {
  checksBeforePlan,
  checksOnPlan,
  renamesIn,
  usableBase,
  type SafetyCheck,
} from './plan/safetyChecks.js';
import { baseOfCopy, isCopy } from './plan/copiedFolder.js';
import { reasonOf, systemCodeOf, unlessRefused } from './folder/fileSystem.js';
import { FolderError } from './folder/folder.js';
import { permitsDotfiles, requireProfile } from './plan/profile.js';
import { applyPurges, recordPurges } from './plan/purgedNames.js';
import { HeldBack } from './plan/heldBack.js';
import { findHeldRenames } from './plan/heldRenames.js';
import { followIgnoreRules } from './plan/ignoredPaths.js';
import { IncomingRules } from './plan/incomingRules.js';
import type { IncrementalState } from './watch/incremental.js';
import { IndexFile } from './folder/indexFile.js';
import { CACHE_FILE } from './remote/mapCache.js';
import type { LeftFile } from './plan/names.js';
import { carryOut, type RoundOutcome } from './operations.js';
import { isSame, plan, type AnyOperation, type Content, type SyncOperation } from './plan/plan.js';
import { storeUnder } from './remote/prefix.js';
import { changesRules, isSafeWithoutRules, RuleChange } from './plan/ruleChange.js';
import { BUSY, rescanFiles, scanFolder, type Scan } from './folder/scan.js';
import { NeedsFullRound, type Scope } from './plan/scope.js';
import { selectFiles, type Selection, type View } from './plan/selection.js';
import { Spellings } from './folder/spellings.js';
import { SyncState } from './folder/state.js';
import type { SyncOptions, SyncResult } from './syncOptions.js';
import { Temporaries } from './folder/temporaries.js';
import { Trash } from './folder/trash.js';
import { uncoveredReason } from './folder/uncoveredPaths.js';

/** Other clients may write at the same time; after this many plans in a row the rest is left to the next sync. */
const ROUNDS_MAX = 10;

/**
 * Makes folder and store equal, except for files that cannot be synced.
 *
 * @param kept shared by the syncs of a watch, which then examine only the changed names where they can
 * @throws when the store fails, the folder cannot be listed, the base cannot be read or created, or the ignore rules
 *   cannot be trusted
 */
export async function syncFolder(options: SyncOptions, kept?: IncrementalState): Promise<SyncResult> {
  const { prefix = '' } = options;
  const store =
    prefix === '' && kept === undefined ? options.store : storeUnder(prefix, options.store, kept?.remote);
  const sync = new Sync({ ...options, store }, kept);
  let result: SyncResult;
  try {
    result = (kept && (await sync.runIncremental(kept))) ?? (await sync.runFull());
    kept?.end(result, options);
  } catch (error) {
    if (kept !== undefined) kept.state = undefined;
    throw error;
  } finally {
    await sync.end();
  }
  const { problem } = sync.rules.current;
  if (problem === undefined || result.failedChecks.length > 0 || result.isStopped) return result;
  if (kept !== undefined) kept.state = undefined;
  const hasNewRules = !options.isDryRun && result.operations.some((each) => changesRules(each, options));
  const rules = hasNewRules ? await options.reread?.() : undefined;
  if (rules === undefined || rules.problem !== undefined)
    throw new FolderError(
      `${rules?.problem ?? problem}; nothing is uploaded or deleted until this is corrected`,
    );
  // The paths that the corrected rules have uncovered are new to the user, who cannot have meant to release them.
  const rest = await syncFolder({ ...options, ...rules, releases: [] }, kept);
  return { ...rest, operations: [...result.operations, ...rest.operations] };
}

/** A sync that has passed the safety checks. */
interface Session {
  readonly state: SyncState;
  readonly trash: Trash;
  /** The first view, until it is used; undefined if it is out of date. */
  view: (View & { readonly selection?: Selection }) | undefined;
}

class Sync {
  private state: SyncState | undefined;
  private readonly done: AnyOperation[] = [];
  /** Files that an operation has given up on; a later sync tries again. */
  private readonly failed = new Map<string, string>();
  private readonly surprises = new Set<string>();
  private readonly index: IndexFile;
  private readonly temporaries: Temporaries;
  readonly rules: IncomingRules;
  /** In a tree only. */
  private attributes: AttributeSync | undefined;
  /** The paths that this sync has downloaded or created. */
  private readonly arrived = new Set<string>();
  /** Undefined in a full round. */
  private scope: Scope | undefined;
  /** The last view of the whole folder. */
  private lastView: View | undefined;
  /** Set once this sync is about to change the folder's rules. */
  private ruleChange: RuleChange | undefined;

  constructor(
    private readonly options: SyncOptions,
    private readonly kept: IncrementalState | undefined,
  ) {
    this.temporaries = new Temporaries(options.files, options.newId);
    this.index = new IndexFile(options.files, this.temporaries, kept?.index);
    this.rules = new IncomingRules(options);
  }

  /** Undefined if a full round must take over. */
  async runIncremental(kept: IncrementalState): Promise<SyncResult | undefined> {
    const { options } = this;
    try {
      const { state, scope, map } = await kept.begin(options);
      const view = await kept.look(scope, map, state, options);
      this.scope = scope;
      state.setHeader({ servers: options.servers });
      return { ...(await this.run(await this.open(state, view))), isIncremental: true };
    } catch (error) {
      if (!(error instanceof NeedsFullRound)) throw error;
      await this.end();
      this.scope = undefined;
      this.state = undefined;
      return undefined;
    }
  }

  async runFull(): Promise<SyncResult> {
    const { kept } = this;
    const session = await this.begin(kept?.beginFullRound());
    const result = Array.isArray(session) ? this.result([], session) : await this.run(session);
    if (kept === undefined || this.lastView === undefined || result.failedChecks.length > 0) return result;
    kept.state = this.state;
    kept.endFullRound(this.lastView.scan, this.attributes?.unsettledFolders ?? [], this.options);
    return result;
  }

  private async run(session: Session): Promise<SyncResult> {
    const { isDryRun, isStopping, host } = this.options;
    const { state } = session;
    let left: readonly LeftFile[] = [];
    let waiting: readonly LeftFile[] = [];
    /** The last view, unless something has changed since. */
    let last: SyncedView | undefined;
    for (let rounds = 0; rounds < ROUNDS_MAX; rounds += 1) {
      session.view ??= await this.look(state);
      const { selection, ...view } = session.view;
      const { scan, map, scope } = view;
      session.view = undefined;
      this.renewStamps(scan.files);
      recordPurges(state, map);
      state.setHeader({ mounts: scan.mounts.length === 0 ? undefined : scan.mounts });
      const selected = selection ?? this.select(view, state);
      ({ left } = selected);
      const operations = plan(selected.trees, { host }).filter(
        (operation) => this.trustsRules || isSafeWithoutRules(operation, this.options),
      );
      const renames = renamesIn(operations, selected.wanted);
      if (scope !== undefined) this.kept?.admit(operations, selected.trees, renames, this.options);
      const held = checksOnPlan(operations, selected.trees, renames, this.kept?.deletions.inStore);
      if (this.isHeld(held)) return this.result(left, held);
      const exposed = isDryRun ? [] : ((await this.attributes?.protect(operations, view)) ?? []);
      for (const { name, reason } of exposed)
        if (reason !== BUSY || rounds >= ROUNDS_MAX / 2) this.failed.set(name, reason);
      if (exposed.length > 0) continue;
      this.announce(operations, scan);
      last = operations.length === 0 || isDryRun ? { scan, map, scope, trees: selected.trees } : undefined;
      if (isDryRun) {
        pushAll(this.done, operations);
        break;
      }
      const safe = await this.guardRules(operations, view, state);
      const outcome = await this.carryOut(safe, renames, { scan, map, trees: selected.trees }, session);
      waiting = [...outcome.open.map((name) => ({ name, reason: BUSY })), ...outcome.blocked];
      // A deleted file may have had the name of one that was refused.
      const isNameFree = outcome.done.length > 0 && left.length + outcome.blocked.length > 0;
      if (isStopping() || !(outcome.open.length > 0 || isNameFree)) break;
    }
    if (!isStopping()) await this.temporaries.clearPartials();
    await this.stampChangedFiles(this.done, state);
    const leftAttributes = await this.settleAttributes(last, state);
    for (const path of (await this.ruleChange?.end(this.lastView)) ?? [])
      this.failed.set(path, uncoveredReason(path));
    const leftOwn = await this.finish(session);
    for (const { name, reason } of waiting) this.failed.set(name, reason);
    return this.result([...left, ...this.failures(left), ...leftAttributes, ...leftOwn], []);
  }

  private get trustsRules(): boolean {
    return this.rules.current.problem === undefined;
  }

  /** Records what the folder keeps back, if the plan changes its rules. @returns the operations that are safe then */
  private async guardRules(
    operations: SyncOperation[],
    view: View,
    state: SyncState,
  ): Promise<SyncOperation[]> {
    const { options } = this;
    const changes = operations.filter((operation) => changesRules(operation, options));
    if (changes.length === 0) return operations;
    try {
      await (this.ruleChange ??= new RuleChange(state, options)).record(view);
      return operations;
    } catch (error) {
      const reason = reasonOf('the files that it ignores cannot be recorded', error);
      for (const { name } of changes) this.failed.set(name, reason);
      return operations.filter((operation) => !changes.includes(operation));
    }
  }

  /** Keeps all that was recorded, however the sync ended. On a full disk, the appended lines have to suffice. */
  async end(): Promise<void> {
    if (this.options.isDryRun || this.state === undefined) return;
    await unlessRefused(this.save(this.state));
    await this.options.cache?.save();
  }

  private save(state: SyncState): Promise<void> {
    return this.kept === undefined || state.hasDoubled ? state.compact() : state.save();
  }

  private async open(state: SyncState, view: Session['view']): Promise<Session> {
    const { files, profile, nowMs } = this.options;
    this.state = state;
    if (profile === 'tree') this.attributes = new AttributeSync({ ...this.options, state }, this.arrived);
    return { state, view, trash: new Trash(files, this.temporaries, nowMs, (await state.stat())?.mtimeMs) };
  }

  /** Loads the base and completes the pending updates of an earlier sync. @returns the failed safety checks, if any */
  private async begin(known: SyncState | undefined): Promise<Session | SafetyCheck[]> {
    const { files, store, profile, prefix, registry, allowed, isDryRun, servers, newId } = this.options;
    const fresh = { id: newId(), profile, prefix, cluster: undefined, servers: [] };
    const { state, marker, problem } = await SyncState.load(files, fresh, known);
    state.uncovered.release(this.options.releases ?? []);
    // The folder's own rules cover these paths again, so the user's next edit of the rules decides.
    state.uncovered.forget(this.options.isIgnored);
    const last = await registry?.lookUp();
    const cluster = await store.clusterId(false);
    // A client of the course knows no prefix, so its index describes other files.
    let view =
      marker === undefined && prefix === undefined ? await this.firstLook(state) : await this.look(state);
    const { header } = state;
    const isOlder = marker !== undefined && header.edition === undefined;
    const isUncovered = this.uncoverFormerlyIgnored(state, view.scan, isOlder);
    if (isUncovered) view = await this.look(state);
    this.kept?.remote.changes.clear();
    this.index.know(view.map.files.keys());
    const isNewPrefix = prefix !== undefined && state.base.size === 0 && view.map.files.size === 0;
    const isCopied = marker !== undefined && (await isCopy(state, view.scan, last !== undefined));
    if (this.options.fetchesMissing === true) fetchMissing(state, view.scan);
    const selection = this.select(view, state);
    const { trees } = selection;
    const failedChecks = checksBeforePlan(trees, {
      baseProblem: problem,
      isOtherFolder: last !== undefined && last !== marker,
      prefixes: { last: header.prefix, now: prefix },
      otherSpelling: isNewPrefix ? await this.options.otherSpellingOf?.(prefix) : undefined,
      hasOtherFiles:
        view.scan.skipped.some(({ reason }) => reason === BUSY) ||
        [...view.scan.files.keys()].some((name) => problemOfName(name, profile) === undefined),
      clusters:
        header.cluster === undefined ? undefined : { last: header.cluster, now: cluster ?? 'unknown' },
    });
    if (this.isHeld(failedChecks)) return failedChecks.filter(({ kind }) => !allowed.has(kind));
    if (failedChecks.length > 0) state.forgetBase(usableBase(trees, failedChecks));
    this.noteOuterRules(state);
    if (isCopied) this.distrustCopy(state, view.scan);
    const { unmounted } = view.scan;
    if (unmounted.length > 0 && allowed.has('other-folder')) {
      const isAway = (name: string): boolean => unmounted.some((folder) => name.startsWith(`${folder}/`));
      state.forgetBase(new Map([...state.base].filter(([name]) => !isAway(name))));
    }
    const isBaseKept = failedChecks.length === 0 && !isCopied;
    const first = isBaseKept ? { ...view, selection } : view;
    const session = await this.open(state, unmounted.length === 0 ? first : undefined);
    if (isDryRun) return session;
    const isMissing = (name: string, content: Content | null): boolean =>
      content !== null && !isSame(content, trees.local.get(name)?.content ?? null);
    await this.temporaries.clear(view.scan.temporaries, () =>
      [...trees.remote].flatMap(([name, { content }]) => (isMissing(name, content) ? [name] : [])),
    );
    const named = cluster ?? (await store.clusterId(true));
    if (isUncovered) await state.uncovered.save();
    state.setHeader({
      ...{ cluster: named, servers, prefix, profile },
      permitsDotfiles: permitsDotfiles(state, this.options) || undefined,
      ...(this.trustsRules && { outerRules: this.options.outerRules }),
      edition: isOlder && !this.trustsRules ? undefined : 2,
    });
    await state.settleIn().catch(async (error: unknown) => {
      if (!['ENOSPC', 'EDQUOT'].includes(systemCodeOf(error))) throw error;
      // Partial downloads, or the cache, may be what fills the disk.
      await unlessRefused(files.remove(CACHE_FILE));
      await this.temporaries.clearPartials();
      await state.settleIn();
    });
    await unlessRefused(state.uncovered.save());
    await registry?.record(state.header.id);
    if (state.intents.size === 0) return session;
    await this.settleIntents(state);
    return { ...session, view: undefined };
  }

  /**
   * Holds back what the last sync has ignored for a reason that is gone, although the user has changed no rule here.
   *
   * @param isOlder that sync obeyed only the ignore file of the top folder
   * @returns whether there are such paths
   */
  private uncoverFormerlyIgnored({ uncovered, header }: SyncState, scan: Scan, isOlder: boolean): boolean {
    const { isIgnoredAtTop, isIgnoredUnder, outerRules } = this.options;
    const hasChanged = header.outerRules !== undefined && !isDeepStrictEqual(header.outerRules, outerRules);
    const wasIgnored = hasChanged
      ? isIgnoredUnder?.(header.outerRules)
      : isOlder
        ? isIgnoredAtTop
        : undefined;
    if (wasIgnored === undefined) return false;
    const paths = [...[...scan.folders.keys()].map((name) => `${name}/`), ...scan.files.keys()].filter(
      wasIgnored,
    );
    for (const path of paths) if (uncovered.find(path) === undefined) uncovered.add(path);
    return paths.length > 0;
  }

  /** The folder cannot see the rules above its prefix, so it is told when they end the syncing of its files. */
  private noteOuterRules({ base, header }: SyncState): void {
    const { isIgnored, isIgnoredUnder, outerRules, emit } = this.options;
    if (outerRules === undefined || isDeepStrictEqual(header.outerRules, outerRules)) return;
    const wasIgnored = isIgnoredUnder?.(header.outerRules ?? {});
    const names = [...base].flatMap(([name, { content }]) =>
      content !== null && !isAttributesEntry(name) && isIgnored(name) && wasIgnored?.(name) === false
        ? name
        : [],
    );
    const [first] = names;
    if (first === undefined) return;
    const text = `the rules of the store above the prefix now ignore ${counted(names.length, 'synced file')}, such as ${shown(first)}; to go on syncing one, add its name with ! in front to ${IGNORE_FILE} in this folder`;
    emit({ kind: 'note', text });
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
  private async settleAttributes(last: SyncedView | undefined, state: SyncState): Promise<LeftFile[]> {
    const { attributes } = this;
    if (attributes === undefined || !this.trustsRules) return [];
    const look = async (): Promise<SyncedView> => {
      const view = await this.look(state);
      return { ...view, trees: this.select(view, state).trees };
    };
    const { operations, left } = await attributes.settle(
      last,
      look,
      new Set(this.done.map(({ name }) => name)),
    );
    pushAll(this.done, operations);
    await this.stampChangedFiles(operations, state);
    return [...left];
  }

  private async look(state: SyncState): Promise<View> {
    const { files, store } = this.options;
    if (this.kept && this.scope)
      return this.kept.look(this.scope, await store.readMap(), state, this.options);
    this.lastView = undefined;
    const { base, attributes, header } = state;
    const spellings = new Spellings();
    spellings.addFiles(base);
    spellings.addFolders(attributes.keys());
    const heldBack = new HeldBack(state);
    const scanNow = (): Promise<Scan> =>
      scanFolder(files, {
        ...this.options,
        ...this.rules.current,
        base,
        spellings,
        mounts: header.mounts ?? [],
        isHeldBack: (path) => heldBack.isHeld(path),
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
    // A folder that is released may contain names that release others.
    while (heldBack.learn(scan, map)) scan = await scanNow();
    if (this.trustsRules) await requireProfile({ scan, map }, state, this.options);
    followIgnoreRules(state, scan, this.rules.current.isIgnored);
    const invalid = [...scan.files.keys()].filter(
      (name) => !base.has(name) && problemOfName(name, this.options.profile) !== undefined,
    );
    const held = [...heldBack.pathsIn(scan, map), ...invalid, ...scan.nearMisses.map(({ name }) => name)];
    const heldRenames = await findHeldRenames(files, { scan, map }, state, held);
    state.setHeader({ heldRenames: heldRenames.size === 0 ? undefined : [...heldRenames] });
    this.kept?.noteHeld(this.options.isProfileImplied === true ? [...held, ...scan.occupied] : held);
    this.lastView = { scan, map, heldBack, heldRenames };
    return this.lastView;
  }

  private isHeld(failedChecks: readonly SafetyCheck[]): boolean {
    return failedChecks.some(({ kind }) => !this.options.allowed.has(kind));
  }

  private select(view: View, state: SyncState): Selection {
    const { options, rules, failed } = this;
    return selectFiles(view, state, { profile: options.profile, rules, failed: failed.keys() });
  }

  private announce(operations: readonly SyncOperation[], scan: Scan): void {
    const sizes = operations.map(({ kind, name }) =>
      kind === 'upload' ? (scan.files.get(name)?.stat.size ?? 0) : 0,
    );
    this.options.emit({ kind: 'planned', operations, bytes: sizes.reduce((sum, size) => sum + size, 0) });
  }

  private async carryOut(
    operations: readonly SyncOperation[],
    renames: ReadonlyMap<string, string>,
    { scan, map, trees }: SyncedView,
    { state, trash }: Session,
  ): Promise<RoundOutcome> {
    const { options, temporaries, surprises } = this;
    const arrivals = this.attributes?.arrivalsIn(scan, map);
    const isFirstSurprise = (name: string): boolean => surprises.size < surprises.add(name).size;
    const fileWith = this.scope && this.kept?.fileWith.bind(this.kept);
    const outcome = await carryOut(
      operations,
      { ...options, state, scan, arrivals, temporaries, trash, renames, isFirstSurprise, fileWith },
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
    const left = isDryRun || this.scope !== undefined ? [] : await trash.prune(trashDays);
    try {
      if (!isDryRun) await this.save(state);
    } catch (error) {
      left.push({ name: OWN_FOLDER, reason: reasonOf('the record of this sync cannot be finished', error) });
    }
    const hasIndex = profile === 'classic' && prefix === undefined;
    if (this.scope !== undefined && !(hasIndex && this.done.length > 0)) return left;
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
