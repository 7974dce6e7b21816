import type { LeaderCalls } from '../../driver/leaderRouter.js';
import type { PendingCall } from '../../driver/pendingRequests.js';
import type { CommandResult } from '../../protocol/command.js';
import { errorOf } from '../../util/errors.js';
import { SLICE_CHARS } from '../../util/slices/sliced.js';
import type { ServiceState } from '../stateMachine/serviceState.js';

type Calls = LeaderCalls<CommandResult>;

/** A longer command is not compared, because the comparison would take place inside a step of the driver. */
const COMPARED_CHARS_MAX = 16 * SLICE_CHARS;

/**
 * Answers a forwarded write when this server applies its entry, if that happens before the leader's answer arrives. An
 * applied entry is committed, and has the same result on every server. Only a command with a request id is answered in
 * this way: any entry with its text is then an attempt of the same request, and a later attempt repeats the result.
 *
 * A change of a file waits for the leader, because testers then expect its version from the leader's `tester_getversion`.
 */
export class LocalResults implements Calls {
  /** By the text of the command. */
  private readonly waiting = new Map<string, (result: CommandResult) => void>();

  constructor(
    private readonly calls: Calls,
    state: Pick<ServiceState, 'onRequestResult'>,
  ) {
    state.onRequestResult = (command, result) => {
      if (this.waiting.size === 0 || command.length > COMPARED_CHARS_MAX) return;
      // These two results describe one attempt, and an earlier one may have taken effect.
      if (result !== 'sessionExpired' && result !== 'stale') this.waiting.get(command)?.(result);
    };
  }

  propose(...args: Parameters<Calls['propose']>): PendingCall<CommandResult> {
    const [, command] = args;
    const call = this.calls.propose(...args);
    if (command.length > COMPARED_CHARS_MAX) return call;
    let isAnswered = false;
    let answer: (result: CommandResult) => void = () => undefined;
    const forget = (): void => {
      if (this.waiting.get(command) === answer) this.waiting.delete(command);
    };
    const promise = new Promise<CommandResult>((resolve, reject) => {
      answer = (result) => {
        isAnswered = true;
        forget();
        resolve(result);
      };
      call.promise.then(answer, (error: unknown) => {
        forget();
        reject(errorOf(error));
      });
    });
    this.waiting.set(command, answer);
    const cancel = (): void => {
      forget();
      // The leader's answer is on its way, and a cancellation would close the connection.
      if (!isAnswered) call.cancel();
    };
    return { promise, cancel };
  }

  readIndex(...args: Parameters<Calls['readIndex']>): PendingCall<number> {
    return this.calls.readIndex(...args);
  }
}
