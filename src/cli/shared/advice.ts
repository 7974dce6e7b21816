// Builds the commands that this process recommends, so that they reach the same cluster as the command that it runs.
// `retyped` repeats that command with changes, and `commandLine` writes another. `withCluster` completes the commands in
// the messages of servers and shared modules. test/e2e/pastedAdvice.test.ts runs them all.
import { existsSync } from 'node:fs';
import type { Command } from 'commander';
import { caKeyPathOf } from '../../certs/privatePaths.js';
import { parseServerAddresses } from '../../client/cluster/addresses.js';
import { type ClusterAccess, completeCommands, pathWord, printableWord } from '../../config/advice.js';
import { withoutPlaceholders } from '../../config/placeholder.js';
import { addressOf } from '../../wire/net/connections.js';
import { clustersRead } from './clusterArgument.js';
import { folderAround } from './clusterFolder.js';
import { pathOf } from './commandPath.js';

const PIPE = /^\/(?:dev\/(?:fd\/|stdin$)|proc\/self\/fd\/)/;

/** Flags by their long names. `true` gives a flag without a value, and `false` or `undefined` leaves it out. */
type AdviceFlags = Readonly<Record<`--${string}`, string | boolean | undefined>>;

type TypedFlag = readonly [name: string, value: AdviceFlags[`--${string}`]];

const typedFlags = new WeakMap<Command, TypedFlag[]>();
let running: Command | undefined;
let given: { readonly config: string; readonly timeout: string } | undefined;

/** Call before a command parses its flags, which keeps only their parsed values. */
export function rememberFlags(command: Command): void {
  const flags: TypedFlag[] = [];
  typedFlags.set(command, flags);
  for (const option of command.options)
    command.on(`option:${option.name()}`, (value?: string) =>
      flags.push([`--${option.name()}`, value ?? true]),
    );
}

/** Call before the action of a command. Tokens come from the environment, so no advice contains one. */
export function rememberCommand(command: Command): void {
  const config: unknown = command.processedArgs[0];
  const timeoutMs: unknown = command.getOptionValue('timeout');
  const hasTimeout = command.getOptionValueSource('timeout') === 'cli' && typeof timeoutMs === 'number';
  running = command;
  given =
    ['config', 'server'].includes(command.registeredArguments[0]?.name() ?? '') && typeof config === 'string'
      ? { config, timeout: hasTimeout && timeoutMs > 0 ? ` --timeout ${timeoutMs / 1_000}s` : '' }
      : undefined;
}

/**
 * The running command for a shell, as it was typed, except for these changes. It is not for commands that take a value or
 * a program, because those may hold secrets.
 *
 * @param flags replace the typed flags of the same names
 * @param operands those after the cluster, if the command takes one
 */
export function retyped(flags: AdviceFlags, operands?: readonly string[]): string {
  if (running === undefined) throw new Error('no command is running');
  const kept = (typedFlags.get(running) ?? []).filter(([name]) => !(name in flags));
  const start = `surfstore ${pathOf(running)}${given === undefined ? '' : ` ${clusterAccess().word}`}`;
  return lineOf(start, operands ?? running.args.slice(given === undefined ? 0 : 1), [
    ...kept,
    ...Object.entries(flags),
  ]);
}

/** A command such as `kv delete` for a shell, with the cluster and the timeout of the running command. */
export function commandLine(name: string, operands: readonly string[], flags: AdviceFlags = {}): string {
  const { word, timeout = '' } = clusterAccess();
  return lineOf(`surfstore ${name} ${word}${timeout}`, operands, Object.entries(flags));
}

function lineOf(start: string, operands: readonly string[], flags: readonly TypedFlag[]): string {
  const flagWords = flags.flatMap(([name, value = false]) =>
    typeof value === 'string' ? [name, value] : value ? [name] : [],
  );
  const needsEscape = operands.some((operand) => operand.startsWith('-') && operand !== '-');
  const words = needsEscape ? [...flagWords, '--', ...operands] : [...operands, ...flagWords];
  return [start, ...words.map(printableWord)].join(' ');
}

/** For a cluster argument, by default that of the running command. */
export function clusterAccess(config = given?.config ?? 'CLUSTER'): ClusterAccess {
  const timeout = given?.timeout;
  // A pipe from `<(...)` cannot be read again.
  const piped = PIPE.test(config) ? clustersRead.get(config) : undefined;
  const isUrl = config.includes('://') || parseServerAddresses(config) !== undefined;
  if (piped === undefined && (!isUrl || existsSync(config))) {
    const tls = folderAround(config)?.tls;
    return {
      word: pathWord(config),
      isFile: true,
      hasCaKey: tls !== undefined && existsSync(caKeyPathOf(tls)),
      timeout,
    };
  }
  // The other parts of a URL are not needed, and may hold a secret.
  const addresses =
    piped === undefined
      ? config.replaceAll(/(?<=:\/\/).*@|[?#][^,]*/g, '')
      : withoutPlaceholders(piped.servers).map(addressOf).join(',');
  return { word: printableWord(addresses), isFile: false, timeout };
}

/** The message, with the cluster in each command that it recommends. */
export function withCluster(text: string): string {
  if (given === undefined || !text.includes('surfstore ')) return text;
  // A message may repeat an argument that looks like a command.
  const argument = process.argv.find((word) => word.includes('surfstore ') && text.includes(word));
  return argument === undefined
    ? completeCommands(text, clusterAccess())
    : text.split(argument).map(withCluster).join(argument);
}

/** Without its flags, a durable cluster would start empty, and a secured one open. */
export function startAdvice(): string {
  const { word, isFile } = clusterAccess();
  const file = given !== undefined && isFile ? word : 'CONFIG';
  return `start the servers with run-server.sh ${file} all, or surfstore cluster ${file}, and add their usual flags, such as --data-dir`;
}
