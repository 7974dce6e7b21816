import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { MISSING_VERSION, wholeNumber } from '../../calls/answers.js';
import { listed } from '../../../src/util/format.js';
import { rules } from '../history/rules.js';
import {
  type Reply,
  entryOf,
  inWords,
  mapProblem,
  replyText,
  updateSays,
  asTruth,
  asVersion,
} from '../subject/reply.js';
import { MISSING_FILE, type Subject, until } from '../subject/subject.js';
import { checkStableLeader } from './idle.js';
import { RoleChecks } from './roles.js';
import { type RpcHarness, StepEnded } from './rpcHarness.js';
import { otherLeader, limitText } from './starts.js';
import { type Step, type StepResults, provedIf } from './step.js';

const REPLICATED_MS = 2_000;
const ROUNDS = 8;
const AT_ONCE = 6;
const VALID_UPDATES = 20;

/** One client, one call after the other: files, versions, and the form of each answer. */
export const basics: Step = {
  title: 'One client reads and writes',
  assertionIds: [
    'version-of-missing',
    'followers-refuse',
    'first-update',
    'update-form',
    'version-form',
    'replicated',
    'versions-count',
    'versions-checked',
    'map-form',
    'hashes-returned',
    'one-of-concurrent',
  ],
  async perform(harness, results) {
    const first = await harness.settle();
    await missingFile(harness, results);
    harness.trace.restart();
    const file = harness.newFile();
    for (const follower of harness.followersOf(first))
      await new RoleChecks(harness, results, follower).refuses('a follower', file);
    results.pass('followers-refuse', 'Each follower answered updatefile and getfileinfomap with a fault.');
    // On a busy machine the leader may have changed by now, and everything that follows needs it.
    const leader = await harness.settle();
    await firstUpdate(results, leader, file);
    harness.trace.restart();
    await replicated(harness, results, leader, file);
    harness.trace.restart();
    await versionsChecked(harness, results, leader, file);
    harness.trace.restart();
    await mapOf(harness, results, leader);
    harness.trace.restart();
    await oneOfConcurrent(harness, results, leader);
    harness.trace.restart();
    const lost = await otherLeader(harness, leader.id, 0);
    if (lost === undefined) return;
    harness.leadersLost.push(
      `server ${leader.id} was the leader while one client read and wrote, and ${lost}`,
    );
    checkStableLeader(harness, results);
  },
};

async function missingFile(harness: RpcHarness, results: StepResults): Promise<void> {
  const replies = await Promise.all(
    harness.subjects.map((subject) => subject.call('tester_getversion', [MISSING_FILE])),
  );
  const wrong = replies.findIndex((reply) => reply.kind !== 'value' || asVersion(reply) !== MISSING_VERSION);
  const reply = replies[wrong];
  if (replies.some((each) => each.kind === 'value' && each.value === null))
    results.remark('version-of-missing', 'None is accepted here, but other test programs expect 0.');
  results.check(
    'version-of-missing',
    reply === undefined
      ? undefined
      : `Server ${wrong} was asked for the version of a file that was never written, and gave ${replyText(reply)}.`,
    `All servers gave ${[...new Set(replies.map(replyText))].join(' or ')} for a file that was never written.`,
    provedIf(reply?.kind !== 'silent', reply),
  );
}

async function firstUpdate(results: StepResults, leader: Subject, file: string): Promise<void> {
  const before = (await leader.version(file)) ?? 0;
  const reply = await leader.update(file, before + 1, ['a1', 'b2']);
  const versionReply = await leader.call('tester_getversion', [file]);
  const version = versionReply.kind === 'value' ? wholeNumber(versionReply.value) : undefined;
  // An answer that is neither yes nor no must not hide whether the update was applied.
  const moved = version !== undefined && version > before;
  const problem =
    reply.kind === 'value' && updateSays(reply) !== 'refused' && (moved || updateSays(reply) === 'applied')
      ? undefined
      : `updatefile("${file}", ${before + 1}, ["a1", "b2"]) at the leader, server ${leader.id}, gave ${replyText(reply)}.`;
  results.check(
    'first-update',
    problem,
    `The leader, server ${leader.id}, applied version ${before + 1} in ${Math.round(reply.ms)} ms.`,
    { cites: [reply] },
  );
  const isBoolean = asTruth(reply) !== undefined;
  if (isBoolean && reply.kind === 'value' && typeof reply.value !== 'boolean')
    results.remark('update-form', '1 and 0 are accepted, but the result should be True or False.');
  results.check(
    'update-form',
    isBoolean ? undefined : `updatefile gave ${replyText(reply)}, neither True nor False.`,
    `updatefile gave ${replyText(reply)}.`,
    provedIf(reply.kind === 'value', reply),
  );
  results.check(
    'version-form',
    version === undefined
      ? `tester_getversion gave ${replyText(versionReply)}, not a whole number.`
      : undefined,
    `tester_getversion gave ${replyText(versionReply)}.`,
    provedIf(versionReply.kind === 'value' && asVersion(versionReply) === undefined, versionReply),
  );
  if (problem !== undefined)
    throw new StepEnded('The leader did not accept the first version of a file.', 'first-update');
  if (version === undefined)
    results.notReached(['versions-count'], 'This needs a version from tester_getversion.', 'version-form');
  else
    results.check(
      'versions-count',
      version !== before + 1
        ? `After updatefile("${file}", ${before + 1}, ...) the leader has version ${version}.`
        : undefined,
      `After one update the leader has version ${version}.`,
      provedIf(version > before + 1, reply, versionReply),
    );
}

async function replicated(
  harness: RpcHarness,
  results: StepResults,
  leader: Subject,
  file: string,
): Promise<void> {
  const version = ((await leader.version(file)) ?? 0) + 1;
  const reply = await leader.update(file, version, ['c3']);
  const since = performance.now();
  let versions: (number | undefined)[] = [];
  const all = await until(REPLICATED_MS * harness.allowance, async () => {
    versions = await Promise.all(harness.subjects.map((subject) => subject.version(file)));
    return versions.every((each) => each !== undefined && each >= version) ? true : undefined;
  });
  const behind = harness.subjects.filter(({ id }) => (versions[id] ?? 0) < version);
  const seen = versions.map((each) => each ?? '?').join(', ');
  results.check(
    'replicated',
    all === true
      ? undefined
      : `The update of "${file}" to version ${version} gave ${replyText(reply)}; ${limitText(harness, REPLICATED_MS)} later the servers have versions ${seen}.`,
    `All servers had version ${version} after ${Math.round(performance.now() - since)} ms.`,
    { cites: [reply, ...behind.map((subject) => subject.latest('tester_getversion'))] },
  );
}

async function versionsChecked(
  { trace }: RpcHarness,
  results: StepResults,
  leader: Subject,
  file: string,
): Promise<void> {
  const version = await leader.version(file);
  if (version === undefined) {
    results.notReached(['versions-checked'], 'This needs a version from tester_getversion.');
    return;
  }
  const wrong = [version, version + 4, Math.max(0, version - 1)];
  // A map that cannot be read is left to the assertions on the form of answers.
  const stored = entryOf(await leader.map(), file);
  let problem: string | undefined;
  let proof: string | undefined;
  const accepted: Reply[] = [];
  for (const each of wrong) {
    const reply = await leader.update(file, each, ['wrong']);
    if (reply.kind === 'fault')
      results.remark(
        'versions-checked',
        `An update with a wrong version gave ${replyText(reply)}; it should return False.`,
      );
    if (updateSays(reply) === 'applied' || reply.kind === 'silent') {
      const text = trace.cite(
        `"${file}" has version ${version}, and an update to version ${each} gave ${replyText(reply)}.`,
        reply,
      );
      if (reply.kind === 'value') {
        proof ??= text;
        accepted.push(reply);
      }
      problem ??= text;
    }
    const now = await leader.version(file);
    if (now !== version)
      problem ??= trace.cite(
        `"${file}" had version ${version}; after an update to version ${each} it has ${leader.latestVersionText}.`,
        reply,
        leader.latest('tester_getversion'),
      );
    // A delayed update can raise the version by one, but not to a wrong one.
    if (now === each && now !== version) proof ??= problem;
    if (stored === undefined || problem !== undefined) continue;
    const map = await leader.map();
    const kept = entryOf(map, file);
    if (kept !== undefined && !isDeepStrictEqual(kept.hashList, stored.hashList))
      problem = trace.cite(
        `updatefile("${file}", ${each}, ["wrong"]) was refused, and changed the hash list from ${inWords(stored.hashList)} to ${inWords(kept.hashList)}: a refused update must change nothing.`,
        reply,
        map,
      );
    if (isDeepStrictEqual(kept?.hashList, ['wrong'])) proof ??= problem;
  }
  const right = await leader.update(file, version + 1, ['d4']);
  const now = await leader.version(file);
  if (now !== version + 1)
    problem ??= trace.cite(
      `"${file}" had version ${version}; an update to version ${version + 1} gave ${replyText(right)}, and the file now has ${leader.latestVersionText}.`,
      right,
      leader.latest('tester_getversion'),
    );
  results.check(
    'versions-checked',
    proof ?? problem,
    `With version ${version} stored, versions ${listed(wrong)} were refused and ${version + 1} was applied.`,
    provedIf(proof !== undefined, ...accepted),
  );
}

async function mapOf(harness: RpcHarness, results: StepResults, leader: Subject): Promise<void> {
  const lists = [['e5', 'f6', 'g7'], ['only one'], [1, 2, 3]] as const;
  const files = lists.map(() => harness.newFile());
  for (const [place, list] of lists.entries()) await leader.update(files[place] ?? '', 1, list);
  const reply = await leader.map();
  if (reply.kind === 'silent' || reply.kind === 'fault') {
    const summary = `getfileinfomap at the leader, server ${leader.id}, gave ${replyText(reply)}.`;
    results.fail('map-form', summary, { cites: [reply] });
    results.fail('hashes-returned', summary, { cites: [reply] });
    return;
  }
  const form = mapProblem(reply.value);
  const wrong = lists.flatMap((list, place) => wrongEntry(reply, files[place] ?? '', list));
  // A hash list that is not a list is reported as such, not as a problem of the map.
  const isListProblem = form?.includes('as the hash list') === true;
  results.check(
    'map-form',
    form === undefined || isListProblem ? undefined : `The answer of getfileinfomap ${form}.`,
    'getfileinfomap gave name -> [version, hash list].',
    provedIf(true, reply),
  );
  if (form !== undefined && !isListProblem) {
    results.ruleOut(
      ['hashes-returned'],
      'The hash lists cannot be read, because the map has the wrong form.',
      'map-form',
    );
    return;
  }
  results.check(
    'hashes-returned',
    isListProblem ? `The answer of getfileinfomap ${form}.` : wrong[0],
    'Hash lists of strings and of numbers came back as they were written.',
    provedIf(isListProblem || files.every((file) => entryOf(reply, file) !== undefined), reply),
  );
}

function wrongEntry(reply: Reply, file: string, list: readonly unknown[]): string[] {
  const entry = entryOf(reply, file);
  if (entry === undefined) return [`"${file}" was written with ${inWords(list)}, and is not in the map.`];
  return isDeepStrictEqual(entry.hashList, [...list])
    ? []
    : [`"${file}" was written with ${inWords(list)}, and the map has ${inWords(entry.hashList)}.`];
}

async function oneOfConcurrent(harness: RpcHarness, results: StepResults, leader: Subject): Promise<void> {
  let problem: string | undefined;
  let isProved = false;
  let cites: (Reply | undefined)[] = [];
  const refusals = new Set<Reply['kind']>();
  for (let round = 0; round < ROUNDS && problem === undefined; round += 1) {
    const file = harness.newFile();
    const replies = await Promise.all(
      Array.from({ length: AT_ONCE }, (_, client) => leader.update(file, 1, [`client${client}`])),
    );
    const applied = replies.filter((reply) => updateSays(reply) === 'applied');
    const unclear = replies.filter((reply) => updateSays(reply) === 'unclear');
    const version = await leader.version(file);
    // A fault may refuse a version, but the update that is applied must return a result.
    const unanswered = unclear.filter(
      ({ kind }) => kind === 'silent' || (kind === 'fault' && applied.length === 0),
    );
    for (const reply of replies) if (updateSays(reply) !== 'applied') refusals.add(reply.kind);
    const updates = `${AT_ONCE} updates of "${file}" to version 1 at the same moment`;
    isProved = applied.length > 1;
    if (isProved) {
      problem = `${applied.length} of ${updates} were answered True.`;
      cites = applied;
    } else if (version !== 1) {
      problem = `Of ${updates}, ${countReplies(replies)}. Then server ${leader.id} had ${leader.latestVersionText}.`;
      cites = [...replies, leader.latest('tester_getversion')];
    } else if (applied.length === 0 && unclear.length === 0) {
      problem = `None of ${updates} was answered True.`;
      cites = replies;
    } else if (unanswered.length > 0) {
      problem = `Of ${updates}, ${countReplies(unanswered)}.`;
      cites = unanswered;
    }
  }
  if (refusals.has('fault') && refusals.has('value')) problem ??= await findStrayFault(harness, leader);
  results.check(
    'one-of-concurrent',
    problem,
    `In ${ROUNDS} rounds of ${AT_ONCE} updates at the same moment, exactly one was applied each time.`,
    { ...provedIf(isProved, ...cites), ...(isProved && { rules: [rules.checkVersion] }) },
  );
}

/** For example `5 gave a fault: busy; 1 gave no answer: within 5 s`. */
function countReplies(replies: readonly Reply[]): string {
  const texts = replies.map(replyText);
  return [...new Set(texts)]
    .map((text) => `${texts.filter((each) => each === text).length} gave ${text}`)
    .join('; ');
}

/** If only some refusals are faults, they may be errors instead. Then updates that must be applied end in faults too. */
async function findStrayFault(harness: RpcHarness, leader: Subject): Promise<string | undefined> {
  const file = harness.newFile();
  for (let version = 1; version <= VALID_UPDATES; version += 1) {
    const reply = await leader.update(file, version, ['valid']);
    if (reply.kind !== 'value')
      return `Some updates at the same moment ended in a fault, and a valid update of "${file}" to version ${version} then gave ${replyText(reply)}.`;
  }
  return undefined;
}

const DYING_MS = 300;

/** A call to a method that does not exist. */
export const unknownMethod: Step = {
  title: 'A method that does not exist is called',
  assertionIds: ['unknown-method'],
  async perform(harness, results) {
    await harness.settle();
    const subject = harness.subject(0);
    const reply = await subject.call('noSuchMethod');
    await sleep(DYING_MS);
    const after = await subject.call('isCrashed');
    const isRunning = harness.cluster.process(0)?.isRunning === true;
    if (reply.kind === 'value')
      results.remark('unknown-method', `The call gave ${replyText(reply)}; it should end in a fault.`);
    results.check(
      'unknown-method',
      !isRunning
        ? 'The process of server 0 exited after a call of surfstore.noSuchMethod.'
        : after.kind === 'value'
          ? undefined
          : `After a call of surfstore.noSuchMethod, isCrashed at server 0 gave ${replyText(after)}.`,
      `surfstore.noSuchMethod gave ${replyText(reply)}, and the server kept running.`,
      provedIf(!isRunning, after),
    );
  },
};
