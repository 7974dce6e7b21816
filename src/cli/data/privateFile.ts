import { ClientError } from '../../client/index.js';
import { pathWord } from '../../config/advice.js';
import { encodeEntry, isPrivate, parseLines } from '../../protocol/attributeLines.js';
import { attributesEntryOf, directoryOf, isOutside, problemOfName } from '../../protocol/treeNames.js';
import { retyped } from '../shared/advice.js';
import { CommandError, EXIT } from '../shared/command.js';
import type { FileContents } from '../shared/fileContents.js';

/**
 * Records the permissions of a private file where sync finds them. This precedes the content, so that no folder gets the
 * file without them. The line has no time, which tells sync to keep it while the store lacks the file.
 *
 * @param path of the local file, if it is known
 * @returns a warning if the token covers no attributes there. The file then has no line, as after `mv` with that token.
 */
export async function keepPrivate(
  contents: FileContents,
  name: string,
  mode: number,
  path?: string,
): Promise<string | undefined> {
  if (!isPrivate(name, mode) || isOutside(name, 'tree') || problemOfName(name, 'tree') !== undefined)
    return undefined;
  const directory = directoryOf(name);
  try {
    await contents.edit(attributesEntryOf(directory), (bytes) => {
      const { lines, ignored } = parseLines(bytes.toString(), directory);
      return encodeEntry({ lines: new Map([...lines, [name, { mode }]]), ignored });
    });
    return undefined;
  } catch (error) {
    if (error instanceof ClientError && error.code === 'denied')
      return `warning: the file is stored without its private permissions, because the token cannot write ${JSON.stringify(attributesEntryOf(directory))}; synced folders may let other users read it`;
    const isRefusal =
      (error instanceof ClientError && error.code === 'refused') ||
      (error instanceof CommandError && error.exitCode === EXIT.failure);
    if (!isRefusal) throw error;
    throw new CommandError(
      `the file is private, and its permissions cannot be stored (${error.message}); to store it without them, run: cat ${path === undefined ? 'FILE' : pathWord(path)} | ${retyped({ '--allow-empty': false }, ['-', name])}`,
    );
  }
}
