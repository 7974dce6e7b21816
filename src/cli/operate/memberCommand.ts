import { existsSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { InvalidArgumentError, Option, type Command } from 'commander';
import {
  ClientError,
  isUnsupported,
  SurfStoreClient,
  type ClusterMembers,
  type ServerInfo,
} from '../../client/index.js';
import { kindOf } from '../../client/cluster/errors.js';
import { MemberSurvey } from '../../client/cluster/memberSurvey.js';
import { memberIn } from '../../client/calls/memberChanges.js';
import { parseAddress } from '../../config/address.js';
import { areSameServers, clusterSizeMax, serverOf } from '../../config/clusterFile.js';
import { isPlaceholder } from '../../config/placeholder.js';
import type { AccessLevel } from '../../config/tokensFile.js';
import { serverNames } from '../../health/clusterSummary.js';
import { evenVotersWarning } from '../../health/notes.js';
import { addressOf } from '../../wire/net/connections.js';
import { currentMembers, findCluster, readCluster, type FoundMembers } from '../shared/clusterArgument.js';
import { useFolderCredentials } from '../shared/clusterFolder.js';
import { addOutputFlags, clientCommand, CommandError, print, warn, UsageError } from '../shared/command.js';
import { parseDuration } from '../shared/duration.js';
import { askListed, splitAmong } from '../shared/listedClusters.js';
import { clusterFileOf, membersTable } from './memberOutput.js';
import { ProgressLines, STEP_MS, waitForBlocks, waitForVoters } from './memberWaits.js';
import { reportMissingBlocks } from './missingBlocks.js';
import { withCluster } from '../shared/advice.js';

interface ListFlags {
  readonly timeout: number;
  readonly output: 'table' | 'json';
  readonly file?: boolean;
}

interface ChangeFlags {
  readonly timeout: number;
  readonly wait: number;
  readonly acceptLoss?: boolean;
}

/** A server number, and the address in its line of the cluster file. */
interface Line {
  readonly id: number;
  readonly address: string;
}

export function memberCommand(program: Command): void {
  const member = program
    .command('member')
    .description('list, add, remove and move the servers of a running cluster that has data directories');
  addOutputFlags(clientCommand(member, 'list', 'show the voters and learners'))
    .addOption(
      new Option(
        '--file',
        'print the members as a cluster file, with a placeholder line for each unused server id',
      ).conflicts('output'),
    )
    .action(list);
  clientCommand(member, 'add', 'add servers at their addresses in the cluster file, and wait until they vote')
    .argument('<ids...>', 'numbers of the new servers; start each with --join on an empty directory', addId)
    .addOption(waitOption('until the servers vote'))
    .action(add);
  clientCommand(member, 'remove', 'remove a server, and wait until the others have copied its blocks')
    .argument('<id>', 'number of the server', parseId)
    .option('--accept-loss', 'remove the server even if it may hold the only copy of a block')
    .addOption(waitOption('for blocks to be copied, before and after the removal'))
    .action(remove);
  clientCommand(
    member,
    'move',
    "change a server's address to the one listed in the cluster file, and wait until the server votes",
  )
    .argument('<id>', 'number of the server; stop its old process first', parseId)
    .addOption(waitOption('until the server votes'))
    .action(move);
}

function waitOption(what: string): Option {
  return new Option('--wait <duration>', `how long to wait ${what}`)
    .argParser(parseDuration)
    .default(300_000, '5m');
}

function parseId(text: string): number {
  if (/^\d{1,9}$/.test(text) && Number(text) < clusterSizeMax) return Number(text);
  throw new InvalidArgumentError(`Write the number of a server, from 0 to ${clusterSizeMax - 1}.`);
}

function addId(text: string, ids: readonly number[] = []): number[] {
  return [...new Set([...ids, parseId(text)])];
}

function list(config: string, { timeout, output, file }: ListFlags): Promise<void> {
  return withMembers(config, timeout, 'read', async (client, newest) => {
    // Only the leader knows the problems, but the members can be listed without it.
    const view =
      newest === undefined
        ? await client.members()
        : await client
            .members({ server: newest.leader })
            .catch(() => client.members({ server: newest.server }));
    if (file === true) print(clusterFileOf(view));
    else print(output === 'json' ? JSON.stringify(view) : membersTable(view));
  });
}

async function add(config: string, ids: readonly number[], { timeout, wait }: ChangeFlags): Promise<void> {
  const lines = ids.map((id) => lineOf(config, id));
  await withMembers(config, timeout, 'peer', async (client) => {
    const before = await client.members();
    for (const line of lines) requireNew(line, before);
    for (const { id, address } of lines) {
      // In memory, every server of the file is a member, and the leader must explain why nothing can be added.
      if (before.cluster !== '' && memberIn(before, id) !== undefined)
        print(`server ${id} is a member already`);
      else {
        await change(`server ${id} was not added`, timeout, () => client.addMember(id, address));
        print(`server ${id} is a learner at ${address}`);
      }
    }
    const view = await waitForVoters(client, ids, wait, (late) =>
      [
        'The leader promotes a learner as soon as it has caught up. Start it with --join on an empty directory,',
        `or cancel with: ${late.map((id) => `surfstore member remove ${id}`).join('; ')}`,
      ].join(' '),
    );
    reportVoters(view);
  });
}

async function move(config: string, id: number, { timeout, wait }: ChangeFlags): Promise<void> {
  const { address } = lineOf(config, id);
  await withMembers(config, timeout, 'peer', async (client) => {
    await change(`server ${id} was not moved`, timeout, () => client.moveMember(id, address));
    print(`server ${id} has the address ${address}`);
    const advice = (): string =>
      'Start the server there, on its old directory or with --join on an empty one; if the address is wrong, ' +
      'correct the cluster file and run this command again';
    reportVoters(await waitForVoters(client, [id], wait, advice));
    if ((await askListed([{ id, ...parseAddress(address) }])).length === 0)
      warn(
        `warning: server ${id} does not answer at ${address}, and is called at its old address until it does. ${advice()}`,
      );
  });
}

function remove(config: string, id: number, flags: ChangeFlags): Promise<void> {
  const { timeout, wait, acceptLoss = false } = flags;
  return withMembers(config, timeout, 'operate', async (client) => {
    const before = await client.members();
    const member = memberIn(before, id);
    const removal = (): Promise<void> => client.removeMember(id, { acceptLoss });
    await change(`server ${id} was not removed`, timeout, removal, wait);
    const view = await client.members();
    if (before.leader === id) print(`server ${view.leader} has taken over as the leader`);
    print(member === undefined ? `server ${id} is not a member` : `server ${id} was removed`);
    reportVoters(view);
    const { fetching, silent } = await waitForBlocks(client, view, wait);
    if (silent.length > 0) warn(`the blocks of ${serverNames(silent)} were not checked: no answer`);
    if (fetching.length + silent.length === 0) await reportMissingBlocks(config, view);
    // A run that is repeated in order to wait longer finds no member, and must end with the same advice.
    print(
      withCluster(
        member === undefined ? `If server ${id} was a member, discard ${VERIFY_ADVICE}` : afterRemoval(id),
      ),
    );
    if (fetching.length > 0)
      throw new CommandError(
        `blocks are still being copied to ${serverNames(fetching)}: run this command again to wait longer`,
      );
  });
}

/** The removal has only counted the remaining copies of blocks, and has not read them. */
const VERIFY_ADVICE =
  'its data directory only after this command has passed: surfstore blocks verify --repair';

function afterRemoval(id: number): string {
  return [
    'Next:',
    `1. Stop server ${id}, but keep its data directory, which may hold the only intact copy of a block.`,
    '2. Update the cluster files: surfstore member list --file prints the new one.',
    '3. With --tokens or --tls, its machine still holds the peer token and the key: replace both, or erase the machine after step 4.',
    `4. Discard ${VERIFY_ADVICE}`,
  ].join('\n');
}

function reportVoters({ members }: ClusterMembers): void {
  const voters = members.filter(({ state }) => state !== 'learner').map(({ id }) => id);
  print(`${voters.length === 1 ? 'the only voter is' : 'the voters are'} ${serverNames(voters)}`);
  const warning = evenVotersWarning(voters.length);
  if (warning !== undefined) warn(`warning: ${warning}`);
}

/** @throws CommandError, ConfigError */
function lineOf(config: string, id: number): Line {
  if (!existsSync(config))
    throw new UsageError(
      `${config} is not a cluster file: this command takes the address of server ${id} from its line in that file`,
    );
  const cluster = readCluster(config);
  const server = id < cluster.servers.length ? serverOf(cluster, String(id)) : undefined;
  if (server !== undefined && !isPlaceholder(server)) return { id, address: addressOf(server) };
  throw new UsageError(
    `${config} has no address for server ${id}: write "metadata${id}: HOST:PORT" as metadata line ${id + 1}, with M at least ${id + 1}`,
  );
}

/** Checked for all servers before the first is added. @throws CommandError */
function requireNew({ id, address }: Line, { members }: ClusterMembers): void {
  for (const member of members) {
    const isThere = areSameServers([member.address], [address]);
    if (member.id === id && !isThere && member.address !== '')
      throw new CommandError(
        `server ${id} is a member already, at ${member.address}: choose another number, or run surfstore member move ${id}`,
      );
    if (member.id !== id && isThere)
      throw new CommandError(`${address} is the address of server ${member.id}: give server ${id} its own`);
  }
}

/**
 * Repeats a change while the leader refuses it for a reason that passes by itself.
 *
 * @param blocksMs how long to wait while blocks are being copied
 */
async function change(
  failure: string,
  timeoutMs: number,
  action: () => Promise<void>,
  blocksMs = 0,
): Promise<void> {
  const startedAt = performance.now();
  const progress = new ProgressLines();
  for (;;) {
    try {
      await action();
      return;
    } catch (error) {
      if (!(error instanceof ClientError) || error.code !== 'refused' || isUnsupported(error)) throw error;
      const reason = error.message
        .replace(/^notChanged: /, '')
        .replace(/accept the loss$/, 'add --accept-loss');
      const isCopying = kindOf(error) === 'fetchingBlocks';
      const limitMs = isCopying ? blocksMs : kindOf(error) === 'changeInProgress' ? timeoutMs : 0;
      if (performance.now() - startedAt >= limitMs)
        throw new CommandError(error.outcome === 'notDone' ? `${failure}: ${reason}` : reason);
      if (isCopying) progress.show(`waiting: ${reason}`);
    }
    await sleep(STEP_MS);
  }
}

/**
 * The members at the addresses at which they answer. The file may have the address to which the leader is about to move.
 * It may also list servers that are not members yet, which must not hide a denial by those that are.
 */
async function located({ servers, newest }: FoundMembers): Promise<readonly ServerInfo[]> {
  if (newest === undefined || newest.isReconfigured) return servers;
  const survey = new MemberSurvey();
  const members = await survey.locate(newest, servers).finally(() => survey.close());
  const listed = members.filter(({ id }) => servers.some((server) => server.id === id));
  return listed.length > 0 ? listed : servers;
}

/** Runs an action with a client of the current members, and with the newest configuration that a server has reported. */
async function withMembers(
  config: string,
  deadlineMs: number,
  needs: AccessLevel,
  action: (client: SurfStoreClient, newest: ClusterMembers | undefined) => Promise<void>,
): Promise<void> {
  if (needs === 'peer') useFolderCredentials(config, needs);
  const listed = await findCluster(config, deadlineMs);
  const [{ servers, newest }, reports] = await Promise.all([
    currentMembers(listed),
    askListed(listed.servers),
  ]);
  // A stray server without a leader cannot take the command, and must not prevent its own removal.
  const split = splitAmong(reports.filter(({ knowsLeader }) => knowsLeader));
  if (split !== undefined)
    throw new UsageError(`${split.problem} (${split.notes.join('; ')}): ${split.next}`);
  const client = new SurfStoreClient({ servers: await located({ servers, newest }), deadlineMs });
  try {
    await action(client, newest);
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    if (isUnsupported(error)) throw new CommandError(error.message.replace(/^levelTooLow: /, ''));
    if (error.code !== 'denied' || kindOf(error) !== 'notAllowed') throw error;
    throw new CommandError(
      `this command needs SURFSTORE_TOKEN with the permission ${needs}: ${error.message}`,
    );
  } finally {
    client.close();
  }
}
