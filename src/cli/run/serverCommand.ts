import { Command, InvalidArgumentError, Option } from 'commander';
import { once } from 'node:events';
import type { Logger } from 'pino';
import { allFlags, spellingOf, type ServerFlag } from '../../config/flags.js';
import type { ServerOptions } from '../../config/options.js';
import { treatOutputAs } from '../../process/stdio.js';
import { EXIT, stopText } from '../shared/command.js';
import { printError } from '../../process/journal.js';
import type { LogSink } from '../../process/logger.js';
import { onStopSignal } from '../../process/signals.js';
import { tuneV8 } from '../../process/v8.js';
import { type LaunchedServer, launchServer } from './serverLaunch.js';

/** Sent over the IPC channel to the parent process, if there is one, when the server is ready. */
export const READY_MESSAGE = 'ready';

/** Sent by the parent process before it stops all servers. No server can then take over leadership or finish a call. */
export const ALL_STOP_MESSAGE = 'allStop';

export function serverCommand(program: Command): void {
  const command = program
    .command('server')
    .description('run one server of a cluster, until SIGTERM, SIGINT or SIGHUP')
    .argument(
      '<config>',
      'cluster file: "M: N", then a line "metadataI: host:port" per server; or the folder that setup has written',
    )
    .argument('<id>', 'number of this server, from 0');
  addServerFlags(command).action((config: string, id: string, flags: Partial<ServerOptions>) =>
    run(config, id, flags),
  );
}

/** Starts a server that shares its process, as in tests. @param args the arguments of `surfstore server` */
export function embedServer(
  [config = '', id = '', ...flags]: readonly string[],
  sink: LogSink,
): Promise<LaunchedServer> {
  const parser = addServerFlags(new Command().exitOverride());
  return launchServer(config, id, parser.parse(flags, { from: 'user' }).opts(), sink);
}

async function run(config: string, idText: string, flags: Partial<ServerOptions>): Promise<void> {
  let isLoading = (): boolean => true;
  tuneV8(() => isLoading());
  treatOutputAs('optional');
  const { running, log, failed, announce } = await launchServer(config, idText, flags);
  isLoading = running.isReplaying;
  const ended = untilStopped(failed, log);
  const allStop = watchForAllStop();
  announce((line) => process.stdout.write(line));
  process.send?.(READY_MESSAGE);
  process.exitCode = await ended;
  await running.awaitTimestamps();
  if (!allStop.aborted) await Promise.race([running.drain(), once(allStop, 'abort')]);
  await running.stop();
  if (process.connected) process.disconnect();
}

/**
 * Returns a signal that is aborted when all servers of `cluster` stop together. Their parent announces that with a
 * message, but Ctrl-C reaches the servers before the message does.
 */
function watchForAllStop(): AbortSignal {
  const allStop = new AbortController();
  process.on('message', (message) => message === ALL_STOP_MESSAGE && allStop.abort());
  if (process.send !== undefined) process.on('SIGINT', () => allStop.abort());
  return allStop.signal;
}

/**
 * Resolves to the exit code when the server is told to stop, loses its parent, or fails. The first signal starts a
 * graceful shutdown, and a second signal ends the process immediately.
 */
function untilStopped(failed: Promise<Error>, log: Logger): Promise<number> {
  return new Promise((resolve) => {
    let isStopping = false;
    const onSignal = (signal: NodeJS.Signals): void => {
      if (isStopping) {
        // A signal to the process group of `cluster` reaches its servers twice: directly, and as SIGTERM from their
        // parent. The parent kills them if it gets a second signal itself.
        if (process.send !== undefined) return;
        log.info({ signal }, `stopping at once on ${signal}, the second signal`);
        process.exit(EXIT.failure);
      }
      isStopping = true;
      // SIGHUP is rarely meant to stop a service.
      log[signal === 'SIGHUP' ? 'warn' : 'info']({ signal }, stopText(signal));
      resolve(EXIT.ok);
    };
    onStopSignal(onSignal);
    void failed.then(({ message }) => {
      printError(`surfstore: ${message}`);
      resolve(EXIT.failure);
    });
    if (process.send === undefined) return;
    // A parent that is gone can no longer stop this process.
    const onOrphaned = (): void => {
      if (process.exitCode === undefined) log.info('stopping: the process that started this server is gone');
      resolve(EXIT.ok);
    };
    if (process.connected) process.on('disconnect', onOrphaned);
    else onOrphaned();
  });
}

/** Adds the flags that tune a server. Their values are checked together by `serverOptionsFrom`. */
export function addServerFlags(command: Command): Command {
  for (const [name, flag] of allFlags) {
    // With both forms declared, the flag has no value unless one of them is given.
    if (name === 'chaosHooks')
      command.option('--chaos-hooks', 'offer the crash hooks even with a folder of setup');
    const option = optionOf(spellingOf(name), flag);
    command.addOption(flag.env === undefined ? option : option.env(flag.env));
  }
  return command;
}

function optionOf(spelling: string, flag: ServerFlag): Option {
  switch (flag.kind) {
    case 'number':
      return new Option(`${spelling} <number>`, flag.text).argParser(wholeNumber).default(flag.default);
    case 'choice':
      return new Option(`${spelling} <${flag.placeholder}>`, flag.text)
        .choices(flag.choices)
        .default(flag.default);
    case 'text':
      return new Option(`${spelling} <${flag.placeholder}>`, flag.text);
    case 'switch':
      return new Option(spelling, flag.text);
  }
}

function wholeNumber(text: string): number {
  if (!/^-?\d{1,15}$/.test(text)) throw new InvalidArgumentError('Write a whole number.');
  return Number(text);
}
