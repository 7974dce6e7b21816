import { setTimeout as sleep } from 'node:timers/promises';
import { listed } from '../../../src/util/format.js';
import { seconds } from '../../format.js';
import { HistoryRecorder, isAnswered, type KvPut } from '../../../lab/kit/linearizability/index.js';
import { Prng } from '../../../lab/kit/prng.js';
import type { Consistency } from '../assertions/assertion.js';
import { StepEnded } from '../steps/rpcHarness.js';
import type { Step, StepResults } from '../steps/step.js';
import { until } from '../subject/subject.js';
import { checkLinearizable } from './checkLinearizable.js';
import { checkNoSuccess } from './messagesFailures.js';
import { CALL_MS, valueOf, type MessagesHarness } from './messagesHarness.js';
import { messageText, type MessagesServer, type Message, type MessageReply } from './messagesServer.js';

const CLIENTS = 4;
const GET_SHARE = 0.35;
const PAUSE_MS = 30;
const BEFORE_MS = 2_000;
const AFTER_MS = 2_000;

/** Clients put and get all the time, while two leaders are killed, one after the other. */
export function messagesMany(seed: number, consistency: Consistency): Step<MessagesHarness> {
  return {
    title: 'Many clients, while two leaders are killed',
    assertionIds: ['calls-end', 'succeeds-again', 'second-leader', 'nothing-lost', 'linearizable'],
    alsoChecks: ['minority-no-success'],
    async perform(harness, results) {
      await harness.startAll();
      if ((await harness.findWire()) === undefined) throw new StepEnded('Server 0 does not answer.');
      const first = await until(CALL_MS * harness.allowance, async () =>
        (await harness.put('first', 'value')).reply.kind === 'success' ? true : undefined,
      );
      if (first === undefined) throw new StepEnded('No server accepted a PUT.');
      harness.trace.restart();
      const work = new ManyClients(harness, new HistoryRecorder(() => performance.now()));
      const clients = Array.from({ length: CLIENTS }, (_, number) =>
        work.run(number, new Prng(seed).fork(number)),
      );
      const waits: number[] = [];
      const ended: number[] = [];
      for (let leader = 0; leader < 2; leader += 1) {
        await sleep(BEFORE_MS);
        ended.push(work.leader);
        await harness.cluster.kill(work.leader);
        const waited = await work.successAfter(CALL_MS * harness.allowance);
        if (waited === undefined) break;
        waits.push(waited);
      }
      await sleep(AFTER_MS);
      work.end();
      await Promise.all(clients);
      const waitText = listed(waits.map((ms) => seconds(ms, 1)));
      results.check(
        'succeeds-again',
        waits.length === 2
          ? undefined
          : `Server ${ended.at(-1) ?? '?'} was killed, ${harness.up.length} of ${harness.servers.length} were left, and no PUT succeeded within ${seconds(CALL_MS * harness.allowance, 0)}.`,
        `Calls succeeded again ${waitText} after a leader was killed.`,
      );
      work.checkCallsEnded(results);
      await work.checkNothingLost(results, waits.length === 2);
      if (consistency === 'linearizable')
        checkLinearizable(results, work.history.operations(), harness.cluster.timeline);
      const follower = harness.up.find(({ id }) => id !== harness.leader);
      if (waits.length < 2 || follower === undefined) return;
      await harness.cluster.kill(follower.id);
      await checkNoSuccess(harness, results);
    },
  };
}

/** Clients that send each message once: its outcome may be unknown, but it is never applied twice. */
class ManyClients {
  leader: number;
  private isOver = false;
  private successes = 0;
  private hanging: { readonly text: string; readonly reply: MessageReply } | undefined;
  private sent = 0;
  /** By key and value, for the evidence of a loss. */
  private readonly putReplies = new Map<string, MessageReply>();
  /** The servers may have stored the keys of an earlier attempt. */
  private readonly prefix: string;

  constructor(
    private readonly harness: MessagesHarness,
    readonly history: HistoryRecorder,
  ) {
    this.leader = harness.leader;
    this.prefix = harness.newKey();
  }

  end(): void {
    this.isOver = true;
  }

  async run(number: number, prng: Prng): Promise<void> {
    const name = `c${number}`;
    for (let value = 1; !this.isOver; value += 1) {
      const server = this.harness.servers[this.leader];
      if (server === undefined) return;
      const isRead = prng.chance(GET_SHARE);
      const key = `${this.prefix}-counter${isRead ? prng.between(0, CLIENTS - 1) : number}`;
      const reply = isRead
        ? await this.get(server, name, key)
        : await this.put(server, name, key, String(value));
      this.follow(server, reply, isRead);
      await sleep(PAUSE_MS);
    }
  }

  /** How long it took until a PUT succeeded at another server; undefined: the time was up. */
  async successAfter(withinMs: number): Promise<number | undefined> {
    const since = performance.now();
    const before = this.successes;
    const found = await until(withinMs, () => Promise.resolve(this.successes > before ? true : undefined));
    return found === true ? performance.now() - since : undefined;
  }

  checkCallsEnded(results: StepResults): void {
    results.check(
      'calls-end',
      this.hanging?.text,
      `Each of ${this.sent} calls ended with an answer, or because its server was killed.`,
      { cites: [this.hanging?.reply] },
    );
  }

  /** In the end each client's key has the number that was last acknowledged, or a later one. */
  async checkNothingLost(results: StepResults, hasMajority: boolean): Promise<void> {
    if (!hasMajority) {
      results.notReached(['nothing-lost', 'second-leader'], 'No server accepted calls at the end.');
      return;
    }
    const puts = this.history.operations().filter((each): each is KvPut => each.kind === 'kvPut');
    const acknowledged = puts.filter(isAnswered);
    const problems: { readonly text: string; readonly cites: (object | undefined)[] }[] = [];
    for (const key of new Set(acknowledged.map((put) => put.key))) {
      const last = Math.max(
        ...acknowledged.filter((put) => put.key === key).map(({ value }) => Number(value)),
      );
      const { reply } = await this.harness.get(key);
      const found = Number(valueOf(reply));
      // A call with an unknown outcome may still take effect after a later one.
      const isLate = puts.some(
        (put) => put.key === key && Number(put.value) === found && put.outcome.status === 'unknown',
      );
      if (!(found >= last) && !isLate)
        problems.push({
          text: `a PUT of ${last} under "${key}" succeeded, but the final GET gave ${messageText(reply)}`,
          cites: [this.putReplies.get(`${key} ${last}`), reply],
        });
    }
    const figures = `${acknowledged.length} of ${puts.length} PUTs succeeded while two leaders were killed`;
    const problem = problems[0] === undefined ? undefined : `${figures}; ${problems[0].text}.`;
    if (acknowledged.length === 0) results.notReached(['nothing-lost'], 'No PUT was acknowledged.');
    else
      results.check('nothing-lost', problem, `${figures}; each key has the last of its values.`, {
        cites: problems[0]?.cites ?? [],
      });
    const { reply } = await this.harness.get('first');
    results.check(
      'second-leader',
      valueOf(reply) === 'value'
        ? undefined
        : `Two leaders were killed, and GET of a key that was put earlier gave ${messageText(reply)}.`,
      'After two leaders were killed, an earlier value is still there, and calls succeed.',
      { cites: [reply] },
    );
  }

  private async put(
    server: MessagesServer,
    client: string,
    key: string,
    value: string,
  ): Promise<MessageReply> {
    const call = this.history.invoke(client, { kind: 'kvPut', key, value });
    const reply = await this.send(server, client, { type: 'put', payload: { key, value } });
    this.putReplies.set(`${key} ${value}`, reply);
    if (reply.kind === 'success') call.ok({});
    else if (reply.kind === 'refused' || reply.kind === 'redirect') call.fail(reply.kind);
    else call.unknown(reply.text);
    return reply;
  }

  private async get(server: MessagesServer, client: string, key: string): Promise<MessageReply> {
    const call = this.history.invoke(client, { kind: 'kvGet', key });
    const reply = await this.send(server, client, { type: 'get', payload: { key } });
    const value = valueOf(reply);
    if (reply.kind === 'success')
      call.ok(
        value === undefined ? {} : { value: typeof value === 'string' ? value : JSON.stringify(value) },
      );
    else call.unknown(reply.text);
    return reply;
  }

  private async send(server: MessagesServer, client: string, message: Message): Promise<MessageReply> {
    const reply = await server.send(
      message,
      this.harness.wire ?? { kind: 'lines' },
      CALL_MS * this.harness.allowance,
      { client },
    );
    this.sent += 1;
    if (reply.kind === 'silent' && this.harness.cluster.process(server.id)?.isRunning === true)
      this.hanging ??= {
        text: `${message.type.toUpperCase()} of "${message.payload.key}" at server ${server.id}, which is running, got no answer: ${reply.text}.`,
        reply,
      };
    return reply;
  }

  private follow(server: MessagesServer, reply: MessageReply, isRead: boolean): void {
    if (reply.kind === 'success') {
      if (!isRead) this.successes += 1;
      this.leader = server.id;
    } else if (this.leader === server.id && !(isRead && reply.kind === 'fail')) {
      const target = reply.kind === 'redirect' ? reply.target : undefined;
      const next = target === undefined || target === server.id ? server.id + 1 : target;
      this.leader = next % this.harness.servers.length;
    }
  }
}
