// The loop in which a request tries one server after another, and the order for requests that any server accepts.
import { setTimeout as sleep } from 'node:timers/promises';
import { HttpError } from '../../wire/http/client.js';
import { questionTo } from '../../wire/http/idleTimeoutRequest.js';
import { Denials } from './denials.js';
import type { ServerInfo } from './leaderFinder.js';
import type { ConnectionPool } from './pool.js';

const PAUSE_MIN_MS = 50;
const PAUSE_MAX_MS = 1_000;
/** The idle timeout of a readiness check. */
const READY_SILENCE_MS = 500;

/** The order in which a request tries the servers. */
interface ServerOrder {
  readonly servers: readonly ServerInfo[];
  /** The servers to ask in one round, each once. */
  round(): Iterable<ServerInfo>;
  /** This server has answered, so it is asked first from now on. */
  prefer(id: number): void;
}

/** One attempt at each server. */
interface Round {
  /** Counted from 0. */
  readonly number: number;
  readonly denials: Denials;
}

/** Returns undefined when another server, or a later attempt, may do better. */
type AttemptAt<T> = (server: ServerInfo, round: Round) => Promise<T | undefined>;

/** Pauses after a round without a result. It ends the attempts by throwing, or by returning a result. */
type AfterRound<T> = (round: Round) => Promise<T | undefined>;

/** Tries the servers, round after round, until there is a result. */
export async function tryInRounds<T>(
  order: ServerOrder,
  attemptAt: AttemptAt<T>,
  afterRound: AfterRound<T>,
): Promise<T> {
  for (let number = 0; ; number += 1) {
    const round = { number, denials: new Denials(order.servers.length) };
    for (const server of order.round()) {
      const result = await attemptAt(server, round);
      if (result === undefined) continue;
      order.prefer(server.id);
      return result;
    }
    const result = await afterRound(round);
    if (result !== undefined) return result;
  }
}

/** Cycles through the servers, beginning with the one that answered last. */
export class Rotation implements ServerOrder {
  private first = 0;

  constructor(
    readonly servers: readonly ServerInfo[],
    private readonly onFailure?: () => void,
  ) {}

  get preferred(): ServerInfo | undefined {
    return this.servers[this.first % this.servers.length];
  }

  *round(): Iterable<ServerInfo> {
    for (let turn = 0; turn < this.servers.length; turn += 1) {
      const server = this.servers[(this.first + turn) % this.servers.length];
      if (server !== undefined) yield server;
    }
  }

  prefer(id: number): void {
    const position = this.servers.findIndex((server) => server.id === id);
    this.first = Math.max(0, position);
  }

  /** The preferred server has failed, so the next one takes its place. */
  skip(): void {
    this.first += 1;
    this.onFailure?.();
  }

  /**
   * Turns to another server if the preferred one is not ready and the other is, because a server that is cut off from
   * its peers answers late or not at all.
   */
  async preferReady(pool: ConnectionPool): Promise<void> {
    const { preferred, servers } = this;
    const ifReady = async (server: ServerInfo): Promise<ServerInfo> => {
      const answer = await pool.request(questionTo(server, '/readyz'), { silenceMs: READY_SILENCE_MS });
      // Other statuses come from proxies and other implementations, and say nothing against the server.
      if (answer instanceof HttpError || answer.status === 503) throw new Error('the server is not ready');
      return server;
    };
    if (preferred === undefined || servers.length < 2) return;
    const ready = await ifReady(preferred)
      .catch(() => Promise.any(servers.filter((server) => server !== preferred).map(ifReady)))
      .catch(() => preferred);
    if (ready !== preferred) this.prefer(ready.id);
  }

  /**
   * Tries the servers until there is a result, or the signal is aborted.
   *
   * @param afterRound by default, a pause that doubles from 50 ms to 1 s
   * @throws ClientError `denied` if the attempts of one round have added a majority of denials
   */
  until<T>(
    attemptAt: AttemptAt<T>,
    signal: AbortSignal | undefined,
    afterRound: AfterRound<T> = ({ number }) =>
      sleep(Math.min(PAUSE_MAX_MS, PAUSE_MIN_MS * 2 ** number), undefined, { signal }),
  ): Promise<T> {
    const attempt: AttemptAt<T> = (server, round) => {
      signal?.throwIfAborted();
      return attemptAt(server, round);
    };
    return tryInRounds(this, attempt, (round) => {
      round.denials.check();
      this.onFailure?.();
      return afterRound(round);
    });
  }
}
