import type { Command } from 'commander';
import { listBackup } from '../../backup/backupPast.js';
import type { Moment } from '../../client/index.js';
import { treatOutputAs } from '../../process/stdio.js';
import type { Listing } from '../../protocol/pagedReads.js';
import type { KeyRecord } from '../../protocol/records.js';
import { withMetadataClient } from '../data/revisionCommands.js';
import { clientCommand, type ClientFlags, printJsonLines, warn } from '../shared/command.js';
import { atOption } from '../shared/moment.js';
import { END_LINE, toExportLine } from './keyFormats.js';
import { BACKUP_HELP, listCluster, openBackup, prefixScope, selectPermanent } from './listings.js';

interface Flags extends ClientFlags {
  readonly at?: Moment;
  readonly fromBackup?: string;
}

export function exportCommand(kv: Command): void {
  clientCommand(kv, 'export', 'print the keys and their values as JSON lines, for kv import')
    .argument('[prefix]', 'only keys that begin with this', '')
    .addOption(atOption())
    .option('--from-backup <path>', `instead of a cluster, read ${BACKUP_HELP}`)
    .action(async (config: string, prefix: string, flags: Flags) => {
      const { at, fromBackup } = flags;
      const scope = prefixScope('keys', prefix);
      if (fromBackup !== undefined)
        return printExport(listBackup(await openBackup(fromBackup, scope, at), scope), 'the backup', prefix);
      return withMetadataClient(config, flags, async (client) =>
        printExport((await listCluster(client, scope, at)).records, 'the cluster', prefix),
      );
    });
}

async function printExport(records: Listing['records'], source: string, prefix: string): Promise<void> {
  if (records.size === 0 && prefix !== '') warn(`no key begins with ${JSON.stringify(prefix)}`);
  const keys = [...selectPermanent(records, source).values()] as KeyRecord[];
  keys.sort((one, other) => (one.name < other.name ? -1 : 1));
  treatOutputAs('stream');
  await printJsonLines([...keys.map(toExportLine), END_LINE]);
}
