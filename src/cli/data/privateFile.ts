import { ClientError } from '../../client/index.js';
import { pathWord } from '../../config/advice.js';
import { encodeEntry, isPrivate, parseLines } from '../../protocol/attributeLines.js';
import { attributesEntryOf, directoryOf, isOutside, problemOfName } from '../../protocol/treeNames.js';
import { messageOf } from '../../util/errors.js';
import { retyped } from '../shared/advice.js';
import { CommandError, EXIT } from '../shared/command.js';
import type { FileContents } from '../shared/fileContents.js';

/**
 * Records the permissions of a private file where sync finds them. This precedes the content, so that no folder gets the
 * file without them. The line has no time, which tells sync to keep it while the store lacks the file.
 *
 * @param path of the local file, if it is known
 * @throws CommandError if they cannot be recorded, because synced folders would let other users read the file
 */
export async function keepPrivate(
  contents: FileContents,
  name: string,
  mode: number,
  path?: string,
): Promise<void> {
  if (!isPrivate(name, mode) || isOutside(name, 'tree') || problemOfName(name, 'tree') !== undefined) return;
  const directory = directoryOf(name);
  try {
    await contents.edit(attributesEntryOf(directory), (bytes) => {
      const { lines, ignored } = parseLines(bytes.toString(), directory);
      return encodeEntry({ lines: new Map([...lines, [name, { mode }]]), ignored });
    });
  } catch (error) {
    const isDenied = error instanceof ClientError && error.code === 'denied';
    const isRefusal =
      isDenied ||
      (error instanceof ClientError && error.code === 'refused') ||
      (error instanceof CommandError && error.exitCode === EXIT.failure);
    if (!isRefusal) throw error;
    const reason = isDenied
      ? `the token does not cover the folder of ${JSON.stringify(name)}`
      : messageOf(error);
    throw new CommandError(
      `the file is private, and its permissions cannot be stored (${reason}), so synced folders would let other users read it; to store it without them, run: cat ${path === undefined ? 'FILE' : pathWord(path)} | ${retyped({ '--allow-empty': false }, ['-', name])}`,
    );
  }
}
