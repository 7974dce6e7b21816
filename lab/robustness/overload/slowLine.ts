import { join } from 'node:path';
import { Program } from '../../cluster/program.js';
import { OpenCall, pause } from '../../cluster/waiting.js';
import { type Manner, type Outcome, type Request, Sender } from './requests.js';

/** Both limits apply to each connection, in each direction. */
export interface LineOptions {
  /** @default Infinity */
  readonly bytesPerSecond?: number;
  /** After that many bytes a connection is dead: nothing passes, not even its end. @default Infinity */
  readonly silentAfterBytes?: number;
}

/** A line to a server with buffers so small that it holds the server back, and the clients behind that line. */
export class SlowLine {
  readonly calls: OpenCall<Outcome>[] = [];
  private readonly senders: Sender[] = [];

  private constructor(
    private readonly program: Program,
    private readonly port: number,
  ) {}

  static async start(
    target: number,
    { bytesPerSecond = Infinity, silentAfterBytes = Infinity }: LineOptions = {},
  ): Promise<SlowLine> {
    const script = join(import.meta.dirname, 'slowLine.py');
    const program = new Program([
      ...['python3', '-uS', script],
      ...[target, bytesPerSecond, silentAfterBytes].map(String),
    ]);
    return new SlowLine(program, Number(await program.firstLine()));
  }

  /** The outcomes of the calls that have ended. */
  get outcomes(): Outcome[] {
    return this.calls.flatMap(({ outcome }) =>
      outcome !== undefined && 'value' in outcome ? outcome.value : [],
    );
  }

  /** The number of calls that have moved 80 KiB. */
  get inProgress(): number {
    return this.program.stdout.split('in progress').length - 1;
  }

  /** Starts calls, each on a connection of its own. */
  send(request: Request, count = 1, manner: Manner = 'burst', onData?: (chunk: Buffer) => void): void {
    for (let started = 0; started < count; started += 1) {
      const sender = new Sender(this.port);
      this.senders.push(sender);
      this.calls.push(new OpenCall(sender.send(request, manner, onData)));
    }
  }

  /** Waits until all calls are in progress or have ended. Returns false if the server lets some wait for too long. */
  async waitForCalls(deadlineMs: number): Promise<boolean> {
    const endMs = performance.now() + deadlineMs;
    while (this.inProgress + this.outcomes.length < this.calls.length) {
      if (performance.now() > endMs) return false;
      await pause();
    }
    return true;
  }

  /** Lifts the limit on the rate, and waits for the calls. Those that have not ended by the deadline are lost. */
  async finish(deadlineMs: number): Promise<Outcome[]> {
    this.program.signal('SIGUSR1');
    const timer = setTimeout(() => this.hangUp(), deadlineMs);
    await Promise.all(this.calls.map(({ settled }) => settled));
    clearTimeout(timer);
    return this.outcomes;
  }

  async close(): Promise<void> {
    await this.program.kill();
    this.hangUp();
  }

  private hangUp(): void {
    for (const sender of this.senders) sender.close();
  }
}
