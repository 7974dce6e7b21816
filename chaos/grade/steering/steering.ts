import { setTimeout as sleep } from 'node:timers/promises';
import { listed } from '../../../src/util/format.js';
import { ELECTION_MS, StepEnded, type RpcHarness } from '../steps/rpcHarness.js';
import { replyText, updateSays } from '../subject/reply.js';
import { MISSING_FILE, until, type Subject } from '../subject/subject.js';

const POLL_INTERVAL_MS = 70;
/** The time for an update to reach a log, and for a heartbeat to reach a follower. */
const APPEND_MS = 120;
const HEARTBEAT_MS = 300;
const CATCH_UP_MS = 1_500;
const UPDATE_MS = 2_500;
const WAITING_MS = 30_000;
const INSPECTED_FILES = 4;
/** A server that is favoured gets this long, and at least the time of its longest likely timeout. */
const FAVOUR_MS = { least: 3_000, most: 5_000, perTimeout: 2.4 };
/** The other voters are restarted this often, and more often if their timeouts are short. */
const PERIOD_MS = 300;
/** Restarting a voter more often than this would take too many calls, so it stays crashed for the rest of the period. */
const RESTART_MS_MIN = 125;

const NEXT_INDEX_HINT = 'check that the leader lowers nextIndex when a follower rejects an append';

export const OUT_OF_TIME = 'the budget was used up';

/** A file whose first version was sent. */
type File = string;

/**
 * The moves of the steered scenarios. None judges anything: the history of the calls does. A move that the servers do not
 * follow throws `StepEnded`, which costs nothing.
 */
export class Steering {
  private readonly crashed = new Set<Subject>();
  /** Whether all servers that are up were restored at the same moment, so that an election measures their timeouts. */
  private areTimersFresh = false;
  private shortestElectionMs = Infinity;
  /** The files of this scenario whose updates were left waiting: the latest group first, each in its order. */
  private waiting: File[] = [];
  /** The answers to the latest group of them. */
  private answers: Promise<unknown> | undefined;

  constructor(
    private readonly harness: RpcHarness,
    private readonly isOver: () => boolean,
  ) {}

  get servers(): readonly Subject[] {
    return this.harness.subjects;
  }

  get allowance(): number {
    return this.harness.allowance;
  }

  get up(): Subject[] {
    return this.servers.filter((server) => !this.crashed.has(server));
  }

  /** Restores all servers, and waits until each has applied a new update. Returns the leader, then the others. */
  async begin(): Promise<[Subject, Subject, Subject, ...Subject[]]> {
    this.waiting = [];
    for (const { id } of this.servers)
      if (this.harness.cluster.process(id)?.isRunning !== true) await this.harness.cluster.start(id);
    if (this.shortestElectionMs === Infinity) await this.crash(...this.servers);
    await this.restore(...this.crashed);
    // A restored server with a later term causes another election, which may come at any point of the first attempt.
    const leader = await this.settle().catch(() => this.settle());
    this.harness.trace.restart();
    // The history needs to know how these servers report a missing file.
    await leader.version(MISSING_FILE);
    const [second, third, ...others] = this.harness.followersOf(leader);
    if (second === undefined || third === undefined) throw new Error('steering needs three servers');
    return [leader, second, third, ...others];
  }

  /** Ends a scenario that went astray: looks at what the servers have made of it, and kills them, as they may be stuck. */
  async abandon(): Promise<void> {
    try {
      await this.restore(...this.crashed);
      await this.awaitHeartbeat();
      for (const file of this.waiting.slice(0, INSPECTED_FILES))
        await Promise.all(this.servers.map((server) => server.version(file)));
      await this.harness.audit();
    } finally {
      this.crashed.clear();
      await this.harness.reset();
    }
  }

  async crash(...servers: readonly Subject[]): Promise<void> {
    for (const server of servers) this.crashed.add(server);
    await this.callHook('crash', servers);
  }

  async restore(...servers: readonly Subject[]): Promise<void> {
    const wereAllCrashed = this.up.length === 0;
    await this.callHook('restore', servers);
    for (const server of servers) this.crashed.delete(server);
    this.areTimersFresh = wereAllCrashed;
  }

  /** Writes a new file, which the leader must acknowledge. */
  async put(leader: Subject): Promise<File> {
    this.requireTime();
    const file = this.harness.newFile();
    const reply = await leader.update(file, 1, ['first'], UPDATE_MS * this.harness.allowance);
    if (updateSays(reply) === 'applied') return file;
    const needsEveryFollower = this.up.length === this.harness.majority;
    const hint = needsEveryFollower && reply.kind === 'silent' ? ` (${NEXT_INDEX_HINT})` : '';
    throw new StepEnded(`an update at the leader, server ${leader.id}, gave ${replyText(reply)}${hint}`);
  }

  async putMany(leader: Subject, count: number): Promise<File[]> {
    const files: File[] = [];
    while (files.length < count) files.push(await this.put(leader));
    return files;
  }

  /** Sends updates of new files without waiting for their answers, and the second version of `known` before them. */
  async leaveWaiting(leader: Subject, count: number, known?: File): Promise<void> {
    this.requireTime();
    const files = Array.from({ length: count }, () => this.harness.newFile());
    if (known !== undefined) void leader.update(known, 2, ['second'], WAITING_MS);
    this.answers = Promise.all(files.map((file) => leader.update(file, 1, ['waits'], WAITING_MS)));
    // The limit on calls may have delayed the updates, and then delays this call too.
    await leader.leads();
    await sleep(APPEND_MS * this.harness.allowance);
    this.waiting.unshift(...files);
  }

  /** Pauses a server during some moves, and then gives it time to answer the updates that were left waiting. */
  async whilePaused(server: Subject, moves: () => Promise<unknown>): Promise<void> {
    await this.harness.cluster.pause(server.id);
    await moves().finally(() => this.harness.cluster.resume(server.id));
    await Promise.race([this.answers, sleep(CATCH_UP_MS * this.allowance)]);
  }

  async awaitHeartbeat(): Promise<void> {
    await sleep(HEARTBEAT_MS * this.harness.allowance);
  }

  /** Waits for a leader. The only eligible server may be behind by a term, and then needs two timeouts. */
  async elect(among: readonly Subject[] = this.up): Promise<Subject> {
    const since = performance.now();
    const { areTimersFresh } = this;
    this.areTimersFresh = false;
    const leader = await this.awaitLeader(among, 2 * ELECTION_MS * this.harness.allowance);
    if (leader === undefined)
      throw new StepEnded(`servers ${listed(among.map(({ id }) => id))} elected no leader`);
    if (areTimersFresh)
      this.shortestElectionMs = Math.min(this.shortestElectionMs, performance.now() - since);
    return leader;
  }

  /** Keeps restarting the timers of the other servers, so that the candidate times out first. Returns whoever leads. */
  async favour(candidate: Subject): Promise<Subject> {
    const leads = await this.favourUntil(candidate, async () => (await candidate.leads()) === true);
    return leads ? candidate : this.elect();
  }

  /** Favours the candidate until a condition holds, and returns whether it did in time. The condition learns since when the voters are up. */
  async favourUntil(
    candidate: Subject,
    holds: (upSince: number) => Promise<boolean> | boolean,
  ): Promise<boolean> {
    const voters = this.up.filter((server) => server !== candidate);
    const { least, most, perTimeout } = FAVOUR_MS;
    const end = performance.now() + Math.min(most, Math.max(least, perTimeout * this.shortestElectionMs));
    const upMs = Math.min(PERIOD_MS, this.shortestElectionMs / 2);
    while (performance.now() < end) {
      await this.crash(...voters);
      if (upMs < RESTART_MS_MIN) await sleep(PERIOD_MS - upMs);
      await this.restore(...voters);
      const upSince = performance.now();
      await sleep(upMs);
      if (await holds(upSince)) return true;
    }
    return false;
  }

  /** Reads at a new leader before it has been asked to write, writes a file, and reads again. */
  async readAndWrite(leader: Subject): Promise<void> {
    // Without an empty entry, a correct leader may answer the first read only after the next update.
    await Promise.race([leader.map(), this.awaitHeartbeat()]);
    await this.put(leader);
    await leader.map();
  }

  /** Lets a follower catch up with a new update, and asks for its versions of these files and of some waiting ones. */
  async inspect(follower: Subject, leader: Subject, ...files: readonly File[]): Promise<void> {
    await this.awaitVersion(follower, await this.put(leader));
    for (const file of files) await follower.version(file);
    await this.lookAtWaiting(follower);
  }

  /** Asks a server for its versions of the latest files whose updates were left waiting. */
  async lookAtWaiting(server: Subject): Promise<void> {
    for (const file of this.waiting.slice(0, INSPECTED_FILES)) await server.version(file);
  }

  private async settle(): Promise<Subject> {
    const leader = await this.elect();
    const file = await this.put(leader);
    await Promise.all(this.harness.followersOf(leader).map((follower) => this.awaitVersion(follower, file)));
    if ((await leader.leads()) !== true)
      throw new StepEnded('the leader changed although all servers were up');
    return leader;
  }

  private async awaitVersion(server: Subject, file: File): Promise<void> {
    await server.awaitVersion(file, 1, CATCH_UP_MS * this.harness.allowance);
  }

  private async awaitLeader(among: readonly Subject[], withinMs: number): Promise<Subject | undefined> {
    const findOnly = async (): Promise<Subject | undefined> => {
      this.requireTime();
      const [id, ...others] = await this.harness.leaders(among);
      return id === undefined || others.length > 0 ? undefined : this.harness.subject(id);
    };
    return until(withinMs, findOnly, POLL_INTERVAL_MS);
  }

  private async callHook(method: string, servers: readonly Subject[]): Promise<void> {
    this.requireTime();
    const replies = await Promise.all(servers.map((server) => server.call(method)));
    const failed = replies.find(({ kind }) => kind !== 'value');
    if (failed !== undefined) throw new StepEnded(`${method} gave ${replyText(failed)}`);
  }

  private requireTime(): void {
    if (this.isOver()) throw new StepEnded(OUT_OF_TIME);
  }
}
