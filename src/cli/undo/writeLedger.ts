import { withLimits } from '../../client/api/collection.js';
import { RecordCalls } from '../../client/api/recordCalls.js';
import type { Connection } from '../../client/cluster/connection.js';
import { ClientError } from '../../client/index.js';
import { exitCodeOf, onStopSignal } from '../../process/signals.js';
import type { Step } from '../../protocol/records.js';
import type { RevertRequest } from '../../revert/reverter.js';
import { RevisionSet } from '../../revert/revisionSet.js';
import { nameOf } from '../../revert/steps.js';
import type { RevertStore } from '../../revert/store.js';
import { counted } from '../../util/format.js';
import { CommandError, warn } from '../shared/command.js';
import { revertLine } from './revertLine.js';

type Client = RevertStore['client'];

/**
 * Records the transactions of an import or a revert, so that the command can say how to undo them however it ends.
 * From the first transaction on, a signal lets the transaction in progress finish, and a second signal abandons it.
 */
export class WriteLedger {
  readonly client: Client;
  /** The names of a transaction that may have been applied, or may still be. Such a transaction is the last. */
  unknown: readonly string[] = [];
  private readonly revisions = new RevisionSet();
  private stop: CommandError | undefined;
  private stopListening: (() => void) | undefined;

  constructor(private readonly connection: Connection) {
    const client = this.revisions.recordWrites(withLimits(new RecordCalls(connection), {}));
    this.client = { ...client, transact: (...args) => this.transact(client, ...args) };
  }

  /** Runs the work that uses {@link client}, which should also print the outcome. */
  async run(work: () => Promise<void>): Promise<void> {
    try {
      await work();
      if (this.stop !== undefined) process.exitCode = this.stop.exitCode;
    } catch (error) {
      throw this.stop ?? error;
    } finally {
      this.stopListening?.();
    }
  }

  /** The revision to which the undo returns; undefined if nothing was written. @param start precedes all writes */
  undoTarget(start: number | undefined): number | undefined {
    return this.revisions.before ?? (this.unknown.length > 0 ? start : undefined);
  }

  /** A transaction without an answer has no known revision, so the undo then selects the changes by their note. */
  undoLine(
    scope: Pick<RevertRequest, 'of' | 'name' | 'isPrefix' | 'isAtomic' | 'transactionKeys'>,
    to: number,
  ): string {
    const selection = this.unknown.length === 0 ? { onlyRevisions: this.revisions } : { byNote: this.note };
    return revertLine({ ...scope, ...selection, to, deletesNewer: true });
  }

  warnOfUnknown(hasUndo: boolean): void {
    const { unknown, note } = this;
    if (unknown.length === 0) return;
    const others = note === undefined ? 'by any client' : `with the note ${JSON.stringify(note)}`;
    warn(
      `the outcome of the last transaction is unknown: it may have changed ${counted(unknown.length, 'name')}, ` +
        `beginning with ${JSON.stringify(unknown[0])}, or may still do so` +
        (hasUndo
          ? `; the undo therefore also covers later changes ${others}, so try it with --dry-run first`
          : ''),
    );
  }

  private get note(): string | undefined {
    return this.connection.note === '' ? undefined : this.connection.note;
  }

  private async transact(
    client: Client,
    ...[steps, options]: Parameters<Client['transact']>
  ): ReturnType<Client['transact']> {
    if (this.stop !== undefined) throw this.stop;
    this.stopListening ??= onStopSignal((signal) => this.onSignal(signal));
    this.unknown = steps.filter(hasAction).map(nameOf);
    try {
      const outcome = await client.transact(steps, options);
      this.unknown = [];
      return outcome;
    } catch (error) {
      if (error instanceof ClientError && error.outcome === 'notDone') this.unknown = [];
      throw error;
    }
  }

  private onSignal(signal: NodeJS.Signals): void {
    if (this.stop === undefined && this.unknown.length > 0)
      warn('stopping after the transaction in progress; repeat the signal to stop at once');
    else this.connection.close();
    this.stop ??= new CommandError(`stopped by ${signal}`, exitCodeOf(signal));
  }
}

/** An import also sends steps that only check a key. */
function hasAction(step: Step): boolean {
  return 'file' in step || 'value' in step || 'delete' in step;
}
