import { seconds } from '../../format.js';
import { comparedLists } from '../output/comparedLists.js';
import { StepEnded } from '../steps/rpcHarness.js';
import { provedIf, type Step, type StepResults } from '../steps/step.js';
import { until } from '../subject/subject.js';
import { ELECTION_MS, sameList, type KeysHarness } from './keysHarness.js';
import { answerText, listOf, statusOf, statusProblem, type KeysServer } from './keysServer.js';

const ROUNDS = 3;
const AT_ONCE = 6;
const SETTLE_MS = 3_000;

/** Three servers are started; one becomes the leader. */
export const keysStart: Step<KeysHarness> = {
  title: 'Three servers are started',
  assertionIds: ['starts', 'status-form', 'one-leader'],
  async perform(harness, results) {
    // Some servers wait for each other before they listen.
    const starting = harness.servers.map(({ id }) => harness.cluster.start(id));
    await Promise.all(starting).catch((error: unknown) => results.failStart(error));
    results.pass('starts', 'Three servers listen on their ports.');
    const found = await harness.leader();
    await statusForm(harness, results);
    if (found === undefined) {
      const roles = await Promise.all(harness.servers.map(async (server) => (await server.status())?.role));
      const problem = `Three servers are running, and ${seconds(ELECTION_MS * harness.allowance, 0)} later their states are ${roles.map((role) => role ?? 'unknown').join(', ')}: exactly one must be the leader.`;
      results.fail('one-leader', problem);
      return;
    }
    // A server that starts late may try to reach the others only every few seconds.
    const agreed = await until(ELECTION_MS * harness.allowance, async () => {
      const named = await Promise.all(harness.servers.map(async (server) => (await server.status())?.leader));
      return new Set(named.map((name) => JSON.stringify(name))).size === 1 && named[0] !== null
        ? named[0]
        : undefined;
    });
    results.check(
      'one-leader',
      agreed === undefined
        ? `Server ${found.leader.id} is the leader, but the servers do not all name the same leader.`
        : undefined,
      `Server ${found.leader.id} became the leader after ${found.ms} ms, and all servers name ${JSON.stringify(agreed)}.`,
    );
  },
};

async function statusForm(harness: KeysHarness, results: StepResults): Promise<void> {
  for (const server of harness.servers) {
    const reply = await server.statusReply();
    const problem = statusProblem(reply);
    if (problem === undefined) continue;
    results.fail(
      'status-form',
      `GET /admin/status at server ${server.id} ${problem}.`,
      provedIf(reply.kind === 'value', reply),
    );
    return;
  }
  results.pass('status-form', 'All servers reported state, leader, raft_term and commit_idx.');
}

/** One client, one request after the other. */
export const keysBasics: Step<KeysHarness> = {
  title: 'One client puts, appends and gets',
  assertionIds: [
    'put',
    'get-form',
    'put-replaces',
    'append',
    'append-creates',
    'missing-key',
    'put-reaches-all',
    'any-server',
    'status-moves',
  ],
  async perform(harness, results) {
    const leader = await harness.settled();
    await puts(harness, results, leader);
    await appends(harness, results, leader);
    harness.trace.restart();
    await missing(harness, results);
    harness.trace.restart();
    await reaches(harness, results, leader);
    harness.trace.restart();
    await anyServer(harness, results);
    harness.trace.restart();
    await moves(harness, results, leader);
  },
};

async function puts(harness: KeysHarness, results: StepResults, leader: KeysServer): Promise<void> {
  const key = harness.newKey();
  const reply = await leader.put(key, ['cat', 'dog']);
  const refused =
    reply.kind === 'value'
      ? undefined
      : `PUT of ["cat", "dog"] at the leader, server ${leader.id}, gave ${answerText(reply)}`;
  const problem = refused ?? (await harness.readMismatch(leader, key, ['cat', 'dog']));
  const read = await leader.get(key);
  const list = listOf(read);
  // A list in a form that is not understood is left to the assertion on forms.
  const isMisread = refused === undefined && read.kind === 'value' && list === undefined;
  const isStored = isMisread && JSON.stringify(read.value).includes('cat');
  results.check(
    'put',
    problem === undefined || isStored ? undefined : `${problem}.`,
    `PUT was answered, and GET gave the list.`,
  );
  if (list?.remark !== undefined) results.remark('get-form', list.remark);
  const form =
    list === undefined
      ? `GET gave ${answerText(read)}, not a list of strings.`
      : list.list.every((item) => typeof item === 'string')
        ? undefined
        : `GET gave ${answerText(read)}: not every item is a string.`;
  results.check('get-form', form, `GET gave ${answerText(read)}.`, provedIf(read.kind === 'value', read));
  if (refused !== undefined) throw new StepEnded('The leader did not accept a PUT.', 'put');
  if (isMisread) throw new StepEnded('The answer to GET could not be parsed as a list.', 'get-form');
  await leader.put(key, ['cow']);
  const replaced = await harness.readMismatch(leader, key, ['cow']);
  results.check(
    'put-replaces',
    replaced === undefined ? undefined : `After a second PUT, ${replaced}.`,
    'A second PUT replaced the list.',
  );
}

/** Sends APPEND with a list, as in the assignment's example, or else with a string, as its text says. */
async function appends(harness: KeysHarness, results: StepResults, leader: KeysServer): Promise<void> {
  let problem: string | undefined;
  for (const form of ['list', 'text'] as const) {
    const key = harness.newKey();
    await leader.put(key, ['cat']);
    const reply = await leader.append(key, 'mouse', form);
    const wrong =
      reply.kind === 'value'
        ? await harness.readMismatch(leader, key, ['cat', 'mouse'])
        : `APPEND gave ${answerText(reply)}`;
    if (wrong === undefined) {
      harness.appendForm = form;
      if (form === 'text')
        results.remark(
          'append',
          `APPEND works only with a string. With "value": ["mouse"], as in the assignment's example, ${problem ?? 'it is not accepted'}.`,
        );
      problem = undefined;
      break;
    }
    problem ??= wrong;
  }
  results.check(
    'append',
    problem === undefined ? undefined : `After PUT of ["cat"] and APPEND of "mouse", ${problem}.`,
    'APPEND added a string at the end.',
  );
  const fresh = harness.newKey();
  const reply = await leader.append(fresh, 'mouse', harness.appendForm);
  const created =
    reply.kind === 'value'
      ? await harness.readMismatch(leader, fresh, ['mouse'])
      : `APPEND gave ${answerText(reply)}`;
  results.check(
    'append-creates',
    created === undefined ? undefined : `The key "${fresh}" was never written, and ${created}.`,
    'APPEND to a new key made a list of one string.',
  );
}

async function missing(harness: KeysHarness, results: StepResults): Promise<void> {
  const [server] = harness.servers;
  if (server === undefined) return;
  const reply = await server.get('never written');
  const list = listOf(reply)?.list;
  const lives = (await server.statusReply()).kind !== 'silent';
  const problem =
    reply.kind === 'silent'
      ? `GET of a key that was never written got no answer: ${reply.text}.`
      : list !== undefined && list.length > 0
        ? `GET of a key that was never written gave ${answerText(reply)}.`
        : lives
          ? undefined
          : 'After GET of a key that was never written, the server no longer answers.';
  if (reply.kind === 'fault' && reply.text.startsWith('status 5'))
    results.remark(
      'missing-key',
      `GET gave ${answerText(reply)}; the usual status for a missing key is 404.`,
    );
  results.check(
    'missing-key',
    problem,
    `GET gave ${answerText(reply)}.`,
    provedIf((list?.length ?? 0) > 0, reply),
  );
}

async function reaches(harness: KeysHarness, results: StepResults, leader: KeysServer): Promise<void> {
  const key = harness.newKey();
  await leader.put(key, ['everywhere']);
  let problem: string | undefined;
  for (const server of harness.servers) problem ??= await harness.readMismatch(server, key, ['everywhere']);
  results.check(
    'put-reaches-all',
    problem === undefined ? undefined : `PUT of ["everywhere"] at server ${leader.id}; then ${problem}.`,
    'All three servers returned the list that was put at the leader.',
  );
}

async function anyServer(harness: KeysHarness, results: StepResults): Promise<void> {
  let problem: string | undefined;
  for (const server of harness.servers) {
    const key = harness.newKey();
    const put = await server.put(key, ['one']);
    const append = await server.append(key, 'two', harness.appendForm);
    const refused = [put, append].find(({ kind }) => kind !== 'value');
    if (refused !== undefined) problem ??= `a write gave ${answerText(refused)}`;
    else
      for (const reader of harness.servers)
        problem ??= await harness.readMismatch(reader, key, ['one', 'two']);
    if (problem !== undefined) {
      results.fail('any-server', `PUT and APPEND were sent to server ${server.id}: ${problem}.`);
      return;
    }
  }
  results.pass(
    'any-server',
    'Each of the three servers accepted PUT and APPEND, and all servers returned the result.',
  );
}

async function moves(harness: KeysHarness, results: StepResults, leader: KeysServer): Promise<void> {
  const before = statusOf(await leader.statusReply());
  await leader.put(harness.newKey(), ['moves']);
  await until(SETTLE_MS * harness.allowance, async () => {
    const now = await leader.status();
    return (now?.commitIndex ?? 0) > (before?.commitIndex ?? 0) ? true : undefined;
  });
  const after = statusOf(await leader.statusReply());
  if (before?.commitIndex === undefined || after?.commitIndex === undefined) {
    results.notReached(['status-moves'], 'The status of the leader does not include commit_idx.');
    return;
  }
  const problem =
    after.commitIndex <= before.commitIndex
      ? `commit_idx was ${before.commitIndex} before a PUT and ${after.commitIndex} after it.`
      : after.term !== before.term || after.role !== 'leader'
        ? `A PUT changed the leader or the term: raft_term went from ${before.term ?? '?'} to ${after.term ?? '?'}.`
        : undefined;
  results.check(
    'status-moves',
    problem,
    `A PUT moved commit_idx from ${before.commitIndex} to ${after.commitIndex}; the term stayed the same.`,
  );
}

/** Strings are appended to one key by all servers at the same moment. */
export const keysConcurrent: Step<KeysHarness> = {
  title: 'Clients append at the same moment',
  assertionIds: ['concurrent-appends'],
  async perform(harness, results) {
    await harness.settled();
    let problem: string | undefined;
    for (let round = 0; round < ROUNDS && problem === undefined; round += 1) {
      const key = harness.newKey();
      const items = Array.from({ length: AT_ONCE }, (_, client) => `client${client}`);
      const replies = await Promise.all(
        items.map((item, client) => atServer(harness, client).append(key, item, harness.appendForm)),
      );
      const refused = replies.filter(({ kind }) => kind !== 'value');
      const lists = await harness.equalLists(key, items.length, SETTLE_MS);
      const [first = []] = lists;
      const sorted = [...first].sort();
      if (refused[0] !== undefined)
        problem = `${refused.length} of them failed, the first with ${answerText(refused[0])}`;
      else if (!sameList(sorted, items)) problem = `the list is ${JSON.stringify(first)}`;
      else if (lists.some((list) => !sameList(list, first))) {
        problem = 'the servers have different lists';
        harness.trace.note(...comparedLists(lists, harness.up));
      }
    }
    results.check(
      'concurrent-appends',
      problem === undefined
        ? undefined
        : `${AT_ONCE} strings were appended to one key at the same moment, and ${problem}.`,
      `In ${ROUNDS} rounds of ${AT_ONCE} concurrent APPENDs, each string was added once, in the same order on all servers.`,
    );
  },
};

/** Clients are spread over the servers. */
function atServer({ servers }: KeysHarness, client: number): KeysServer {
  const server = servers[client % servers.length];
  if (server === undefined) throw new Error('there are no servers');
  return server;
}
