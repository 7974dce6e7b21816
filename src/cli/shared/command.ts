import { once } from 'node:events';
import { type Command, InvalidArgumentError, Option } from 'commander';
import { Client } from '../../client/api/connect.js';
import { Connection } from '../../client/cluster/connection.js';
import type { ClusterConfig } from '../../config/clusterFile.js';
import { escaped, TERMINAL_CONTROLS, terminalLines } from '../../config/savedText.js';
import { NOTE_CHARS_MAX, cleanNote } from '../../protocol/authors.js';
import { escapedName } from '../../protocol/binaryNames.js';
import { TTL_MS_MAX, TTL_MS_MIN } from '../../protocol/records.js';
import { CLUSTER_HELP, findCluster, findMembers } from './clusterArgument.js';
import { withCluster } from './advice.js';
import { hasDefaultTimeout } from './defaultTimeout.js';
import { parseDuration } from './duration.js';

/** The exit codes of commands. */
export const EXIT = { ok: 0, failure: 1, usage: 2, noLeader: 3 } as const;

export type ExitCode = (typeof EXIT)[keyof typeof EXIT];

/** Ends a command with one line on stderr. */
export class CommandError extends Error {
  override readonly name = 'CommandError';

  constructor(
    message: string,
    readonly exitCode: number = EXIT.failure,
  ) {
    super(message);
  }
}

/** Ends a command with the exit code for a mistake in its arguments or its input. */
export class UsageError extends CommandError {
  constructor(message: string) {
    super(message, EXIT.usage);
  }
}

/** @param problem the result of a check, such as those of `protocol/prefixes.ts` @throws UsageError if there is one */
export function refuseIf(problem: string | undefined): void {
  if (problem !== undefined) throw new UsageError(problem);
}

/** The cluster, the connection and the client of a command that talks to a running cluster. */
export interface Session {
  readonly cluster: ClusterConfig;
  readonly connection: Connection;
  readonly client: Client;
}

/** Declares a command that talks to a running cluster, with arguments for its cluster and its deadline. */
export function clientCommand(program: Command, name: string, description: string): Command {
  return program
    .command(name)
    .description(description)
    .argument('<config>', CLUSTER_HELP)
    .addOption(
      new Option('--timeout <duration>', 'give up after this time, such as 500ms, 5s or 2m')
        .argParser(parseDuration)
        .default(10_000, '10s'),
    );
}

/** The flags that {@link clientCommand} and {@link writeCommand} declare. */
export interface ClientFlags {
  readonly timeout: number;
  /** Whether `timeout` is the default, which follows progress. @default true unless `--timeout` is given */
  readonly isTimeoutDefault?: boolean;
  readonly note?: string | undefined;
}

/** A {@link clientCommand} that changes files or keys. */
export function writeCommand(program: Command, name: string, description: string): Command {
  return clientCommand(program, name, description).option('--note <text>', NOTE_HELP, parseNote);
}

export const NOTE_HELP = "a note that the history keeps with the changes; '' sends none";

export function parseNote(text: string): string {
  if (text.trim().length > NOTE_CHARS_MAX)
    throw new InvalidArgumentError(`Shorten the note to ${NOTE_CHARS_MAX} characters.`);
  return cleanNote(text);
}

/** Adds `--output`, and `--json` as its short form. @param plain the name of the format for people */
export function addOutputFlags(command: Command, plain: 'table' | 'text' = 'table'): Command {
  return command
    .addOption(
      new Option('-o, --output <format>', 'format of the output').choices([plain, 'json']).default(plain),
    )
    .addOption(new Option('--json', 'the same as --output json').implies({ output: 'json' }));
}

/**
 * Runs the action with a connection, and a client on it.
 *
 * @param needs if given, the session's cluster holds the current members, and not the lines of the cluster file
 * @throws ClientError, ConfigError
 */
export async function withClient(
  config: string,
  { timeout: deadlineMs, isTimeoutDefault = hasDefaultTimeout(), note }: ClientFlags,
  action: (session: Session) => Promise<void>,
  needs?: { readonly requiresAll: boolean },
): Promise<void> {
  const cluster = await (needs === undefined ? findCluster : findMembers)(config, deadlineMs, needs);
  const connection = new Connection(
    { servers: cluster.servers, deadlineMs, note, forwarding: true },
    { followsProgress: isTimeoutDefault },
  );
  try {
    await action({ cluster, connection, client: new Client(connection) });
  } finally {
    connection.close();
  }
}

/** Prints a line on stderr that does not end the command. */
export function warn(line: string): void {
  process.stderr.write(`surfstore: ${terminalText(withCluster(line), process.stderr.isTTY)}\n`);
}

/** Points a person to the command that was probably meant. Scripts see nothing. */
export function suggest(line: string): void {
  if (process.stdout.isTTY && process.stderr.isTTY) warn(line);
}

/** Any value may be a secret, so values are shown unasked only to a person. Some CI services give their jobs a terminal. */
export function showsValues({ values = false }: { readonly values?: boolean }): boolean {
  return values || (process.stdout.isTTY && ['', '0', 'false'].includes(process.env['CI'] ?? ''));
}

/** Prints lines on stdout. Untrusted text that is not JSON must pass {@link terminalText} first, to stay on its line. */
export function print(text: string, done?: (error?: Error | null) => void): void {
  process.stdout.write(`${process.stdout.isTTY ? terminalLines(text, true) : text}\n`, done);
}

/** Like {@link print}, for a line that must not be lost. It goes to stderr if stdout fails, as after Ctrl-C for `| tee`. */
export function printSurely(line: string): void {
  const repeat = (): void => warn(line);
  // A file that cannot be written ends the process at once.
  process.once('exit', repeat);
  print(line, (error) => {
    process.off('exit', repeat);
    if (error) repeat();
  });
}

/** Prints each item as a line of JSON, no faster than the reader takes them. */
export async function printJsonLines(items: Iterable<object>): Promise<void> {
  for (const item of items) {
    print(JSON.stringify(item));
    if (process.stdout.writableNeedDrain) await once(process.stdout, 'drain');
  }
}

/** Anybody may have written the bytes, so on a terminal only their tabs and line breaks act as control characters. */
export async function printBytes(blocks: Iterable<Uint8Array> | AsyncIterable<Uint8Array>): Promise<void> {
  const { stdout } = process;
  const decoder = new TextDecoder();
  for await (const block of blocks) {
    const output = stdout.isTTY
      ? decoder.decode(block, { stream: true }).replaceAll(/[^\t\r\n]+/g, (text) => terminalText(text))
      : block;
    if (!stdout.write(output)) await once(stdout, 'drain');
  }
}

export function parseCount(text: string): number {
  if (!/^[1-9]\d{0,14}$/.test(text)) throw new InvalidArgumentError('Write a whole number, at least 1.');
  return Number(text);
}

/** A key's time to live, in whole milliseconds. */
export function parseTimeToLive(text: string): number {
  const ms = Math.round(parseDuration(text));
  if (ms < TTL_MS_MIN || ms > TTL_MS_MAX) throw new InvalidArgumentError('Write a duration from 1s to 24h.');
  return ms;
}

/** For the log of a server that a signal stops. Many programs take SIGHUP to mean "reopen your log". */
export function stopText(signal: NodeJS.Signals): string {
  const advice =
    ': a closed terminal sends it (set SURFSTORE_NOHUP=1 to ignore it, as under nohup), and so may logrotate (use copytruncate)';
  return `stopping on ${signal}${signal === 'SIGHUP' ? advice : ''}`;
}

/**
 * Escapes the characters of untrusted text that could control a terminal, for example as `\u001b`. The text is
 * unchanged if the output is not a terminal, because programs need the original bytes. Only a binary name is always
 * escaped, since it cannot be written as UTF-8.
 */
export function terminalText(text: string, isTerminal: boolean = process.stdout.isTTY): string {
  return isTerminal ? escapedName(text).replaceAll(TERMINAL_CONTROLS, escaped) : escapedName(text);
}

/** Turns the error of a system call into a failure of the command. Any other error is returned as it is. */
export function asCommandError(error: unknown): unknown {
  return error instanceof Error && 'syscall' in error ? new CommandError(error.message) : error;
}
