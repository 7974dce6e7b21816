import type { Step } from '../../protocol/records.js';
import { exitCodeOf, onStopSignal } from '../../process/signals.js';
import type { Command } from 'commander';
import { withLimits } from '../../client/api/collection.js';
import { revertStore } from '../../client/api/revertStore.js';
import { MetadataClient } from '../../client/index.js';
import type { Comparison, Plan } from '../../revert/plan.js';
import { CONCURRENT_WRITE, Report } from '../../revert/report.js';
import { RevisionSet } from '../../revert/revisionSet.js';
import { StepWriter } from '../../revert/steps.js';
import type { RevertStore } from '../../revert/store.js';
import { counted } from '../../util/format.js';
import { withContents } from '../data/contentCommands.js';
import { type ClientFlags, CommandError, EXIT, print, warn, writeCommand } from '../shared/command.js';
import { withProgress } from '../shared/progress.js';
import { revertLine } from '../undo/revertLine.js';
import { orderSteps, planImport, requireSizes } from './importPlan.js';
import { KEY_FILE_MIB_MAX, KeyFile } from './keyFile.js';
import { quoteName, selectPermanent } from './listings.js';

interface Flags extends ClientFlags {
  readonly dryRun?: boolean;
  readonly deleteMissing?: string;
  readonly all?: boolean;
}

type Verb = 'add' | 'change' | 'delete';

const PAST_TENSE: Readonly<Record<Verb, string>> = { add: 'added', change: 'changed', delete: 'deleted' };

export function importCommand(kv: Command): void {
  writeCommand(kv, 'import', 'write the keys of a file that differ from those in the cluster')
    .argument(
      '<file>',
      `the output of kv export, kv get --prefix, consul kv export or etcdctl get --prefix -w json, up to ${KEY_FILE_MIB_MAX} MiB; - is stdin`,
    )
    .option('--delete-missing <prefix>', 'also delete the keys with this prefix that the file lacks')
    .option('--all', "allow the empty prefix '', which covers every key")
    .option('--dry-run', 'only show the plan')
    .action(importKeys);
}

async function importKeys(config: string, path: string, flags: Flags): Promise<void> {
  const { deleteMissing: prefix, all = false, dryRun = false, timeout, note = 'kv import' } = flags;
  if (all ? prefix === undefined : prefix === '')
    throw new CommandError(
      "to delete every key that the file lacks, give both --delete-missing '' and --all",
      EXIT.usage,
    );
  const file = await KeyFile.read(path);
  const names = [...selectPermanent(file.records, file.title).keys()];
  requireComplete(file, names, prefix);
  await withContents(config, { timeout, note }, async ({ session, blocks }) => {
    const revisions = new RevisionSet();
    const client = revisions.recordWrites(withLimits(new MetadataClient(session.connection), {}));
    const store = revertStore(client, blocks);
    const { comparison, plan } = await planImport(store, file, prefix);
    await requireSizes(plan.steps, file, config);
    const unchanged = names.filter((name) => !plan.steps.has(name) && !plan.skipped.has(name)).length;
    const run = new Import(store, plan, revisions, unchanged);
    if (dryRun) run.show();
    else await run.write(comparison);
    run.requireSuccess(dryRun ? 'cannot be imported' : 'could not be imported');
  });
}

/** Only a deletion needs a complete file. Any other import gets a warning. */
function requireComplete(
  { whyIncomplete, title }: KeyFile,
  names: readonly string[],
  prefix: string | undefined,
): void {
  if (prefix === undefined) {
    if (whyIncomplete !== undefined) warn(`warning: ${whyIncomplete}`);
  } else if (whyIncomplete !== undefined)
    throw new CommandError(`--delete-missing needs all keys, and ${whyIncomplete}`, EXIT.usage);
  else if (!names.some((name) => name.startsWith(prefix)))
    throw new CommandError(
      `${title} has no key that begins with ${JSON.stringify(prefix)}; to delete all those keys, use kv delete --prefix`,
      EXIT.usage,
    );
}

/** Shows or writes a plan, and prints the outcome. */
class Import {
  private readonly written: string[] = [];
  private readonly failures = new Map<string, string>();

  /** @param revisions those of the store's writes */
  constructor(
    private readonly store: RevertStore,
    private readonly plan: Plan,
    private readonly revisions: RevisionSet,
    private readonly unchanged: number,
  ) {
    for (const name of plan.nowExpiring)
      this.failures.set(
        name,
        'it has a lease or a time to live in the cluster; to replace it, delete it first',
      );
  }

  show(): void {
    const names = [...this.plan.steps.keys()];
    for (const name of names) print(`${this.verbOf(name)} ${quoteName(name)}`);
    print(`dry run: ${this.summarize(names, (verb) => `to ${verb}`)}; nothing was written`);
  }

  async write(comparison: Comparison): Promise<void> {
    const { plan, written, failures } = this;
    const steps = orderSteps(plan, comparison);
    try {
      await withProgress('importing', 'keys', (progress) => {
        const report = new Report({
          planned: () => undefined,
          warning: warn,
          action: (_action, name) => progress(written.push(name), steps.length),
          failure: (name, reason) =>
            failures.set(
              name,
              reason === CONCURRENT_WRITE ? 'another client has changed it meanwhile' : reason,
            ),
        });
        return new StepWriter(this.store, comparison, report).write(untilStopped(steps), plan.texts);
      });
    } catch (error) {
      this.nameFailures('could not be imported');
      warn('the import is incomplete; once the cause is fixed, the same command continues it');
      throw error;
    } finally {
      print(this.summarize(written, (verb) => PAST_TENSE[verb]) + (await this.adviseUndo()));
    }
  }

  /** @throws CommandError */
  requireSuccess(outcome: string): void {
    this.nameFailures(outcome);
    if (this.failures.size > 0) throw new CommandError(`${counted(this.failures.size, 'key')} ${outcome}`);
  }

  private nameFailures(outcome: string): void {
    for (const [name, reason] of this.failures) warn(`${JSON.stringify(name)} ${outcome}: ${reason}`);
  }

  private verbOf(name: string): Verb {
    const step = this.plan.steps.get(name);
    if (step?.delete === true) return 'delete';
    return step?.ifRevision === 0 ? 'add' : 'change';
  }

  private summarize(names: readonly string[], label: (verb: Verb) => string): string {
    const counts = { add: 0, change: 0, delete: 0 };
    for (const name of names) counts[this.verbOf(name)] += 1;
    const parts = Object.entries(counts).map(([verb, count]) => `${count} ${label(verb as Verb)}`);
    return `${parts.join(', ')}, ${this.unchanged} unchanged`;
  }

  private async adviseUndo(): Promise<string> {
    const { revisions } = this;
    const to = revisions.before;
    if (to === undefined) return '';
    // A cluster that no longer answers may still have its history.
    const history = await this.store.client.getHistory().then(
      ({ keys }) => keys,
      () => undefined,
    );
    if (history?.bytes_max === 0) return '';
    if (history !== undefined && history.oldest > to)
      return '; the history of keys is too small to undo this import';
    const name = findCommonPrefix(this.written);
    return `; to undo, run: ${revertLine({ of: 'keys', name, isPrefix: true, to, deletesNewer: true, onlyRevisions: revisions })}`;
  }
}

/** Ctrl-C ends the import between two transactions, so that the undo covers all its writes. A second one ends it at once. */
function* untilStopped(steps: readonly Step[]): Generator<Step, void> {
  let stop: CommandError | undefined;
  const removeListener = onStopSignal((signal) => {
    if (stop !== undefined) process.exit(stop.exitCode);
    stop = new CommandError(`stopped by ${signal}`, exitCodeOf(signal));
  });
  try {
    for (const step of steps) {
      if (stop !== undefined) throw stop;
      yield step;
    }
  } finally {
    removeListener();
  }
}

/** Ends before any character that an argument of a command cannot hold. */
function findCommonPrefix(names: readonly string[]): string {
  let [prefix = ''] = names;
  for (const name of names) while (!name.startsWith(prefix)) prefix = prefix.slice(0, -1);
  return prefix.replace(/[\p{Cc}\p{Cs}].*/su, '');
}
