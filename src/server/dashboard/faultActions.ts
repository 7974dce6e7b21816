import type { ChaosHooks } from '../replica/chaosHooks.js';
import type { RaftNode } from '../../driver/raftNode.js';
import type { DashboardCalls } from '../peers/dashboardCalls.js';
import type { FaultAction, ServerSample } from '../../protocol/sample.js';

interface FaultActionsOptions {
  readonly self: number;
  /** The ids of all servers. */
  readonly servers: readonly number[];
  readonly node: Pick<RaftNode<unknown>, keyof ChaosHooks | 'status'>;
  /** @default the node's own hooks */
  readonly hooks?: ChaosHooks | undefined;
  readonly peers: Pick<DashboardCalls, 'call' | 'sampleOf'>;
}

/** The outcome of a fault action. */
interface ActionResult {
  /** Whether it was done, at least in part. */
  readonly isDone: boolean;
  /** The message for the user. */
  readonly text: string;
  /** The servers that were affected. */
  readonly changed: readonly number[];
}

/** Runs the dashboard's fault injection actions on any server of the cluster. */
export class FaultActions {
  /** Actions run one at a time, because they read, modify and write a server's list of cut links. */
  private last: Promise<unknown> = Promise.resolve();
  private readonly hooks: ChaosHooks;
  /** The address of the browser whose action is running. */
  private caller: string | undefined;

  constructor(private readonly options: FaultActionsOptions) {
    this.hooks = options.hooks ?? options.node;
  }

  /** Never rejects. */
  run(action: FaultAction, server: number, caller?: string): Promise<ActionResult> {
    const result = this.last.then(() => {
      this.caller = caller;
      return this.runNow(action, server);
    });
    this.last = result;
    return result;
  }

  private async runNow(action: FaultAction, server: number): Promise<ActionResult> {
    try {
      switch (action) {
        case 'crash':
        case 'restore':
          await this.callOn(server, action);
          return {
            isDone: true,
            text: `server ${server} is ${action === 'crash' ? 'crashed' : 'restored'}`,
            changed: [server],
          };
        case 'isolate':
          return await this.isolate(server);
        case 'heal':
          return await this.heal(server);
      }
    } catch (error) {
      const reason = error instanceof Error ? error.message : String(error);
      return { isDone: false, text: `server ${server} does not answer: ${reason}`, changed: [] };
    }
  }

  /** `makeUnreachableFrom` drops only incoming messages, so it is called on both ends of each link. */
  private async isolate(server: number): Promise<ActionResult> {
    const others = this.othersOf(server);
    await this.ignore(server, others);
    return this.onOthers(server, 'cut off from', async (other) => {
      const ignored = await this.ignoredBy(other);
      await this.ignore(other, [...new Set([...ignored, server])]);
    });
  }

  private async heal(server: number): Promise<ActionResult> {
    await this.ignore(server, []);
    return this.onOthers(server, 'reconnected to', async (other) => {
      const ignored = await this.ignoredBy(other);
      if (ignored.includes(server))
        await this.ignore(
          other,
          ignored.filter((id) => id !== server),
        );
    });
  }

  private async onOthers(
    server: number,
    what: string,
    act: (other: number) => Promise<void>,
  ): Promise<ActionResult> {
    const others = this.othersOf(server);
    const outcomes = await Promise.allSettled(others.map(act));
    const reached = others.filter((_other, position) => outcomes[position]?.status === 'fulfilled');
    const missed = others.filter((other) => !reached.includes(other));
    const reachedText = reached.length === 0 ? 'nobody' : reached.join(', ');
    const missedText = missed.length === 0 ? '' : `; ${missed.join(', ')} did not answer`;
    return {
      isDone: true,
      text: `server ${server}: ${what} ${reachedText}${missedText}`,
      changed: [server, ...reached],
    };
  }

  private othersOf(server: number): number[] {
    return this.options.servers.filter((id) => id !== server);
  }

  private async ignoredBy(server: number): Promise<readonly number[]> {
    const { self, node, peers } = this.options;
    if (server === self) return node.status.unreachableFrom;
    const { unreachableFrom }: ServerSample = await peers.sampleOf(server);
    return unreachableFrom;
  }

  private async ignore(server: number, ignored: readonly number[]): Promise<void> {
    const { self, peers } = this.options;
    if (server === self) this.hooks.makeUnreachableFrom(ignored, this.caller);
    else await peers.call(server, 'makeUnreachableFrom', [ignored]);
  }

  private async callOn(server: number, hook: 'crash' | 'restore'): Promise<void> {
    const { self, peers } = this.options;
    if (server !== self) await peers.call(server, hook);
    else if (hook === 'crash') this.hooks.crash(this.caller);
    else await new Promise<void>((resolve) => this.hooks.restore(resolve, this.caller));
  }
}
