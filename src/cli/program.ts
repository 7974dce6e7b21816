import { type Command, CommanderError } from 'commander';
import { ClientError, isNothingListening } from '../client/cluster/errors.js';
import { redirectWarnings } from '../client/cluster/warnings.js';
import { programVersion } from '../config/version.js';
import { ConfigError } from '../config/clusterFile.js';
import { expandHomePaths } from '../config/homePaths.js';
import { printError } from '../process/journal.js';
import { ExplainedError, messageOf } from '../util/errors.js';
import { redactUrls } from '../wire/net/credentials.js';
import { watchOutput } from '../process/stdio.js';
import type * as ServerCommand from './run/serverCommand.js';
import { CommandError, EXIT, warn } from './shared/command.js';
import { endExport } from './exchange/exportOutput.js';
import { declareCommands } from './commands.js';
import { arrangeHelp } from './help.js';
import { SurfStoreCommand } from './surfstoreCommand.js';
import { rememberCommand, startAdvice, withCluster } from './shared/advice.js';
import { rememberTimeout } from './shared/defaultTimeout.js';
import { clusterArgumentOf, clustersRead } from './shared/clusterArgument.js';
import { useFolderCredentials } from './shared/clusterFolder.js';

export const embedServer: typeof ServerCommand.embedServer = async (...args) =>
  (await import('./run/serverCommand.js')).embedServer(...args);

/** @param words those of the command line; without them, the program has all commands */
export async function createProgram(words: readonly string[] = []): Promise<Command> {
  const program = new SurfStoreCommand('surfstore')
    .description('A fault-tolerant SurfStore metadata service')
    .version(programVersion)
    .configureOutput({
      outputError: (text) =>
        printError(
          `surfstore: ${redactUrls(text)
            .trim()
            .replace(/^error: /, '')} (${hintFor(text)})`,
        ),
    })
    .enablePositionalOptions()
    .hook('preAction', (_program, command) => rememberCommand(command))
    .hook('preAction', (_program, command) => rememberTimeout(command))
    .hook('preAction', (_program, command) => useFolderCredentials(clusterArgumentOf(command)))
    .exitOverride();
  await declareCommands(program, words);
  arrangeHelp(program);
  return expandHomePaths(program);
}

/** A name or a hash may begin with a dash. */
function hintFor(text: string): string {
  return text.includes('unknown option')
    ? 'see --help; put -- before a name or hash that begins with -'
    : 'see --help';
}

/** Prints one line about an error on stderr, and returns its exit code. */
function report(error: unknown): number {
  // Commander has already printed its message; help and version are not errors.
  if (error instanceof CommanderError) return error.exitCode === 0 ? EXIT.ok : EXIT.usage;
  const message = withCluster(redactUrls(messageOf(error)));
  printError(`surfstore: ${message}${isNothingListening(error) ? `: ${startAdvice()}` : ''}`);
  // A leader without a majority keeps its callers waiting.
  if (error instanceof ClientError)
    return error.code === 'noLeader' || error.code === 'deadline' ? EXIT.noLeader : EXIT.failure;
  if (error instanceof CommandError) return error.exitCode;
  if (error instanceof ConfigError) return EXIT.usage;
  if (error instanceof ExplainedError) return error.isUsage ? EXIT.usage : EXIT.failure;
  if (error instanceof Error && error.stack !== undefined) printError(redactUrls(error.stack));
  return EXIT.failure;
}

export async function runProgram(): Promise<void> {
  watchOutput();
  await runCommand();
}

/** Runs the command of this process's command line, and sets its exit code. Tests run many commands in one process. */
export async function runCommand(): Promise<void> {
  redirectWarnings((message) => warn(`warning: ${message}`));
  clustersRead.clear();
  // An empty value counts as unset.
  if (process.env['SURFSTORE_LOG_LEVEL'] === '') delete process.env['SURFSTORE_LOG_LEVEL'];
  try {
    await (await createProgram(process.argv.slice(2))).parseAsync();
  } catch (error) {
    endExport(!(error instanceof CommanderError) || error.exitCode !== 0);
    process.exitCode = report(error);
  }
}
