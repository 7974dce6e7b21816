import { ClientError } from '../../client/index.js';
import { encodeEntry, isPrivate, parseLines } from '../../protocol/attributeLines.js';
import { attributesEntryOf, directoryOf, isOutside, problemOfName } from '../../protocol/treeNames.js';
import { shellWord } from '../../util/shellWord.js';
import { CommandError, EXIT } from '../shared/command.js';
import type { FileContents } from '../shared/fileContents.js';

/**
 * Records the permissions of a private file where sync finds them. This precedes the content, so that no folder gets the
 * file without them. The line has no time, which tells sync to keep it while the store lacks the file.
 */
export async function keepPrivate(contents: FileContents, name: string, mode: number): Promise<void> {
  if (!isPrivate(name, mode) || isOutside(name, 'tree') || problemOfName(name, 'tree') !== undefined) return;
  const directory = directoryOf(name);
  try {
    await contents.edit(attributesEntryOf(directory), (bytes) => {
      const { lines, ignored } = parseLines(bytes.toString(), directory);
      return encodeEntry({ lines: new Map([...lines, [name, { mode }]]), ignored });
    });
  } catch (error) {
    const isRefusal =
      (error instanceof ClientError && ['denied', 'refused'].includes(error.code)) ||
      (error instanceof CommandError && error.exitCode === EXIT.failure);
    if (!isRefusal) throw error;
    throw new CommandError(
      `the file is private, and its permissions cannot be stored (${error.message}); to store it without them, run: cat FILE | surfstore put - ${shellWord(name)}`,
    );
  }
}
