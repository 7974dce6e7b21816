import type { WhenElsewhere } from '../../node/leaderRouter.js';
import type { Caller } from '../../node/pendingRequests.js';
import type { Principal } from '../../config/tokensFile.js';
import type { RequestId } from '../../protocol/command.js';

/** What a transport passes to every operation, besides the operation's own arguments. */
export interface RequestContext {
  readonly principal: Principal;
  readonly caller: Caller;
  /**
   * The deadline, counted from the start of the operation. The operations that only the leader performs have no
   * deadline, as the course assignment demands.
   * @default TIMEOUT_MS
   */
  readonly timeoutMs?: number;
  /** With a request id, a write takes effect once however often it is sent. */
  readonly request?: RequestId | undefined;
  /** What a server does that is not the leader. @default 'forward' */
  readonly whenElsewhere?: WhenElsewhere | undefined;
}
