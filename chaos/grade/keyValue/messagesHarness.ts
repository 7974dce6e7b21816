import { setTimeout as sleep } from 'node:timers/promises';
import { until } from '../subject/subject.js';
import { SubjectCluster, type SubjectClusterOptions } from '../subject/subjectCluster.js';
import type { Trace } from '../timeline/trace.js';
import { knownWires, MessagesServer, type Message, type MessageReply, type Wire } from './messagesServer.js';

/** "Either call can be delayed in the presence of failures." */
export const CALL_MS = 10_000;
const ATTEMPT_MS = 3_000;
const PAUSE_MS = 100;
/** Redirects may go in circles, so only FOLLOWED_MAX of every HOPS_MAX hops follow one. */
const HOPS_MAX = 6;
const FOLLOWED_MAX = 3;
const PROBE_MS = 1_500;

/** The outcome of a call by a client that looks for a server that accepts it. */
interface CallOutcome {
  readonly reply: MessageReply;
  /** The server that gave that answer. */
  readonly server: number;
  /** Whether an earlier attempt without a clear answer may already have applied it. */
  readonly isAmbiguous: boolean;
  readonly ms: number;
}

/** Servers of JSON messages, and clients that follow redirects. */
export class MessagesHarness {
  readonly servers: readonly MessagesServer[];
  readonly trace: Trace;
  readonly allowance: number;
  wire: Wire | undefined;
  /** The server at which a call last succeeded: most likely the leader. */
  leader = 0;
  private keys = 0;
  private readonly lastPuts = new Map<string, MessageReply>();

  private constructor(
    readonly cluster: SubjectCluster,
    wire: Wire | undefined,
  ) {
    this.wire = wire;
    const known = { ports: cluster.servers.map(({ port }) => port), peerPorts: cluster.peerPorts };
    this.trace = cluster.trace;
    this.allowance = cluster.allowance;
    this.servers = cluster.servers.map(({ id }) => new MessagesServer(id, known, cluster.timeline));
  }

  static async prepare(options: SubjectClusterOptions, wire: Wire | undefined): Promise<MessagesHarness> {
    return new MessagesHarness(await SubjectCluster.prepare({ ...options, counts: false }), wire);
  }

  get up(): readonly MessagesServer[] {
    return this.servers.filter(({ id }) => this.cluster.process(id)?.isRunning === true);
  }

  /** Starts the servers if none is running. Otherwise those that were killed stay down. */
  async ready(): Promise<void> {
    if (this.up.length > 0) return;
    await this.startAll();
    await this.findWire();
  }

  async startAll(): Promise<void> {
    await Promise.all(this.servers.map(({ id }) => this.cluster.start(id)));
  }

  /** Detects the servers' wire format. */
  async findWire(): Promise<Wire | undefined> {
    const [server] = this.servers;
    if (this.wire !== undefined || server === undefined) return this.wire;
    // A server that knows no leader yet may keep a client waiting.
    this.wire = await until(CALL_MS * this.allowance, async () => {
      for (const wire of knownWires) if (await server.speaks(wire, PROBE_MS * this.allowance)) return wire;
      return undefined;
    });
    return this.wire;
  }

  async put(key: string, value: string, from?: number): Promise<CallOutcome> {
    const outcome = await this.call({ type: 'put', payload: { key, value } }, { from });
    this.lastPuts.set(key, outcome.reply);
    return outcome;
  }

  /** A GET that is repeated until it gives the expected value. */
  poll(key: string, from?: number): Promise<CallOutcome> {
    return this.call({ type: 'get', payload: { key } }, { from, kind: 'poll' });
  }

  /** Returns the description of a wrong answer to a GET, and cites that answer with the last PUT of its key. */
  citeRead(problem: string, key: string, ...replies: readonly MessageReply[]): string {
    return this.trace.cite(problem, this.lastPuts.get(key), ...replies);
  }

  get(key: string, from?: number): Promise<CallOutcome> {
    return this.call({ type: 'get', payload: { key } }, { from });
  }

  /**
   * Sends a message until a server reports success or an error unrelated to leadership, or the time is up. After a
   * redirect, a refused connection or a failure, another server is tried.
   */
  async call(
    message: Message,
    { from = this.leader, withinMs = CALL_MS * this.allowance, kind = 'call' }: CallOptions = {},
  ): Promise<CallOutcome> {
    const wire = this.wire ?? { kind: 'lines' };
    const since = performance.now();
    let at = from;
    let isAmbiguous = false;
    for (let hops = 0; ; hops += 1) {
      const left = withinMs - (performance.now() - since);
      const server = this.servers[at % this.servers.length];
      if (server === undefined) throw new Error('there are no servers');
      const reply = await server.send(
        message,
        wire,
        Math.max(100, Math.min(ATTEMPT_MS * this.allowance, left)),
        { kind },
      );
      const outcome = { reply, server: server.id, isAmbiguous, ms: performance.now() - since };
      if (reply.kind === 'success') {
        this.leader = server.id;
        return outcome;
      }
      // While some servers are down, a failure may mean that there is no leader yet.
      if (reply.kind === 'fail' && this.up.length === this.servers.length) return outcome;
      if (outcome.ms > withinMs) return outcome;
      isAmbiguous ||= reply.kind === 'silent' || reply.kind === 'fail' || reply.kind === 'unclear';
      const target = reply.kind === 'redirect' && hops % HOPS_MAX < FOLLOWED_MAX ? reply.target : undefined;
      at = target ?? server.id + 1;
      if (hops > 1 || reply.kind === 'refused') await sleep(PAUSE_MS);
    }
  }

  newKey(): string {
    this.keys += 1;
    return `key${this.keys}`;
  }
}

interface CallOptions {
  readonly from?: number | undefined;
  readonly withinMs?: number;
  readonly kind?: 'call' | 'poll';
}

/** The value that a GET returned; undefined when there was none. */
export function valueOf(reply: MessageReply): unknown {
  if (reply.kind !== 'success') return undefined;
  const { payload } = reply;
  if (typeof payload !== 'object' || payload === null) return payload ?? undefined;
  return 'value' in payload ? payload.value : undefined;
}
