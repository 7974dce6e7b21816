import { deepStrictEqual } from 'node:assert/strict';
import { isDeepStrictEqual } from 'node:util';
import { comparablePart } from './differences.js';
import { mapScalars, revisionOf, type Message } from './messages.js';
import type { Call, RawClient } from './rawClient.js';

export type Both<T> = readonly [etcd: T, ours: T];

const REVISION = /(?:revision|\.rev)$/;
const UPPER_BOUND = /\.max_\w+_revision$/;

/** Sends the same requests to etcd and to SurfStore, and compares the answers. Callers use the revisions of etcd. */
export class ServerPair {
  first = 0;
  last = 0;
  calls = 0;
  /** How often each method has succeeded, and each error has occurred. */
  readonly outcomes = new Map<string, number>();
  /** Our revision for each of etcd's, from `first` on. */
  private readonly revisions: number[] = [];

  /** Returns the answer of etcd. @throws AssertionError if ours differs */
  call(clients: Both<RawClient>, method: string, request: Message): Promise<Message> {
    return this.next(this.begin(clients, method, request), method, request);
  }

  begin([etcd, ours]: Both<RawClient>, method: string, request: Message): Both<Call> {
    return [etcd.begin(method, request), ours.begin(method, this.ourRequest(request))];
  }

  /** Compares the next responses that match, and returns that of etcd. */
  async next(
    [etcd, ours]: Both<Call>,
    method: string,
    request: Message,
    matches?: (message: Message) => boolean,
  ): Promise<Message> {
    const answers = await Promise.all([etcd.responses.next(matches), ours.responses.next(matches)]);
    this.calls += 1;
    this.count(answers[0].failed ?? method);
    if (answers.every(({ header }) => header?.revision !== undefined))
      this.learn(revisionOf(answers[0]), revisionOf(answers[1]));
    this.requireEqual(answers, method, request);
    return answers[0];
  }

  count(outcome: string, times = 1): void {
    this.outcomes.set(outcome, (this.outcomes.get(outcome) ?? 0) + times);
  }

  requireEqual([etcd, ours]: Both<Message>, method: string, request: Message): void {
    const [expected, actual] = [etcd, this.etcdAnswer(ours)].map((answer) => comparablePart(method, answer));
    if (!isDeepStrictEqual(actual, expected))
      console.log(
        `call ${this.calls} differs (+ ours, - etcd's) at revision ${this.last}: ${method} ${JSON.stringify(request)}`,
      );
    deepStrictEqual(actual, expected);
  }

  ourRequest(request: Message): Message {
    return mapScalars(request, (value, path) => {
      const revision = Number(value);
      if (!REVISION.test(path) || revision <= 0) return value;
      // A future bound includes the writes of the Txn itself, and a gap may precede our revision of that Txn.
      if (UPPER_BOUND.test(path) && revision > this.last) return Number.MAX_SAFE_INTEGER;
      return this.revisions[revision - this.first] ?? (this.revisions.at(-1) ?? 0) + revision - this.last;
    });
  }

  private learn(etcd: number, ours: number): void {
    if (etcd <= this.last || ours <= (this.revisions.at(-1) ?? 0)) return;
    this.first ||= etcd;
    this.last = etcd;
    this.revisions.push(ours);
  }

  private etcdAnswer(answer: Message): Message {
    return mapScalars(answer, (value, path) => {
      if (!REVISION.test(path) || typeof value !== 'string') return value;
      const index = this.revisions.findLastIndex((revision) => revision <= Number(value));
      const isValid =
        this.revisions[index] === Number(value) || /^\.responses.*\.header\.revision$/.test(path);
      return isValid ? String(this.first + index) : `${value}, which has changed no key`;
    });
  }
}
