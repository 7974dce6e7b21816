import { setTimeout as sleep } from 'node:timers/promises';
import { listed } from '../../../src/util/format.js';
import {
  HistoryRecorder,
  isAnswered,
  type KvAppend,
  type KvGet,
} from '../../../lab/kit/linearizability/index.js';
import { Prng } from '../../../lab/kit/prng.js';
import { comparedLists } from '../output/comparedLists.js';
import { provedIf, type Step, type StepResults } from '../steps/step.js';
import type { Reply } from '../subject/reply.js';
import { checkLinearizable } from './checkLinearizable.js';
import { sameList, type KeysHarness } from './keysHarness.js';
import { listOf, REFUSED } from './keysServer.js';

const CLIENTS = 4;
const GET_SHARE = 0.35;
const CALL_MS = 3_000;
const PAUSE_MS = 25;
const BEFORE_MS = 2_500;
const DOWN_MS = 4_000;
const AFTER_MS = 3_000;
const EQUAL_MS = 10_000;

/** Clients append and get all the time, while the leader is shut down and started again. */
export function keysMany(seed: number): Step<KeysHarness> {
  return {
    title: 'Many clients, while the leader is shut down',
    assertionIds: ['nothing-lost', 'reads-plausible', 'linearizable'],
    async perform(harness, results) {
      const leader = await harness.settled();
      // The servers may have stored the keys of an earlier attempt.
      const keys = [harness.newKey(), harness.newKey()];
      const history = new HistoryRecorder(() => performance.now());
      const ending = new AbortController();
      const work = Promise.all(
        Array.from({ length: CLIENTS }, (_, number) =>
          client(harness, history, keys, `c${number}`, new Prng(seed).fork(number), ending.signal),
        ),
      );
      await sleep(BEFORE_MS);
      await harness.cluster.kill(leader.id);
      await sleep(DOWN_MS);
      await harness.cluster.start(leader.id);
      await sleep(AFTER_MS);
      ending.abort();
      await work;
      await checkHistory(harness, results, history, keys);
    },
  };
}

async function client(
  harness: KeysHarness,
  history: HistoryRecorder,
  keys: readonly string[],
  name: string,
  prng: Prng,
  ending: AbortSignal,
): Promise<void> {
  for (let number = 1; !ending.aborted; number += 1) {
    const key = prng.pick(keys);
    const server = prng.pick(harness.servers).calledBy(name);
    if (prng.chance(GET_SHARE)) {
      const call = history.invoke(name, { kind: 'kvGet', key });
      const reply = await server.get(key, CALL_MS * harness.allowance);
      const read = listOf(reply);
      if (read === undefined) call.unknown('no list');
      else call.ok(read.list.length === 0 ? {} : { value: read.list.map(String) });
    } else {
      const value = `${name}-${number}`;
      const call = history.invoke(name, { kind: 'kvAppend', key, value });
      const reply = await server.append(key, value, harness.appendForm, CALL_MS * harness.allowance);
      if (reply.kind === 'value') call.ok({});
      else if (isRefused(reply)) call.fail(REFUSED);
      else call.unknown(reply.text);
    }
    await sleep(PAUSE_MS);
  }
}

/** The connection was refused, so nothing was done. Any other error may come after the write. */
function isRefused(reply: Reply): boolean {
  return reply.kind === 'fault' && reply.text === REFUSED;
}

/** Every value that these clients send is a string. */
function textOf(value: unknown): string {
  return typeof value === 'string' ? value : JSON.stringify(value);
}

async function checkHistory(
  harness: KeysHarness,
  results: StepResults,
  history: HistoryRecorder,
  keys: readonly string[],
): Promise<void> {
  const operations = history.operations();
  const appends = operations.filter((operation): operation is KvAppend => operation.kind === 'kvAppend');
  const gets = operations.filter((operation): operation is KvGet => operation.kind === 'kvGet');
  const acknowledged = appends.filter(isAnswered);
  if (acknowledged.length === 0) {
    results.notReached(['nothing-lost', 'reads-plausible', 'linearizable'], 'No APPEND was acknowledged.');
    return;
  }
  const problems: string[] = [];
  const implausible: string[] = [];
  const lostAppends: KvAppend[] = [];
  const implausibleGets: KvGet[] = [];
  const citeFirst = ([operation]: readonly (KvAppend | KvGet)[]) => ({
    cites: [operation && harness.cluster.timeline.callOfOperation(operation, 0)],
  });
  for (const key of keys) {
    const expected = acknowledged.filter((append) => append.key === key).map(({ value }) => textOf(value));
    const lists = await harness.equalLists(key, expected.length, EQUAL_MS);
    const list = (lists[0] ?? []).map(String);
    const other = lists.findIndex((each) => !sameList(each, list));
    if (problems.length === 0) harness.trace.note(...comparedLists(lists, harness.up));
    if (other > 0)
      problems.push(
        `in the end the servers have different lists under "${key}", with ${listed(lists.map(({ length }) => length))} strings`,
      );
    const lost = expected.filter((item) => lists.some((each) => !each.includes(item)));
    lostAppends.push(...acknowledged.filter(({ value }) => textOf(value) === lost[0]));
    if (lost.length > 0)
      problems.push(
        `${lost.length} of ${expected.length} acknowledged strings are missing on at least one server, such as "${lost[0] ?? ''}"`,
      );
    const doubled = list.find((item, place) => list.indexOf(item) !== place);
    if (doubled !== undefined)
      results.fail(
        'nothing-lost',
        `"${doubled}" was appended once, and is in the list twice.`,
        provedIf(true),
      );
    for (const get of gets.filter((each) => each.key === key && isAnswered(each))) {
      const read = get.outcome.status === 'ok' && Array.isArray(get.outcome.value) ? get.outcome.value : [];
      if (sameList(read, list.slice(0, read.length))) continue;
      implausibleGets.push(get);
      implausible.push(
        `a GET of "${key}" gave ${read.length} strings, ending in "${textOf(read.at(-1))}", which are not a prefix of the final list`,
      );
    }
  }
  const figures = `${acknowledged.length} of ${appends.length} APPENDs were acknowledged, ${gets.filter(isAnswered).length} of ${gets.length} GETs answered`;
  results.check(
    'nothing-lost',
    problems[0] === undefined ? undefined : `${figures}; ${problems[0]}.`,
    `${figures}; each acknowledged string is in its list exactly once.`,
    citeFirst(lostAppends),
  );
  if (!gets.some(isAnswered)) results.notReached(['reads-plausible'], 'No GET was answered.');
  else
    results.check(
      'reads-plausible',
      implausible[0] === undefined ? undefined : `${implausible[0]}.`,
      'Each list that was read is a prefix of the final list.',
      citeFirst(implausibleGets),
    );
  if (harness.consistency === 'linearizable')
    checkLinearizable(results, operations, harness.cluster.timeline);
}
