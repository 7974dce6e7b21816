import { setTimeout as sleep } from 'node:timers/promises';
import { RpcClient, type RpcParameter } from '../../calls/rpcClient.js';
import { RpcFault } from '../../calls/outcome.js';
import { OWN_CALL_MS } from '../../calls/server.js';
import type { ServerAddress } from '../../../src/config/clusterFile.js';
import { isHook } from '../history/answers.js';
import type { CallHistory } from '../history/callHistory.js';
import type { CallLimit } from './callLimit.js';
import { asTruth, asVersion, callText, replyText, type Reply } from './reply.js';

/** The time limit for calls that need a majority. */
const MAJORITY_CALL_MS = 5_000;
/** The time limit for asking a server whether it is the leader. */
const IS_LEADER_MS = 1_000;
/** The limit on calls per second, where there is one. The difference is kept free, so that a crash is not delayed. */
const CALLS_MAX = { hooks: 24, others: 20 };
/** Python writes the class of an exception in front of its text. */
const CLASS_OF_EXCEPTION = /^<class '(?:\w+\.)*(\w+)'>:/;

/** A file that the grader never writes. */
export const MISSING_FILE = 'never written.txt';

/** One line for each call, as it goes into the report of an assertion that failed. */
export type Trace = (line: string) => void;

/**
 * One server of the submission, seen only through the calls of the assignment. Every call has a connection of its own.
 */
export class Subject {
  readonly id: number;

  constructor(
    private readonly address: ServerAddress,
    private readonly trace: Trace,
    private readonly history: CallHistory,
    /** The factor by which the default time limits are stretched on this machine. */
    private readonly allowance = 1,
    private readonly limit?: CallLimit,
  ) {
    this.id = address.id;
  }

  async call(
    method: string,
    params: readonly RpcParameter[] = [],
    timeoutMs = OWN_CALL_MS * this.allowance,
  ): Promise<Reply> {
    const reply = await this.ask(method, params, timeoutMs);
    this.trace(`${callText(this.id, method, params)} -> ${replyText(reply)} (${Math.round(reply.ms)} ms)`);
    return reply;
  }

  update(
    file: string,
    version: number,
    hashList: readonly (string | number)[],
    timeoutMs = MAJORITY_CALL_MS * this.allowance,
  ): Promise<Reply> {
    return this.call('updatefile', [file, version, hashList], timeoutMs);
  }

  map(timeoutMs = MAJORITY_CALL_MS * this.allowance): Promise<Reply> {
    return this.call('getfileinfomap', [], timeoutMs);
  }

  /** The version that this server has applied; undefined when it does not say. */
  async version(file: string): Promise<number | undefined> {
    return asVersion(await this.ask('tester_getversion', [file], OWN_CALL_MS * this.allowance));
  }

  /** Polls until this server has applied the version, and returns whether it did so in time. */
  async awaitVersion(file: string, version: number, withinMs: number): Promise<boolean> {
    return (await until(withinMs, async () => (await this.version(file)) === version || undefined)) ?? false;
  }

  /** Whether it claims to be the leader. This is polled very often, and is not traced. */
  async leads(timeoutMs = IS_LEADER_MS * this.allowance): Promise<boolean | undefined> {
    return asTruth(await this.ask('isLeader', [], timeoutMs));
  }

  async isCrashed(): Promise<boolean | undefined> {
    return asTruth(await this.ask('isCrashed', [], OWN_CALL_MS * this.allowance));
  }

  private async ask(method: string, params: readonly RpcParameter[], timeoutMs: number): Promise<Reply> {
    await this.limit?.take(isHook({ method }) ? CALLS_MAX.hooks : CALLS_MAX.others);
    const record = this.history.begin(this.id, method, params);
    const reply = await this.send(method, params, timeoutMs);
    record(reply);
    return reply;
  }

  private async send(method: string, params: readonly RpcParameter[], timeoutMs: number): Promise<Reply> {
    const client = new RpcClient(this.address.host, this.address.port);
    const since = performance.now();
    try {
      const value = await client.call(`surfstore.${method}`, params, timeoutMs);
      return { kind: 'value', value: value ?? null, ms: performance.now() - since };
    } catch (error) {
      const ms = performance.now() - since;
      if (error instanceof RpcFault)
        return { kind: 'fault', text: error.text.replace(CLASS_OF_EXCEPTION, '$1:').trim(), ms };
      const text = error instanceof Error ? error.message : String(error);
      return { kind: 'silent', text: text.replace(/^no answer /, ''), ms };
    } finally {
      client.hangUp();
    }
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
