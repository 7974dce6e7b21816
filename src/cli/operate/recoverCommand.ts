import { existsSync, lchownSync, lstatSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { type Command, Option } from 'commander';
import { describeTimeline, writeFirstSnapshot } from '../../backup/newTimeline.js';
import { recoveryOf } from '../../backup/recovery.js';
import { describeTokens } from '../../backup/restoredTokens.js';
import { addressOf, areSameServers, type ClusterConfig, serverOf } from '../../config/clusterFile.js';
import { withoutPlaceholders } from '../../config/placeholder.js';
import type { StoredState } from '../../driver/storage.js';
import { newestConfiguration } from '../../raft/membership/configuration.js';
import { retireMark } from '../../server/blocks/prefixMarks.js';
import { openDirectory } from '../../server/storage/dataDirectory.js';
import { explained, firstRevisionOption } from './backupCommand.js';
import { readCluster } from '../shared/clusterArgument.js';
import { print, UsageError, warn } from '../shared/command.js';
import { withCluster } from '../shared/advice.js';

interface RecoverFlags {
  readonly dataDir: string;
  readonly acceptLoss?: boolean;
  readonly clusterName?: string;
  readonly firstRevision?: number;
}

export function recoverCommand(program: Command): void {
  program
    .command('recover')
    .description(
      'make a new cluster from the data directory of one surviving server, when a majority of the data directories is permanently lost',
    )
    .argument('<config>', 'cluster file')
    .argument('<id>', 'number of the server whose directory is kept')
    .requiredOption('--data-dir <dir>', 'the data directory of the surviving server, which must be stopped')
    .option(
      '--accept-loss',
      'perform the recovery, and accept that data held only by the lost directories is gone; without this flag, nothing is changed',
    )
    .addOption(
      new Option(
        '--cluster-name <name>',
        'the --cluster-name that the server runs with; needed if the addresses of the servers have changed',
      ).env('SURFSTORE_CLUSTER_NAME'),
    )
    .addOption(firstRevisionOption())
    .action((config: string, id: string, flags: RecoverFlags) =>
      explained(`cannot recover ${flags.dataDir}`, () => run(config, id, flags)),
    );
}

async function run(
  config: string,
  id: string,
  { dataDir, acceptLoss = false, clusterName, firstRevision }: RecoverFlags,
): Promise<void> {
  const cluster = readCluster(config);
  const server = serverOf(cluster, id);
  const nothing = new UsageError(`${dataDir} holds nothing to recover`);
  // Opening a missing directory would create it.
  if (!existsSync(dataDir)) throw nothing;
  const { storage, isEmpty } = await openDirectory(cluster, server, dataDir, clusterName);
  try {
    if (isEmpty) throw nothing;
    const stored = await promisify(storage.load.bind(storage))();
    print(withCluster(description(stored)));
    const lacking = membersMissingFrom(cluster, stored);
    if (lacking.length > 0)
      warn(
        `warning: ${config} lacks ${lacking.join(' and ')}, and the new cluster has only the servers of that file; ` +
          'if it is out of date, copy the current one to every machine first',
      );
    if (!acceptLoss) {
      print('Nothing was changed; to recover, run it again with --accept-loss.');
      return;
    }
    const members = withoutPlaceholders(cluster.servers).map(({ id }) => id);
    const recovery = await recoveryOf(stored, server.id, members, { firstRevision, reader: storage.reader });
    await writeFirstSnapshot(storage, recovery.snapshot, recovery.identity);
    const former = stored.identity?.cluster;
    if (typeof former === 'string') await retireMark(dataDir, former);
    print(describeTimeline(recovery.firstRevision));
    for (const line of describeTokens(recovery.tokens, 'after the last entry of this directory')) print(line);
    print(withCluster(whatToDo(server.id, members.length)));
  } finally {
    await new Promise((resolve) => storage.close(resolve));
    restoreOwnership(dataDir);
  }
}

/** `member add` and `member move` leave the files of the other machines as they are. */
function membersMissingFrom(
  { servers }: ClusterConfig,
  { snapshot, released, entries }: StoredState,
): string[] {
  const all = [...(released?.membershipEntries ?? []), ...entries];
  const members = newestConfiguration(all, snapshot?.configuration)?.members ?? [];
  return members.flatMap(({ id, address }) =>
    address === undefined ||
    servers.some((each) => each.id === id && areSameServers([addressOf(each)], [address]))
      ? []
      : `server ${id} at ${address}`,
  );
}

/** Files that root has created here are private, so the server's user could not read them. */
function restoreOwnership(dataDir: string): void {
  const { uid, gid } = statSync(dataDir);
  if (process.getuid?.() !== 0 || uid === 0) return;
  for (const path of readdirSync(dataDir).map((name) => join(dataDir, name))) {
    const status = lstatSync(path, { throwIfNoEntry: false });
    if (status?.isFile() === true && status.uid === 0 && status.nlink === 1) lchownSync(path, uid, gid);
  }
}

function description({ hardState, identity, snapshot, base, released, entries }: StoredState): string {
  const last = entries.at(-1) ?? released?.terms.last ?? base;
  return [
    `cluster ${identity?.cluster ?? 'without an id'}, term ${hardState.term}, log up to entry ${last.index} of term ${last.term}` +
      (snapshot === null ? '' : `, snapshot up to entry ${snapshot.last.index}`),
    'Compare this on all servers that are left, and recover the one with the highest last term, then the highest last entry:',
    'what the others hold beyond it, and what only the lost directories held, is gone, acknowledged or not.',
    'A directory holds only a share of the blocks of the files: keep the folder "blocks" of every directory that is left.',
    'Afterwards, surfstore blocks verify names the files that have lost blocks.',
  ].join('\n');
}

function whatToDo(id: number, count: number): string {
  return [
    'The directory is that of a new cluster now. Next:',
    '1. In the directories of all other servers, remove everything except "blocks"; with their old logs they would be refused.',
    count === 1
      ? '2. Start it.'
      : `2. Start server ${id}, and all others with --join. Server ${id} is the only voter, and serves at once; the others join as\n` +
        '   learners, and vote once they have caught up. Until then writes rest on one disk: wait until surfstore health passes.',
    '3. Run: surfstore blocks verify --repair',
  ].join('\n');
}
