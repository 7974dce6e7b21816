import { type Command, Option } from 'commander';
import { listBackup } from '../../backup/backupPast.js';
import type { Moment } from '../../client/index.js';
import { separatorProblem, siblingProblem } from '../../protocol/prefixes.js';
import { treatOutputAs } from '../../process/stdio.js';
import type { Listing, RecordReader } from '../../protocol/pagedReads.js';
import { type KeyRecord, liveRecord } from '../../protocol/records.js';
import { refuseMistakenCluster } from '../shared/clusterArgument.js';
import {
  clientCommand,
  type ClientFlags,
  CommandError,
  printBytes,
  printJsonLines,
  refuseIf,
  warn,
  withClient,
} from '../shared/command.js';
import { atOption } from '../shared/moment.js';
import { beginExport, endExport } from './exportOutput.js';
import { END_LINE, type ExportHeader, toExportLine } from './keyFormats.js';
import {
  archiveUseAt,
  BACKUP_HELP,
  listCluster,
  openBackup,
  prefixScope,
  selectPermanent,
} from './listings.js';
import { SETTINGS_FORMATS, type SettingsFormat } from './settings/setting.js';
import { settingsExport } from './settingsExport.js';

interface Flags extends ClientFlags {
  readonly at?: Moment;
  readonly format?: SettingsFormat;
  readonly fromBackup?: string;
}

export function exportCommand(kv: Command): void {
  const command = clientCommand(kv, 'export', 'print the keys and their values as JSON lines, for kv import')
    .argument('[prefix]', 'only keys that begin with this', '')
    .addOption(
      new Option(
        '--format <format>',
        'print a file of settings instead, without the prefix, for kv import with the same --format and --prefix',
      ).choices(SETTINGS_FORMATS),
    )
    .addOption(atOption())
    .option('--from-backup <path>', `instead of a cluster, read ${BACKUP_HELP}`)
    .action(exportKeys);
  kv.hook('preSubcommand', (_kv, chosen) => {
    if (chosen === command) beginExport();
  });
}

async function exportKeys(config: string, prefix: string, flags: Flags, command: Command): Promise<void> {
  const { at, fromBackup, format } = flags;
  if (format !== undefined) refuseIf(separatorProblem(prefix));
  const scope = prefixScope('keys', prefix);
  const exportRecords = async (records: Listing['records'], source: string): Promise<void> => {
    if (records.size === 0) refuseMistakenCluster(command, prefix);
    if (records.size === 0 && prefix !== '') warn(`no key begins with ${JSON.stringify(prefix)}`);
    const selected = selectPermanent(records, source);
    refuseIf(siblingProblem(prefix, selected.keys()));
    const keys = [...selected.values()] as KeyRecord[];
    keys.sort((one, other) => (one.name < other.name ? -1 : 1));
    if (format !== undefined) {
      await printBytes([Buffer.from(await settingsExport(keys, prefix, format))]);
      endExport(false);
      return;
    }
    const leftOut = [...records.keys()].filter(
      (name) => !selected.has(name) && liveRecord(records.get(name)),
    );
    const header: ExportHeader = {
      begin: END_LINE.end,
      prefix,
      count: keys.length,
      left_out: leftOut.sort(),
    };
    treatOutputAs('stream');
    await printJsonLines([header, ...keys.map(toExportLine), END_LINE]);
    endExport(false);
  };
  if (fromBackup !== undefined)
    return exportRecords(listBackup(await openBackup(fromBackup, false, at), scope), 'the backup');
  return withClient(config, flags, async ({ client }) =>
    exportRecords(
      (await listCluster(refusingDoubt(client.records), scope, at, await archiveUseAt(client, at))).records,
      'the cluster',
    ),
  );
}

/** A listing only warns if a change may lie on the other side of its time. An export would be imported as if it were exact. */
function refusingDoubt(client: RecordReader): Pick<RecordReader, 'getChanges'> {
  return {
    getChanges: async (query) => {
      const page = await client.getChanges(query);
      if (!('warning' in page)) return page;
      throw new CommandError(
        `nothing was exported: give --at ${page.revision} for the state at the last timestamp before that time, or the revision that you mean`,
      );
    },
  };
}
