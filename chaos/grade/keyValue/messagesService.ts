import { seconds } from '../../format.js';
import { StepEnded } from '../steps/rpcHarness.js';
import { provedIf, type Step, type StepResults } from '../steps/step.js';
import { until } from '../subject/subject.js';
import { CALL_MS, valueOf, type MessagesHarness } from './messagesHarness.js';
import { messageText, wireText, type MessageReply } from './messagesServer.js';

const LATE_MS = 2_000;
const LONG = 10_000;
const AT_ONCE = 8;
const ROUNDS = 3;
const CALLS = 100;
const CLIENTS = 4;

/** Five servers are started. */
export const messagesStart: Step<MessagesHarness> = {
  title: 'Five servers are started',
  assertionIds: ['starts'],
  async perform(harness, results) {
    await harness.startAll().catch((error: unknown) => results.failStart(error));
    const wire = await harness.findWire();
    results.check(
      'starts',
      wire === undefined
        ? 'Five servers listen, but server 0 does not answer with JSON, either to a line over TCP or to a POST to / or /messages. Give the transport with --wire.'
        : undefined,
      wire === undefined ? '' : `Five servers listen; they answer to ${wireText(wire)}.`,
    );
  },
};

/** One client, which follows redirects. */
export const messagesBasics: Step<MessagesHarness> = {
  title: 'One client puts and gets',
  assertionIds: ['put', 'get', 'get-form', 'put-replaces', 'missing-key', 'values', 'lives-on'],
  async perform(harness, results) {
    await harness.ready();
    const key = harness.newKey();
    let seen = '';
    const isPut = await until(CALL_MS * harness.allowance, async () => {
      const { reply } = await harness.put(key, 'first');
      seen = messageText(reply);
      return reply.kind === 'success' ? true : undefined;
    });
    const problem = isPut === true ? undefined : `The last attempt to PUT "${key}" gave ${seen}`;
    results.check(
      'put',
      problem === undefined ? undefined : `${problem}.`,
      `PUT gave success at server ${harness.leader}.`,
    );
    if (problem !== undefined) throw new StepEnded('No server accepted a PUT.', 'put');
    const { reply } = await harness.get(key);
    const value = valueOf(reply);
    results.check(
      'get',
      value === 'first' ? undefined : `"first" was put under "${key}", and GET gave ${messageText(reply)}.`,
      'GET gave the value that was put.',
      { cites: [reply] },
    );
    const payload = reply.kind === 'success' ? reply.payload : undefined;
    const hasForm =
      typeof payload === 'object' && payload !== null && 'key' in payload && 'value' in payload
        ? payload.key === key
        : false;
    results.check(
      'get-form',
      hasForm ? undefined : `GET gave ${messageText(reply)}, without "key" and "value" in its payload.`,
      'The payload has key and value.',
      provedIf(value === 'first', reply),
    );
    await harness.put(key, 'second');
    const again = await stored(harness, key, 'second');
    results.check(
      'put-replaces',
      again === undefined ? undefined : `After a second PUT, ${again}.`,
      'A second PUT replaced the value.',
    );
    await forms(harness, results);
  },
};

async function forms(harness: MessagesHarness, results: StepResults): Promise<void> {
  harness.trace.restart();
  const { reply: missing } = await harness.get('never put');
  const isNothing = missing.kind === 'success' && (valueOf(missing) ?? null) === null;
  if (isNothing)
    results.remark('missing-key', 'GET returned success without a value; the code should be fail.');
  results.check(
    'missing-key',
    missing.kind === 'fail' || isNothing
      ? undefined
      : `GET of a key that was never put gave ${messageText(missing)}.`,
    `GET of a key that was never put gave ${messageText(missing)}.`,
    provedIf(missing.kind === 'success', missing),
  );
  let problem: string | undefined;
  for (const value of ['two words, "quoted"', 'äöü 木 \\ {}', 'x'.repeat(LONG)]) {
    const key = harness.newKey();
    const put = await harness.put(key, value);
    if (put.reply.kind === 'success') problem ??= await stored(harness, key, value);
    else problem ??= `PUT gave ${messageText(put.reply)}`;
  }
  results.check(
    'values',
    problem === undefined ? undefined : `${problem}.`,
    'Spaces, quotes, other alphabets and 10,000 characters came back as they were put.',
  );
  await survivesInvalidMessages(harness, results);
}

async function survivesInvalidMessages(harness: MessagesHarness, results: StepResults): Promise<void> {
  harness.trace.restart();
  const server = harness.servers[harness.leader];
  const { wire } = harness;
  if (server === undefined || wire === undefined) return;
  for (const body of [{ type: 'no such type' }, { type: 'put' }, 'no object'])
    await server.send(body, wire, LATE_MS);
  const isRunning = harness.cluster.process(server.id)?.isRunning === true;
  const { reply } = await harness.put(harness.newKey(), 'after nonsense');
  results.check(
    'lives-on',
    !isRunning
      ? `The process of server ${server.id} exited after it received invalid messages.`
      : reply.kind === 'success'
        ? undefined
        : `After invalid messages, PUT gave ${messageText(reply)}.`,
    'The server kept running, and accepted the next PUT.',
    provedIf(!isRunning),
  );
}

/** Waits until a GET returns the value, which may take a moment; otherwise describes what it returned. */
export async function stored(
  harness: MessagesHarness,
  key: string,
  value: string,
  from?: number,
): Promise<string | undefined> {
  const isRight = async (): Promise<true | undefined> =>
    valueOf((await harness.poll(key, from)).reply) === value ? true : undefined;
  if ((await until(LATE_MS * harness.allowance, isRight)) === true) return undefined;
  const { reply, server } = await harness.get(key, from);
  return harness.citeRead(
    `GET of "${key}" gave ${messageText(reply)} at server ${server} instead of ${JSON.stringify(value.slice(0, 40))}`,
    key,
    reply,
  );
}

/** Clients start at different servers, and must not end up in different stores. */
export const messagesSafety: Step<MessagesHarness> = {
  title: 'Clients start at different servers',
  assertionIds: ['every-server', 'same-answers', 'concurrent-puts', 'all-succeed'],
  async perform(harness, results) {
    await harness.ready();
    await everyServer(harness, results);
    harness.trace.restart();
    await sameAnswers(harness, results);
    harness.trace.restart();
    await concurrentPuts(harness, results);
    harness.trace.restart();
    await allSucceed(harness, results);
  },
};

async function everyServer(harness: MessagesHarness, results: StepResults): Promise<void> {
  let problem: string | undefined;
  let direct = 0;
  for (const { id } of harness.servers) {
    const key = harness.newKey();
    const put = await harness.put(key, `from ${id}`, id);
    const get = await harness.get(key, id);
    if (put.server === id) direct += 1;
    const bad = [put, get].find(({ reply }) => reply.kind !== 'success');
    if (bad !== undefined)
      problem ??= harness.trace.cite(
        `A client that started at server ${id} found no server that accepts its call: ${messageText(bad.reply)}`,
        bad.reply,
      );
  }
  results.check(
    'every-server',
    problem === undefined ? undefined : `${problem}.`,
    direct === 1
      ? 'One server handled the calls, and the others sent clients elsewhere.'
      : `${direct} of ${harness.servers.length} servers handled the calls themselves.`,
  );
}

async function sameAnswers(harness: MessagesHarness, results: StepResults): Promise<void> {
  const key = harness.newKey();
  let problem: string | undefined;
  for (const { id: writer } of harness.servers) {
    const value = `put from ${writer}`;
    await harness.put(key, value, writer);
    for (const { id: reader } of harness.servers) {
      const wrong = await stored(harness, key, value, reader);
      if (wrong !== undefined)
        problem ??= `A client put "${value}", starting at server ${writer}; another client started at server ${reader}: ${wrong}`;
    }
    if (problem !== undefined) break;
  }
  results.check(
    'same-answers',
    problem === undefined ? undefined : `${problem}.`,
    'Whichever server clients started at, they got the value that was put last.',
  );
}

async function concurrentPuts(harness: MessagesHarness, results: StepResults): Promise<void> {
  let problem: string | undefined;
  for (let round = 0; round < ROUNDS && problem === undefined; round += 1) {
    const key = harness.newKey();
    const values = Array.from({ length: AT_ONCE }, (_, client) => `client${client}`);
    await Promise.all(
      values.map((value, client) => harness.put(key, value, client % harness.servers.length)),
    );
    let replies: MessageReply[] = [];
    await until(LATE_MS * harness.allowance, async () => {
      replies = [];
      for (const { id } of harness.servers) replies.push((await harness.poll(key, id)).reply);
      return new Set(replies.map(valueOf)).size === 1 ? true : undefined;
    });
    const seen = replies.map(valueOf);
    if (seen.some((value) => value !== seen[0]) || !values.includes(String(seen[0])))
      problem = harness.trace.cite(
        `${AT_ONCE} values were put under "${key}" at the same moment; clients that start at servers 0 to ${harness.servers.length - 1} get ${seen.map((value) => JSON.stringify(value)).join(', ')}`,
        ...replies,
      );
  }
  results.check(
    'concurrent-puts',
    problem === undefined ? undefined : `${problem}.`,
    `In ${ROUNDS} rounds of ${AT_ONCE} concurrent PUTs, all clients read the same one of the values.`,
  );
}

async function allSucceed(harness: MessagesHarness, results: StepResults): Promise<void> {
  let problem: string | undefined;
  const since = performance.now();
  await Promise.all(
    Array.from({ length: CLIENTS }, async (_, client) => {
      const key = harness.newKey();
      for (let call = 0; call < CALLS / CLIENTS / 2; call += 1) {
        const put = await harness.put(key, String(call));
        const get = await harness.get(key);
        const bad = [put, get].find(({ reply }) => reply.kind !== 'success');
        if (bad !== undefined)
          problem ??= harness.trace.cite(
            `No fault was injected, but a call of client ${client} gave ${messageText(bad.reply)}`,
            bad.reply,
          );
      }
    }),
  );
  results.check(
    'all-succeed',
    problem === undefined ? undefined : `${problem}.`,
    `${CALLS} calls of ${CLIENTS} clients succeeded in ${seconds(performance.now() - since, 1)}.`,
  );
}
