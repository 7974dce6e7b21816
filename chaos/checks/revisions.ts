// The checks of `--revisions`. The user asked for these workloads, so a check with nothing to judge fails.
import { checkRevisions, type RevisionOperation } from '../../lab/kit/linearizability/index.js';
import type { CheckResult, VerdictName } from '../../lab/kit/runRecord.js';
import { TTL_MS_MIN } from '../../src/protocol/records.js';
import { counted } from '../../src/util/format.js';
import { duration, seconds, sentence } from '../format.js';
import { numberIn, type Increment, type RevisionFacts } from './facts.js';

/** A server's clock may run this much faster than the monkey's. */
const CLOCK_RATE_MAX = 1.01;

/** The results of the three checks, in display order. */
export function revisionChecks(facts: RevisionFacts): CheckResult[] {
  return [transfersKeepSum(facts), copiesEqualStore(facts), counterLosesNothing(facts)];
}

/** The accounts sum to 0 in every read and every complete copy, and the transfers explain all reads and conflicts. */
function transfersKeepSum(facts: RevisionFacts): CheckResult {
  const name = 'transfers keep their sum';
  const { accounts } = facts;
  const outcomes = accounts.flatMap((operation) =>
    operation.kind === 'transact' ? [operation.outcome] : [],
  );
  const transfers = outcomes.filter((outcome) => outcome?.applied === true).length;
  const conflicts = outcomes.filter((outcome) => outcome?.applied === false).length;
  const reads = accounts.filter((operation) => operation.kind !== 'transact');
  const figures = `${counted(transfers, 'transfer')}, ${counted(conflicts, 'conflict')}, ${counted(reads.length, 'sum')}`;
  for (const read of reads) {
    const sum = (read.kind === 'copy' ? read.records : read.keys).reduce(
      (all, each) => all + numberIn(each),
      0,
    );
    if (sum === 0) continue;
    const summary = `The accounts sum to ${sum} instead of 0 at revision ${read.revision}.`;
    return { name, verdict: 'fail', summary, details: [figures, operationText(read)] };
  }
  if (transfers === 0) return notExercised(name, 'No transfer was applied', facts);
  const history = accounts.filter(({ kind }) => kind !== 'copy');
  return resultOf(name, history, 'Every transfer took effect completely and once', figures);
}

/** Each complete copy equals the state that the transfers give at its revision, and that state is not stale. */
function copiesEqualStore(facts: RevisionFacts): CheckResult {
  const name = 'copies equal the store';
  const history = facts.accounts.filter(({ kind }) => kind !== 'getRecords');
  const copies = history.filter((operation) => operation.kind === 'copy');
  const revisions = new Set(copies.map(({ revision }) => revision)).size;
  const figures = `${copies.length} complete, at ${counted(revisions, 'revision')}`;
  const result = resultOf(name, history, "The watchers' copies were correct and current", figures);
  const isExercised = result.verdict === 'fail' || copies.some(({ records }) => records.length > 0);
  return isExercised ? result : notExercised(name, 'No watcher completed a copy of any account', facts);
}

/** The increments write 1, 2, 3 and so on under rising tokens, the last one stays, and no lock expires early. */
function counterLosesNothing(facts: RevisionFacts): CheckResult {
  const name = 'a fenced counter loses nothing';
  const { increments, counter } = facts;
  const applied = increments
    .flatMap((each) => (each.outcome?.applied === true ? [{ ...each, revision: each.outcome.revision }] : []))
    .sort((a, b) => a.revision - b.revision);
  const fenced = increments.filter(({ outcome }) => outcome?.applied === false);
  const unknown = increments.length - applied.length - fenced.length;
  const figures = `${counted(applied.length, 'increment')}, ${counted(fenced.length, 'write')} refused after the lock had expired`;
  const problems = [...earlyExpiries(fenced), ...misorderedIncrements(applied)];
  if (counter !== undefined && (counter < applied.length || counter > applied.length + unknown))
    problems.push(`the counter is ${counter} after ${counted(applied.length, 'acknowledged increment')}`);
  const [first] = problems;
  if (first !== undefined)
    return { name, verdict: 'fail', summary: sentence(first), details: [figures, ...problems.slice(1)] };
  if (applied.length === 0) return notExercised(name, 'No increment was applied', facts);
  if (fenced.length === 0) return notExercised(name, 'No paused holder lost its lock', facts);
  if (counter === undefined)
    return {
      name,
      verdict: 'unknown',
      summary: `The counter could not be read at the end: ${figures}.`,
      details: [],
    };
  return { name, verdict: 'pass', summary: `The counter reached ${counter}: ${figures}.`, details: [] };
}

function earlyExpiries(fenced: readonly Increment[]): string[] {
  return fenced
    .filter(({ heldMs }) => heldMs * CLOCK_RATE_MAX < TTL_MS_MIN)
    .map(
      ({ token, heldMs }) =>
        `the lock with token ${token} was lost within ${duration(heldMs)}, but its time to live is ${seconds(TTL_MS_MIN)}`,
    );
}

/** @param applied in the order of their revisions */
function misorderedIncrements(applied: readonly Increment[]): string[] {
  return applied.flatMap(({ token, value }, position) => {
    const before = applied[position - 1];
    if (before === undefined || (value > before.value && token > before.token)) return [];
    return [
      `the holder of token ${token} wrote ${value} after the holder of token ${before.token} had written ${before.value}`,
    ];
  });
}

function resultOf(
  name: VerdictName,
  history: readonly RevisionOperation[],
  claim: string,
  figures: string,
): CheckResult {
  const verdict = checkRevisions(history);
  if (verdict.ok === true) return { name, verdict: 'pass', summary: `${claim}: ${figures}.`, details: [] };
  if (verdict.ok === 'unknown')
    return { name, verdict: 'unknown', summary: `Not decided: ${verdict.reason}.`, details: [figures] };
  const details = [figures, ...verdict.operations.map(operationText)];
  return { name, verdict: 'fail', summary: sentence(verdict.reason), details };
}

function notExercised(name: VerdictName, what: string, { lastError }: RevisionFacts): CheckResult {
  const details = lastError === undefined ? [] : [`the last call that failed: ${lastError}`];
  return { name, verdict: 'fail', summary: `${what}, so nothing was shown.`, details };
}

function operationText({ id, invokedAt, returnedAt, ...call }: RevisionOperation): string {
  return `#${id}, ${seconds(invokedAt, 3)} to ${seconds(returnedAt, 3)}: ${JSON.stringify(call)}`;
}
