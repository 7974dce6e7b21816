// Reads the settings of a YAML, JSON or `.env` file, and recognizes such a file.
import { findSyntaxError, notJson } from '../../../protocol/valueInput.js';
import { messageOf } from '../../../util/errors.js';
import { readEnv } from './envFile.js';
import { lineAt, LineError, type RequireHeap, type Setting, type SettingsFormat } from './setting.js';

/** Parsing takes many times the size of a file. */
export const SETTINGS_MIB_MAX = 16;

const PARSED_BYTES_PER_CHAR = 8;
/** A line of equal signs alone may be part of a value. */
const CONFLICT_MARKER = /(?<![^\n])(?:<{7}|>{7})(?![^ \n])/;
/** The messages of V8 with this ending quote the text around the error. */
const QUOTING_END = 'is not valid JSON';
const UNEXPECTED = 'expected text in double quotes, a number, true, false, null, [ or {';

/** The names are not checked. @throws LineError, also while the result is read */
export async function readSettings(
  saved: string,
  format: SettingsFormat,
  requireHeap: RequireHeap,
): Promise<Iterable<Setting>> {
  const text = saved.replace(/\r\n?/g, '\n');
  const markerAt = text.search(CONFLICT_MARKER);
  if (markerAt >= 0)
    throw new LineError(
      lineAt(text, markerAt),
      'this is the marker of a merge conflict; resolve the conflict first',
    );
  if (format === 'env') return readEnv(text);
  // Other commands need not load the parser.
  const { readYaml } = await import('./yamlTree.js');
  if (format === 'json') requireJson(text, requireHeap);
  return readYaml(text, requireHeap);
}

/** The result of `JSON.parse` is of no use, because it has rounded the numbers and dropped the repeated names. */
function requireJson(text: string, requireHeap: RequireHeap): void {
  requireHeap(text.length * PARSED_BYTES_PER_CHAR);
  try {
    JSON.parse(text);
  } catch (error) {
    const message = messageOf(error);
    const reason = notJson('the text', text, new Error(message.endsWith(QUOTING_END) ? UNEXPECTED : message));
    throw new LineError(lineAt(text, findSyntaxError(text, message)), reason);
  }
}

const FIRST_LINES: readonly (readonly [SettingsFormat, RegExp])[] = [
  ['env', /^(?:export\s+)?[\w.-]+\s*=/],
  ['yaml', /^(?:---|%YAML|[^\s[{][^:]*:(?:\s|$))/],
];
/** Members that show an object to be an export, or a part of one. */
const EXPORT_MEMBERS = ['key', 'value', 'Value', 'kvs', 'mod_revision', 'end', 'error'];

/** The format that a text seems to have, for the advice when it was refused as an export. */
export function guessFormat(text: string): SettingsFormat | undefined {
  const firstLine = /^[ \t]*([^\s#].{0,200})/m.exec(text)?.[1] ?? '';
  // A command before the pipe may have printed its error in place of its output.
  if (/^(?:Error|surfstore): /.test(firstLine)) return undefined;
  if (!firstLine.startsWith('{')) return FIRST_LINES.find(([, pattern]) => pattern.test(firstLine))?.[0];
  try {
    const members = JSON.parse(text) as object;
    return EXPORT_MEMBERS.some((name) => name in members) ? undefined : 'json';
  } catch {
    return undefined;
  }
}
