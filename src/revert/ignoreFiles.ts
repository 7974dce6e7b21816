// Sync holds back only the existing files that a change of the rules uncovers, so a revert removes no rule.
import {
  compareDepths,
  doubtAboutLine,
  isRule,
  linesOf,
  type MarkedRule,
  nestedMatcher,
} from '../protocol/ignoreLines.js';
import { liveRecord, type NamedRecord } from '../protocol/records.js';
import { IGNORE_FILE, isAttributesEntry, isIgnoreFile } from '../protocol/treeNames.js';
import { EncodingError, utf8Text } from '../util/utf8.js';
import { printableWord } from '../config/advice.js';
import { type Comparison, covers, foldersOf, namesIn, type Plan, refuse } from './plan.js';
import { bytesOf, fileIfPermitted, type Past, RevertError, type RevertStore } from './store.js';

const BYTES_MAX = 1024 * 1024;

/** The texts of an ignore file; undefined if they cannot be read. */
interface Versions {
  readonly now: string | undefined;
  readonly then: string | undefined;
  /** After the revert. */
  readonly next: string | undefined;
}

/** Corrects the plan for a prefix, or for a name that a program has suggested, and adds warnings to it. */
export async function respectIgnoreRules(store: RevertStore, scope: Comparison, plan: Plan): Promise<void> {
  const { name: prefix, past, present, isSuggested = false } = scope;
  const names = namesIn(scope).filter((name) => !isAttributesEntry(name));
  const returns = (name: string): boolean => plan.steps.has(name) && !liveRecord(present.records.get(name));
  const remedy = isSuggested ? 'give its name to surfstore revert' : 'give its name';
  const above = [IGNORE_FILE, ...foldersOf(`${prefix}x`).map((folder) => `${folder}/${IGNORE_FILE}`)];
  const files = new Map<string, Versions>();
  for (const file of [...new Set([...above, ...names.filter(isIgnoreFile)])].sort(compareDepths)) {
    const isListed = covers(scope, file);
    const shown = JSON.stringify(file);
    const record = isListed ? present.records.get(file) : await fileIfPermitted(store, file);
    if (!isListed && record === undefined && names.some(returns))
      plan.warnings.push(`the token cannot read ${shown}, which may ignore the deleted files that return`);
    if (liveRecord(record) === undefined && !plan.steps.has(file)) continue;
    const old =
      isListed && (past.authored === undefined || plan.steps.has(file))
        ? past.records.get(file)
        : await past.file(file);
    const now = await readText(store, store, record);
    const then = await readText(store, past, old);
    if (now === undefined && old?.revision === record?.revision && past.backup === undefined) continue;
    if (plan.steps.has(file) && (isSuggested || file !== prefix)) keepRules(plan, file, remedy, now, then);
    files.set(file, { now, then, next: plan.steps.has(file) ? (plan.texts.get(file) ?? then ?? '') : now });
  }
  // Rules that sync does not trust may ignore anything.
  const ruleNext = await matcher(files, ({ next, then }) =>
    isTrusted(next) || next === then ? (next ?? '*') : '*',
  );
  const ruleThen = await matcher(files, ({ then }) => then ?? '');
  for (const name of names) {
    const { file = '', rule } = ruleNext(name) ?? {};
    const { now, then, next } = files.get(file) ?? {};
    if (rule === undefined || plan.steps.get(name)?.delete === true) continue;
    const shown = JSON.stringify(file);
    const isKnown = isTrusted(next);
    const reason = `the rule ${JSON.stringify(rule)} in ${shown} ignores it now`;
    const cause = isKnown ? reason : `${shown} cannot be read or has a doubtful rule, and may ignore it`;
    const isStored = plan.steps.has(name) || liveRecord(present.records.get(name)) !== undefined;
    if (returns(name) && !(next !== undefined && ruleThen(name) !== undefined))
      refuse(plan, name, `${cause}; change that file, or ${remedy}`);
    else if (isKnown && isStored && (plan.steps.has(name) || next !== then || now !== then))
      plan.warnings.push(
        `${JSON.stringify(name)} is in the store after the revert, although ${reason}, so sync leaves its local copies alone; to delete it, run: surfstore rm ${name.startsWith('-') ? '-- ' : ''}${printableWord(name)}`,
      );
  }
}

function isTrusted(text: string | undefined): boolean {
  return text !== undefined && linesOf(text).every((line) => doubtAboutLine(line) === undefined);
}

/** Changes the step of an ignore file that would lose a rule. A text is undefined if it cannot be read. */
function keepRules(plan: Plan, file: string, remedy: string, now?: string, then?: string): void {
  const lost = lostRules(now, then);
  const isDeleted = plan.steps.get(file)?.delete === true;
  if (lost.length === 0 && !(isDeleted && now === undefined)) return;
  const text = [...(then ? [then.replace(/\r?\n$/, '')] : []), ...lost, ''].join('\n');
  const advice = `to revert it exactly, ${remedy}`;
  if (then === undefined) refuse(plan, file, `its old rules cannot be read; ${advice}`);
  else if (isDeleted || text === now) {
    plan.steps.delete(file);
    plan.skipped.set(file, `it has newer rules; ${advice}`);
  } else plan.texts.set(file, text);
  if (then !== undefined && !isDeleted)
    plan.warnings.push(
      `${JSON.stringify(file)} ${text === now ? 'already has' : 'gets'} its old rules, followed by its newer ones, so that no ignored file is uploaded; ${advice}`,
    );
}

/**
 * The rules of `now` that must follow `then`, so that both together ignore all that `now` ignores. The last matching
 * line decides, so a rule is lost if it is missing, or if a new exception follows it.
 */
export function lostRules(now = '', then = ''): string[] {
  const before = positionsOfRules(now);
  const after = positionsOfRules(then);
  const exceptions = [...after].filter(([line]) => line.startsWith('!'));
  const isLost = (rule: string, at: number, thenAt = after.get(rule)): boolean =>
    thenAt === undefined ||
    exceptions.some(([line, lineAt]) => lineAt > thenAt && (before.get(line) ?? -1) < at);
  return [...before].flatMap(([rule, at]) => (!rule.startsWith('!') && isLost(rule, at) ? rule : []));
}

function positionsOfRules(text: string): Map<string, number> {
  return new Map(
    linesOf(text)
      .filter(isRule)
      .map((line, at) => [line, at]),
  );
}

/** Returns a function that finds the rule which ignores a name. @param files those of outer folders first */
async function matcher(
  files: ReadonlyMap<string, Versions>,
  textOf: (versions: Versions) => string,
): Promise<(name: string) => { readonly file: string; readonly rule: string } | undefined> {
  if (files.size === 0) return () => undefined;
  const origins: { file: string; rule: string }[] = [];
  const marked = (file: string, text: string): MarkedRule[] =>
    linesOf(text)
      .filter(isRule)
      .map((rule) => ({ rule, mark: String(origins.push({ file, rule }) - 1) }));
  // The client library needs no other package, so this one is loaded on first use.
  const { default: ignore } = await import('ignore');
  const test = nestedMatcher(
    ignore,
    true,
    [...files].map(([file, versions]) => [file, marked(file, textOf(versions))]),
  );
  return (name) => origins[Number(test(name)?.rule?.mark)];
}

/** Empty if the file is missing. Undefined if it cannot be read, or is not UTF-8. */
async function readText(
  store: RevertStore,
  source: Pick<Past, 'read'>,
  record: NamedRecord | undefined,
): Promise<string | undefined> {
  const file = liveRecord(record);
  if (file === undefined || !('hashlist' in file)) return '';
  try {
    return utf8Text(await bytesOf(source.read(file), BYTES_MAX), file.name).normalize();
  } catch (error) {
    if (error instanceof RevertError || error instanceof EncodingError || store.kindOf(error) === 'ofFile')
      return undefined;
    throw error;
  }
}
