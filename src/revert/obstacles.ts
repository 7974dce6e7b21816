// The store accepts any set of names, but a folder cannot hold a file beside a subfolder or a case variant of its name.
import { liveRecord } from '../protocol/records.js';
import { foldedName, isAttributesEntry } from '../protocol/treeNames.js';
import { type Comparison, foldersOf, namesIn, type Plan } from './plan.js';
import { fileIfPermitted, type RevertStore } from './store.js';

/**
 * The past files that sync cannot put into a folder after the revert, each with the newer name that is in the way.
 * @param folders those that sync has recorded, as they are after the revert; each ends with a slash
 */
export async function obstaclesToSync(
  store: RevertStore,
  comparison: Comparison,
  { steps, refused }: Plan,
  folders: ReadonlySet<string>,
): Promise<Map<string, string>> {
  const { past, present } = comparison;
  // The past of one author's revert has the others' newer files too, so only the files that return count as old.
  const existed = (name: string): boolean =>
    liveRecord(past.records.get(name)) !== undefined &&
    (past.authored === undefined || liveRecord(present.records.get(name)) === undefined);
  const names = namesIn(comparison).filter((name) => !isAttributesEntry(name));
  const newer = names.filter(
    (name) =>
      !existed(name) &&
      steps.get(name)?.delete !== true &&
      liveRecord(present.records.get(name)) !== undefined,
  );
  for (const folder of foldersOf(`${comparison.name}x`))
    if (liveRecord(await fileIfPermitted(store, folder)) && !liveRecord(await past.file(folder)))
      newer.push(folder);
  const files = new Set(newer);
  const variants = new Map(newer.map((name) => [foldedName(name), name]));
  const parents = new Set(newer.flatMap(foldersOf));
  const obstacles = new Map<string, string>();
  for (const name of names.filter((each) => existed(each) && !refused.has(each))) {
    const obstacle =
      parents.has(name) || folders.has(`${name}/`)
        ? `${name}/`
        : (variants.get(foldedName(name)) ?? foldersOf(name).find((folder) => files.has(folder)));
    if (obstacle !== undefined) obstacles.set(name, obstacle);
  }
  return obstacles;
}
