import type { RequestId } from '../calls/keyServer.js';
import { GaveUpError, isAnswer } from '../calls/outcome.js';
import type { RunMs, ServerId } from '../../lab/kit/runRecord.js';

/** One call to one server, as part of an operation. */
export interface Attempt {
  /** Id of the operation. */
  readonly operation: number;
  readonly server: ServerId;
  readonly sentAt: RunMs;
  /** Null while it is still waiting. */
  endedAt: RunMs | null;
  /** Whether an answer ended it, even a fault; otherwise the connection broke or the client gave up. */
  answered: boolean;
  /** Whether the answer was a result, and not a fault. */
  gaveResult: boolean;
  /** Why there was no result, as text for the report. */
  reason?: string;
  /** The client's own time limit, if that has ended the call. */
  gaveUpAfterMs?: number;
  /** The server was asked to answer within this time; undefined: there was no limit. */
  readonly deadlineMs?: number;
}

/** Whether the client hung up before the deadline that it had given the server. Such a call proves nothing. */
export function wasAbandoned({ gaveUpAfterMs = Infinity, deadlineMs = 0 }: Attempt): boolean {
  return gaveUpAfterMs < deadlineMs;
}

/** The evidence of a check whose summary describes the first of these calls. */
export function evidenceOf(attempts: readonly Attempt[]): { readonly operations: number[] } {
  return { operations: attempts.slice(0, 1).map(({ operation }) => operation) };
}

/** Every call that the clients made, in chronological order. */
export class AttemptLog {
  readonly attempts: Attempt[] = [];

  constructor(private readonly now: () => RunMs) {}

  /** Makes the call and records it. */
  async make<T>(
    called: Pick<Attempt, 'operation' | 'server' | 'deadlineMs'>,
    call: () => Promise<T>,
  ): Promise<T> {
    const attempt: Attempt = {
      ...called,
      sentAt: this.now(),
      endedAt: null,
      answered: false,
      gaveResult: false,
    };
    this.attempts.push(attempt);
    try {
      const answer = await call();
      attempt.answered = true;
      attempt.gaveResult = true;
      return answer;
    } catch (error) {
      attempt.answered = isAnswer(error);
      if (error instanceof GaveUpError) attempt.gaveUpAfterMs = error.afterMs;
      attempt.reason = error instanceof Error ? error.message : String(error);
      throw error;
    } finally {
      attempt.endedAt = this.now();
    }
  }
}

/**
 * Numbers a client's requests, so that each is applied once. A session's sequence numbers rise from 1; gaps do not
 * matter.
 */
export class RequestNumbers {
  private sessionId: string | undefined;
  private sequence = 1;

  /** The id for the next request and its retries; undefined while there is no session. */
  get current(): RequestId | undefined {
    const { sessionId, sequence } = this;
    return sessionId === undefined ? undefined : { clientId: sessionId, sequence };
  }

  beginSession(sessionId: string): void {
    this.sessionId = sessionId;
    this.sequence = 1;
  }

  /** The request was applied, or its outcome is unknown. One that certainly was not leaves its number to the next. */
  advance(): void {
    this.sequence += 1;
  }

  /** The servers accept nothing more in this session. */
  endSession(): void {
    this.sessionId = undefined;
  }
}
