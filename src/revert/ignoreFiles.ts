// Sync itself holds back what a change of the rules uncovers. Its older releases do not, so a revert removes no rule.
import { liveRecord, type NamedRecord } from '../protocol/records.js';
import { folderOf, IGNORE_FILE, isAttributesEntry, isIgnoreFile } from '../protocol/treeNames.js';
import { decodeText } from '../util/decodeText.js';
import { printableWord } from '../config/advice.js';
import { type Comparison, covers, foldersOf, namesIn, type Plan, refuse } from './plan.js';
import { bytesOf, fileIfPermitted, type Past, RevertError, type RevertStore } from './store.js';

const BYTES_MAX = 1024 * 1024;

/** Corrects the plan for a prefix, or for a name that a program has suggested, and adds warnings to it. */
export async function respectIgnoreRules(store: RevertStore, scope: Comparison, plan: Plan): Promise<void> {
  const { name: prefix, past, present, isSuggested = false } = scope;
  const names = namesIn(scope).filter((name) => !isAttributesEntry(name));
  const returns = (name: string): boolean => plan.steps.has(name) && !liveRecord(present.records.get(name));
  const remedy = isSuggested ? 'give its name to surfstore revert' : 'give its name';
  const above = [IGNORE_FILE, ...foldersOf(`${prefix}x`).map((folder) => `${folder}/${IGNORE_FILE}`)];
  for (const file of new Set([...above, ...names.filter(isIgnoreFile)])) {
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
    // Rules that cannot be read may ignore anything.
    const rules = plan.steps.has(file) ? (plan.texts.get(file) ?? then ?? '') : now;
    const ruleNow = await matcher(file, rules ?? '*');
    const ruleThen = await matcher(file, then ?? '');
    for (const name of names) {
      const rule = ruleNow(name);
      const isOldRule = rules !== undefined && ruleThen(name) !== undefined;
      if (rule === undefined || plan.steps.get(name)?.delete === true) continue;
      const reason = `the rule ${JSON.stringify(rule)} in ${shown} ignores it now`;
      const cause = rules === undefined ? `${shown} cannot be read, and may ignore it` : reason;
      const isStored = plan.steps.has(name) || liveRecord(present.records.get(name)) !== undefined;
      if (returns(name) && !isOldRule) refuse(plan, name, `${cause}; change that file, or ${remedy}`);
      else if (rules !== undefined && isStored && (plan.steps.has(name) || rules !== then || now !== then))
        plan.warnings.push(
          `${JSON.stringify(name)} is in the store after the revert, although ${reason}, so sync leaves its local copies alone; to delete it, run: surfstore rm ${name.startsWith('-') ? '-- ' : ''}${printableWord(name)}`,
        );
    }
  }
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
      `${JSON.stringify(file)} ${text === now ? 'already has' : 'gets'} its old rules, followed by its newer ones, so that older clients upload no ignored file; ${advice}`,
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
  const rules = text.split(/[\r\n]/).filter((line) => line.trim() !== '' && !line.startsWith('#'));
  return new Map(rules.map((line, at) => [line, at]));
}

/** Returns a function that finds the rule which ignores a name. */
async function matcher(file: string, text: string): Promise<(name: string) => string | undefined> {
  // The client library needs no other package, so this one is loaded on first use.
  const { default: ignore } = await import('ignore');
  const folder = folderOf(file);
  const rules = ignore().add(text.split(/[\r\n]/));
  return (name) => {
    const path = name.slice(folder.length).normalize();
    const result = name.startsWith(folder) && ignore.isPathValid(path) ? rules.test(path) : undefined;
    return result?.ignored === true ? result.rule?.pattern : undefined;
  };
}

/** Empty if the file is missing or is not text, which sync refuses as rules. Undefined if it cannot be read. */
async function readText(
  store: RevertStore,
  source: Pick<Past, 'read'>,
  record: NamedRecord | undefined,
): Promise<string | undefined> {
  const file = liveRecord(record);
  if (file === undefined || !('hashlist' in file)) return '';
  try {
    const text = decodeText(await bytesOf(source.read(file), BYTES_MAX)).normalize();
    return text.includes('\0') ? '' : text;
  } catch (error) {
    if (error instanceof RevertError || store.kindOf(error) === 'ofFile') return undefined;
    throw error;
  }
}
