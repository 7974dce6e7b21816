// The lines of `.surfignore`, as sync and revert read them. The syntax is that of `.gitignore`.
import type ignore from 'ignore';
import { folderOf } from './treeNames.js';

/** Lines that git accepts, but reads differently from what their author most likely meant. */
const DOUBTS: readonly { readonly form: RegExp; readonly advice: string }[] = [
  { form: /\s#/, advice: 'has a comment after a rule: move it to a line of its own, or write \\# for a #' },
  { form: /^!?\s/, advice: 'begins with a space: remove it' },
  { form: /(?! )[\p{Cc}\p{Cf}\p{Z}]/u, advice: 'has an invisible character: remove it, or write * for it' },
  { form: /^!?["'“‘].*["'”’]\/? *$/, advice: 'is in quotes: remove them' },
  {
    form: /\\(?![ #![\]])/,
    advice: 'has a backslash: separate folders with /, write a dot without it, and [*] for a *',
  },
  { form: /\{[^{}]*,[^{}]*\}/, advice: 'has a list in braces: write a line for each item' },
  {
    form: /^!?(?:\.\.?|[a-z]:|~|\$\{?HOME\}?|%\w+%|\/)\//i,
    advice: 'does not begin with a name: write the path from the folder of this file, such as /keys/id',
  },
];

/**
 * The backslash of `\.env` or `*\.pem`. Read as a separator of Windows, it would match no more than it does as an escape.
 * A `$` at the end suggests a regular expression, which would match nothing.
 */
const HARMLESS_ESCAPE = /(?<=(?:^!?|\/)\**)\\(?=\.\w[^$]*$)/g;

export function linesOf(text: string): string[] {
  return text.normalize().split(/\r?\n|\r/);
}

export function isRule(line: string): boolean {
  return !/^\s*(?:#|$)/.test(line);
}

/** What is wrong with a line, and how to correct it; undefined if nothing is. */
export function doubtAboutLine(line: string): string | undefined {
  const plain = line.replaceAll(HARMLESS_ESCAPE, '');
  return isRule(line) ? DOUBTS.find(({ form }) => form.test(plain))?.advice : undefined;
}

/** A rule, and the mark by which a match reports it. */
export interface MarkedRule {
  readonly rule: string;
  readonly mark?: string;
}

/**
 * Returns a function that tests a name against only the ignore files above it, so that many such files cost no more
 * than a few. Names from other clients may not be valid paths, which no rule can match.
 *
 * @param files the name and the rules of each; those of outer folders first, because the last match decides
 */
export function nestedMatcher(
  create: typeof ignore,
  ignorecase: boolean,
  files: readonly (readonly [string, readonly MarkedRule[]])[],
): (name: string) => ignore.TestResult | undefined {
  const byFolder = new Map<string, ignore.Ignore>();
  const keyOf = (name: string): string => folderOf(name).normalize().toLowerCase();
  const nearest = (folder: string): ignore.Ignore | undefined =>
    byFolder.get(folder) ?? (folder === '' ? undefined : nearest(folderOf(folder.slice(0, -1))));
  for (const [file, rules] of files) {
    const matcher = create({ ignorecase }).add(nearest(keyOf(file)) ?? []);
    for (const { rule, mark = '' } of rules) matcher.add({ pattern: patternOf(file, rule), mark });
    byFolder.set(keyOf(file), matcher);
  }
  return (name) => (create.isPathValid(name) ? nearest(keyOf(name))?.test(name.normalize()) : undefined);
}

/** A rule of an ignore file in any folder, as a pattern for whole paths. */
function patternOf(file: string, rule: string): string {
  const folder = folderOf(file).normalize();
  if (folder === '') return rule;
  const sign = rule.startsWith('!') ? '!' : '';
  const pattern = rule.slice(sign.length);
  if (/^\/? *$/.test(pattern)) return '';
  const isAnchored = pattern.trimEnd().slice(0, -1).includes('/');
  return `${sign}/${escapePath(folder)}${isAnchored ? pattern.replace(/^\//, '') : `**/${pattern}`}`;
}

/** A pattern that matches only this path. */
export function escapePath(path: string): string {
  return path.replaceAll(/[\\*?[\]]/g, '\\$&');
}

/** Sorts the ignore files of outer folders first. */
export function compareDepths(a: string, b: string): number {
  return a.split('/').length - b.split('/').length;
}
