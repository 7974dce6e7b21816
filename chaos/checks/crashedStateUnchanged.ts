import { counted } from '../../src/util/format.js';
import type { FrozenState, CrashObservation } from '../faults/crashedState.js';
import type { CheckResult } from '../../lab/kit/runRecord.js';
import type { RunFacts } from './facts.js';
import { duration } from '../format.js';

/** Whether a server's state stayed the same from right after `crash` to right before `restore`. */
export function crashedStateUnchanged({ crashObservations, dialect }: RunFacts): CheckResult {
  const name = 'crashed servers stand still';
  if (crashObservations.length === 0)
    return {
      name,
      verdict: 'unknown',
      exercised: false,
      summary: 'No server was crashed and restored through its hooks.',
      details: [],
    };
  const changes = crashObservations.flatMap((observation) =>
    differences(observation).map((difference) => `${whenText(observation)}: ${difference}`),
  );
  const count = counted(crashObservations.length, 'crash', 'crashes');
  const first = crashObservations.find((observation) => differences(observation).length > 0);
  if (first !== undefined) {
    const summary = `${counted(changes.length, 'value')} changed during ${count}: ${changes[0] ?? ''}.`;
    const period = { from: first.crashedAt, to: first.restoredAt };
    return { name, verdict: 'fail', summary, details: changes, evidence: { period } };
  }
  const longest = Math.max(...crashObservations.map(({ crashedAt, restoredAt }) => restoredAt - crashedAt));
  const compared = dialect === 'own' ? 'version, term, vote or index' : 'version';
  const summary = `No ${compared} changed during ${count} of up to ${duration(longest)}.`;
  return { name, verdict: 'pass', summary, details: [] };
}

function differences({ before, after }: CrashObservation): string[] {
  const names = [
    'term',
    'votedFor',
    'commitIndex',
    'lastApplied',
    'lastIndex',
  ] as const satisfies readonly Exclude<keyof FrozenState, 'versions'>[];
  const changed = names
    .filter((name) => before[name] !== after[name])
    .map((name) => `${name} went from ${before[name]} to ${after[name]}`);
  const versions = Object.keys(before.versions)
    .filter((file) => before.versions[file] !== after.versions[file])
    .map(
      (file) =>
        `version of "${file}" went from ${before.versions[file] ?? '?'} to ${after.versions[file] ?? '?'}`,
    );
  return [...versions, ...changed];
}

function whenText({ server, crashedAt, restoredAt }: CrashObservation): string {
  return `server ${server}, crashed at ${duration(crashedAt)}, restored at ${duration(restoredAt)}`;
}
