import type { RequestId } from './command.js';

/** How a numbered request ended: `unused` if it certainly had no effect, `expired` if its session has expired. */
export type RequestEnd = 'used' | 'unused' | 'expired';

/** A request that has been assigned a sequence number. Only the first call of `end` counts. */
export interface NumberedCall {
  readonly request: RequestId;
  end(how: RequestEnd): void;
}

interface Session {
  readonly id: string;
  /** See {@link RequestId}; undefined if the session was opened by a separate log entry. */
  readonly opens: number | undefined;
  lastSequence: number;
}

/**
 * Assigns sessions and sequence numbers to the requests of one process. A session has one request in flight at a time
 * (dissertation, section 6.3), so the number of sessions equals the peak number of concurrent requests. The most
 * recently used session is reused first.
 */
export class ClientSessions {
  private readonly free: Session[] = [];

  /** Starts a request in an idle session. Returns undefined if there is none, and a new session must be opened. */
  begin(): NumberedCall | undefined {
    const session = this.free.pop();
    return session && this.next(session);
  }

  /**
   * Starts a request in a session that was opened for it; the session is reused afterwards.
   *
   * @param opens for a session id that the server generated itself: an index that it had applied by then
   */
  beginIn(sessionId: string, opens?: number): NumberedCall {
    return this.next({ id: sessionId, opens, lastSequence: 0 });
  }

  private next(session: Session): NumberedCall {
    const { id: clientId, opens } = session;
    const sequence = session.lastSequence + 1;
    let ended = false;
    return {
      request: { clientId, sequence, ...(sequence === 1 && opens !== undefined ? { opens } : {}) },
      end: (how) => {
        if (ended) return;
        ended = true;
        if (how === 'expired') {
          // The idle sessions were last used before this one, so they have expired too.
          this.free.length = 0;
          return;
        }
        if (how === 'used') session.lastSequence = sequence;
        this.free.push(session);
      },
    };
  }
}
