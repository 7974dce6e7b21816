import { setTimeout as sleep } from 'node:timers/promises';
import { ClientError, KeyValueClient, SurfStoreClient } from '../../src/client/index.js';
import { readClusterFile } from '../../src/config/clusterFile.js';
import { Cluster, LONG_TIMEOUT_MS } from '../cluster/cluster.js';
import { LoadRunner, type Operation } from '../cluster/loadRunner.js';
import { timed, until } from '../cluster/waiting.js';
import { Times } from '../robustness/measurements.js';
import { isReady } from '../cluster/probes.js';

/** The clients are watched for this long after a server has ended; it is started only then. */
const AFTER_STOP_MS = 200;

interface RestartOptions {
  /** Restarts of the leader; a follower is restarted as often, in turn with it. */
  readonly restarts: number;
  readonly servers: number;
  readonly clients: number;
  readonly main?: string;
}

/** The costs of restarting a server of one role. */
class RestartFigures {
  /** The longest time without an acknowledged write, from the signal until the server has been gone for a while. */
  readonly gap = new Times();
  /** The longest that one call took in that time. */
  readonly slowestCall = new Times();
  /** From the signal to the end of the process. */
  readonly stop = new Times();
  /** How many restarts led to how many new terms. */
  readonly terms: Record<number, number> = {};
  /** The answers to the client without retries that left the outcome of its write unknown. */
  readonly inDoubt: string[] = [];

  get text(): string {
    const spread = ({ medianMs, maxMs }: Times): string => `median ${medianMs}, max ${maxMs} ms`;
    const terms = Object.entries(this.terms).map(([count, restarts]) => `${count} after ${restarts}`);
    return `gap in writes ${spread(this.gap)}; slowest call ${spread(this.slowestCall)}; stop ${spread(this.stop)}; new terms: ${terms.join(', ')}; writes with an unknown outcome: ${this.inDoubt.length}`;
  }
}

/** Stops and starts leaders and followers in turn, while clients of the library write and read. */
export async function rollingRestarts(
  { restarts, servers, clients, main }: RestartOptions,
  say: (line: string) => void,
): Promise<{
  figures: { calls: number; failed: number; leader: RestartFigures; follower: RestartFigures };
  problems: string[];
}> {
  const cluster = await Cluster.start(servers, { main, durable: true, startMs: LONG_TIMEOUT_MS });
  await whenSettled(cluster);
  const load = new Load(cluster, clients);
  const [leader, follower] = [new RestartFigures(), new RestartFigures()];
  for (let round = 0; round < restarts; round += 1) {
    await restart(cluster, load, leader, 0);
    await restart(cluster, load, follower, 1 + (round % (servers - 1)));
  }
  await load.end();
  const { calls, failures } = load;
  say(`leader:   ${leader.text}\nfollower: ${follower.text}`);
  say(`${calls} calls of ${clients} clients, ${failures.length} failed`);
  const problems = [...new Set([...failures, ...leader.inDoubt, ...follower.inDoubt])];
  if (leader.terms[1] !== restarts) problems.push('not every restart of the leader took one new term');
  if (follower.terms[0] !== restarts) problems.push('a restart of a follower took a new term');
  return { figures: { calls, failed: failures.length, leader, follower }, problems };
}

/** @param offset the server, counted from the leader on */
async function restart(cluster: Cluster, load: Load, figures: RestartFigures, offset: number): Promise<void> {
  const before = await whenSettled(cluster);
  const id = (before.leader + offset) % cluster.ids.length;
  await load.allServed();
  const doubted = writesInDoubtAt(cluster, id);
  load.takeLongest();
  const { tookMs } = await timed(() => cluster.stop(id));
  await sleep(AFTER_STOP_MS);
  await load.allServed();
  const { gapMs, callMs } = load.takeLongest();
  await cluster.restart(id);
  const terms = (await whenSettled(cluster)).term - before.term;
  figures.gap.add(gapMs);
  figures.slowestCall.add(callMs);
  figures.stop.add(tookMs);
  figures.terms[terms] = (figures.terms[terms] ?? 0) + 1;
  figures.inDoubt.push(...(await doubted));
}

/** Waits until all servers are ready, and follow one leader. */
async function whenSettled(cluster: Cluster): Promise<{ leader: number; term: number }> {
  const areReady = async (): Promise<boolean> =>
    (await Promise.all(cluster.ports.map(isReady))).every(Boolean);
  await until('all servers are ready', areReady, LONG_TIMEOUT_MS);
  const leader = await cluster.heal(LONG_TIMEOUT_MS);
  return { leader, term: Number((await cluster.status(leader))['term']) };
}

/**
 * The library hides an unknown outcome by asking again. So one client without retries writes a key through this server
 * until it refuses or is gone: returns its last answer, if that leaves the outcome of the write unknown.
 */
async function writesInDoubtAt(cluster: Cluster, id: number): Promise<string[]> {
  const request = {
    method: 'POST',
    headers: { 'Content-Type': 'application/json' },
    body: '{"type":"PUT","value":[]}',
  };
  for (;;) {
    const answer = await fetch(`http://127.0.0.1:${cluster.port(id)}/keys/plain`, request).catch(
      () => undefined,
    );
    if (answer === undefined) return [];
    const text = await answer.text();
    if (!answer.ok) return /may (have been|still)/.test(text) ? [text.trim()] : [];
  }
}

/** Clients that never pause; half of them use files, the others keys. Each checks that its own writes took effect once. */
class Load {
  calls = 0;
  readonly failures: string[] = [];
  private readonly rounds: number[];
  private readonly runner: LoadRunner;
  private writes = 0;
  private writtenAt = performance.now();
  private longest = { gapMs: 0, callMs: 0 };

  constructor(cluster: Cluster, clients: number) {
    const { servers } = readClusterFile(cluster.configFile);
    this.rounds = Array.from({ length: clients }, () => 0);
    this.runner = new LoadRunner(cluster, {
      clients,
      deadlineMs: LONG_TIMEOUT_MS,
      acknowledged: () => this.writes,
    });
    this.runner.start((number) => {
      const use =
        number % 2 === 0
          ? this.useFiles(this.runner.own(new SurfStoreClient({ servers })), number)
          : this.useKeys(this.runner.own(new KeyValueClient({ servers })), number);
      return async (round) => {
        await use(round).catch((error: unknown) => {
          if (!(error instanceof ClientError)) throw error;
          this.failures.push(`${error.code}, ${error.outcome}: ${error.message}`);
        });
        this.rounds[number] = round;
      };
    });
  }

  /** Waits until each client has had a further answer. */
  async allServed(): Promise<void> {
    const before = [...this.rounds];
    const haveMoved = (): boolean => this.rounds.every((rounds, number) => rounds > (before[number] ?? 0));
    await this.runner.until('all clients are served', haveMoved, LONG_TIMEOUT_MS);
  }

  /** The longest gap between two writes, of any clients, and the longest call, since this was last asked. */
  takeLongest(): { gapMs: number; callMs: number } {
    const { longest } = this;
    this.longest = { gapMs: 0, callMs: 0 };
    return longest;
  }

  end(): Promise<void> {
    return this.runner.end();
  }

  private useFiles(client: SurfStoreClient, number: number): Operation {
    return async (round) => {
      if (!(await this.write(client.updateFile(`file ${number}`, round, ['h']))))
        this.failures.push(`the next version of file ${number} was refused`);
    };
  }

  private useKeys(client: KeyValueClient, number: number): Operation {
    return async (round) => {
      await this.write(client.put(`key ${number}`, round));
      if ((await this.call(client.get(`key ${number}`))) !== round)
        this.failures.push(`key ${number} lacks its last value`);
    };
  }

  private async write<T>(answer: Promise<T>): Promise<T> {
    const value = await this.call(answer);
    this.writes += 1;
    this.longest.gapMs = Math.max(this.longest.gapMs, performance.now() - this.writtenAt);
    this.writtenAt = performance.now();
    return value;
  }

  private async call<T>(answer: Promise<T>): Promise<T> {
    this.calls += 1;
    const { value, tookMs } = await timed(() => answer);
    this.longest.callMs = Math.max(this.longest.callMs, tookMs);
    return value;
  }
}
