import type { NodeId } from '../../../src/raft/types.js';
import type { Prng } from '../../kit/prng.js';
import { VirtualTime } from '../simHost.js';
import { SimNetwork } from '../simNetwork.js';
import { describeMessage } from '../trace.js';
import { MemoryServer } from './memoryServer.js';

const POLL_MS = 50;

/** Simulated servers in memory, which have not started yet, and the network between them. */
export class MemoryWorld {
  readonly time = new VirtualTime();
  readonly network: SimNetwork;
  readonly all: readonly MemoryServer[];
  readonly snapshotEntries: number;
  /** How often a server has dropped its state for another history. */
  drops = 0;
  private failure: Error | undefined;

  /** @param print receives every event */
  constructor(
    readonly random: Prng,
    size: number,
    private readonly print?: (line: string) => void,
  ) {
    this.snapshotEntries = random.pick([4, 12, 1_000]);
    const latencyMaxMs = random.pick([1, 2, 10]);
    const behaviour = { latencyMinMs: 0.1, latencyMaxMs, tail: 0, tailMs: 0, loss: 0, duplication: 0 };
    const ignore = (): void => undefined;
    this.network = new SimNetwork(this.time, random.fork(1), behaviour, {
      sent: (message) => print && this.note(`    ${describeMessage(message)}`),
      delivered: ignore,
      lost: ignore,
      linksChanged: ignore,
    });
    this.all = Array.from({ length: size }, (_, id) => new MemoryServer(id, this));
  }

  get up(): MemoryServer[] {
    return this.all.filter(({ isUp }) => isUp);
  }

  /** Adds this latency to all links of a server, in both directions. */
  moveAway(server: NodeId, latencyMs: number): void {
    for (const { id } of this.all) {
      this.network.slowLink(server, id, latencyMs);
      this.network.slowLink(id, server, latencyMs);
    }
  }

  note(text: string): void {
    this.print?.(`${this.time.nowMs.toFixed(1).padStart(9)} ms  ${text}`);
  }

  /** Called before a server drops its state. */
  dropping(server: MemoryServer): void {
    this.note(`${server.id} drops its state`);
    this.drops += 1;
  }

  /** Called when a server has stopped itself. */
  broken(error: Error): void {
    this.failure ??= error;
  }

  /** @throws the error for which a server has stopped itself */
  wait(ms: number): void {
    const endMs = this.time.nowMs + ms;
    while (this.failure === undefined && this.time.step(endMs));
    if (this.failure !== undefined) throw this.failure;
  }

  /** Waits until `isDone` comes true, and returns whether that happened in time. */
  within(ms: number, isDone: () => boolean): boolean {
    for (let waitedMs = 0; waitedMs < ms; waitedMs += POLL_MS) {
      this.wait(POLL_MS);
      if (isDone()) return true;
    }
    return false;
  }
}
