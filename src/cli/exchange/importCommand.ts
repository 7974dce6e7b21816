import type { Command } from 'commander';
import { revertStore } from '../../client/api/revertStore.js';
import { IMPORT_NOTE } from '../../protocol/authors.js';
import type { HistoryUsage } from '../../protocol/history.js';
import type { Comparison, Plan } from '../../revert/plan.js';
import { RevertError } from '../../revert/store.js';
import { counted } from '../../util/format.js';
import { withContents } from '../data/contentCommands.js';
import { type ClientFlags, CommandError, warn, writeCommand, UsageError } from '../shared/command.js';
import { transactionKeysOption } from '../undo/transactionKeys.js';
import { WriteLedger } from '../undo/writeLedger.js';
import { limitDeletions } from './deletions.js';
import { historyBytesOf, planImport, requireSizes } from './importPlan.js';
import { ImportRun } from './importRun.js';
import { KEY_FILE_MIB_MAX, KeyFile } from './keyFile.js';
import { type KeyFileFlags, withKeyFileFlags } from './keyFileFlags.js';
import { selectPermanent } from './listings.js';

interface Flags extends ClientFlags, KeyFileFlags {
  readonly patch?: boolean;
  readonly dryRun?: boolean;
  readonly deleteMissing?: string;
  readonly assumeComplete?: boolean;
  readonly all?: boolean;
  readonly transactionKeys?: number;
}

export function importCommand(kv: Command): void {
  withKeyFileFlags(
    writeCommand(
      kv,
      'import',
      'import keys from a file, writing only those that differ from the keys in the cluster',
    ),
  )
    .argument(
      '<file>',
      `the output of kv export, kv get --prefix, consul kv export or etcdctl get --prefix -w json, up to ${KEY_FILE_MIB_MAX} MiB, or settings with --format; - is stdin`,
    )
    .option('--delete-missing <prefix>', 'also delete the keys with this prefix that the file lacks')
    .option(
      '--assume-complete',
      'with --delete-missing: delete even if the file may lack some keys of its source',
    )
    .option('--all', "allow the empty prefix '', which covers every key")
    .addOption(transactionKeysOption('a file of settings'))
    .option('--dry-run', 'only show the plan')
    .option('--patch', 'with --dry-run: also show the values, as a unified diff from the cluster to the file')
    .action(importKeys);
}

async function importKeys(config: string, path: string, flags: Flags): Promise<void> {
  const { deleteMissing: prefix, all = false, dryRun = false, timeout, note = IMPORT_NOTE } = flags;
  if (all ? prefix === undefined : prefix === '')
    throw new UsageError("to delete every key that the file lacks, give both --delete-missing '' and --all");
  if (prefix?.startsWith(flags.prefix ?? '') === false)
    throw new UsageError(
      `--delete-missing cannot reach beyond --prefix; give it a prefix that begins with ${JSON.stringify(flags.prefix)}`,
    );
  if (flags.patch === true && !dryRun) throw new UsageError('--patch needs --dry-run');
  const file = await KeyFile.read(path, flags);
  const names = [...selectPermanent(file.records, file.title).keys()];
  if (file.records.size === 0) warn(`${file.title} has no key`);
  await withContents(config, { timeout, note }, async ({ session, blocks }) => {
    const ledger = new WriteLedger(session.connection);
    const store = revertStore(ledger.client, blocks);
    const { comparison, plan } = await planImport(store, file, prefix);
    if (prefix !== undefined && plan.steps.size > 0 && !names.some((name) => name.startsWith(prefix)))
      throw new UsageError(
        `${file.title} has no key that begins with ${JSON.stringify(prefix)}; to delete all those keys, use kv delete --prefix`,
      );
    if (prefix !== undefined) limitDeletions(plan, file, prefix, flags.assumeComplete === true);
    await requireSizes(plan.steps, file, config);
    const unchanged = names.filter((name) => !plan.steps.has(name) && !plan.skipped.has(name));
    const { transactionKeys } = flags;
    const run = new ImportRun(store, comparison, plan, unchanged, {
      isCommit: file.hasSettings,
      transactionKeys,
    });
    await run.requireFit(config);
    const history = await store.client.getHistory().catch((error: unknown) => {
      // Without the status, the import could not require that its prefix is unchanged.
      if (prefix !== undefined && file.hasSettings) throw error;
      return undefined;
    });
    if (history !== undefined) warnOfBudget(plan, comparison, history.keys);
    if (dryRun) await run.show(flags.patch === true);
    else await ledger.run(() => run.write(ledger, history));
    run.requireSuccess(dryRun ? 'cannot be imported' : 'could not be imported');
  }).catch((error: unknown) => {
    throw error instanceof RevertError ? new CommandError(error.message) : error;
  });
}

function warnOfBudget(plan: Plan, comparison: Comparison, { bytes_max: bytesMax }: HistoryUsage): void {
  const replaced = [...plan.steps.values()].filter(({ ifRevision }) => ifRevision !== 0).length;
  const bytes = historyBytesOf(plan, comparison);
  if (bytesMax === 0 && replaced > 0)
    warn(
      `warning: the cluster keeps no history of keys, so no undo can bring back the ${counted(replaced, 'value')} that this import changes or deletes`,
    );
  else if (bytesMax > 0 && bytes > bytesMax)
    warn(
      `warning: the undo of this import needs ${bytes} bytes of history, and the budget for keys is ${bytesMax}; ` +
        'to be able to undo it, raise the budget with history keep, or save the keys with kv export',
    );
}
