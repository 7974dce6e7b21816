import { realpath } from 'node:fs/promises';
import { basename } from 'node:path';
import { unlessRefused } from './fileSystem.js';

/** The start of an absolute path that cannot be resolved here: a drive, a network share, a home directory. */
const OTHER_ROOT = /^(?:[a-z]:|~|\$\{?HOME\}?|%\w+%|\/)\//i;

/** A rule without invisible characters, surrounding spaces, `./` and backslashes. What it matches is held back. */
export function withoutTypos(line: string): string {
  return line
    .replaceAll(/[\p{Cc}\p{Cf}]/gu, '')
    .replaceAll(/\p{Z}/gu, ' ')
    .trim()
    .replaceAll(/\\(?![ #![\]])/g, '/')
    .replace(/^(!?)\.\//, '$1/');
}

/**
 * The patterns that the author of a line of the ignore file may have meant, the line itself included. The line is valid
 * as it stands, so these guesses only hold back files that the store does not have.
 *
 * @param folder the real path of the synced folder
 * @param isLegacy the file is not Unicode, so its code page is a guess
 */
export async function patternsMeantBy(line: string, folder: string, isLegacy: boolean): Promise<string[]> {
  const visible = line
    .replaceAll(/[\p{Cc}\p{Cf}]/gu, (character) => (character === '\t' ? ' ' : ''))
    .replaceAll(/\p{Z}/gu, ' ')
    .trim();
  // Only a comment that could be a file name, such as `#draft#`, is a candidate.
  if (visible.startsWith('#')) return /^#[^\s*?\\[]+$/.test(visible) ? [`\\${visible}`] : [];
  const sign = visible.startsWith('!') ? '!' : '';
  const meant = new Set([visible.slice(sign.length)]);
  const add = (correct: (pattern: string) => string | readonly string[]): void => {
    for (const pattern of [...meant].flatMap(correct)) meant.add(pattern);
  };
  // `Track #*` and `Track #1*` have no comment, but `a.key # or *.pem?` has one.
  add((pattern) => pattern.replace(/ +#(?: +[^ *?[].*|[^*?[]*)$/, ''));
  add((pattern) => pattern.replace(/^["'“‘](.+)["'”’]$/, '$1'));
  add((pattern) => pattern.replaceAll(/\\(?![ #![\]])/g, '/').replace(/^\.\//, '/'));
  for (const pattern of [...meant]) meant.add((await withinFolder(pattern, folder)) ?? pattern);
  add(withBracesExpanded);
  add((pattern) => pattern.replaceAll(/(?<!\\)[[\]]/g, '\\$&'));
  if (isLegacy) add((pattern) => pattern.replaceAll(/[^\0-\x7f]/g, '[\u00a1-\ud7ff]'));
  const corrected = [...meant].filter((pattern) => pattern !== '').map((pattern) => `${sign}${pattern}`);
  return [...new Set([line, ...corrected])];
}

/** A rule that matches this name, and is safe to print. */
export function ruleFor(name: string): string {
  return `/${name.replaceAll(/[\\*?[\]]| $/g, '\\$&').replaceAll(/[\p{Cc}\p{Cf}]/gu, '?')}`;
}

/** The anchored rule for an absolute path that leads into the folder; undefined for any other pattern. */
async function withinFolder(pattern: string, folder: string): Promise<string | undefined> {
  if (OTHER_ROOT.test(pattern)) {
    const name = `/${basename(folder)}/`;
    const at = pattern.indexOf(name);
    return at === -1 ? undefined : pattern.slice(at + name.length - 1);
  }
  if (!pattern.startsWith('/')) return undefined;
  for (let end = pattern.indexOf('/', 1); end !== -1; end = pattern.indexOf('/', end + 1))
    if ((await unlessRefused(realpath(pattern.slice(0, end)))) === folder) return pattern.slice(end);
  return undefined;
}

/** `*.{key,pem}` as a shell reads it. */
function withBracesExpanded(pattern: string): string[] {
  const [, before = '', choices, after = ''] = /^([^{]*)\{([^{}]*,[^{}]*)\}(.*)$/.exec(pattern) ?? [];
  return choices?.split(',').map((choice) => `${before}${choice.trim()}${after}`) ?? [];
}
