// The commands that this process recommends reach the cluster in the same way as the command that it runs.
import { existsSync } from 'node:fs';
import type { Command } from 'commander';
import { parseServerAddresses } from '../../client/cluster/addresses.js';
import { type ClusterAccess, completeCommands, pathWord, printableWord } from '../../config/advice.js';
import { withoutPlaceholders } from '../../config/placeholder.js';
import { addressOf } from '../../wire/net/connections.js';
import { clustersRead } from './clusterArgument.js';

const PIPE = /^\/(?:dev\/(?:fd\/|stdin$)|proc\/self\/fd\/)/;

let given: { readonly config: string; readonly timeout: string } | undefined;

/** Call before the action of a command. Tokens come from the environment, so no advice contains one. */
export function rememberCluster(command: Command): void {
  const config: unknown = command.processedArgs[0];
  const timeoutMs: unknown = command.getOptionValue('timeout');
  const hasTimeout = command.getOptionValueSource('timeout') === 'cli' && typeof timeoutMs === 'number';
  given =
    ['config', 'server'].includes(command.registeredArguments[0]?.name() ?? '') && typeof config === 'string'
      ? { config, timeout: hasTimeout && timeoutMs > 0 ? ` --timeout ${timeoutMs / 1_000}s` : '' }
      : undefined;
}

/** For a cluster argument, by default that of the running command. */
export function clusterAccess(config = given?.config ?? 'CLUSTER'): ClusterAccess {
  const timeout = given?.timeout;
  // A pipe from `<(...)` cannot be read again.
  const piped = PIPE.test(config) ? clustersRead.get(config) : undefined;
  const isUrl = config.includes('://') || parseServerAddresses(config) !== undefined;
  if (piped === undefined && (!isUrl || existsSync(config)))
    return { word: pathWord(config), isFile: true, timeout };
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
