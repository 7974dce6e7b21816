import ignore from 'ignore';
import {
  compareDepths,
  escapePath,
  isRule,
  type MarkedRule,
  nestedMatcher,
} from '../../protocol/ignoreLines.js';
import {
  FINDER_FILE,
  foldersAbove,
  IGNORE_FILE,
  OWN_FOLDER,
  type Profile,
} from '../../protocol/treeNames.js';
import { pushAll } from '../../util/arrays.js';
import { RuleFiles, type RuleFile } from './ruleFiles.js';

/** The rules that precede those of every folder. */
const BUILT_IN: readonly MarkedRule[] = [{ rule: FINDER_FILE }];

/** The ignore files of the store above the folder's prefix, by name; undefined for one that cannot be fetched. */
export interface OuterFiles {
  readonly prefix: string;
  readonly files: ReadonlyMap<string, Buffer | undefined>;
}

/** The lines of those files, by name. */
export type OuterRules = Readonly<Record<string, readonly string[]>>;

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
  /** Undefined if there are none. */
  readonly outerRules?: OuterRules | undefined;
  /** Tests whether a name would be ignored under other outer rules. */
  readonly isIgnoredUnder?: (outerRules: OuterRules) => (name: string) => boolean;
  /** The rules that this folder would have with these ignore files, by name; undefined for one that cannot be fetched. */
  readonly parse?: (files: ReadonlyMap<string, Buffer | undefined>) => Promise<IgnoreRules>;
  /** The rules that the folder has by now. */
  readonly reread?: () => Promise<IgnoreRules>;
}

/**
 * The rules of the ignore files above a folder, in it, and in a tree in its subfolders, which apply as in git.
 *
 * @param last earlier rules, which are returned if their files have not changed; no new files are looked for then
 */
export async function ignoreRules(
  folder: string,
  profile: Profile = 'tree',
  last?: IgnoreRules,
  outerFiles: OuterFiles = { prefix: '', files: new Map() },
): Promise<IgnoreRules> {
  const reader = new RuleFiles(folder);
  const parseAll = (texts: OuterFiles['files']): Promise<RuleFile[]> =>
    Promise.all([...texts].map(([name, bytes]) => reader.parse(name, bytes)));
  const outer = await parseAll(outerFiles.files);
  if (last !== undefined) {
    const known = await Promise.all([...(last.ruleFiles ?? [])].map((name) => reader.read(name)));
    if (JSON.stringify([outer, known]) === last.source) return last;
  }
  const setting = { ignorecase: await reader.ignoresCase(), prefix: outerFiles.prefix, outer };
  const files: RuleFile[] = [];
  let rules = rulesOf(files, setting);
  // One depth at a time, because the rules of the outer folders decide which subfolders are read.
  for (let directories = ['']; directories.length > 0;) {
    const found = await reader.findIn(directories);
    pushAll(files, found.files);
    if (found.files.length > 0) rules = rulesOf(files, setting);
    const { isIgnored } = rules;
    directories = profile === 'tree' ? found.subfolders.filter((path) => !isIgnored(path)) : [];
  }
  const topFiles = files.filter(({ name }) => name === IGNORE_FILE);
  return {
    ...rules,
    source: JSON.stringify([outer, files]),
    ruleFiles: new Set(files.map(({ name }) => name)),
    linkTargets: files.flatMap(({ linkTarget }) => linkTarget ?? []),
    isIgnoredAtTop: rulesOf(topFiles, setting).isIgnored,
    outerRules:
      outer.length === 0 ? undefined : Object.fromEntries(outer.map(({ name, lines }) => [name, lines])),
    isIgnoredUnder: (other) => {
      const otherFiles = Object.entries(other).map(([name, lines]) => ({ name, lines, suspects: [] }));
      return rulesOf(files, { ...setting, outer: otherFiles }).isIgnored;
    },
    reread: () => ignoreRules(folder, profile, undefined, outerFiles),
    parse: async (incoming) => {
      const all = [...files.filter(({ name }) => !incoming.has(name)), ...(await parseAll(incoming))];
      return rulesOf(
        all.sort((a, b) => compareDepths(a.name, b.name)),
        setting,
      );
    },
  };
}

/** What a folder's own ignore files are read against. */
interface Setting {
  readonly ignorecase: boolean;
  readonly prefix: string;
  readonly outer: readonly RuleFile[];
}

/** An ignore file with its name in the store. Its `name` is the one for messages. */
type PlacedFile = RuleFile & { readonly path: string };

/** The outer files come first. They never ignore the prefix itself, because the user has asked for that folder. */
function placeFiles(files: readonly RuleFile[], { prefix, outer }: Setting): PlacedFile[] {
  const above = foldersAbove(prefix).flatMap((folder) => {
    const path = folder + IGNORE_FILE;
    const next = prefix.slice(folder.length, prefix.indexOf('/', folder.length));
    const { lines = [], suspects = [], problem } = outer.find(({ name }) => name === path) ?? {};
    return {
      path,
      name: `${path} in the store`,
      lines: [...lines, `!/${escapePath(next.normalize())}/`],
      suspects,
      problem: problem && `in the store, above the prefix, ${problem}`,
    };
  });
  return [...above, ...files.map((file) => ({ ...file, path: prefix + file.name }))];
}

/**
 * An upload cannot be taken back, so a name that a rule misses only by letter case, or because its brackets or its `#`
 * are syntax, is not synced either, and is reported.
 */
function rulesOf(ownFiles: readonly RuleFile[], setting: Setting): IgnoreRules {
  const files = placeFiles(ownFiles, setting);
  const matcher = (
    isCaseIgnored: boolean,
    select: (file: RuleFile) => MarkedRule[],
    first: readonly MarkedRule[] = [],
  ) => {
    const selected = files.map((file) => [file.path, select(file)] as const);
    const test = nestedMatcher(ignore, isCaseIgnored, [[IGNORE_FILE, first], ...selected]);
    return (name: string) => test(setting.prefix + name);
  };
  const exact = matcher(
    setting.ignorecase,
    ({ lines }) => lines.filter(isRule).map((rule) => ({ rule })),
    BUILT_IN,
  );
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
