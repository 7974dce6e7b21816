import { counted } from '../src/util/format.js';
import { seconds } from './format.js';
import type { RunMs, ServerId } from '../lab/kit/runRecord.js';

const TTY_EVERY_MS = 250;
const LINE_EVERY_MS = 10_000;

/** The state of a run at a glance. */
interface ProgressSnapshot {
  readonly at: RunMs;
  readonly leader: ServerId | undefined;
  readonly down: readonly ServerId[];
  readonly operations: number;
  /** The last step of the monkey. */
  readonly doing: string;
}

/** A progress line on stderr: updated in place on a terminal, otherwise printed again now and then. */
export class Progress {
  private readonly timer: NodeJS.Timeout;
  private readonly isTerminal = process.stderr.isTTY;

  constructor(private readonly snapshot: () => ProgressSnapshot) {
    this.timer = setInterval(() => this.show(), this.isTerminal ? TTY_EVERY_MS : LINE_EVERY_MS);
  }

  stop(): void {
    clearInterval(this.timer);
    if (this.isTerminal) process.stderr.write('\r\u001b[K');
  }

  private show(): void {
    const text = progressText(this.snapshot());
    if (!this.isTerminal) return void process.stderr.write(`chaos: ${text}\n`);
    process.stderr.write(`\r\u001b[K${text.slice(0, process.stderr.columns - 1)}`);
  }
}

function progressText({ at, leader, down, operations, doing }: ProgressSnapshot): string {
  const leaderText = leader === undefined ? 'no leader' : `leader: server ${leader}`;
  const downText = down.length === 0 ? 'all up' : `down: ${down.join(', ')}`;
  return `${seconds(at, 0)}, ${counted(operations, 'operation')}, ${leaderText}, ${downText}; ${doing}`;
}
