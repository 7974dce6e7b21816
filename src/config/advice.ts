// Completes the commands that messages recommend. The dashboard imports this module too.
import { shellWord } from '../util/shellWord.js';

/** Quoted text is the user's, and may look like a command. */
const QUOTED = /"(?:[^"\\]|\\.)*"|(?<=[\s$])(?:'[^']*'|\\')+/;
const COMMAND =
  /(?<!\S)surfstore (certs(?= --(?:renew|new-ca))|health|status|init(?! is)|rm|backup retire|history (?:keep|compact)|blocks (?:verify|gc)|member (?:list|add|remove|move))(?=[.,;:)]?(?:\s|$))/;
const QUOTED_OR_COMMAND = new RegExp(`${QUOTED.source}|${COMMAND.source}`, 'g');
const HAS_TIMEOUT = /^(?:rm|history|member|blocks verify)/;
const BEGINS_WITH_ADDRESSES = /^ \S+:\d+'? /;
const UNPRINTABLE = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/u;

/** How the reader of a message reaches the cluster. */
export interface ClusterAccess {
  /** The cluster argument, as a word for a shell. */
  readonly word: string;
  readonly isFile: boolean;
  /** Whether the argument leads to the key of the authority, as on the administrator's machine. */
  readonly hasCaKey?: boolean;
  /** The flag `--timeout` with its value, after a space. */
  readonly timeout?: string | undefined;
}

/**
 * Inserts the cluster into each command of a message. Servers and shared modules write their advice without it, as in
 * `surfstore blocks verify`, because only the program that shows the message knows how its user reaches the cluster.
 */
export function completeCommands(
  text: string,
  { word, isFile, hasCaKey = false, timeout = '' }: ClusterAccess,
): string {
  return text.replaceAll(QUOTED_OR_COMMAND, (found, name: string | undefined, at: number) => {
    const rest = text.slice(at + found.length);
    if (name === undefined || `${rest} `.startsWith(` ${word} `)) return found;
    if (name === 'member list' && BEGINS_WITH_ADDRESSES.test(rest)) return found;
    if (name === 'certs') return `${found} ${hasCaKey ? word : 'FOLDER'}`;
    // These two commands take the new address from the file.
    const cluster = !isFile && /add|\bmove/.test(name) ? 'CLUSTER_FILE' : word;
    const lacksId = /^member (?!list)/.test(name) && !/^ \d/.test(rest);
    return `${found} ${cluster}${HAS_TIMEOUT.test(name) ? timeout : ''}${lacksId ? ' ID' : ''}`;
  });
}

/** A word for a shell without control characters, which a terminal would not show as they are. */
export function printableWord(text: string): string {
  if (!UNPRINTABLE.test(text)) return shellWord(text);
  const escape = (character: string): string =>
    Array.from(new TextEncoder().encode(character), (byte) => `\\${byte.toString(8).padStart(3, '0')}`).join(
      '',
    );
  return `$'${text.replaceAll(new RegExp(`${UNPRINTABLE.source}|['\\\\]`, 'gu'), escape)}'`;
}

/** A path as a word that no program takes for a flag. */
export function pathWord(path: string): string {
  return printableWord(path.startsWith('-') ? `./${path}` : path);
}
