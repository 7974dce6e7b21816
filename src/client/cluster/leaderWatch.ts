import { performance, setTimeout } from '../../util/realTime.js';
import type { Attempt } from './failures.js';
import type { ServerInfo } from './leaderFinder.js';
import type { ConnectionPool } from './pool.js';
import type { Transfer } from './transfer.js';

/**
 * After this long without an answer a server is suspected, and the others are asked whether one of them is the leader.
 */
const SUSPECT_MS = 300;

/** The interval between two checks of the open attempts. */
const POLL_MS = 100;
/** After this many polls find no leader, poll slowly: there is no majority, and clients may wait for hours. */
const QUICK_POLLS = 15;
const SLOW_POLL_MS = 1_000;

/** The time limits of a status request. */
const STATUS_LIMITS = { timeoutMs: 1_000, headMs: 1_000 };

/**
 * A partitioned server may believe for hours that it is the leader; only its status shows whether it has a majority.
 */
const STATUS = { methodName: 'surfstore.status', params: [] };

/** An attempt without an answer. */
interface OpenAttempt {
  readonly server: number;
  readonly since: number;
  readonly transfer: Transfer | undefined;
  readonly giveUp: (leader: ServerInfo) => void;
}

/**
 * Abandons attempts at an unresponsive server once another server is the leader. The unresponsive machine may have lost
 * power or its network, in which case nothing closes the connection. A leader that is merely slow keeps its calls,
 * because there is no other leader, and so does a follower whose transfer is moving.
 * All attempts of a caller share the status requests.
 */
export class LeaderWatch {
  private readonly attempts = new Set<OpenAttempt>();
  private timer: NodeJS.Timeout | undefined;
  /** The number of consecutive polls that moved no attempt to another server. */
  private emptyPolls = 0;

  /** @param pool the calls' connection pool; with TLS, separate connections would add handshakes at peak load */
  constructor(
    private readonly servers: readonly ServerInfo[],
    private readonly pool: ConnectionPool,
  ) {}

  /** The result of an attempt, or a failure that names another server as the leader. */
  over<Answer>(
    { id }: ServerInfo,
    attempt: Promise<Attempt<Answer>>,
    transfer?: Transfer,
  ): Promise<Attempt<Answer>> {
    return new Promise((resolve, reject) => {
      const open: OpenAttempt = {
        server: id,
        since: performance.now(),
        transfer,
        giveUp: (leader) => end(() => resolve(silent(id, leader))),
      };
      const end = (settle: () => void): void => {
        this.attempts.delete(open);
        settle();
      };
      this.attempts.add(open);
      this.timer ??= setTimeout(this.poll, POLL_MS).unref();
      attempt.then(
        (outcome) => {
          if ('value' in outcome) this.emptyPolls = 0;
          end(() => resolve(outcome));
        },
        (error: unknown) => end(() => reject(error instanceof Error ? error : new Error(String(error)))),
      );
    });
  }

  private readonly poll = (): void => {
    void this.replaceSilent().finally(() => {
      const nextMs = this.emptyPolls < QUICK_POLLS ? POLL_MS : SLOW_POLL_MS;
      this.timer = this.attempts.size === 0 ? undefined : setTimeout(this.poll, nextMs).unref();
    });
  };

  private async replaceSilent(): Promise<void> {
    const suspects = [...this.attempts].filter(({ since }) => performance.now() - since >= SUSPECT_MS);
    if (suspects.length === 0) return;
    const leader = await this.leaderExcept(new Set(suspects.map(({ server }) => server)));
    this.emptyPolls += 1;
    if (leader === undefined) return;
    await Promise.all(
      suspects.map(async ({ transfer, giveUp }) => {
        if ((await transfer?.isMoving()) === true) return;
        this.emptyPolls = 0;
        giveUp(leader);
      }),
    );
  }

  /** The first of the other servers that is a leader with a majority. */
  private leaderExcept(silentServers: ReadonlySet<number>): Promise<ServerInfo | undefined> {
    const others = this.servers.filter(({ id }) => !silentServers.has(id));
    const answers = others.map(async (server) => {
      const answer = await this.pool.attempt(server, STATUS, STATUS_LIMITS);
      const status = 'value' in answer ? answer.value : undefined;
      if (status instanceof Map && status.get('hasQuorum') === true) return server;
      throw new Error(`server ${server.id} does not lead a majority`);
    });
    return Promise.any(answers).catch(() => undefined);
  }
}

function silent<Answer>(server: number, leader: ServerInfo): Attempt<Answer> {
  const error = new Error(`server ${server} does not answer, and server ${leader.id} is now the leader`);
  return { failure: { error, outcome: 'unknown', remedy: 'retry', timedOut: true, leader: leader.id } };
}
