import { majorityOf } from '../../../src/raft/config.js';
import { sentence } from '../../format.js';
import { WAITED_MS } from '../timeline/timeline.js';
import { isHook, isSameVersion, updatesIn } from './answers.js';
import type { Call } from './callHistory.js';
import type { Evidence } from './evidence.js';
import { findLosses, findReplacement, type Loss } from './losses.js';
import { findDisorder } from './order.js';
import { divergenceRules, lossRules, rules } from './rules.js';

/** The assertions that `findProofs` can fail. */
export const provableIds = ['nothing-lost', 'old-terms', 'replicas-equal', 'linearizable'] as const;

/** A failure that a history proves. */
interface Contradiction {
  readonly summary: string;
  readonly evidence: Evidence;
  readonly rules: readonly string[];
}

type Proof = readonly [id: string, contradiction: Contradiction];

/** The failures that a history proves. No delay of a server, of the network or of the grader can explain them. */
export function findProofs(history: readonly Call[]): Proof[] {
  const losses = findLosses(history);
  const isAcknowledged = ({ lost }: Loss): boolean => lost.call.method === 'updatefile';
  const atLeader = losses.filter(({ isAtLeader }) => isAtLeader);
  const acknowledged = atLeader.find(isAcknowledged);
  const shown = atLeader.find((loss) => !isAcknowledged(loss));
  const skipped = losses.find(({ isAtLeader }) => !isAtLeader);
  const lost = acknowledged ? proveLoss(acknowledged, history) : proveReplacement(history);
  const findings = {
    'nothing-lost': lost,
    'old-terms': shown && proveLoss(shown, history),
    'replicas-equal': skipped && proveLoss(skipped, history),
    linearizable: proveDisorder(history, lost),
  };
  return provableIds.flatMap((id): Proof[] => (findings[id] ? [[id, findings[id]]] : []));
}

/** An update that was acknowledged although too many servers were crashed from before the call until after its answer. */
export function findEarlyAnswer(history: readonly Call[], size: number): Proof[] {
  const hooks = history.filter(isHook);
  for (const { call, file, version, outcome } of updatesIn(history)) {
    if (outcome !== 'applied') continue;
    const earlier = hooks.filter(({ invokedAt }) => invokedAt < call.returnedAt);
    // A hook that was not answered may take effect at any time.
    if (earlier.some(({ reply }) => reply?.kind !== 'value')) break;
    const latest = [...new Map(earlier.map((hook) => [hook.server, hook])).values()];
    const up =
      size -
      latest.filter(({ method, returnedAt }) => method === 'crash' && returnedAt < call.invokedAt).length;
    if (up >= majorityOf(size)) continue;
    const summary = `Server ${call.server} acknowledged version ${version} of "${file}" with ${up} of ${size} servers up: it has to wait for a majority.`;
    const finding = failure(summary, { contradicting: [call], files: [file] }, [
      rules.waitingCalls,
      rules.countReplicas,
    ]);
    return [[size % 2 === 0 ? 'even-update-waits' : 'update-waits', finding]];
  }
  return [];
}

function proveLoss(loss: Loss, history: readonly Call[]): Contradiction {
  const { lost, later, showsLater, showsLower, isAtLeader } = loss;
  const how = lost.call.method === 'updatefile' ? 'acknowledged' : 'showed';
  const who = `server ${showsLower.call.server}${isAtLeader ? ', as the leader,' : ''}`;
  const lower = showsLower.version === 0 ? 'no' : `only version ${showsLower.version} of`;
  // A version that was only shown is easier to understand with the update that it came from.
  const origin = updatesIn(history).find((update) => isSameVersion(update, lost))?.call;
  // The grader sends wrong versions on purpose, and a server that stores one goes back to it.
  const lowering = updatesIn(history).findLast(
    (update) =>
      isSameVersion(update, showsLower) &&
      update.call.invokedAt > lost.call.returnedAt &&
      update.call.invokedAt < showsLower.call.returnedAt,
  );
  const opening = `Server ${lost.call.server} ${how} version ${lost.version} of "${lost.file}".`;
  if (lowering !== undefined)
    return failure(
      `${opening} After an update to version ${lowering.version}, which must be refused, ${who} had version ${showsLower.version}.`,
      { contradicting: [lost.call, lowering.call, showsLower.call], files: [lost.file] },
      [rules.checkVersion],
    );
  const state =
    later.file === lost.file
      ? `went back from version ${later.version} to version ${showsLower.version}`
      : `had "${later.file}", which was written afterwards, but ${lower} "${lost.file}"`;
  const supporting = [
    lost.call.method === 'updatefile' ? lost.call : (origin ?? lost.call),
    later.call,
    showsLater,
  ];
  return failure(
    `${opening} Later, ${who} ${state}.`,
    { contradicting: [lost.call, showsLower.call], supporting, files: [later.file, lost.file] },
    rulesFor(loss, history),
  );
}

function rulesFor({ lost, isAtLeader }: Loss, history: readonly Call[]): readonly string[] {
  if (!isAtLeader) return divergenceRules;
  const wasAcknowledged = updatesIn(history).some(
    (update) => isSameVersion(update, lost) && update.outcome === 'applied',
  );
  const hasWaited = lost.call.returnedAt - lost.call.invokedAt > WAITED_MS;
  if (hasWaited || wasCrashedDuring(lost.call, history)) return [rules.waitingCalls, ...lossRules];
  return wasAcknowledged ? lossRules : [...new Set([...divergenceRules, ...lossRules])];
}

function proveReplacement(history: readonly Call[]): Contradiction | undefined {
  const found = findReplacement(history);
  if (found === undefined) return undefined;
  const { lost, by } = found;
  const how = by.method === 'updatefile' ? 'acknowledged' : 'returned';
  return failure(
    `Server ${lost.call.server} acknowledged version ${lost.version} of "${lost.file}", and server ${by.server} ${how} the same version with another hash list.`,
    { contradicting: [lost.call, by], files: [lost.file] },
    [rules.checkVersion, ...(by.server === lost.call.server ? [] : [rules.waitingCalls, ...lossRules])],
  );
}

/** @param lost a proven loss, which also makes the history not linearizable */
function proveDisorder(history: readonly Call[], lost: Contradiction | undefined): Contradiction | undefined {
  const found = findDisorder(history);
  if (found === undefined) return undefined;
  const { reason, calls, files } = found;
  const isRefused = updatesIn(calls).some(({ outcome }) => outcome === 'refused');
  const own =
    calls.some(({ method }) => method === 'getfileinfomap') && !isRefused
      ? [rules.readOwnTerm, rules.readMajority]
      : [rules.waitingCalls, rules.checkVersion];
  return failure(sentence(reason), { contradicting: calls, files }, [
    ...new Set([...(lost?.rules ?? []), ...own]),
  ]);
}

function failure(summary: string, evidence: Evidence, explaining: readonly string[]): Contradiction {
  return { summary, evidence, rules: explaining };
}

/** Whether the server was crashed between the call and its answer. */
function wasCrashedDuring(call: Call, history: readonly Call[]): boolean {
  return history.some(
    ({ server, method, invokedAt }) =>
      server === call.server &&
      method === 'crash' &&
      invokedAt > call.invokedAt &&
      invokedAt < call.returnedAt,
  );
}
