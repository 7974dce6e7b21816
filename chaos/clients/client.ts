import { setTimeout as sleep } from 'node:timers/promises';
import {
  canonicalJson,
  type FileState,
  type RecordedCall,
  type Results,
} from '../../lab/kit/linearizability/index.js';
import { certainlyNotDone, NotSentError, RpcFault } from '../calls/outcome.js';
import { Server, type Dialect } from '../calls/server.js';
import type { Cluster } from '../cluster/cluster.js';
import type { ServerId } from '../../lab/kit/runRecord.js';
import type { ClientLog } from './workload.js';

/** The pause between two calls of one operation. */
const RETRY_MS = 50;
/** A refusal that arrives within this time was not preceded by an attempt to execute the call. */
const AT_ONCE_MS = 500;

interface ClientOptions {
  /** How long the client waits for one answer. */
  readonly timeoutMs: number;
  /** How long the client keeps trying one server after another. */
  readonly retryMs: number;
}

/**
 * A realistic client: it does not know the leader, and tries one server after another for as long as it is sure that
 * nothing was done. Once it is unsure, the operation ends with an unknown outcome. It learns versions by reading.
 */
export class Client {
  /** The versions that this client has seen. */
  readonly known = new Map<string, number>();
  /** The number of calls without a result, and the reason for the last of them. */
  refusals = 0;
  lastRefusal = '';
  /** The position of the server that answered last, or that is asked next. */
  private position = 0;
  private writes = 0;
  /** Whether the server at this position gave the last answer. */
  private hasAnswered = false;
  private readonly servers: readonly Server[];
  private readonly dialect: Dialect;

  constructor(
    readonly name: string,
    { servers, dialect, allowance }: Pick<Cluster, 'servers' | 'dialect' | 'allowance'>,
    private readonly log: ClientLog,
    private readonly options: ClientOptions,
  ) {
    this.dialect = dialect;
    this.servers = servers.map((address) => new Server(address, dialect, allowance, name));
  }

  /**
   * Learns the version of a file from `tester_getversion`, so that it can be written when no server returns the map.
   * The state of individual servers is not part of the history.
   */
  async learnVersion(file: string): Promise<void> {
    const versions = await Promise.all(this.servers.map((server) => server.version(file).catch(() => 0)));
    this.known.set(file, Math.max(this.known.get(file) ?? 0, ...versions));
  }

  /**
   * Writes the next version of a file, as far as this client knows, by default with a content that no other update has.
   *
   * @returns whether it was applied; undefined when there was no answer
   */
  async update(file: string, hashes?: readonly string[]): Promise<boolean | undefined> {
    const version = (this.known.get(file) ?? 0) + 1;
    this.writes += 1;
    const hashList = hashes ?? [`${this.name}-${this.writes}`];
    const content = canonicalJson(hashList);
    const call = this.log.history.invoke(this.name, { kind: 'update', file, version, content });
    const answer = await this.perform(call, async (server) => ({
      applied: await server.updateFile(file, version, hashList, this.options.timeoutMs),
    }));
    if (answer?.applied === true) this.known.set(file, version);
    return answer?.applied;
  }

  /**
   * Reads the map and learns the versions.
   *
   * @param ours which files belong to the run: a running cluster may hold others
   * @returns undefined when there was no answer
   */
  async read(ours: readonly string[]): Promise<Readonly<Record<string, FileState>> | undefined> {
    const call = this.log.history.invoke(this.name, { kind: 'readMap' });
    const answer = await this.perform(call, async (server) => {
      const map = await server.fileMap(this.options.timeoutMs);
      return { files: Object.fromEntries([...map].filter(([file]) => ours.includes(file))) };
    });
    for (const [file, { version }] of Object.entries(answer?.files ?? {})) this.known.set(file, version);
    return answer?.files;
  }

  /** Makes this server the first one to be asked. */
  startAt(server: ServerId): void {
    this.position = server;
    this.hasAnswered = false;
  }

  hangUp(): void {
    for (const server of this.servers) server.hangUp();
  }

  private async perform<K extends 'update' | 'readMap'>(
    call: RecordedCall<K>,
    ask: (server: Server) => Promise<Results[K]>,
  ): Promise<Results[K] | undefined> {
    const givesUpAt = performance.now() + this.options.retryMs;
    for (;;) {
      try {
        const answer = await this.askOne(call.id, ask);
        call.ok(answer);
        this.hasAnswered = true;
        return answer;
      } catch (error) {
        this.position += 1;
        this.hasAnswered = false;
        const reason = error instanceof Error ? error.message : String(error);
        this.refusals += 1;
        this.lastRefusal = reason;
        if (!this.isNotDone(error)) {
          call.unknown(reason);
          return undefined;
        }
        if (performance.now() >= givesUpAt) {
          call.fail(reason);
          return undefined;
        }
      }
      await sleep(RETRY_MS);
    }
  }

  /**
   * The table of faults applies only to this product: another one's `isCrashed` may come after the write was accepted.
   */
  private isNotDone(error: unknown): boolean {
    if (error instanceof NotTheLeaderError || error instanceof NotSentError) return true;
    return this.dialect === 'own' && certainlyNotDone(error);
  }

  private askOne<T>(operation: number, ask: (server: Server) => Promise<T>): Promise<T> {
    const server = this.servers[this.position % this.servers.length];
    if (server === undefined) throw new Error('a cluster has at least one server');
    const make = (): Promise<T> => this.log.calls.make({ operation, server: server.id }, () => ask(server));
    return server.dialect === 'own' ? make() : this.askForeign(server, make);
  }

  /**
   * A fault from another implementation never reveals what became of the call, whatever its text. The call counts as
   * not done only if the fault came immediately, from a server that says before and after that it is not the leader,
   * and that was not crashed or restored in between.
   */
  private async askForeign<T>(server: Server, make: () => Promise<T>): Promise<T> {
    // The server that answered last is most likely the leader, so a fault from it leaves the outcome unknown.
    const since = performance.now();
    const before = this.hasAnswered ? undefined : await claimedStateOf(server);
    try {
      return await make();
    } catch (error) {
      const wasAtOnce = performance.now() - since < AT_ONCE_MS;
      if (before === undefined || !(error instanceof RpcFault) || !wasAtOnce) throw error;
      const after = await claimedStateOf(server);
      if (after === undefined || before.leads || after.leads || before.crashed !== after.crashed) throw error;
      throw new NotTheLeaderError(error.text, { cause: error });
    }
  }
}

interface ClaimedState {
  readonly leads: boolean;
  readonly crashed: boolean;
}

/** Whether a server says that it is the leader, and that it is crashed; undefined when it does not answer. */
async function claimedStateOf(server: Server): Promise<ClaimedState | undefined> {
  try {
    return { leads: await server.isLeader(), crashed: await server.isCrashed() };
  } catch {
    return undefined;
  }
}

/** A fault from a server that was not the leader: nothing was done. */
class NotTheLeaderError extends Error {
  override readonly name = 'NotTheLeaderError';
}
