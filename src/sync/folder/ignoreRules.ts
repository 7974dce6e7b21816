import ignore from 'ignore';
import { compareDepths, isRule, patternOf } from '../../protocol/ignoreLines.js';
import { folderOf, IGNORE_FILE, OWN_FOLDER, type Profile } from '../../protocol/treeNames.js';
import { pushAll } from '../../util/arrays.js';
import { RuleFiles, type RuleFile } from './ruleFiles.js';

/** The names that the user does not want synced; a folder's name ends with a slash. */
export interface IgnoreRules {
  readonly isIgnored: (name: string) => boolean;
  /** Differs whenever the files that the rules were read from differ. */
  readonly source?: string | undefined;
  /** The names of those files. */
  readonly ruleFiles?: ReadonlySet<string> | undefined;
  /** The files behind those that are symbolic links; relative to the folder. */
  readonly linkTargets?: readonly string[];
  /** Why the rules cannot be trusted, and what to do. Nothing is uploaded or deleted meanwhile. */
  readonly problem?: string | undefined;
  /** Whether the rules that cannot be trusted may be meant for a name. */
  readonly mayCover?: (name: string) => boolean;
  /** For a name that is ignored only because a rule almost matches it: that rule's position, and what to do. */
  readonly doubtAbout?: ((name: string) => string | undefined) | undefined;
  /** Whether the rules of the top folder alone would ignore a name. */
  readonly isIgnoredAtTop?: (name: string) => boolean;
  /** The rules that this folder would have with these ignore files, by name; undefined for one that cannot be fetched. */
  readonly parse?: (files: ReadonlyMap<string, Buffer | undefined>) => Promise<IgnoreRules>;
  /** The rules that the folder has by now. */
  readonly reread?: () => Promise<IgnoreRules>;
}

/**
 * The rules of the ignore files in a folder, and in a tree in its subfolders, which apply as in git.
 *
 * @param last earlier rules, which are returned if their files have not changed; no new files are looked for then
 */
export async function ignoreRules(
  folder: string,
  profile: Profile = 'tree',
  last?: IgnoreRules,
): Promise<IgnoreRules> {
  const reader = new RuleFiles(folder);
  if (last !== undefined) {
    const known = await Promise.all([...(last.ruleFiles ?? [])].map((name) => reader.read(name)));
    if (JSON.stringify(known) === last.source) return last;
  }
  const ignorecase = await reader.ignoresCase();
  const files: RuleFile[] = [];
  let rules = rulesOf(files, ignorecase);
  // One depth at a time, because the rules of the outer folders decide which subfolders are read.
  for (let directories = ['']; directories.length > 0;) {
    const found = await reader.findIn(directories);
    pushAll(files, found.files);
    if (found.files.length > 0) rules = rulesOf(files, ignorecase);
    const { isIgnored } = rules;
    directories = profile === 'tree' ? found.subfolders.filter((path) => !isIgnored(path)) : [];
  }
  const topFiles = files.filter(({ name }) => name === IGNORE_FILE);
  return {
    ...rules,
    source: JSON.stringify(files),
    ruleFiles: new Set(files.map(({ name }) => name)),
    linkTargets: files.flatMap(({ linkTarget }) => linkTarget ?? []),
    isIgnoredAtTop: rulesOf(topFiles, ignorecase).isIgnored,
    reread: () => ignoreRules(folder, profile),
    parse: async (incoming) => {
      const theirs = await Promise.all([...incoming].map(([name, bytes]) => reader.parse(name, bytes)));
      const all = [...files.filter(({ name }) => !incoming.has(name)), ...theirs];
      return rulesOf(
        all.sort((a, b) => compareDepths(a.name, b.name)),
        ignorecase,
      );
    },
  };
}

/**
 * An upload cannot be taken back, so a name that a rule misses only by letter case, or because its brackets or its `#`
 * are syntax, is not synced either, and is reported.
 */
function rulesOf(files: readonly RuleFile[], ignorecase: boolean): IgnoreRules {
  const exact = ignore({ ignorecase });
  const lenient = ignore({ ignorecase: true });
  const suspected = ignore({ ignorecase: true });
  for (const { name, lines, suspects } of files) {
    for (const [index, line] of lines.entries()) {
      const mark = `line ${index + 1} of ${name}`;
      const literal = line.replaceAll(/^#|(?<!\\)[[\]]/g, '\\$&');
      if (isRule(line)) exact.add(patternOf(name, line));
      for (const rule of new Set([line, literal].filter(isRule)))
        lenient.add({ pattern: patternOf(name, rule), mark });
    }
    suspected.add(suspects.map((rule) => patternOf(name, rule)));
  }
  // The state of a folder that is synced on its own has that folder's trash.
  exact.add(`${OWN_FOLDER}/`);
  const hasRules = files.length > 0;
  const isExact = (name: string): boolean =>
    (hasRules || folderOf(name).includes(OWN_FOLDER)) && test(exact, name)?.ignored === true;
  const nearRule = (name: string): string | undefined =>
    hasRules ? test(lenient, name)?.rule?.mark : undefined;
  return {
    isIgnored: (name) => isExact(name) || nearRule(name) !== undefined,
    problem: files.find(({ problem }) => problem !== undefined)?.problem,
    mayCover: (name) => test(suspected, name)?.ignored === true,
    doubtAbout: (name) => {
      const rule = isExact(name) ? undefined : nearRule(name);
      return (
        rule &&
        `${rule} almost matches it: to ignore it, spell the rule as the name, with \\ before [ and #; to sync it, add that line with ! in front`
      );
    },
  };
}

/** Names from other clients may not be valid paths, which no rule can match. */
function test(rules: ignore.Ignore, name: string): ignore.TestResult | undefined {
  return ignore.isPathValid(name) ? rules.test(name.normalize()) : undefined;
}
