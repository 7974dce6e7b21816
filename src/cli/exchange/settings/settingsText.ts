// Writes a YAML, JSON or `.env` file.
import { escaped } from '../../../config/savedText.js';
import type { SettingsFormat } from './setting.js';

type Entry = readonly [name: string, value: string];

interface Mapping {
  [name: string]: string | Mapping;
}

/** Bash does not let a script set these, or changes them by itself. */
const SHELL_VARIABLE =
  /^(?:_|BASH(?:OPTS|PID|_[A-Z\d]+)|COMP_WORDBREAKS|DIRSTACK|EPOCH(?:REALTIME|SECONDS)|E?UID|FUNCNAME|GROUPS|HISTCMD|LINENO|OPTIND|PIPESTATUS|PPID|S?RANDOM|SECONDS|SHELLOPTS)$/;
/** YAML allows these only as escapes, or reads them as line breaks. */
const NOT_PRINTABLE = /[\x7f-\x9f\u2028\u2029\ufeff\ufffe\uffff]/g;
/** An import allows 100 levels, so the rest of a name stays in one piece. */
const DEPTH_MAX = 50;

/** The text lacks the entries that the format cannot hold. */
export async function writeSettings(entries: readonly Entry[], format: SettingsFormat): Promise<string> {
  if (format === 'env') return entries.map(([name, value]) => envLine(name, value)).join('');
  const mapping = nested(entries, 0);
  if (format === 'json') return `${JSON.stringify(mapping, undefined, 2).replace(NOT_PRINTABLE, escaped)}\n`;
  const { Document, visit } = await import('yaml');
  const document = new Document(mapping, { compat: 'yaml-1.1' });
  // In quotes, no program takes a value for a number, or `no` for false.
  visit(document, {
    Scalar: (place, node) => {
      if (place === 'value' || !/^[\p{L}_][\p{L}\p{N}_./-]*$/u.test(String(node.value)))
        node.type = 'QUOTE_DOUBLE';
    },
  });
  return document.toString({ doubleQuotedAsJSON: true, lineWidth: 0 }).replace(NOT_PRINTABLE, escaped);
}

/** A name cannot have both a value and members, so beside the key `a`, the key `a/b` keeps its slash. */
function nested(entries: readonly Entry[], depth: number): Mapping {
  const names = new Set(entries.map(([name]) => name));
  const members = new Map<string, string | Entry[]>();
  for (const [name, value] of entries) {
    const slashAt = name.indexOf('/');
    const folder = name.slice(0, slashAt);
    if (slashAt < 0 || names.has(folder) || depth === DEPTH_MAX) members.set(name, value);
    else {
      const inner = (members.get(folder) ?? []) as Entry[];
      inner.push([name.slice(slashAt + 1), value]);
      members.set(folder, inner);
    }
  }
  return Object.fromEntries(
    [...members].map(([name, member]) => [
      name,
      typeof member === 'string' ? member : nested(member, depth + 1),
    ]),
  );
}

/** Empty unless sh, bash and `node --env-file` all read the line in the same way. */
function envLine(name: string, value: string): string {
  const quote = envQuote(value);
  if (quote === undefined || !/^[A-Za-z_]\w*$/.test(name) || SHELL_VARIABLE.test(name)) return '';
  return `${name}=${quote}${value}${quote}\n`;
}

/** Node.js reads only one pair of quotes, knows no escape for a quote, and drops carriage returns. */
function envQuote(value: string): string | undefined {
  if (/^[\w./:,@%+-]+$/.test(value)) return '';
  if (!/['\r]/.test(value)) return "'";
  return /["$`\\\r]/.test(value) ? undefined : '"';
}
