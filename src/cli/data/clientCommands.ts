import { type Command, InvalidArgumentError } from 'commander';
import type { FileInfo, Moment } from '../../client/index.js';
import { requireCarried } from '../../client/cluster/values.js';
import { serverOf } from '../../config/clusterFile.js';
import { isTombstone } from '../../protocol/hashLists.js';
import { FAULT_CODES, XmlRpcDouble, XmlRpcFault } from '../../wire/xmlrpc/index.js';
import { messageOf } from '../../util/errors.js';
import {
  addOutputFlags,
  CommandError,
  type Session,
  clientCommand,
  print,
  terminalText,
  warn,
  suggest,
  writeCommand,
  UsageError,
  withClient,
} from '../shared/command.js';
import { getFile, listFiles } from '../shared/fileListing.js';
import { givenHashes, type ValueFlags } from '../shared/givenValues.js';
import { noSuchFile, storedVersion } from '../shared/hints.js';
import { atOption } from '../shared/moment.js';
import { table } from '../shared/table.js';

type Format = 'table' | 'json';

const TOMBSTONE_NOTE =
  'the hash 0 marks a deleted file; undelete restores a file that is still in the history';

export function fileCommands(program: Command): void {
  addOutputFlags(clientCommand(program, 'files', 'list all files: name, version, hashes'))
    .option('--prefix <prefix>', 'only files whose names begin with this')
    .addOption(atOption())
    .action((config: string, flags: { timeout: number; output: Format; prefix?: string; at?: Moment }) =>
      withClient(config, flags, async (session) => {
        const files = [...(await listFiles(session, flags.timeout, flags.prefix ?? '', flags.at))].sort(
          ([a], [b]) => (a < b ? -1 : 1),
        );
        if (flags.output === 'json') print(JSON.stringify(Object.fromEntries(files.map(jsonFile))));
        else if (files.length > 0) print(table(['NAME', 'VERSION', 'HASHES'], files.map(fileRow)));
        if (flags.output !== 'json' && files.some(([, file]) => isTombstone(file.hashList)))
          warn(TOMBSTONE_NOTE);
      }),
    );
  addOutputFlags(
    clientCommand(program, 'get', 'show the version of a file, then its hashes, one per line'),
    'text',
  )
    .argument('<name>', 'file name')
    .action(
      (config: string, name: string, { timeout, output }: { timeout: number; output: 'text' | 'json' }) =>
        withClient(config, { timeout }, async (session) => {
          const file = await getFile(session, timeout, name);
          if (file === undefined) throw await noSuchFile(session, name, 'get');
          if (output === 'json') print(JSON.stringify(jsonFile([name, file])[1]));
          else print([String(file.version), ...hashes(file)].map((line) => terminalText(line)).join('\n'));
          if (output !== 'json' && isTombstone(file.hashList)) warn(TOMBSTONE_NOTE);
          else if (output !== 'json')
            suggest('these are the version and the block hashes; for the content, use cat');
        }),
    );
  writeCommand(program, 'update', 'set the hashes of a file; VERSION must be the stored version plus 1')
    .argument('<name>', 'file name', carried)
    .argument('<version>', 'new version; 1 for a new file')
    .argument(
      '[hashes...]',
      'hashes of the blocks, in order; 0 alone marks the file as deleted',
      (hash: string, before: readonly string[] | undefined) => [...(before ?? []), carried(hash)],
    )
    .option('--file <file>', 'read the hashes from this file, one on each line; - is stdin')
    .option('--allow-empty', 'without hashes, store an empty file')
    .action((config: string, name: string, version: string, texts: string[], flags: Flags) =>
      withClient(config, flags, async (session) => {
        if (!/^-?\d{1,15}$/.test(version))
          throw new UsageError(`VERSION must be a whole number, got ${version}`);
        const applied = await session.client.fileMap.updateFile(
          name,
          Number(version),
          await givenHashes(texts, flags, config),
        );
        print(String(applied));
        suggest('update records only block hashes; to store the content of a file, use put');
        if (applied) return;
        const stored = await storedVersion(session, name);
        const advice = stored === undefined ? '' : `, which is ${stored}: write version ${stored + 1}`;
        throw new CommandError(`version ${version} is not one above the stored version${advice}`);
      }),
    );
  clientCommand(
    program,
    'version',
    'show the committed version of a file, or 0 if the file was never written',
  )
    .argument('<name>', 'file name')
    .option('--server <id>', 'ask this server, crashed or not (default: the leader)')
    .action((config: string, name: string, flags: { timeout: number; server?: string }) =>
      withClient(config, flags, async (session) => {
        const server = await serverFor(flags.server ?? 'leader', session);
        print(String(await session.client.fileMap.versionAt(server, name)));
      }),
    );
}

export function faultCommands(program: Command): void {
  clientCommand(program, 'crash', 'crash a server with its crash hook; the process keeps running')
    .argument('<server>', 'id of a server, or "leader"')
    .action((config: string, which: string, { timeout }: { timeout: number }) =>
      withClient(config, { timeout }, async (session) => {
        const id = await serverFor(which, session);
        await callHook(id, session.client.cluster.crash(id));
        print(`server ${id} is crashed`);
      }),
    );
  clientCommand(program, 'restore', 'restore a crashed server')
    .argument('<server>', 'id of a server, or "all"')
    .action((config: string, which: string, { timeout }: { timeout: number }) =>
      withClient(config, { timeout }, async ({ cluster, client }) => {
        if (!/^(?:all|leader|-?\d*)$/.test(which))
          throw new UsageError(
            `restore takes the id of a crashed server, or "all", not ${JSON.stringify(which)}; for a file use undelete or revert, and for a backup use backup restore`,
          );
        const servers = which === 'all' ? cluster.servers : [serverOf(cluster, which)];
        const failures: string[] = [];
        for (const { id } of servers) {
          await callHook(id, client.cluster.restore(id)).then(
            () => print(`server ${id} is up`),
            (error: unknown) => failures.push(messageOf(error)),
          );
        }
        if (failures.length > 0) throw new CommandError(failures.join('; '));
      }),
    );
}

async function callHook(server: number, call: Promise<void>): Promise<void> {
  try {
    await call;
  } catch (error) {
    const fault = error instanceof Error ? error.cause : undefined;
    if (!(fault instanceof XmlRpcFault) || fault.faultCode !== FAULT_CODES.METHOD_NOT_FOUND) throw error;
    throw new CommandError(`server ${server} has no crash hooks; to offer them, start it with --chaos-hooks`);
  }
}

async function serverFor(which: string, { cluster, client }: Session): Promise<number> {
  return which === 'leader' ? (await client.cluster.findLeader()).id : serverOf(cluster, which).id;
}

/** @throws InvalidArgumentError if XML-RPC cannot carry the text unchanged */
export function carried(text: string): string {
  try {
    requireCarried(text, 'it');
    return text;
  } catch (error) {
    throw new InvalidArgumentError(`${messageOf(error)}.`);
  }
}

function fileRow([name, file]: readonly [string, FileInfo]): string[] {
  const lines = hashes(file).map((hash) => terminalText(hash));
  return [terminalText(name), String(file.version), lines.join('\n')];
}

function jsonFile([name, file]: readonly [string, FileInfo]): [string, unknown] {
  return [name, { version: file.version, hashes: hashes(file) }];
}

/** Hashes as text; one that is not text (clients may send anything) as JSON. */
function hashes({ hashList }: FileInfo): string[] {
  const items = Array.isArray(hashList) ? hashList : [hashList];
  return items.map((item) => {
    if (typeof item === 'string') return item;
    if (item instanceof XmlRpcDouble) return item.text;
    if (item instanceof Uint8Array) return Buffer.from(item).toString('base64');
    return typeof item === 'number' || typeof item === 'bigint' ? String(item) : JSON.stringify(item);
  });
}

interface Flags extends ValueFlags {
  readonly timeout: number;
}
