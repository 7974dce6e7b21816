import { setTimeout as sleep } from 'node:timers/promises';
import type { Client } from '../clients/client.js';
import type { ExpectationResult } from '../notes.js';
import type { RunMs, ServerId } from '../../lab/kit/runRecord.js';
import type { Expectation } from '../scenarios/scenario.js';
import type { Leadership } from './leadership.js';

const ELECTION_MS = 5_000;
/** The time that polling the servers may itself take. */
const SLACK_MS = 300;
const NO_LEADER_MS = 3_000;
const BLOCKED_MS = 2_000;
const ANSWER_MS = 5_000;
const POLL_INTERVAL_MS = 50;

/** Checks the expectations of a scenario. */
export class Expectations {
  readonly results: ExpectationResult[] = [];
  /** The leader when the scenario last referred to one: a new leader must differ from it. */
  private lastLeader: ServerId | undefined;
  /** Updates that were sent to check that they block. */
  private readonly waiting = new Set<Promise<unknown>>();
  private readonly probes: Client[] = [];

  constructor(
    private readonly leadership: Pick<Leadership, 'claimedLeader' | 'leading' | 'wait'>,
    /** A client that waits as long as it takes. */
    private readonly newProbe: () => Client,
    private readonly file: string,
    private readonly now: () => RunMs,
    /** The factor by which time limits are stretched on this machine. */
    private readonly allowance = 1,
  ) {}

  leaderIs(leader: ServerId): void {
    this.lastLeader = leader;
  }

  async check(expectation: Expectation, signal: AbortSignal): Promise<void> {
    switch (expectation) {
      case 'leader':
        return this.expectLeader('a leader', () => true, signal);
      case 'newLeader': {
        const { lastLeader } = this;
        return this.expectLeader('a new leader', (leader) => leader !== lastLeader, signal);
      }
      case 'sameLeader': {
        const { lastLeader } = this;
        const leader = this.leadership.claimedLeader;
        const text = `server ${lastLeader ?? '?'} is still the leader`;
        this.note(leader === lastLeader, leader === lastLeader ? text : `${text} (now: ${named(leader)})`);
        return;
      }
      case 'noLeader':
        return this.expectNoLeader(signal);
      case 'blocked':
        return this.expectBlocked(signal);
      case 'answered':
        return this.expectAnswers(signal);
    }
  }

  /** Records that an assumption of the scenario did not hold. */
  noteUnmet(text: string): void {
    this.note(false, text);
  }

  /** Abandons the updates that are still waiting. */
  close(): void {
    for (const probe of this.probes) probe.hangUp();
  }

  private async expectLeader(
    what: string,
    isAcceptable: (leader: ServerId) => boolean,
    signal: AbortSignal,
  ): Promise<void> {
    const since = this.now();
    const leader = await this.leadership.wait(ELECTION_MS * this.allowance + SLACK_MS, signal, isAcceptable);
    const afterMs = Math.round(this.now() - since);
    if (leader !== undefined) this.lastLeader = leader;
    const found = leader === undefined ? 'there is none' : `server ${leader} after ${afterMs} ms`;
    this.note(leader !== undefined, `${what} within ${this.limitText}: ${found}`);
  }

  private async expectNoLeader(signal: AbortSignal): Promise<void> {
    const until = performance.now() + NO_LEADER_MS;
    while (performance.now() < until) {
      const [leader] = this.leadership.leading;
      if (leader !== undefined) {
        this.note(false, `no leader for 3 s: server ${leader} is the leader`);
        return;
      }
      await sleep(POLL_INTERVAL_MS, undefined, { signal });
    }
    this.note(true, 'no leader for 3 s');
  }

  private async expectBlocked(signal: AbortSignal): Promise<void> {
    const leader = this.leadership.claimedLeader;
    if (leader === undefined) {
      this.note(false, 'an update waits at the leader: there is no leader');
      return;
    }
    const probe = this.newProbe();
    this.probes.push(probe);
    probe.startAt(leader);
    const answer = probe.update(this.file).finally(() => this.waiting.delete(answer));
    this.waiting.add(answer);
    await Promise.race([answer, sleep(BLOCKED_MS, undefined, { signal })]);
    const isWaiting = this.waiting.has(answer) && probe.refusals === 0;
    // An update that is refused over and over is not blocked, so stop waiting for it.
    if (!isWaiting) {
      probe.hangUp();
      this.waiting.delete(answer);
    }
    const refused = probe.refusals > 0 ? `it was refused (${probe.lastRefusal})` : 'it was answered';
    const found = isWaiting ? 'no answer after 2 s' : refused;
    this.note(isWaiting, `an update waits at server ${leader}: ${found}`);
  }

  private async expectAnswers(signal: AbortSignal): Promise<void> {
    const since = this.now();
    const until = performance.now() + ANSWER_MS * this.allowance + SLACK_MS;
    if (this.waiting.size === 0) {
      this.note(
        false,
        'the waiting update is answered within 5 s: none was waiting when the majority came back',
      );
      return;
    }
    while (this.waiting.size > 0 && performance.now() < until) {
      await sleep(POLL_INTERVAL_MS, undefined, { signal });
    }
    const left = this.waiting.size;
    const found = left === 0 ? `after ${Math.round(this.now() - since)} ms` : `${left} still wait`;
    this.note(left === 0, `the waiting update is answered within ${this.limitText}: ${found}`);
  }

  private get limitText(): string {
    return this.allowance === 1 ? '5 s' : `5 s (times ${this.allowance} on this busy machine)`;
  }

  private note(isMet: boolean, text: string): void {
    this.results.push({ at: this.now(), isMet, text });
  }
}

function named(server: ServerId | undefined): string {
  return server === undefined ? 'no leader' : `server ${server}`;
}
