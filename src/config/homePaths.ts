import { type Argument, type Command, InvalidArgumentError, type Option } from 'commander';
import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { looksRemote } from './remotePaths.js';

/** Flags and arguments that take a path are recognized by the name of their value. */
const PATH_FLAG = /<(?:dir|file|path)>$/;
const PATH_ARGUMENTS: readonly string[] = ['backup', 'folder', 'history'];
/** These take a path or the address of a server. */
const CLUSTER_ARGUMENTS: readonly string[] = ['config', 'server'];
/** A flag that accepts `-` says so in its help. */
const READS_STDIN = '- is stdin';

/**
 * Expands a leading `~/` to the home directory in every path that a program and its commands take. Shells do not expand
 * it after `--flag=` or in quotes, and systemd and Docker never do. Also refuses `-`, by which users mean stdin or
 * stdout, and a place on another machine, instead of treating them as file names.
 * Call this function after all flags have been added.
 */
export function expandHomePaths(command: Command): Command {
  for (const option of command.options) if (PATH_FLAG.test(option.flags)) expandFirst(option);
  for (const argument of command.registeredArguments)
    if ([...PATH_ARGUMENTS, ...CLUSTER_ARGUMENTS].includes(argument.name())) expandFirst(argument);
  command.commands.forEach(expandHomePaths);
  return command;
}

function expandFirst(taker: Argument | Option): void {
  const parse = taker.parseArg?.bind(taker);
  taker.argParser((text: string, previous: unknown) => {
    if (text === '-' && !taker.description.includes(READS_STDIN))
      throw new InvalidArgumentError(
        'It cannot be stdin or stdout: give a path, or ./- for a file or directory named -.',
      );
    if (!CLUSTER_ARGUMENTS.includes(taker.name()) && looksRemote(text))
      throw new InvalidArgumentError(
        'It must be a path on this machine: use a local directory, and copy it to or from the other place ' +
          'with rsync -a or rclone copy --local-no-check-updated. For a local path of this name, put ./ before it.',
      );
    const path = withHome(text);
    return parse === undefined ? path : parse(path, previous);
  });
}

function withHome(path: string): string {
  if (path !== '~' && !path.startsWith('~/')) return path;
  if (existsSync('~'))
    throw new InvalidArgumentError(
      `A folder named ~ is here: write ./${path} for that folder, or the full path for the home directory.`,
    );
  const home = homeDirectory();
  if (home === '') throw new InvalidArgumentError('This user has no home directory: give a full path.');
  return join(home, path.slice(1));
}

/** Empty for a user whom the system does not know, as in some containers. */
export function homeDirectory(): string {
  try {
    return homedir();
  } catch {
    return '';
  }
}
