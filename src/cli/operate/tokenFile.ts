// Reads and edits the file of tokens in the servers' folder.
import { randomBytes } from 'node:crypto';
import { readFileSync, realpathSync } from 'node:fs';
import { dirname } from 'node:path';
import { withFolderLock } from '../../certs/folderLock.js';
import { replaceFile } from '../../certs/ownedFiles.js';
import { findServerFolder } from '../../config/serverFolder.js';
import { credentialOf, parseTokens, type TokenLine } from '../../config/tokensFile.js';
import type { ListedToken } from '../../protocol/tokens.js';
import { utf8Text } from '../../util/utf8.js';
import { asCommandError, UsageError, warn } from '../shared/command.js';

export function generateToken(): string {
  return randomBytes(16).toString('hex');
}

function pathIn(folder: string): string {
  const found = findServerFolder(folder);
  if (found === undefined)
    throw new UsageError(`${folder} is not a directory: give the folder that setup has written`);
  return found.tokens;
}

export function readLines(folder: string): readonly TokenLine[] {
  const path = pathIn(folder);
  try {
    return parseTokens(utf8Text(readFileSync(path), path, UsageError), path).lines;
  } catch (error) {
    throw asCommandError(error);
  }
}

/** A line in the form in which the cluster lists it. */
export function listedLine(line: TokenLine): ListedToken {
  const { digest, name, isNamed, permissions, expiresAt } = line;
  return {
    ...(digest !== undefined && { digest }),
    name: credentialOf(line) === '*' ? '*' : isNamed ? name : '',
    permissions,
    ...(expiresAt !== undefined && { expires_at: expiresAt }),
    in_cluster: false,
    in_files_of: [],
    revoked: false,
  };
}

/** False for a peer's token, for `*` and for a certificate, which only the file can hold. */
export function isClientToken<Token extends Pick<TokenLine, 'digest' | 'permissions'>>(
  token: Token,
): token is Token & { readonly digest: string } {
  return token.digest !== undefined && token.permissions.toLowerCase() !== 'peer';
}

/**
 * Replaces the file in one step, and only by a valid one.
 *
 * @param change gives the lines that take the place of a line, which has this text
 * @param added gives the lines to append
 */
export async function editLines(
  folder: string,
  change: (line: TokenLine, text: string) => readonly string[],
  added: (lines: readonly TokenLine[]) => readonly string[] = () => [],
): Promise<void> {
  const given = pathIn(folder);
  try {
    const path = realpathSync(given);
    await withFolderLock(dirname(path), () => {
      const before = utf8Text(readFileSync(path), given, UsageError);
      const { lines } = parseTokens(before, given);
      const byNumber = new Map(lines.map((line) => [line.number, line]));
      const kept = before
        .trimEnd()
        .split(/\r\n|\r|\n/)
        .flatMap((text, at) => {
          const line = byNumber.get(at + 1);
          return line === undefined ? text : change(line, text);
        });
      const after = `${[...kept, ...added(lines)].join('\n')}\n`;
      parseTokens(after, `nothing was changed, because the new ${given}`);
      replaceFile(path, after);
    });
  } catch (error) {
    throw asCommandError(error);
  }
}

export function askForCopies(folder: string, effect = 'a server uses its new file within 5 s'): void {
  warn(`copy ${pathIn(folder)} to each machine; ${effect}`);
}
