// A revert never publishes an ignored file: it removes no ignore rule, and restores no file that a newer rule ignores.
import { liveRecord, type NamedRecord } from '../protocol/records.js';
import {
  CONFLICT_COPY,
  directoryOf,
  IGNORE_FILE,
  isAttributesEntry,
  MISNAMED_FILE,
} from '../protocol/treeNames.js';
import { decodeText } from '../util/decodeText.js';
import { type Comparison, covers, foldersOf, namesIn, type Plan, refuse } from './plan.js';
import { bytesOf, fileIfPermitted, type Past, RevertError, type RevertStore } from './store.js';

const BYTES_MAX = 1024 * 1024;

type Rules = readonly string[];

/** Sync obeys these files at the top of a folder. With `--prefix`, that can be any folder of the store. */
export function isIgnoreFile(path: string): boolean {
  const name = path.slice(path.lastIndexOf('/') + 1);
  return name === IGNORE_FILE || name === MISNAMED_FILE || name.startsWith(CONFLICT_COPY);
}

/** Corrects a plan. An ignore file that the user has named is reverted whatever its rules are. */
export async function respectIgnoreRules(
  store: RevertStore,
  comparison: Comparison,
  plan: Plan,
): Promise<void> {
  const { name: prefix, past, present, isSuggested = false } = comparison;
  const names = namesIn(comparison);
  const remedy = isSuggested ? 'give its name to surfstore revert' : 'give its name';
  const above = [IGNORE_FILE, ...foldersOf(`${prefix}x`).map((folder) => `${folder}/${IGNORE_FILE}`)];
  for (const file of new Set([...above, ...names.filter(isIgnoreFile)])) {
    const isListed = covers(comparison, file);
    const record = isListed ? present.records.get(file) : await fileIfPermitted(store, file);
    if (liveRecord(record) === undefined && !plan.steps.has(file)) continue;
    const old = isListed ? past.records.get(file) : await past.file(file);
    if (old?.revision === record?.revision && past.backup === undefined) continue;
    const [now, then] = [await rulesIn(store, store, record), await rulesIn(store, past, old)];
    if (
      plan.steps.has(file) &&
      (isSuggested || file !== prefix) &&
      !(now && then && ignoresAllOf(then, now))
    ) {
      const reason = `sync could then upload files that it ignores now; to revert this file nevertheless, ${remedy}`;
      plan.steps.delete(file);
      (liveRecord(old) === undefined ? plan.skipped : plan.refused).set(file, reason);
    }
    if (now === undefined) {
      // Only a file that is deleted now can become public again.
      for (const name of [...plan.steps.keys()].filter(await matcherOf(file, ['*'])))
        if (liveRecord(present.records.get(name)) === undefined)
          refuse(
            plan,
            name,
            `${JSON.stringify(file)} cannot be read, and may ignore it; repair that file, or ${remedy}`,
          );
      continue;
    }
    if (now.join('\n') === then?.join('\n')) continue;
    const [isIgnored, wasIgnored] = [await matcherOf(file, now), await matcherOf(file, then ?? [])];
    const rule = `a rule in ${JSON.stringify(file)}`;
    if (plan.steps.has(file))
      for (const name of plan.newer.filter((each) => wasIgnored(each) && !isIgnored(each)))
        plan.warnings.push(
          `${JSON.stringify(name)} stays in the store, although ${rule} ignores it again; --delete-newer or rm deletes it`,
        );
    else
      for (const name of names) {
        if (liveRecord(past.records.get(name)) === undefined || !isIgnored(name) || wasIgnored(name))
          continue;
        if (plan.steps.has(name))
          refuse(plan, name, `${rule} ignores it now; remove that rule, or ${remedy}`);
        else
          plan.warnings.push(
            `sync does not restore local changes of ${JSON.stringify(name)}, because ${rule} ignores it now`,
          );
      }
  }
}

/**
 * Whether `next` ignores at least what `rules` ignores. The last matching line decides, so each rule must still exist,
 * and no new exception may follow it.
 */
export function ignoresAllOf(next: Rules, rules: Rules): boolean {
  const positionsIn = (lines: Rules): Map<string, number> => new Map(lines.map((line, at) => [line, at]));
  const [before, after] = [positionsIn(rules), positionsIn(next)];
  const exceptions = [...after].filter(([line]) => line.startsWith('!'));
  return [...before].every(([rule, at]) => {
    if (rule.startsWith('!')) return true;
    const nextAt = after.get(rule);
    return (
      nextAt !== undefined &&
      exceptions.every(([line, lineAt]) => lineAt < nextAt || (before.get(line) ?? -1) > at)
    );
  });
}

async function matcherOf(file: string, rules: Rules): Promise<(name: string) => boolean> {
  // The client library needs no other package, so this one is loaded on first use.
  const { default: ignore } = await import('ignore');
  const folder = directoryOf(file) === '' ? '' : `${directoryOf(file)}/`;
  const matcher = ignore().add(rules);
  return (name) => {
    const path = name.slice(folder.length).normalize();
    return (
      name.startsWith(folder) && !isAttributesEntry(name) && ignore.isPathValid(path) && matcher.ignores(path)
    );
  };
}

/** Undefined if the file cannot be read. */
async function rulesIn(
  store: RevertStore,
  source: Pick<Past, 'read'>,
  record: NamedRecord | undefined,
): Promise<Rules | undefined> {
  const file = liveRecord(record);
  if (file === undefined || !('hashlist' in file)) return [];
  try {
    const lines = decodeText(await bytesOf(source.read(file), BYTES_MAX))
      .normalize()
      .split(/[\r\n]/);
    return lines.filter((line) => line.trim() !== '' && !line.startsWith('#'));
  } catch (error) {
    if (error instanceof RevertError || store.kindOf(error) === 'ofFile') return undefined;
    throw error;
  }
}
