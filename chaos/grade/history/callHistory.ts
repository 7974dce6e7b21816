import type { RpcParameter } from '../../calls/rpcClient.js';
import type { Reply } from '../subject/reply.js';

/** One call of the assignment. Its times are those of `performance.now()`. */
export interface Call {
  /** Its id in the timeline. */
  readonly id: number;
  readonly server: number;
  readonly method: string;
  readonly params: readonly RpcParameter[];
  readonly invokedAt: number;
  /** Infinity while there is no reply. */
  returnedAt: number;
  reply: Reply | undefined;
}

/** The other methods say nothing about files. */
const RECORDED_METHODS = ['updatefile', 'getfileinfomap', 'tester_getversion', 'crash', 'restore'];

/**
 * The calls to one cluster, as one history for each set of processes. The assignment needs no persistence, so a server
 * may forget everything when its process is started again.
 */
export class CallHistory {
  private readonly byEpoch = new Map<number, Call[]>();

  /** @param readEpoch returns a number that changes before a process is started */
  constructor(private readonly readEpoch: () => number) {}

  /** Each in the order of invocation. */
  get histories(): readonly (readonly Call[])[] {
    return [...this.byEpoch.values()];
  }

  /** The history since the latest start of a process. */
  get current(): readonly Call[] {
    return this.byEpoch.get(this.readEpoch()) ?? [];
  }

  /** Records a call that is being sent, and returns a function for its reply. */
  begin(sent: Pick<Call, 'id' | 'server' | 'method' | 'params'>): (reply: Reply) => void {
    const epoch = this.readEpoch();
    const invokedAt = performance.now();
    const call: Call = { ...sent, invokedAt, returnedAt: Infinity, reply: undefined };
    const calls = this.byEpoch.get(epoch) ?? [];
    if (RECORDED_METHODS.includes(call.method)) calls.push(call);
    this.byEpoch.set(epoch, calls);
    return (reply) => {
      if (this.readEpoch() !== epoch) return;
      call.returnedAt = performance.now();
      call.reply = reply;
    };
  }
}
