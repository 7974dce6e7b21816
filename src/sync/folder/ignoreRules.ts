import { isUtf8 } from 'node:buffer';
import { lstat, readdir, readFile, realpath, stat } from 'node:fs/promises';
import { join, relative, sep } from 'node:path';
import ignore from 'ignore';
import { shown } from '../../config/savedText.js';
import { IGNORE_FILE, OWN_FOLDER, MISNAMED_FILE, CONFLICT_COPY } from '../../protocol/treeNames.js';
import { decodeText, utf16OrderOf } from '../../util/decodeText.js';
import { systemCodeOf, unlessRefused } from './fileSystem.js';
import { FolderError } from './folder.js';
import { patternsMeantBy, withoutTypos } from './nearMisses.js';

const LINE_FEED = 0x0a;

/** Why the user may not have meant to ignore a name. */
export interface Doubt {
  /** The rule, and what to do. */
  readonly reason: string;
  /** The rule differs only in letter case, which is most likely intended: `*.log` and `NOTES.LOG`. */
  readonly isOnlyCase: boolean;
}

/** For a name that is not ignored: a rule that may have been meant for it. */
export type RuleGuess = (name: string) => string | undefined;

/** The names that the user does not want synced; a folder's name ends with a slash. */
export interface IgnoreRules {
  readonly isIgnored: (name: string) => boolean;
  /** Differs whenever the files that the rules were read from differ. */
  readonly source?: string | undefined;
  /** For a name that is ignored only because a rule almost matches it. */
  readonly doubtAbout?: ((name: string) => Doubt | undefined) | undefined;
  /**
   * Guesses what the rules that are not in git's syntax were meant for; undefined if there are no such rules.
   *
   * @param existing a rule that matches one of these names means only what it says
   */
  readonly guess?: ((existing: readonly string[]) => RuleGuess) | undefined;
  /** The rules that this folder would have with another ignore file; undefined when the bytes are not text. */
  readonly parse?: (bytes: Buffer) => Promise<IgnoreRules | undefined>;
  /** The rules that the folder has by now; undefined when they cannot be read. */
  readonly reread?: () => Promise<IgnoreRules | undefined>;
  /** The file behind the ignore file, which may be a symbolic link; relative to the folder. */
  readonly linkTarget?: string | undefined;
}

/** A line of a file of rules. */
interface Rule {
  readonly file: string;
  readonly line: string;
  /** The line, with and without its typos. */
  readonly written: readonly string[];
  /** Other patterns that its author may have meant. */
  readonly guessed: readonly string[];
}

interface RuleFile {
  readonly name: string;
  readonly lines: readonly string[];
  /** The file is in a single-byte code page, not in Unicode. */
  readonly isLegacy: boolean;
}

/**
 * The rules of `.surfignore`, written as in `.gitignore`. An upload cannot be taken back, so a file that a rule misses
 * only by a typo is not synced either, and is reported.
 *
 * @param last earlier rules, which are returned if their files have not changed
 * @throws FolderError
 */
export async function ignoreRules(folder: string, last?: IgnoreRules): Promise<IgnoreRules> {
  const mainFile = await readRuleFile(folder, IGNORE_FILE);
  const names = mainFile === undefined ? [] : ((await unlessRefused(readdir(folder))) ?? []);
  const others: RuleFile[] = [];
  for (const name of mainFile === undefined
    ? [MISNAMED_FILE]
    : names.filter((each) => each.startsWith(CONFLICT_COPY))) {
    const file = await readRuleFile(folder, name);
    if (file !== undefined) others.push(file);
  }
  const target = await unlessRefused(realpath(join(folder, IGNORE_FILE)));
  const linkTarget = target && relative(await realpath(folder), target).replaceAll(sep, '/');
  const source = JSON.stringify([mainFile, others, linkTarget]);
  if (last?.source === source) return last;
  return {
    source,
    linkTarget,
    reread: () =>
      ignoreRules(folder).catch((error: unknown) => {
        if (error instanceof FolderError) return undefined;
        throw error;
      }),
    ...(mainFile === undefined && others.length === 0
      ? { isIgnored: () => false }
      : await rulesOf(folder, mainFile, others)),
    parse: async (bytes) => {
      const file = ruleFileOf(IGNORE_FILE, bytes);
      return file && (await rulesOf(folder, file, []));
    },
  };
}

/** @param others files whose rules are not in force, but were meant to be */
async function rulesOf(
  folder: string,
  mainFile: RuleFile | undefined,
  others: readonly RuleFile[],
): Promise<IgnoreRules> {
  // As in git, letter case counts unless the disk ignores it.
  const exists = async (name: string): Promise<boolean> =>
    (await unlessRefused(stat(join(folder, name)))) !== undefined;
  const ignorecase = (await exists(IGNORE_FILE.toUpperCase())) || (await exists(OWN_FOLDER.toUpperCase()));
  const exact = ignore({ ignorecase }).add(mainFile?.lines ?? []);
  const anyCase = ignore({ ignorecase: true }).add(mainFile?.lines ?? []);
  const lenient = ignore({ ignorecase: true });
  const origins: Rule[] = [];
  for (const { name, lines, isLegacy } of mainFile === undefined ? others : [...others, mainFile])
    for (const line of lines) {
      const written = [...new Set([line, withoutTypos(line)])];
      const guessed = (await patternsMeantBy(line, folder, isLegacy)).filter(
        (each) => !written.includes(each),
      );
      const mark = String(origins.push({ file: name, line, written, guessed }) - 1);
      for (const pattern of written) lenient.add({ pattern, mark });
    }
  const widest = origins.some(({ guessed }) => guessed.length > 0) ? guessOf(origins, []) : undefined;
  return {
    isIgnored: (name) => test(exact, name)?.ignored === true || test(lenient, name)?.ignored === true,
    guess: widest && ((existing) => (existing.length === 0 ? widest : guessOf(origins, existing))),
    doubtAbout: (name) => {
      const origin = origins[Number(test(lenient, name)?.rule?.mark)];
      if (origin === undefined || test(exact, name)?.ignored === true) return undefined;
      const isOnlyCase = test(anyCase, name)?.ignored === true;
      return { reason: adviceFor(name, origin.file, origin.line), isOnlyCase };
    },
  };
}

function guessOf(rules: readonly Rule[], existing: readonly string[]): RuleGuess {
  const meant = ignore({ ignorecase: true });
  for (const { line, written, guessed } of rules) {
    const literal = ignore({ ignorecase: true }).add(written);
    const isLiteral = guessed.length === 0 || existing.some((name) => test(literal, name)?.ignored === true);
    for (const pattern of isLiteral ? written : [...written, ...guessed]) meant.add({ pattern, mark: line });
  }
  return (name) => {
    const result = test(meant, name);
    return result?.ignored === true ? result.rule?.mark : undefined;
  };
}

/** Names from other clients may not be valid paths, which no rule can match. */
function test(rules: ignore.Ignore, name: string): ignore.TestResult | undefined {
  return ignore.isPathValid(name) ? rules.test(name.normalize()) : undefined;
}

function adviceFor(name: string, file: string, rule: string): string {
  if (file === MISNAMED_FILE)
    return `${file} has the rule ${shown(rule)}: rename that file to ${IGNORE_FILE}`;
  if (file !== IGNORE_FILE)
    return `${file} has the rule ${shown(rule)}: move the rules that you need to ${IGNORE_FILE}, and delete that copy`;
  return `the rule ${shown(rule)} in ${file} almost matches it: write the rule as the name is spelled, or add ${JSON.stringify(`!${name}`)} to sync it`;
}

/** Undefined when there is no such file. */
async function readRuleFile(folder: string, name: string): Promise<RuleFile | undefined> {
  const path = join(folder, name);
  const unreadable = (why: string): FolderError => new FolderError(`${name} cannot be read: ${why}`);
  let bytes: Buffer;
  try {
    // Reading a pipe would never end.
    if (!(await stat(path)).isFile()) throw unreadable('it is not a file');
    bytes = await readFile(path);
  } catch (error) {
    const code = systemCodeOf(error);
    if (code !== 'ENOENT') throw code === '' ? error : unreadable(code);
    if ((await unlessRefused(lstat(path)))?.isSymbolicLink() !== true) return undefined;
    throw unreadable('it is a symbolic link to a missing file; restore that file, or remove the link');
  }
  const file = ruleFileOf(name, bytes);
  if (file === undefined) throw unreadable('it is not text, or mixes two encodings; save it as UTF-8');
  return file;
}

/** Undefined when the bytes are not text. */
function ruleFileOf(name: string, bytes: Buffer): RuleFile | undefined {
  const text = decodeText(bytes);
  // `>>` appends in the shell's encoding, whatever the file's is. UTF-16 that ends in a one-byte newline shows that
  // too.
  const isMixed =
    text.includes('\0') || (bytes.includes(0) && bytes.at(-1) === LINE_FEED && bytes.at(-2) !== 0);
  if (isMixed) return undefined;
  const isLegacy = utf16OrderOf(bytes) === undefined && !isUtf8(bytes);
  return { name, lines: text.normalize().split(/\r?\n|\r/), isLegacy };
}
