import type { Command } from 'commander';
import { listBackup } from '../../backup/backupPast.js';
import type { Moment } from '../../client/index.js';
import { treatOutputAs } from '../../process/stdio.js';
import type { Listing } from '../../protocol/pagedReads.js';
import { type KeyRecord, liveRecord } from '../../protocol/records.js';
import { withMetadataClient } from '../data/revisionCommands.js';
import { refuseMistakenCluster } from '../shared/clusterArgument.js';
import { clientCommand, type ClientFlags, printJsonLines, warn } from '../shared/command.js';
import { atOption } from '../shared/moment.js';
import { beginExport, endExport } from './exportOutput.js';
import { END_LINE, type ExportHeader, toExportLine } from './keyFormats.js';
import { BACKUP_HELP, listCluster, openBackup, prefixScope, selectPermanent } from './listings.js';

interface Flags extends ClientFlags {
  readonly at?: Moment;
  readonly fromBackup?: string;
}

export function exportCommand(kv: Command): void {
  const command = clientCommand(kv, 'export', 'print the keys and their values as JSON lines, for kv import')
    .argument('[prefix]', 'only keys that begin with this', '')
    .addOption(atOption())
    .option('--from-backup <path>', `instead of a cluster, read ${BACKUP_HELP}`)
    .action(exportKeys);
  kv.hook('preSubcommand', (_kv, chosen) => {
    if (chosen === command) beginExport();
  });
}

async function exportKeys(config: string, prefix: string, flags: Flags, command: Command): Promise<void> {
  const { at, fromBackup } = flags;
  const scope = prefixScope('keys', prefix);
  const exportRecords = async (records: Listing['records'], source: string): Promise<void> => {
    if (records.size === 0) refuseMistakenCluster(command, prefix);
    if (records.size === 0 && prefix !== '') warn(`no key begins with ${JSON.stringify(prefix)}`);
    const selected = selectPermanent(records, source);
    const keys = [...selected.values()] as KeyRecord[];
    const leftOut = [...records.keys()].filter(
      (name) => !selected.has(name) && liveRecord(records.get(name)),
    );
    const header: ExportHeader = {
      begin: END_LINE.end,
      prefix,
      count: keys.length,
      left_out: leftOut.sort(),
    };
    keys.sort((one, other) => (one.name < other.name ? -1 : 1));
    treatOutputAs('stream');
    await printJsonLines([header, ...keys.map(toExportLine), END_LINE]);
    endExport(false);
  };
  if (fromBackup !== undefined)
    return exportRecords(listBackup(await openBackup(fromBackup, false, at), scope), 'the backup');
  return withMetadataClient(config, flags, async (client) =>
    exportRecords((await listCluster(client, scope, at)).records, 'the cluster'),
  );
}
