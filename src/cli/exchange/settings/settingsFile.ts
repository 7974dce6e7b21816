// Reads the settings of a YAML, JSON or `.env` file, and recognizes such a file.
import { readEnv } from './envFile.js';
import { lineAt, LineError, type RequireHeap, type Setting, type SettingsFormat } from './setting.js';

/** Parsing takes many times the size of a file. */
export const SETTINGS_MIB_MAX = 16;

/** The parser joins a string with escapes from many pieces. */
const PARSED_BYTES_PER_CHAR = 8;
/** A line of equal signs alone may be part of a value. */
const CONFLICT_MARKER = /(?<![^\n])(?:<{7}|>{7})(?![^ \n])/;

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
  // Other commands need not load the parsers.
  const { readYaml } = await import('./yamlTree.js');
  const { refuseJsonComments, stripJsonComments } = await import('./jsonText.js');
  if (format === 'json') {
    requireHeap(text.length * PARSED_BYTES_PER_CHAR);
    return readYaml(stripJsonComments(text), requireHeap);
  }
  refuseJsonComments(text);
  return readYaml(text, requireHeap);
}

const FIRST_LINES: readonly (readonly [SettingsFormat, RegExp])[] = [
  ['env', /^(?:export\s+)?[\w.-]+\s*=/],
  ['json', /^\/[/*]/],
  ['yaml', /^(?:---|%YAML|[^\s[{][^:]*:(?:\s|$))/],
];
/** Members that show an object to be an export, or a part of one. */
const EXPORT_MEMBERS = ['begin', 'key', 'value', 'Value', 'kvs', 'mod_revision', 'end', 'error'];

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
    return /(?:^|\s)\/[/*]/.test(text) && !text.includes('"key"') ? 'json' : undefined;
  }
}
