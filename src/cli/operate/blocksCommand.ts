import { InvalidArgumentError, Option, type Command } from 'commander';
import { BLOCK_BYTES_MAX, SYNC_BLOCK_BYTES } from '../../protocol/blocks.js';
import { GRACE_MS, sharedPrefixWarning } from '../../protocol/blockCollection.js';
import type { ServerInfo, Client } from '../../client/index.js';
import { hashListToXml } from '../../protocol/hashListXml.js';
import { CompactSet } from '../../util/compactSet.js';
import { counted } from '../../util/format.js';
import { addressOf } from '../../wire/net/connections.js';
import { messageOf } from '../../util/errors.js';
import { BlockCallError, BlockCalls, type ServerUsage } from './blockCalls.js';
import {
  collectGarbage,
  countGarbage,
  type SweepOutcome,
  verifyBlocks,
  type Verification,
  type VerifyOptions,
  type Version,
} from './verifyBlocks.js';
import { parseAge, parseDuration } from '../shared/duration.js';
import { CLUSTER_HELP, findMembers, FIND_MS } from '../shared/clusterArgument.js';
import {
  addOutputFlags,
  clientCommand,
  CommandError,
  EXIT,
  print,
  type Session,
  terminalText,
  warn,
  UsageError,
  withClient,
} from '../shared/command.js';
import { VERIFY_BLOCK_BYTES } from './folderBlocks.js';
import { withProgress } from '../shared/progress.js';
import { table } from '../shared/table.js';
import { withCluster } from '../shared/advice.js';

type Format = 'table' | 'json';

interface CollectFlags {
  readonly grace: number;
  readonly dryRun?: boolean;
  readonly discardVersions?: boolean;
  readonly output: Format;
}

interface VerifyFlags {
  readonly timeout: number;
  readonly repair?: boolean;
  readonly from?: string;
  /** Undefined when it was not given. */
  readonly blockSize: number | undefined;
  readonly output: Format;
}

/** The maximum number of files whose missing blocks are listed individually. */
const BROKEN_SHOWN_MAX = 20;

export function blocksCommand(program: Command): void {
  const blocks = program
    .command('blocks')
    .description('count, collect and verify the blocks that the servers keep');
  addOutputFlags(blocks.command('stat'))
    .description('show what the store of each server holds')
    .argument('<config>', CLUSTER_HELP)
    .action((config: string, { output }: { output: Format }) => stat(config, output));
  addOutputFlags(blocks.command('gc'))
    .description('remove the blocks that no file needs, on all servers that answer')
    .argument('<config>', CLUSTER_HELP)
    .option('--dry-run', 'only count the unused blocks, and change nothing')
    .option('--discard-versions', 'if files have no retention time, discard all their old versions')
    .addOption(
      new Option(
        '--grace <duration>',
        'keep blocks that were stored or requested within this period, such as 90min or 24h; this protects uploads in progress by clients that do not send the garbage collection epoch',
      )
        .argParser((text) => (/\d(?:ms)?$/.test(text) ? parseDuration : parseAge)(text))
        .default(GRACE_MS, '24h'),
    )
    .action((config: string, flags: CollectFlags) => collect(config, flags));
  addOutputFlags(
    clientCommand(
      blocks,
      'verify',
      'read every copy of every block that a file needs; exit code 1 when a block is lost',
    ),
  )
    .option('--repair', 'restore the copies that a server has lost')
    .option('--from <dir>', 'with --repair: take lost blocks from the files in this folder')
    .option(
      '--block-size <bytes>',
      'the block size with which the files of --from are split; without this flag, the block sizes that sync uses are also tried',
      blockSize,
      VERIFY_BLOCK_BYTES,
    )
    .action((config: string, flags: VerifyFlags, command: Command) => {
      const isGiven = command.getOptionValueSource('blockSize') !== 'default';
      return verify(config, { ...flags, blockSize: isGiven ? flags.blockSize : undefined });
    });
}

async function stat(config: string, output: Format): Promise<void> {
  const { servers } = await findMembers(config, FIND_MS, { requiresAll: true });
  await withCalls(async (calls) => {
    const usages = await Promise.all(servers.map((server) => calls.usage(server).catch(messageOf)));
    if (output === 'json')
      print(
        JSON.stringify(
          usages.map((usage, at) => ({
            server: servers[at]?.id,
            ...(typeof usage === 'string' ? { problem: usage } : usage),
          })),
        ),
      );
    else
      print(
        table(
          ['SERVER', 'ADDRESS', 'BLOCKS', 'BYTES', 'DAMAGED', 'MISSING', 'EPOCH'],
          servers.map((server, at) => [
            String(server.id),
            addressOf(server),
            ...usageCells(usages[at] ?? ''),
          ]),
        ),
      );
    if (usages.some((usage) => typeof usage === 'string')) process.exitCode = EXIT.failure;
  });
}

function usageCells(usage: ServerUsage | string): string[] {
  if (typeof usage === 'string') return [terminalText(usage), '', '', '', ''];
  const { blocks, bytes, damaged, missing, epoch } = usage;
  return [String(blocks), String(bytes), String(damaged), String(missing ?? '?'), String(epoch)];
}

async function collect(config: string, flags: CollectFlags): Promise<void> {
  const { grace, dryRun = false, discardVersions = false, output } = flags;
  const { servers } = await findMembers(config, FIND_MS, { requiresAll: true });
  await withCalls(async (calls) => {
    const swept = dryRun
      ? await countGarbage(calls, servers, grace)
      : await collectGarbage(calls, servers, grace, discardVersions);
    for (const { result } of swept)
      if (result?.otherClusters !== undefined)
        throw new CommandError(sharedPrefixWarning(result.otherClusters));
    if (output === 'json') print(JSON.stringify({ dryRun, servers: swept }));
    else print(`${sweptTable(swept, dryRun)}\n${sweptSummary(swept, dryRun)}`);
    reportHold(swept);
    if (swept.some(({ result }) => result === undefined || result.failed !== undefined))
      process.exitCode = EXIT.failure;
  });
}

function reportHold(swept: readonly SweepOutcome[]): void {
  const heldUntilMs = Math.max(0, ...swept.map(({ result }) => result?.heldUntilMs ?? 0));
  if (heldUntilMs > 0)
    warn(
      `a recent revert keeps old versions and their blocks until ${new Date(heldUntilMs).toISOString()}; collect again after that time`,
    );
}

function sweptTable(swept: readonly SweepOutcome[], dryRun: boolean): string {
  const rows = swept.map(({ server, result, problem = '' }) =>
    result === undefined
      ? [String(server), terminalText(problem), '', '', '', '']
      : [server, result.blocks, result.referenced, result.spared, result.removed, result.removedBytes].map(
          String,
        ),
  );
  const removed = dryRun ? 'WOULD GO' : 'REMOVED';
  return table(['SERVER', 'BLOCKS', 'NEEDED', 'SPARED', removed, 'BYTES'], rows);
}

function sweptSummary(swept: readonly SweepOutcome[], dryRun: boolean): string {
  const results = swept.flatMap(({ result }) => (result === undefined ? [] : [result]));
  const copies = results.reduce((sum, { removed }) => sum + removed, 0);
  const bytes = results.reduce((sum, { removedBytes }) => sum + removedBytes, 0);
  const failures = swept.flatMap(({ server, result: { failed, failure = '' } = {} }) =>
    failed === undefined
      ? []
      : [terminalText(withCluster(`server ${server} left ${failed} alone; the first because ${failure}`))],
  );
  const fate = dryRun ? 'would be removed; nothing was changed' : 'were removed';
  const counts = results.map(({ droppedVersions = 0 }) => droppedVersions);
  // In a dry run, every server counts the same versions.
  const count = dryRun ? Math.max(0, ...counts) : counts.reduce((sum, each) => sum + each, 0);
  const versions = `${dryRun ? 'would discard' : 'discarded'} ${counted(count, 'old version')} of files`;
  return [
    ...(count > 0 ? [versions] : []),
    `${copies} copies of blocks, ${bytes} bytes, ${fate}`,
    ...failures,
  ].join('\n');
}

async function verify(config: string, flags: VerifyFlags): Promise<void> {
  const { repair = false, from, blockSize: size, output, timeout } = flags;
  if (from !== undefined && !repair)
    throw new UsageError('--from needs --repair: it stores what the folder holds');
  const run = async ({ cluster, client }: Session): Promise<void> => {
    const isRetained = (await client.call('getHistory', {})).files_for_ms > 0;
    // A linearizable read leads the client past a former leader that is cut off.
    await client.fileMap.getForgotten();
    const leader = await client.cluster.findLeader();
    const { files: filesExpected } = await client.cluster.status(leader.id);
    await withCalls(async (calls) => {
      const options = { repair, from, blockSize: size, seen: new CompactSet() };
      const verifyAll = (pages: AsyncIterable<Version[]>, expected = 0): Promise<Verification> =>
        withProgress('verifying', 'blocks', (progress) =>
          verifyBlocks(calls, cluster.servers, pages, { ...options, progress, filesExpected: expected }),
        );
      async function* needed(): AsyncIterable<Version[]> {
        yield* currentVersions(client);
        if (isRetained) yield* oldVersions(calls, leader);
      }
      const ofNeeded = await verifyAll(needed(), filesExpected);
      // Without a retention time, the next collection discards the old versions, so their damage is only a warning.
      const checksDiscardable = !isRetained && ofNeeded.silent.length === 0;
      const ofDiscardable = checksDiscardable ? await verifyAll(oldVersions(calls, leader)) : undefined;
      const hasDiscardable = ofDiscardable !== undefined && ofDiscardable.blocks > 0;
      const isDiscardableDamaged = hasDiscardable && !isIntact(ofDiscardable, repair);
      if (output === 'json')
        print(JSON.stringify({ ...ofNeeded, ...(hasDiscardable && { oldVersions: ofDiscardable }) }));
      else print(verifiedText(ofNeeded, options, isDiscardableDamaged ? ofDiscardable : undefined));
      if (isDiscardableDamaged)
        warn(
          'warning: old versions of files are damaged; without a retention time, blocks gc --discard-versions discards them. ' +
            'To repair them, run this command with --repair, and for lost blocks with --from DIR',
        );
      if (!isIntact(ofNeeded, repair)) process.exitCode = EXIT.failure;
    });
  };
  await withClient(config, { timeout }, run, { requiresAll: true });
}

function isIntact({ broken, silent, failed, thin, repaired }: Verification, repair: boolean): boolean {
  return broken.length + silent.length + failed === 0 && thin <= (repair ? repaired : 0);
}

async function* currentVersions(client: Client): AsyncIterable<Version[]> {
  for (let cursor: string | undefined; ;) {
    const page = await client.records.getChanges({ of: 'files', cursor });
    yield page.records.flatMap((record) =>
      'removed' in record ? [] : { name: record.name, hashList: hashListToXml(record.hashlist) },
    );
    if (!page.more) return;
    ({ cursor } = page);
  }
}

async function* oldVersions(calls: BlockCalls, server: ServerInfo): AsyncIterable<Version[]> {
  for (let after: number | null = 0; after !== null;) {
    const { versions, next } = await calls.replacedVersions(server, after);
    yield versions.map(({ hashlist, ...version }) => ({ ...version, hashList: hashListToXml(hashlist) }));
    after = next;
  }
}

/** The result, and what to do about it. @param old the damage of old versions that were verified separately */
export function verifiedText(verified: Verification, options: VerifyOptions, old?: Verification): string {
  const { files, blocks, bytes, whole, thin, broken } = verified;
  const lines = [
    `${files} files need ${blocks} blocks; ${whole + thin} of them were read, ${bytes} bytes`,
    ...findings(verified),
  ];
  if (broken.length === 0) lines.push('no file has lost a block');
  const oldLines = old === undefined ? [] : [`old versions need ${old.blocks} more blocks`, ...findings(old)];
  return [...lines, ...oldLines, ...remedies(verified, options)].map((line) => terminalText(line)).join('\n');
}

function findings({ whole, thin, repaired, broken, silent, failed, failures }: Verification): string[] {
  const lines = [
    `${whole} are on every server that should have them, ${thin} are not, ${repaired} were repaired`,
  ];
  for (const problem of silent) lines.push(`not asked: ${problem}`);
  for (const failure of failures) lines.push(`failed: ${failure}`);
  if (failed > failures.length) lines.push(`failed: ${failed - failures.length} more`);
  const fate = silent.length + failed === 0 ? 'lost' : 'lost or out of reach';
  for (const { name, revision, missing } of broken.slice(0, BROKEN_SHOWN_MAX))
    lines.push(
      `${fate}: ${missing.length} blocks of ${JSON.stringify(name)}${revision === undefined ? '' : ` at revision ${revision}`}, ${missing[0]}${missing.length > 1 ? ' ...' : ''}`,
    );
  if (broken.length > BROKEN_SHOWN_MAX)
    lines.push(`${fate}: blocks of ${broken.length - BROKEN_SHOWN_MAX} more files`);
  if (broken.some(({ revision }) => revision !== undefined))
    lines.push(
      withCluster(
        'to discard the old versions of all files, including the intact ones, run: surfstore history compact --files --all',
      ),
    );
  return lines;
}

function remedies({ thin, broken, silent }: Verification, options: VerifyOptions): string[] {
  const { repair, from, blockSize: size } = options;
  if (silent.length > 0) return ['next: bring back the servers that were not asked, and verify again'];
  if (broken.length === 0) return thin > 0 && !repair ? ['next: run it again with --repair'] : [];
  if (from === undefined)
    return [
      "next: run it again with --repair --from DIR, where DIR has these files (a client's folder) or their blocks (a backup)",
    ];
  const sizes = size ?? `${VERIFY_BLOCK_BYTES}, ${SYNC_BLOCK_BYTES} or the recorded number of`;
  return [
    `no file that was read in ${from} has these blocks, when cut into blocks of ${sizes} bytes`,
    `next: try another folder, or ${size === undefined ? 'give the --block-size of the upload' : 'leave out --block-size'}; or write these files anew, or delete them`,
  ];
}

async function withCalls(action: (calls: BlockCalls) => Promise<void>): Promise<void> {
  const calls = new BlockCalls();
  try {
    await action(calls);
  } catch (error) {
    if (error instanceof BlockCallError) throw new CommandError(error.message);
    throw error;
  } finally {
    calls.close();
  }
}

function blockSize(text: string): number {
  const bytes = /^\d{1,8}$/.test(text) ? Number(text) : 0;
  if (bytes < 1 || bytes > BLOCK_BYTES_MAX)
    throw new InvalidArgumentError(`Write a whole number from 1 to ${BLOCK_BYTES_MAX}.`);
  return bytes;
}
