import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { root, Program, surfstoreCommand, type ExitStatus } from '../../../cluster/program.js';
import { within } from '../../../cluster/waiting.js';
import { killedAtStep, lastStep, type KillMoment, type KillMoments } from './killMoment.js';
import { GuaranteeViolation, FolderView } from './ledger.js';

/** How a sync ended. */
export interface SyncEnd {
  /** The last thing it did as seen from outside; undefined when it was not killed. */
  readonly killedAt: string | undefined;
  readonly exit: ExitStatus;
  readonly operations: number;
  readonly conflicts: number;
  readonly left: readonly string[];
  readonly tookMs: number;
}

interface Line {
  readonly event: string;
  readonly [field: string]: unknown;
}

/** A sync of 10,000 files and some gigabytes under faults takes minutes; one that hangs must end. */
export const SYNC_TIMEOUT_MS = 45 * 60_000;
const BLOCK_BYTES = 4_096;

/** One folder and the command that syncs it. */
export class FolderClient {
  readonly view: FolderView;
  /** The running sync process. */
  running: Program | undefined;
  private runs = 0;
  private readonly home: string;

  constructor(
    readonly name: string,
    private readonly base: string,
    private readonly address: string,
  ) {
    const path = join(base, name);
    mkdirSync(path);
    this.view = new FolderView(path);
    this.home = join(base, `${name}-home`);
  }

  /** Syncs once, to the end. @throws GuaranteeViolation when it ends in another way than the documented ones */
  async sync(): Promise<SyncEnd> {
    return this.run(['bash', join(root, 'run-client.sh')], undefined);
  }

  /** Syncs, and is killed at this moment if it is still running. */
  async syncUntil(moment: KillMoment, moments: KillMoments): Promise<SyncEnd> {
    const log = join(this.base, `${this.name}-${this.runs}.strace`);
    const command = [...killedAtStep(moment, log), ...surfstoreCommand, 'sync', '--flat'];
    const end = await this.run(command, moment, log);
    if (end.killedAt === undefined) moments.outlived(moment, end.tookMs, log);
    else moments.killed(moment);
    rmSync(log, { force: true });
    return end;
  }

  private async run(command: readonly string[], moment: KillMoment | undefined, log = ''): Promise<SyncEnd> {
    this.runs += 1;
    const args = [this.address, this.view.path, String(BLOCK_BYTES), '--prefix', 'folders/', '--json'];
    const startedAt = performance.now();
    // One thread for the calls of the file system, and their order is that of the client; usually there are four.
    const threads = this.runs % 2 === 0 ? '1' : '4';
    const env = { XDG_STATE_HOME: this.home, UV_THREADPOOL_SIZE: threads };
    const program = new Program([...command, ...args], { env });
    this.running = program;
    const timer = moment?.kind === 'time' && setTimeout(() => program.signal('SIGKILL'), moment.afterMs);
    const exit = await within(program.closed, SYNC_TIMEOUT_MS, `the end of a sync of ${this.name}`);
    if (timer !== false) clearTimeout(timer);
    this.running = undefined;
    const tookMs = performance.now() - startedAt;
    const lines = linesOf(program.stdout);
    const summary = lines.find(({ event }) => event === 'summary');
    const end = {
      exit,
      operations: lines.filter(({ event }) => event === 'done').length,
      conflicts: Number(summary?.['conflict'] ?? 0),
      left: lines
        .filter(({ event }) => event === 'left')
        .map((line) => `${String(line['name'])}: ${String(line['reason'])}`),
      tookMs,
    };
    if (moment !== undefined && exit === 'SIGKILL') {
      return { ...end, killedAt: moment.kind === 'time' ? `after ${moment.afterMs} ms` : lastStep(log) };
    }
    const documented = end.left.length > 0 ? 6 : end.conflicts > 0 ? 5 : 0;
    if (summary?.['exitCode'] !== exit || exit !== documented)
      throw new GuaranteeViolation(
        `a sync of ${this.name} ended with ${exit}, but ${documented} was expected: ${program.stdout.slice(-1_000)} ${program.stderr}`,
      );
    return { ...end, killedAt: undefined };
  }
}

function linesOf(text: string): Line[] {
  const complete = text.slice(0, text.lastIndexOf('\n') + 1);
  return complete
    .split('\n')
    .filter((line) => line !== '')
    .map((line) => JSON.parse(line) as Line);
}
