import { seconds } from '../../format.js';
import { listed } from '../../../src/util/format.js';
import type { Consistency } from '../assertions/assertion.js';
import { StepEnded } from '../steps/rpcHarness.js';
import { until } from '../subject/subject.js';
import { SubjectCluster, type SubjectClusterOptions } from '../subject/subjectCluster.js';
import type { Trace } from '../timeline/trace.js';
import { KeysServer, listOf, type AppendForm } from './keysServer.js';

/** The assignment sets no limit: PySyncObj takes one or two seconds. */
export const ELECTION_MS = 10_000;
const POLL_INTERVAL_MS = 100;

/** Three servers of the key/value service, with the operations that steps perform on them. */
export class KeysHarness {
  readonly servers: readonly KeysServer[];
  readonly trace: Trace;
  readonly allowance: number;
  /** Detected by the first APPEND. */
  appendForm: AppendForm = 'list';
  private keys = 0;

  private constructor(
    readonly cluster: SubjectCluster,
    readonly consistency: Consistency,
  ) {
    this.trace = cluster.trace;
    this.allowance = cluster.allowance;
    this.servers = cluster.servers.map(
      ({ id, port }) => new KeysServer(id, port, cluster.timeline, this.allowance),
    );
  }

  static async prepare(options: SubjectClusterOptions, consistency: Consistency): Promise<KeysHarness> {
    return new KeysHarness(await SubjectCluster.prepare({ ...options, counts: false }), consistency);
  }

  /** The servers whose processes are running. */
  get up(): readonly KeysServer[] {
    return this.servers.filter(({ id }) => this.cluster.process(id)?.isRunning === true);
  }

  /** The lists under a key at all running servers, once they are equal and have this length, or when the time is up. */
  async equalLists(key: string, length: number, withinMs: number): Promise<(readonly unknown[])[]> {
    let lists: (readonly unknown[])[] = [];
    await until(
      withinMs * this.allowance,
      async () => {
        const replies = await Promise.all(this.up.map((server) => server.poll(key)));
        lists = replies.map((reply) => listOf(reply)?.list ?? []);
        return lists.every((list) => list.length >= length && sameList(list, lists[0] ?? [])) || undefined;
      },
      POLL_INTERVAL_MS,
    );
    return lists;
  }

  newKey(): string {
    this.keys += 1;
    return `key${this.keys}`;
  }

  /** All servers that claim to be the leader. */
  async leaders(): Promise<KeysServer[]> {
    const roles = await Promise.all(this.up.map(async (server) => (await server.status())?.role));
    return this.up.filter((_, place) => roles[place] === 'leader');
  }

  /** Waits for one leader; undefined when the time is up. */
  async leader(): Promise<{ readonly leader: KeysServer; readonly ms: number } | undefined> {
    const since = performance.now();
    const leader = await until(
      ELECTION_MS * this.allowance,
      async () => {
        const [first, ...more] = await this.leaders();
        return more.length === 0 ? first : undefined;
      },
      POLL_INTERVAL_MS,
    );
    if (leader !== undefined) return { leader, ms: Math.round(performance.now() - since) };
    this.trace.note(...this.cluster.lastWords());
    return undefined;
  }

  /**
   * Starts all servers, and returns the leader. If no server reports a leader, any server will do.
   *
   * @throws StepEnded when there is none
   */
  async settled(): Promise<KeysServer> {
    for (const { id } of this.servers)
      if (this.cluster.process(id)?.isRunning !== true) await this.cluster.start(id);
    const [first] = this.servers;
    const reportsRole = (await Promise.all(this.up.map((server) => server.status()))).some(
      (status) => status?.role !== undefined,
    );
    if (!reportsRole && first !== undefined) return first;
    const found = await this.leader();
    if (found === undefined) {
      const leaders = (await this.leaders()).map(({ id }) => id);
      throw new StepEnded(
        leaders.length > 1
          ? `This needs one leader, and servers ${listed(leaders)} claim to be the leader at the same time.`
          : `All servers are running, but none became the leader within ${seconds(ELECTION_MS * this.allowance, 0)}.`,
      );
    }
    this.trace.restart();
    return found.leader;
  }

  /**
   * Compares the result of a GET with the expected one: immediately if reads must be linearizable, otherwise until the
   * time is up.
   *
   * @returns a description of the wrong result; undefined: it was right
   */
  async readMismatch(
    server: KeysServer,
    key: string,
    expected: readonly string[],
    withinMs = 2_000,
  ): Promise<string | undefined> {
    const isRight = async (): Promise<true | undefined> =>
      sameList(listOf(await server.poll(key))?.list, expected) ? true : undefined;
    const timeoutMs = this.consistency === 'linearizable' ? 0 : withinMs * this.allowance;
    if ((await until(timeoutMs, isRight, POLL_INTERVAL_MS)) === true) return undefined;
    const reply = await server.get(key);
    const list = listOf(reply)?.list;
    if (sameList(list, expected) && timeoutMs > 0) return undefined;
    const seen = list === undefined ? 'no list' : JSON.stringify(list);
    return this.trace.cite(
      `GET /keys/${key} at server ${server.id} gave ${seen} instead of ${JSON.stringify(expected)}`,
      this.lastWriteOf(key),
      reply,
    );
  }

  private lastWriteOf(key: string): object | undefined {
    return this.cluster.timeline.calls.findLast(({ text }) => text.startsWith(`POST /keys/${key} `));
  }

  /** Any server other than this one. */
  otherThan(server: KeysServer): KeysServer {
    const other = this.up.find(({ id }) => id !== server.id);
    if (other === undefined) throw new StepEnded('No other server is running.');
    return other;
  }

  /** Returns the first server that claims to be the leader within this time. */
  anyLeaderWithin(forMs: number): Promise<number | undefined> {
    return until(forMs, async () => (await this.leaders())[0]?.id, POLL_INTERVAL_MS);
  }
}

export function sameList(one: readonly unknown[] | undefined, other: readonly unknown[]): boolean {
  return JSON.stringify(one) === JSON.stringify(other);
}
