import { type Command, CommanderError } from 'commander';
import { ClientError, isNothingListening } from '../client/cluster/errors.js';
import { redirectWarnings } from '../client/cluster/warnings.js';
import { ListenError } from '../server/listener/listener.js';
import { ConfigError } from '../config/clusterFile.js';
import { expandHomePaths } from '../config/homePaths.js';
import { printError } from '../process/journal.js';
import { HeapTooSmallError } from '../server/admission/loadCheck.js';
import { NewerVersionError } from '../server/stateMachine/statePart.js';
import { StorageError } from '../server/storage/storage.js';
import { messageOf } from '../util/errors.js';
import { redactUrls } from '../wire/net/credentials.js';
import { programVersion } from '../server/setup.js';
import { watchOutput } from '../process/stdio.js';
import { backupCommand } from './operate/backupCommand.js';
import { blocksCommand } from './operate/blocksCommand.js';
import { setupCommand } from './operate/setupCommand.js';
import { tokenCommand } from './operate/tokenCommand.js';
import { certsCommand } from './operate/certsCommand.js';
import { faultCommands, fileCommands } from './data/clientCommands.js';
import { clusterCommand } from './run/clusterCommand.js';
import { CommandError, EXIT, warn } from './shared/command.js';
import { contentCommands } from './data/contentCommands.js';
import { demoCommand } from './run/demoCommand.js';
import { diffCommand } from './exchange/diffCommand.js';
import { endExport } from './exchange/exportOutput.js';
import { forgetCommand } from './undo/forgetCommand.js';
import { healthCommand } from './operate/healthCommand.js';
import { arrangeHelp } from './help.js';
import { historyCommand } from './undo/historyCommand.js';
import { initCommand } from './operate/initCommand.js';
import { kvCommands } from './data/kvCommands.js';
import { leaseCommand } from './data/leaseCommand.js';
import { lockCommand } from './data/lockCommand.js';
import { logCommand } from './undo/logCommand.js';
import { memberCommand } from './operate/memberCommand.js';
import { recoverCommand } from './operate/recoverCommand.js';
import { revertCommands } from './undo/revertCommands.js';
import { runProgramCommand } from './programs/runCommand.js';
import { watchCommand } from './programs/watchCommand.js';
import { revisionCommands } from './data/revisionCommands.js';
import { serverCommand } from './run/serverCommand.js';
import { statusCommand } from './operate/statusCommand.js';
import { SurfStoreCommand } from './surfstoreCommand.js';
import { syncCommand } from './data/syncCommand.js';
import { chaosCommand, gradeCommand, learnCommand, simCommand } from './run/toolCommands.js';
import { transferCommand } from './operate/transferCommand.js';
import { rememberCluster, startAdvice, withCluster } from './shared/advice.js';
import { rememberTimeout } from './shared/defaultTimeout.js';
import { clustersRead } from './shared/clusterArgument.js';

export { embedServer } from './run/serverCommand.js';

export function createProgram(): Command {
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
    .hook('preAction', (_program, command) => rememberCluster(command))
    .hook('preAction', (_program, command) => rememberTimeout(command))
    .exitOverride();
  serverCommand(program);
  clusterCommand(program);
  demoCommand(program);
  initCommand(program);
  statusCommand(program);
  healthCommand(program);
  transferCommand(program);
  memberCommand(program);
  fileCommands(program);
  contentCommands(program);
  forgetCommand(program);
  kvCommands(program);
  watchCommand(program);
  runProgramCommand(program);
  revisionCommands(program);
  lockCommand(program);
  leaseCommand(program);
  logCommand(program, 'files');
  revertCommands(program);
  diffCommand(program);
  historyCommand(program);
  blocksCommand(program);
  faultCommands(program);
  syncCommand(program);
  chaosCommand(program);
  gradeCommand(program);
  learnCommand(program);
  simCommand(program);
  backupCommand(program);
  recoverCommand(program);
  setupCommand(program);
  tokenCommand(program);
  certsCommand(program);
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
  if ([ListenError, NewerVersionError, HeapTooSmallError].some((kind) => error instanceof kind))
    return EXIT.failure;
  if (error instanceof StorageError) return error.kind === 'unusable' ? EXIT.usage : EXIT.failure;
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
    await createProgram().parseAsync();
  } catch (error) {
    endExport(!(error instanceof CommanderError) || error.exitCode !== 0);
    process.exitCode = report(error);
  }
}
