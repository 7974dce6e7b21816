import {
  isAttributesEntry,
  isIgnoreFile,
  isOutside,
  problemOfName,
  type Profile,
  foldedName,
  DELETIONS_FREE,
} from '../../protocol/treeNames.js';
import { parentOf } from '../folder/fileSystem.js';
import { HeldBack } from '../plan/heldBack.js';
import { findDeleted } from '../plan/heldRenames.js';
import { isSame, type SyncOperation, type Trees } from '../plan/plan.js';
import { findNewDotfiles } from '../plan/profile.js';
import { applyPurges } from '../plan/purgedNames.js';
import { RemoteCopy } from '../remote/remoteCopy.js';
import { changesRules } from '../plan/ruleChange.js';
import { isBehind } from '../plan/safetyChecks.js';
import { NOT_A_FILE, scanScope, type Scan } from '../folder/scan.js';
import { NeedsFullRound, PathMap, Scope } from '../plan/scope.js';
import type { View } from '../plan/selection.js';
import { Spellings } from '../folder/spellings.js';
import type { SyncState } from '../folder/state.js';
import type { RemoteMap } from '../remote/store.js';
import type { SyncOptions, SyncResult } from '../syncOptions.js';

/** With more changed names than this, a full round costs little more. */
const CHANGES_MAX = 10_000;

/** The share of the files that incremental rounds may delete between two full rounds. */
const DELETIONS_SHARE = 0.01;

/** What the last full round found. Incremental rounds are possible for as long as it holds. */
interface Baseline {
  readonly rules: string | undefined;
  /** How many files of the folder are synced. */
  readonly files: number;
  /** The permissions of each subfolder. */
  readonly folders: PathMap<number>;
  /** The subfolders and the top folder, by their case-folded names. */
  readonly spellings: ReadonlyMap<string, readonly string[]>;
  readonly closed: Scan['closed'];
  /** The case-folded names of the closed folders, and of those that could not be created or removed yet. */
  readonly unsettled: ReadonlySet<string>;
}

/**
 * What a watch keeps from one sync to the next, so that a round can be restricted to the changed names. Events are only
 * hints: every name in the scope is examined on disk, and any doubt leads to a full round.
 */
export class IncrementalState {
  readonly remote = new RemoteCopy();
  readonly index: { text?: string | undefined } = {};
  /** Undefined after an error. */
  state: SyncState | undefined;
  /** The inodes of the files that have several hard links. A write through another link causes no directory event. */
  linked: ReadonlyMap<string, string> = new Map();
  /** The deletions since the last full round: all of them, and those in the store that were not renames. */
  deletions = { all: 0, inStore: 0 };
  /** Whether some upload is held back. Only a full round can then tell a deletion from a rename to that path. */
  private holdsUploads = false;
  /** Undefined if anything may have changed. */
  private changes: Set<string> | undefined;
  private baseline: Baseline | undefined;
  /** For each block, a file that had it. Built at its first use. */
  private blocks: Map<string, string> | undefined;

  constructor(private readonly deletionsShare = DELETIONS_SHARE) {}

  /** @param name undefined if events may have been lost */
  changedHere(name?: string): void {
    if (name === undefined || this.changes?.size === CHANGES_MAX) this.changes = undefined;
    else this.changes?.add(name);
  }

  /** Begins an incremental round. Later changes count towards the next round. @throws NeedsFullRound */
  async begin({ store, source }: SyncOptions): Promise<{ state: SyncState; scope: Scope; map: RemoteMap }> {
    const { state, baseline } = this;
    if (state === undefined || baseline === undefined || baseline.rules !== source || state.intents.size > 0)
      throw new NeedsFullRound();
    if ((await store.clusterId(false)) !== state.header.cluster) throw new NeedsFullRound();
    const map = await store.readMap();
    if (!(await state.isCurrent()) || this.changes === undefined) throw new NeedsFullRound();
    // Every round examines a held rename again, because its new name may have gone.
    const heldNames = (state.header.heldRenames ?? []).map(([oldName]) => oldName);
    const scope = new Scope([...this.changes, ...this.remote.changes, ...heldNames]);
    this.changes.clear();
    this.remote.changes.clear();
    const isUnsettled = (path: string): boolean =>
      path !== '' && (baseline.unsettled.has(path) || isUnsettled(parentOf(path)));
    if (
      scope.names.size > CHANGES_MAX ||
      [...scope.names].some((name) => baseline.spellings.has(name) || isUnsettled(name))
    )
      throw new NeedsFullRound();
    return { state, scope, map };
  }

  /** Call before the folder is scanned. @returns the state of the last sync, which is kept again only after a success */
  beginFullRound(): SyncState | undefined {
    const { state } = this;
    this.changes = new Set();
    this.state = undefined;
    this.baseline = undefined;
    this.blocks = undefined;
    return state;
  }

  /** Call with the paths that a scan of the whole folder has held back or skipped, to which a file may be renamed. */
  noteHeld(uploads: readonly string[]): void {
    this.holdsUploads = uploads.length > 0;
  }

  /** Folder and store within the scope. @param whole the map, just read @throws NeedsFullRound */
  async look(scope: Scope, whole: RemoteMap, state: SyncState, options: SyncOptions): Promise<View> {
    const { baseline, remote } = this;
    if (baseline === undefined || hasPurged(whole, state)) throw new NeedsFullRound();
    const part = { ...whole, files: scope.restrict(remote.files), foreign: scope.restrict(remote.foreign) };
    const base = scope.restrict(state.base);
    const attributes = scope.restrict(state.attributes);
    const map = applyPurges(state, part, base);
    const spellings = new Spellings();
    spellings.addFiles(base);
    spellings.addFolders(attributes.keys());
    spellings.addFiles(map.files);
    const directories = [...scope.directories].flatMap((name) => baseline.spellings.get(name) ?? []);
    const heldBack = new HeldBack(state);
    const scan = await scanScope(options.files, directories, {
      ...options,
      ...{ base, spellings, scope, mounts: state.header.mounts ?? [] },
      isHeldBack: (path) => state.uncovered.find(path) !== undefined,
      isIgnored: (name) =>
        options.isIgnored(name) || baseline.closed.some((folder) => name.startsWith(`${folder}/`)),
    });
    const view = { scan, map, scope, heldBack };
    this.holdsUploads ||=
      scan.nearMisses.length > 0 ||
      [...scan.files.keys()].some((name) => problemOfName(name, options.profile) !== undefined);
    if (
      scan.temporaries.length > 0 ||
      scan.held.length > 0 ||
      (options.isProfileImplied === true && scan.occupied.size > 0) ||
      findNewDotfiles(view, state, options).length > 0 ||
      hasNewRules(view, base, options) ||
      (this.holdsUploads && findDeleted(view, base).length > 0) ||
      changesFolders(view, baseline.folders, options.profile) ||
      [...linkedIn(scan)].some(([name, inode]) => this.linked.get(name) !== inode) ||
      [...base.keys(), ...attributes.keys()].some((path) => state.ignored.has(path) && !scan.isIgnored(path))
    )
      throw new NeedsFullRound();
    return view;
  }

  /** Counts the deletions of a plan. @throws NeedsFullRound if a safety check, a conflict or new rules need the whole folder */
  admit(
    operations: readonly SyncOperation[],
    { base, remote }: Trees,
    renames: ReadonlyMap<string, string>,
    options: SyncOptions,
  ): void {
    const deletions = operations.filter(({ kind }) => kind === 'deleteLocal' || kind === 'deleteRemote');
    const allowed = (this.baseline?.files ?? 0) * this.deletionsShare - this.deletions.all;
    if (
      deletions.length > Math.min(DELETIONS_FREE, allowed) ||
      operations.some((operation) => operation.kind === 'conflict' || changesRules(operation, options)) ||
      [...base].some(([name, file]) => isBehind(file, remote.get(name)))
    )
      throw new NeedsFullRound();
    this.deletions.all += deletions.length;
    this.deletions.inStore += deletions.filter(
      ({ kind, name }) => kind === 'deleteRemote' && !renames.has(name),
    ).length;
  }

  /** @param scan the last scan of the round @param unsettledFolders could not be created or removed yet */
  endFullRound(scan: Scan, unsettledFolders: Iterable<string>, { source }: SyncOptions): void {
    const { closed } = scan;
    const folders = new PathMap<number>();
    const spellings = new Map([['', ['']]]);
    for (const [name, mode] of scan.folders) {
      if (scan.isIgnored(`${name}/`)) continue;
      folders.set(name, mode);
      spellings.set(foldedName(name), [...(spellings.get(foldedName(name)) ?? []), name]);
    }
    const unsettled = new Set([...closed, ...unsettledFolders].map(foldedName));
    let files = 0;
    for (const name of scan.files.keys()) if (this.state?.base.get(name)?.content) files += 1;
    this.baseline = { rules: source, files, folders, spellings, closed, unsettled };
    this.linked = new Map(linkedIn(scan));
    this.deletions = { all: 0, inStore: 0 };
  }

  /** The next round tries the skipped files again, except those that only a change can help. */
  end({ operations, left }: SyncResult, { profile, isIgnored }: SyncOptions): void {
    for (const { name, reason } of left) {
      if (isAttributesEntry(name)) this.retryAttributesIn(parentOf(name));
      const isPermanent =
        reason === NOT_A_FILE ||
        this.baseline?.closed.includes(name) === true ||
        this.state?.uncovered.find(name) !== undefined ||
        problemOfName(name, profile) !== undefined ||
        (!isAttributesEntry(name) && (isOutside(name, profile) || isIgnored(name)));
      if (!isPermanent) this.changedHere(name);
    }
    for (const { name } of operations) {
      this.indexBlocks(name);
      // Publishing the attributes of another client's file takes two rounds.
      if (!name.endsWith('/')) this.changedHere(name);
    }
  }

  /** A file of the folder that probably has this block. */
  fileWith(hash: string): string | undefined {
    if (this.blocks === undefined) {
      this.blocks = new Map();
      for (const name of this.state?.base.keys() ?? []) this.indexBlocks(name);
    }
    return this.blocks.get(hash);
  }

  /** The attributes of any file may be pending. A subfolder needs a full round, so only changed subfolders are retried. */
  private retryAttributesIn(directory: string): void {
    const { state, baseline } = this;
    if (state === undefined || baseline === undefined) return;
    for (const path of state.base.byDirectory.get(directory)) this.changedHere(path);
    const recorded = [...state.attributes.byDirectory.get(directory)].filter((path) => path.endsWith('/'));
    for (const name of [
      ...baseline.folders.byDirectory.get(directory),
      ...recorded.map((path) => path.slice(0, -1)),
    ])
      if (baseline.folders.get(name) !== state.attributes.get(`${name}/`)?.seen.mode) this.changedHere(name);
  }

  private indexBlocks(name: string): void {
    for (const hash of this.state?.base.get(name)?.content ?? []) this.blocks?.set(hash, name);
  }
}

/** Whether the store has purged tombstones, which affects all names. */
function hasPurged({ forgotten }: RemoteMap, { header: { forgotten: known } }: SyncState): boolean {
  return forgotten !== undefined && (forgotten.names !== known?.names || forgotten.cluster !== known.cluster);
}

/** Whether the folder has an ignore file that was not read, or one has changed in the store. */
function hasNewRules({ scan, map }: View, base: Trees['base'], { ruleFiles, profile }: SyncOptions): boolean {
  if (ruleFiles !== undefined && scan.ruleFiles.some((name) => !ruleFiles.has(name))) return true;
  return (
    profile === 'tree' &&
    [...map.files].some(
      ([name, { content }]) =>
        isIgnoreFile(name) && !scan.isIgnored(name) && !isSame(content, base.get(name)?.content ?? null),
    )
  );
}

/** Whether a local subfolder has changed, or a file of the store would create or replace a subfolder. */
function changesFolders(
  { scan, map, scope }: View & { scope: Scope },
  folders: PathMap<number>,
  profile: Profile,
): boolean {
  if (profile === 'classic') return false;
  const known = scope.restrict(folders);
  if (known.size !== scan.folders.size || [...known].some(([name, mode]) => scan.folders.get(name) !== mode))
    return true;
  return [...map.files].some(
    ([name, { content }]) =>
      content !== null &&
      (folders.has(name) || (parentOf(name) !== '' && !folders.has(parentOf(name)))) &&
      !scan.isIgnored(name),
  );
}

function* linkedIn({ files }: Scan): Iterable<[name: string, inode: string]> {
  for (const [name, { stat }] of files) if ((stat.links ?? 1) > 1) yield [name, stat.inode];
}
