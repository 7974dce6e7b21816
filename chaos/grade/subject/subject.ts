import { setTimeout as sleep } from 'node:timers/promises';
import { majorityOf } from '../../../src/raft/config.js';
import { RpcClient, type RpcParameter } from '../../calls/rpcClient.js';
import { OWN_CALL_MS } from '../../calls/server.js';
import type { ServerAddress } from '../../../src/config/clusterFile.js';
import { isHook } from '../history/answers.js';
import type { CallHistory } from '../history/callHistory.js';
import { conditionsAt, GRADER, type Timeline } from '../timeline/timeline.js';
import type { CallLimit } from './callLimit.js';
import { asTruth, asVersion, replyText, type Reply } from './reply.js';
import { recordCall } from './rpcCalls.js';

/** The time limit for calls that need a majority. */
const MAJORITY_CALL_MS = 5_000;
/** The time limit for asking a server whether it is the leader. */
const IS_LEADER_MS = 1_000;
/** The limit on calls per second, where there is one. The difference is kept free, so that a crash is not delayed. */
const CALLS_MAX = { hooks: 24, others: 20 };

/** A file that the grader never writes. */
export const MISSING_FILE = 'never written.txt';

/**
 * One server of the submission, seen only through the calls of the assignment. Every call has a connection of its own.
 */
export class Subject {
  readonly id: number;
  /** When a call last failed because this server had lost its leadership in an election, by `performance.now()`. */
  replacedAt = -Infinity;
  private readonly latestReplies = new Map<string, Reply>();

  constructor(
    private readonly address: ServerAddress,
    private readonly timeline: Timeline,
    private readonly history: CallHistory,
    /** The factor by which the default time limits are stretched on this machine. */
    private readonly allowance = 1,
    private readonly limit?: CallLimit,
  ) {
    this.id = address.id;
  }

  call(
    method: string,
    params: readonly RpcParameter[] = [],
    timeoutMs = OWN_CALL_MS * this.allowance,
  ): Promise<Reply> {
    return this.ask(method, params, timeoutMs, false);
  }

  /** The latest reply to a method, by which a failure can cite a poll. */
  latest(method: 'tester_getversion' | 'isLeader'): Reply | undefined {
    return this.latestReplies.get(method);
  }

  /** What the latest poll for a version has found, as in `version 2`. */
  get latestVersionText(): string {
    const reply = this.latest('tester_getversion');
    const version = reply?.kind === 'value' ? asVersion(reply) : undefined;
    if (version !== undefined) return `version ${version}`;
    return `no version${reply === undefined ? '' : ` (tester_getversion gave ${replyText(reply)})`}`;
  }

  update(
    file: string,
    version: number,
    hashList: readonly (string | number)[],
    timeoutMs = MAJORITY_CALL_MS * this.allowance,
  ): Promise<Reply> {
    return this.askLeader('updatefile', [file, version, hashList], timeoutMs);
  }

  map(timeoutMs = MAJORITY_CALL_MS * this.allowance): Promise<Reply> {
    return this.askLeader('getfileinfomap', [], timeoutMs);
  }

  /** The version that this server has applied; undefined when it does not say. */
  async version(file: string): Promise<number | undefined> {
    return asVersion(await this.ask('tester_getversion', [file], OWN_CALL_MS * this.allowance));
  }

  /** Polls until this server has applied the version, and returns whether it did so in time. */
  async awaitVersion(file: string, version: number, withinMs: number): Promise<boolean> {
    return (await until(withinMs, async () => (await this.version(file)) === version || undefined)) ?? false;
  }

  /** Whether it claims to be the leader. */
  async leads(timeoutMs = IS_LEADER_MS * this.allowance): Promise<boolean | undefined> {
    return asTruth(await this.ask('isLeader', [], timeoutMs));
  }

  async isCrashed(): Promise<boolean | undefined> {
    return asTruth(await this.ask('isCrashed', [], OWN_CALL_MS * this.allowance));
  }

  /** Raft allows an election at any time. A leader that the grader has stopped, or left without a majority, was not replaced by one. */
  private async askLeader(
    method: string,
    params: readonly RpcParameter[],
    timeoutMs: number,
  ): Promise<Reply> {
    const claim = this.timeline.callOf(this.latest('isLeader') ?? {});
    const reply = await this.call(method, params, timeoutMs);
    if (reply.kind === 'value' || claim?.answer?.leads !== true) return reply;
    const leads = await this.leads();
    const { faults, size } = this.timeline;
    const wasStopped = faults.some(({ server, at }) => server === this.id && at > claim.sentAt);
    const up = conditionsAt(Infinity, faults, size).filter((condition) => condition === 'up');
    if (leads === false && !wasStopped && up.length >= majorityOf(size)) this.replacedAt = performance.now();
    return reply;
  }

  private async ask(
    method: string,
    params: readonly RpcParameter[],
    timeoutMs: number,
    isPoll = true,
  ): Promise<Reply> {
    await this.limit?.take(isHook({ method }) ? CALLS_MAX.hooks : CALLS_MAX.others);
    const client = new RpcClient(this.address.host, this.address.port);
    const call = { client: GRADER, server: this.id, method, params, isPoll };
    const sent = recordCall(this.timeline, call, client.call(`surfstore.${method}`, params, timeoutMs));
    const record = this.history.begin({ id: sent.id, server: this.id, method, params });
    const reply = await sent.reply;
    record(reply);
    client.hangUp();
    this.latestReplies.set(method, reply);
    return reply;
  }
}

/**
 * Polls until a condition holds.
 *
 * @returns the first result that is not undefined; undefined when the time is up
 */
export async function until<T>(
  withinMs: number,
  probe: () => Promise<T | undefined>,
  everyMs = 60,
): Promise<T | undefined> {
  const end = performance.now() + withinMs;
  for (;;) {
    const found = await probe();
    if (found !== undefined) return found;
    if (performance.now() >= end) return undefined;
    await sleep(everyMs);
  }
}
