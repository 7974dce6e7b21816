import type { AtPlace, ServedCalls, SimNetwork, Route } from './simNetwork.js';
import { ServiceError } from '../../src/protocol/errors.js';
import type { LeaderCalls } from '../../src/driver/leaderRouter.js';
import type { PendingCall } from '../../src/driver/pendingRequests.js';
import type { ReadConfirmation } from '../../src/raft/output.js';
import type { NodeId } from '../../src/raft/types.js';
import type { CommandResult } from '../../src/protocol/command.js';
import { callBytes } from './simLink.js';
import type { Prng } from '../kit/prng.js';
import type { SimHost } from './simHost.js';

/** The longest time until a connection on which something was lost is given up. */
const SILENCE_MS_MAX = 3000;

/**
 * The calls that one server forwards to the leader over the simulated network. They may be delayed, lost, or delivered
 * twice, as a proxy between the two servers might do.
 */
export class SimLeaderCalls implements LeaderCalls<CommandResult> {
  constructor(
    private readonly server: AtPlace,
    private readonly host: SimHost,
    private readonly network: SimNetwork,
    private readonly random: Prng,
  ) {}

  propose(leader: NodeId, command: string): PendingCall<CommandResult> {
    return this.call(leader, callBytes(command), (calls) => calls.propose(command), mayHaveEffect);
  }

  readIndex(leader: NodeId, confirmation?: ReadConfirmation): PendingCall<number> {
    return this.call(
      leader,
      0,
      (calls) => calls.readIndex(this.server.id, confirmation),
      () => true,
    );
  }

  /** @param isSure whether an answer holds although another copy of the call may be answered otherwise */
  private call<T>(
    leader: NodeId,
    bytes: number,
    serve: (calls: ServedCalls) => PendingCall<T>,
    isSure: (answer: T) => boolean,
  ): PendingCall<T> {
    const isDoubled = this.network.doubles(this.random);
    const call = new Call<T>(
      leader,
      this.network.routeTo(leader, this.server),
      bytes,
      this.host,
      this.network,
      this.random,
    );
    if (isDoubled) call.send(serve, () => undefined);
    call.send(serve, (answer) => {
      // Of two copies one may have been refused, and the other not.
      const isKnown = 'result' in answer ? isSure(answer.result) : answer.error.outcome === 'unknown';
      call.end(isDoubled && !isKnown ? lostAnswer(leader) : answer);
    });
    return { promise: call.promise, cancel: () => call.cancel() };
  }
}

type Answer<T> = { readonly result: T } | { readonly error: ServiceError };

/** One call from the side of the server that makes it. */
class Call<T> {
  readonly promise: Promise<T>;
  private resolve!: (result: T) => void;
  private reject!: (error: Error) => void;
  private isOver = false;
  private readonly served: PendingCall<T>[] = [];

  constructor(
    private readonly leader: NodeId,
    private readonly route: Route,
    private readonly bytes: number,
    private readonly host: SimHost,
    private readonly network: SimNetwork,
    private readonly random: Prng,
  ) {
    this.promise = new Promise((resolve, reject) => {
      this.resolve = resolve;
      this.reject = reject;
    });
  }

  /** Sends one copy. */
  send(serve: (calls: ServedCalls) => PendingCall<T>, answer: (answer: Answer<T>) => void): void {
    const give = (value: Answer<T>): void => {
      this.pass({ from: this.route.to, to: this.route.from }, 0, () => answer(value), answer);
    };
    this.pass(this.route, this.bytes, () => this.arrive(serve, give), answer);
  }

  end(answer: Answer<T>): void {
    this.host.perform(() => {
      if (this.isOver) return;
      this.isOver = true;
      if ('result' in answer) this.resolve(answer.result);
      else this.reject(answer.error);
    });
  }

  /** Hangs up; the callee notices a little later. */
  cancel(): void {
    if (this.isOver) return;
    this.isOver = true;
    this.network.pass(this.route.from, this.route.to, this.random, 0, () => {
      for (const { cancel } of this.served) cancel();
    });
  }

  private arrive(serve: (calls: ServedCalls) => PendingCall<T>, give: (answer: Answer<T>) => void): void {
    const endpoint = this.network.endpoint(this.route.to);
    if (endpoint === undefined) {
      give({
        error: new ServiceError('noLeader', `server ${this.leader} does not answer: connection refused`),
      });
      return;
    }
    const unsubscribe = endpoint.host.onKill(() => give(lostAnswer(this.leader)));
    const end = (answer: Answer<T>): void => {
      unsubscribe();
      give(answer);
    };
    const fail = (error: unknown): void => {
      if (!(error instanceof ServiceError)) throw error;
      end({ error });
    };
    endpoint.host.perform(() => {
      try {
        const pending = serve(endpoint.calls);
        this.served.push(pending);
        pending.promise.then((result) => end({ result }), fail);
      } catch (error) {
        fail(error);
      }
    });
  }

  private pass(
    { from, to }: Route,
    bytes: number,
    arrive: () => void,
    answer: (answer: Answer<T>) => void,
  ): void {
    const lose = (): void => {
      this.host.after(SILENCE_MS_MAX * this.random.next(), () => answer(lostAnswer(this.leader)));
    };
    if (this.network.pass(from, to, this.random, bytes, arrive, lose) === undefined) lose();
  }
}

function lostAnswer(leader: NodeId): { readonly error: ServiceError } {
  return { error: new ServiceError('timedOut', `server ${leader} does not answer: the connection was lost`) };
}

/** A result that says what became of the command, and not only of this copy of it. */
function mayHaveEffect(result: CommandResult): boolean {
  return result !== 'sessionExpired' && result !== 'stale';
}
