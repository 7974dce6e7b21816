import { setTimeout as sleep } from 'node:timers/promises';
import { majorityOf } from '../../../src/raft/config.js';
import { listed } from '../../../src/util/format.js';
import { updatesIn } from '../history/answers.js';
import { CallHistory } from '../history/callHistory.js';
import { findDenialProofs } from '../history/crashedAnswers.js';
import { excerptOf } from '../history/evidence.js';
import { findEarlyAnswer, findProofs } from '../history/proofs.js';
import type { Proof } from '../scorecard.js';
import { CallLimit } from '../subject/callLimit.js';
import { asTruth, entriesOf, isTaken, replyText, updateSays, type Reply } from '../subject/reply.js';
import { Subject, until } from '../subject/subject.js';
import { SubjectCluster, type SubjectClusterOptions } from '../subject/subjectCluster.js';
import type { Trace } from '../timeline/trace.js';

/** "One of those nodes should be elected as leader within 5 seconds." */
export const ELECTION_MS = 5_000;
/**
 * An election timeout is a few hundred milliseconds, so a server that wrongly becomes leader does so within this time.
 */
export const NO_LEADER_MS = 2_500;
const POLL_INTERVAL_MS = 80;
const SETTLED_MS = 150;
/** How many leaders in a row are asked to write a file. */
const LEADERS_MAX = 3;

/** A precondition for the rest of a step was not met. */
export class StepEnded extends Error {
  override readonly name = 'StepEnded';

  /** @param failedId the assertion whose failure has ended the step, if there is one */
  constructor(
    message: string,
    readonly failedId?: string,
  ) {
    super(message);
  }
}

/** A wrong answer, which no delay explains, has made the rest of a step impossible. */
export class RuledOut extends StepEnded {}

interface HarnessOptions {
  /** Whether the calls to each server are limited, because steering would otherwise flood it. @default false */
  readonly isSteered?: boolean;
  /** Keeps the names of its files apart from those of other clusters of the same size. */
  readonly filePrefix?: string;
}

/**
 * A cluster of the submission, with the operations that steps perform on it: one call at a time, and finding the
 * leader.
 */
export class RpcHarness {
  readonly subjects: readonly Subject[];
  readonly trace: Trace;
  /** The factor by which all time limits are stretched on this machine. */
  readonly allowance: number;
  /** One line for each leader that was lost without any fault. One loss may be due to the machine; more are not. */
  leadersLost: string[] = [];
  private readonly history: CallHistory;
  private readonly filePrefix: string;
  private files = 0;
  private hasBeenStuck = false;
  /** Why there was no leader even after all servers were restarted; once set, no leader is waited for again. */
  private noLeaderReason: string | undefined;

  private constructor(
    readonly cluster: SubjectCluster,
    { isSteered = false, filePrefix }: HarnessOptions,
  ) {
    const size = cluster.servers.length;
    const usualPrefix = size === 5 ? 'file' : `file${size}-`;
    this.filePrefix = filePrefix ?? usualPrefix;
    this.trace = cluster.trace;
    this.allowance = cluster.allowance;
    this.history = new CallHistory(() => cluster.epoch);
    this.subjects = cluster.servers.map(
      (address) =>
        new Subject(
          address,
          cluster.timeline,
          this.history,
          cluster.allowance,
          isSteered ? new CallLimit() : undefined,
        ),
    );
  }

  static async prepare(
    options: SubjectClusterOptions,
    harnessOptions: HarnessOptions = {},
  ): Promise<RpcHarness> {
    return new RpcHarness(await SubjectCluster.prepare(options), harnessOptions);
  }

  get majority(): number {
    return majorityOf(this.subjects.length);
  }

  subject(id: number): Subject {
    const subject = this.subjects[id];
    if (subject === undefined) throw new Error(`there is no server ${id}`);
    return subject;
  }

  /** A name that no step has used, not even in another cluster, whose files a server may have stored on its disk. */
  newFile(): string {
    this.files += 1;
    return `${this.filePrefix}${this.files}.txt`;
  }

  /**
   * Writes a new file and asks for its version. A leader that shows it must show all that was committed before. If an
   * election has replaced the leader, the next one is asked, and returned.
   */
  async writeAndLook(
    leader: Subject,
    hash: string,
    leadersLeft = LEADERS_MAX,
  ): Promise<{ readonly leader: Subject; readonly file: string; readonly reply: Reply }> {
    const since = performance.now();
    const file = this.newFile();
    const reply = await leader.update(file, 1, [hash]);
    await leader.version(file);
    const next = leader.replacedAt > since && leadersLeft > 1 ? await this.leader() : undefined;
    if (next === undefined) return { leader, file, reply };
    // The step goes on, so this election excuses no later failure.
    leader.replacedAt = -Infinity;
    return this.writeAndLook(next.leader, hash, leadersLeft - 1);
  }

  wasLeaderReplaced(since: number): boolean {
    return this.subjects.some(({ replacedAt }) => replacedAt > since);
  }

  /**
   * Makes a leader show all updates that these processes have acknowledged, so that the history proves any loss. Crashed
   * servers are restored only if the others are no majority, because one of them may hold the last copy of an update.
   *
   * @returns whether a leader has acknowledged the audit's own update
   */
  async audit(): Promise<boolean> {
    const acknowledged = updatesIn(this.history.current).filter(({ outcome }) => outcome === 'applied');
    const running = this.subjects.filter(({ id }) => this.cluster.process(id)?.isRunning === true);
    if (acknowledged.length === 0 || running.length < this.majority) return false;
    this.cluster.network.heal();
    const states = await Promise.all(running.map((subject) => subject.isCrashed()));
    const crashed = running.filter((_, place) => states[place] !== false);
    if (running.length - crashed.length < this.majority)
      await Promise.all(crashed.map((subject) => subject.call('restore')));
    const found = await this.leader(undefined, 2 * ELECTION_MS * this.allowance);
    if (found === undefined) return false;
    const { leader, reply } = await this.writeAndLook(found.leader, 'audit');
    if (updateSays(reply) !== 'applied') return false;
    if (entriesOf(await leader.map()) === undefined)
      for (const { file } of acknowledged) if ((await leader.version(file)) === undefined) break;
    return true;
  }

  findProofs(): Proof[] {
    const onFiles = this.history.histories
      .flatMap((calls) => [...findProofs(calls), ...findEarlyAnswer(calls, this.subjects.length)])
      .map(([id, { summary, evidence, rules }]): Proof => {
        const excerpt = excerptOf(evidence, this.cluster.timeline);
        return [id, { status: 'fail', summary, details: excerpt.lines(), excerpt, rules, provedBy: 'calls' }];
      });
    return [...onFiles, ...findDenialProofs(this.cluster.timeline)];
  }

  /** Those of these servers that claim to be the leader. */
  async leaders(among: readonly Subject[] = this.subjects): Promise<number[]> {
    const says = await Promise.all(
      among.map(async (subject) => ({ id: subject.id, leads: await subject.leads() })),
    );
    return says.filter(({ leads }) => leads === true).map(({ id }) => id);
  }

  /** The first acceptable server that claims to be the leader; undefined when the time is up. */
  async leader(
    isAcceptable: (id: number) => boolean = () => true,
    withinMs = ELECTION_MS * this.allowance,
  ): Promise<{ readonly leader: Subject; readonly ms: number } | undefined> {
    const since = performance.now();
    const id = await until(withinMs, async () => (await this.leaders()).find(isAcceptable), POLL_INTERVAL_MS);
    if (id === undefined) {
      this.trace.note(...this.cluster.lastWords());
      return undefined;
    }
    const ms = Math.round(performance.now() - since);
    return { leader: this.subject(id), ms };
  }

  /** Polls for this long, and returns the first server that wrongly claims to be the leader. */
  anyLeaderWithin(among: readonly Subject[], forMs = NO_LEADER_MS): Promise<number | undefined> {
    return until(forMs, async () => (await this.leaders(among))[0], POLL_INTERVAL_MS);
  }

  /**
   * Brings all servers back and waits for one leader; if one does not come back, or the leader has stopped
   * committing, all are restarted.
   *
   * @throws StepEnded when there is still no leader
   */
  async settle(): Promise<Subject> {
    if (this.noLeaderReason !== undefined) throw this.withoutLeader(this.noLeaderReason);
    const leader = (await this.allBack()) ? await this.oneLeader() : await this.afterRestart();
    const found = leader === undefined || (await this.isStuck(leader)) ? await this.afterRestart() : leader;
    if (found !== undefined) {
      this.trace.restart();
      return found;
    }
    this.noLeaderReason = `This needs one leader. With all ${this.subjects.length} servers restarted, ${await this.leadershipText()}.`;
    throw this.withoutLeader(this.noLeaderReason);
  }

  /** Kills all servers; leaders that were lost so far no longer count. */
  async reset(): Promise<void> {
    this.leadersLost = [];
    this.noLeaderReason = undefined;
    this.cluster.network.heal();
    await this.cluster.killAll();
  }

  followersOf(leader: Subject): Subject[] {
    return this.subjects.filter(({ id }) => id !== leader.id);
  }

  private withoutLeader(reason: string): StepEnded {
    this.trace.note(...this.cluster.lastWords());
    return new StepEnded(reason, 'third-elects');
  }

  /** How the servers fall short of having one leader, by their own answers. */
  private async leadershipText(): Promise<string> {
    const replies = await Promise.all(this.subjects.map((subject) => subject.call('isLeader')));
    const leaders = replies.flatMap((reply, id) => (asTruth(reply) === true ? [id] : []));
    if (leaders.length > 1) return `servers ${listed(leaders)} claim to be the leader at the same time`;
    if (leaders.length === 1)
      return `no server stayed the only leader for ${SETTLED_MS} ms; at the last poll, server ${listed(leaders)} was the leader`;
    const id = replies.findIndex((reply) => asTruth(reply) === undefined);
    const unclear = replies[id];
    return unclear === undefined
      ? 'no server became the leader: isLeader gave False at each'
      : `no server claimed to be the leader: isLeader at server ${id} gave ${replyText(unclear)}`;
  }

  private async allBack(): Promise<boolean> {
    this.cluster.deaths();
    const back = await Promise.all(
      this.subjects.map(async (subject) => {
        if (this.cluster.process(subject.id)?.isRunning !== true) return false;
        if ((await subject.isCrashed()) !== false) await subject.call('restore');
        return (await subject.isCrashed()) === false;
      }),
    );
    return back.every((each) => each);
  }

  /** The only leader, provided that it still is a moment later. */
  private async oneLeader(): Promise<Subject | undefined> {
    const id = await until(ELECTION_MS * this.allowance, async () => {
      const [first, ...more] = await this.leaders();
      if (first === undefined || more.length > 0) return undefined;
      await sleep(SETTLED_MS);
      const again = await this.leaders();
      return again.length === 1 && again[0] === first ? first : undefined;
    });
    return id === undefined ? undefined : this.subject(id);
  }

  /** Whether the leader takes no update. Servers that have never taken one get only one restart for that reason. */
  private async isStuck(leader: Subject): Promise<boolean> {
    const updates = this.history.histories.flatMap(updatesIn);
    // The first update is left to the steps, so that one that hangs cannot affect the assertions on elections before it.
    if (updates.length === 0 || (this.hasBeenStuck && !updates.some(({ call }) => isTaken(call.reply))))
      return false;
    if (isTaken(await leader.update(this.newFile(), 1, ['still commits']))) return false;
    this.hasBeenStuck = true;
    return true;
  }

  /** Servers that elect no leader, or commit nothing, may be stuck in a state that only a restart clears. */
  private async afterRestart(): Promise<Subject | undefined> {
    await this.cluster.killAll();
    for (const { id } of this.subjects) await this.cluster.start(id);
    return this.oneLeader();
  }
}
