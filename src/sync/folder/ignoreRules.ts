import ignore from 'ignore';
import { compareDepths, isRule, type MarkedRule, nestedMatcher } from '../../protocol/ignoreLines.js';
import { IGNORE_FILE, OWN_FOLDER, type Profile } from '../../protocol/treeNames.js';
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
  const matcher = (isCaseIgnored: boolean, select: (file: RuleFile) => MarkedRule[]) =>
    nestedMatcher(
      ignore,
      isCaseIgnored,
      files.map((file) => [file.name, select(file)]),
    );
  const exact = matcher(ignorecase, ({ lines }) => lines.filter(isRule).map((rule) => ({ rule })));
  const suspected = matcher(true, ({ suspects }) => suspects.map((rule) => ({ rule })));
  const lenient = matcher(true, ({ name, lines }) =>
    lines.flatMap((line, index) => {
      const literal = line.replaceAll(/^#|(?<!\\)[[\]]/g, '\\$&');
      const mark = `line ${index + 1} of ${name}`;
      return [...new Set([line, literal])].filter(isRule).map((rule) => ({ rule, mark }));
    }),
  );
  // The state of a folder that is synced on its own has that folder's trash.
  const isExact = (name: string): boolean =>
    `/${name}`.includes(`/${OWN_FOLDER}/`) || exact(name)?.ignored === true;
  const nearRule = (name: string): string | undefined => lenient(name)?.rule?.mark;
  return {
    isIgnored: (name) => isExact(name) || nearRule(name) !== undefined,
    problem: files.find(({ problem }) => problem !== undefined)?.problem,
    mayCover: (name) => suspected(name)?.ignored === true,
    doubtAbout: (name) => {
      const rule = isExact(name) ? undefined : nearRule(name);
      return (
        rule &&
        `${rule} almost matches it: to ignore it, spell the rule as the name, with \\ before [ and #; to sync it, add that line with ! in front`
      );
    },
  };
}
