import { dirname } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Option, type Command } from 'commander';
import {
  ClientError,
  isUnsupported,
  type ClusterMembers,
  type ServerInfo,
  connect,
  type Cluster,
} from '../../client/index.js';
import { kindOf } from '../../client/cluster/errors.js';
import { MemberSurvey } from '../../client/cluster/memberSurvey.js';
import { memberIn } from '../../client/api/memberChanges.js';
import { parseAddress } from '../../config/address.js';
import { areSameServers } from '../../config/clusterFile.js';
import type { AccessLevel } from '../../config/tokensFile.js';
import { serverNames } from '../../health/clusterSummary.js';
import { evenVotersWarning } from '../../health/notes.js';
import { currentMembers, findCluster, type FoundMembers } from '../shared/clusterArgument.js';
import { useFolderCredentials } from '../shared/clusterFolder.js';
import { addOutputFlags, clientCommand, CommandError, print, warn, UsageError } from '../shared/command.js';
import { parseDuration } from '../shared/duration.js';
import { askListed, splitAmong } from '../shared/listedClusters.js';
import { CA_KEY_HELP } from './certsCommand.js';
import type { LineChanges, MemberFolder } from './memberFolder.js';
import {
  changesFor,
  folderFor,
  knownLines,
  type Line,
  lineAt,
  lineOf,
  numbered,
  parseId,
  parseMemberAddress,
  parseTarget,
  type Target,
} from './memberTargets.js';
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
  readonly caKey?: string;
}

type StartFlags = Omit<ChangeFlags, 'wait'> & { readonly wait: number | false };

const NO_WAIT_HELP =
  'return once the change is made, so that a script can copy the folder and start the server';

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
  changeCommand(member, 'add', 'add servers, update the folder of setup, and wait until they vote')
    .argument(
      '<servers...>',
      'HOST:PORT of each new server, or the number of its line in the cluster file',
      addTarget,
    )
    .addOption(waitOption('until the servers vote'))
    .option('--no-wait', NO_WAIT_HELP)
    .action(add);
  changeCommand(
    member,
    'remove',
    'remove a server, wait until the others have copied its blocks, and update the folder of setup',
  )
    .argument('<id>', 'number of the server, or its HOST:PORT', parseTarget)
    .option('--accept-loss', 'remove the server even if it may hold the only copy of a block')
    .addOption(waitOption('for blocks to be copied, before and after the removal'))
    .action(remove);
  changeCommand(
    member,
    'move',
    "change a server's address, update the folder of setup, and wait until the server votes",
  )
    .argument('<id>', 'number of the server; stop its old process first', parseId)
    .argument('[address]', 'its new HOST:PORT (default: the one in the cluster file)', parseMemberAddress)
    .addOption(waitOption('until the server votes'))
    .option('--no-wait', NO_WAIT_HELP)
    .action(move);
}

function changeCommand(member: Command, name: string, description: string): Command {
  return clientCommand(member, name, description).option('--ca-key <file>', CA_KEY_HELP);
}

function waitOption(what: string): Option {
  return new Option('--wait <duration>', `how long to wait ${what}`)
    .argParser(parseDuration)
    .default(300_000, '5m');
}

function addTarget(text: string, targets: readonly Target[] = []): Target[] {
  return [...targets, parseTarget(text)];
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

async function add(
  config: string,
  targets: readonly Target[],
  { timeout, wait, caKey }: StartFlags,
): Promise<void> {
  const folder = folderFor(config, targets, caKey);
  const given = targets.map((target) => (typeof target === 'number' ? lineOf(config, target) : target));
  await withMembers(pathOf(folder) ?? config, timeout, 'peer', async (client) => {
    const before = await client.members();
    const lines = numbered(given, knownLines(before, folder));
    const ids = lines.map(({ id }) => id);
    for (const line of lines) requireNew(line, before);
    await folder?.check(changesFor(lines, before, folder));
    for (const { id, address } of lines) {
      // In memory, every server of the file is a member, and the leader must explain why nothing can be added.
      if (before.cluster !== '' && memberIn(before, id) !== undefined)
        print(`server ${id} is a member already`);
      else {
        await change(`server ${id} was not added`, timeout, () => client.addMember(id, address));
        print(`server ${id} is a learner at ${address}`);
      }
    }
    if (folder !== undefined) {
      const waiting = lines.filter(({ id }) => (memberIn(before, id)?.state ?? 'learner') === 'learner');
      await update(folder, changesFor(lines, before, folder), waiting);
      print(
        `The other machines need no new files, except that servers without --join need ${folder.paths.clusterFile}.`,
      );
    }
    if (wait === false) return;
    const view = await waitForVoters(client, ids, wait, (late) =>
      [
        'The leader promotes a learner as soon as it has caught up. Start it with --join on an empty directory,',
        `or cancel with: ${late.map((id) => `surfstore member remove ${id}`).join('; ')}`,
      ].join(' '),
    );
    reportVoters(view);
  });
}

async function move(
  config: string,
  id: number,
  given: string | undefined,
  { timeout, wait, caKey }: StartFlags,
): Promise<void> {
  const folder = folderFor(config, [given ?? id], caKey);
  const line = given === undefined ? lineOf(config, id) : { id, address: given };
  const { address } = line;
  await withMembers(pathOf(folder) ?? config, timeout, 'peer', async (client) => {
    const changes =
      folder === undefined ? new Map<number, string>() : changesFor([line], await client.members(), folder);
    await folder?.check(changes);
    await change(`server ${id} was not moved`, timeout, () => client.moveMember(id, address));
    print(`server ${id} has the address ${address}`);
    if (folder !== undefined) await update(folder, changes, [line]);
    if (wait === false) return;
    const advice = (): string =>
      'Start the server there, on its old directory or with --join on an empty one; if the address is wrong, ' +
      (given === undefined
        ? 'correct the cluster file and run this command again'
        : 'run this command again with the right one');
    reportVoters(await waitForVoters(client, [id], wait, advice));
    if ((await askListed([{ id, ...parseAddress(address) }])).length === 0)
      warn(
        `warning: server ${id} does not answer at ${address}, and is called at its old address until it does. ${advice()}`,
      );
  });
}

function remove(config: string, target: Target, flags: ChangeFlags): Promise<void> {
  const { timeout, wait, acceptLoss = false, caKey } = flags;
  const folder = folderFor(config, [target], caKey);
  return withMembers(config, timeout, 'operate', async (client) => {
    const before = await client.members();
    const id = typeof target === 'number' ? target : lineAt(knownLines(before, folder), target)?.id;
    if (id === undefined)
      throw new CommandError(`no member has the address ${target}; member list shows them`);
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
    // Until then the folder keeps the line, by which a repeated command finds the number of an address.
    if (folder !== undefined && fetching.length === 0) await update(folder, new Map([[id, undefined]]), []);
    // A run that is repeated in order to wait longer finds no member, and must end with the same advice.
    print(
      withCluster(
        member === undefined
          ? `If server ${id} was a member, discard ${VERIFY_ADVICE}`
          : afterRemoval(id, folder),
      ),
    );
    if (fetching.length > 0)
      throw new CommandError(
        `blocks are still being copied to ${serverNames(fetching)}: run this command again to wait longer`,
      );
  });
}

/** Writes the changes into the folder, and says how to start these servers from it. */
async function update(folder: MemberFolder, changes: LineChanges, starting: readonly Line[]): Promise<void> {
  for (const path of await folder.apply(changes)) print(`updated ${path}`);
  for (const { id, address } of starting) print(folder.startSteps({ id, ...parseAddress(address) }));
}

/** As a cluster argument, the folder also supplies the peer token. */
function pathOf(folder: MemberFolder | undefined): string | undefined {
  return folder && dirname(folder.paths.clusterFile);
}

/** The removal has only counted the remaining copies of blocks, and has not read them. */
const VERIFY_ADVICE =
  'its data directory only after this command has passed: surfstore blocks verify --repair';

function afterRemoval(id: number, folder: MemberFolder | undefined): string {
  return [
    'Next:',
    `1. Stop server ${id}, but keep its data directory, which may hold the only intact copy of a block.`,
    folder === undefined
      ? '2. Update the cluster files: surfstore member list --file prints the new one.'
      : `2. Copy ${folder.paths.clusterFile} to the servers that run without --join.`,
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
  action: (client: Cluster, newest: ClusterMembers | undefined) => Promise<void>,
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
  const client = connect({ servers: await located({ servers, newest }), deadlineMs });
  try {
    await action(client.cluster, newest);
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
