import { existsSync } from 'node:fs';
import { join, sep } from 'node:path';
import { shellWord } from '../../src/util/shellWord.js';

/**
 * The command line that starts a tool from the current directory. npm scripts work only in the root of a clone.
 *
 * @param name the name of both the npm script and the `surfstore` subcommand
 *
 * @param main the built program, somewhere in `ROOT/dist`
 */
export function toolCommand(name: 'chaos' | 'sim', main: string, cwd = process.cwd()): string {
  const root = main.slice(0, main.lastIndexOf(`${sep}dist${sep}`));
  if (root === cwd && existsSync(join(root, 'src'))) return `npm run ${name} --`;
  return root.split(sep).includes('node_modules') ? `npx surfstore ${name}` : `node ${shellWord(main)}`;
}
