import { isOutside, problemOfName, type Profile } from '../../protocol/treeNames.js';
import { parentOf } from '../folder/fileSystem.js';
import type { HeldBack } from './heldBack.js';
import { heldRenameReason } from './heldRenames.js';
import type { IncomingRules } from './incomingRules.js';
import { checkNames, treesOf, type LeftFile } from './names.js';
import type { Trees } from './plan.js';
import type { Scan } from '../folder/scan.js';
import type { Scope } from './scope.js';
import type { SyncState } from '../folder/state.js';
import { uncoveredReason } from '../folder/uncoveredPaths.js';
import type { RemoteMap } from '../remote/store.js';

/** The state of folder and store at roughly the same moment. */
export interface View {
  readonly scan: Scan;
  readonly map: RemoteMap;
  readonly heldBack: HeldBack;
  /** The deletions that are held back together with an upload: the new name by the old name. */
  readonly heldRenames?: ReadonlyMap<string, string>;
  /** In an incremental round, the scan and the map have only these names. */
  readonly scope?: Scope | undefined;
}

/** The trees without the skipped files. `wanted` also has the names that wait for a colliding name to be deleted. */
export interface Selection {
  readonly trees: Trees;
  readonly left: LeftFile[];
  readonly wanted: Trees;
}

interface SelectionOptions {
  readonly profile: Profile;
  readonly rules: IncomingRules;
  /** The files that this sync has given up on. */
  readonly failed: Iterable<string>;
}

/** Decides which names take part in a plan. */
export function selectFiles(
  { scan, map, scope, heldBack, heldRenames }: View,
  state: SyncState,
  options: SelectionOptions,
): Selection {
  const { profile, rules } = options;
  const base = scope?.restrict(state.base) ?? state.base;
  const { isIgnored } = rules.current;
  const left = [...scan.skipped, ...reportDoubts(map, scan, options)];
  const isLive = (name: string): boolean => (map.files.get(name)?.content ?? null) !== null;
  for (const name of scan.occupied)
    if (isLive(name) && !isOutside(name, profile))
      left.push({ name, reason: 'the folder has something else of this name' });
  for (const [name, { reason }] of map.foreign) if (!isIgnored(name)) left.push({ name, reason });
  for (const path of heldBack.pathsIn(scan, map))
    left.push({ name: path, reason: uncoveredReason(state.uncovered.find(path) ?? path) });
  // A file that is to be fetched again has lost its record since the scan.
  for (const [name, newName] of heldRenames ?? [])
    if (base.has(name)) left.push({ name, reason: heldRenameReason(newName) });
  const excluded = new Set([...scan.occupied, ...options.failed, ...left.map(({ name }) => name)]);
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

/** The paths on either side that a rule only almost matches. */
function reportDoubts(map: RemoteMap, scan: Scan, { profile, rules }: SelectionOptions): LeftFile[] {
  const { doubtAbout } = rules.current;
  if (doubtAbout === undefined) return [];
  const reported = new Set([...scan.skipped, ...scan.nearMisses].map(({ name }) => name));
  const isReported = (path: string): boolean =>
    path !== '' && (reported.has(path) || isReported(parentOf(path)));
  const inStore = [...map.files].flatMap(([name, { content }]) => {
    const reason = content === null || isOutside(name, profile) ? undefined : doubtAbout(name);
    return reason === undefined || isReported(name) ? [] : [{ name, reason }];
  });
  return [...scan.nearMisses, ...inStore];
}
