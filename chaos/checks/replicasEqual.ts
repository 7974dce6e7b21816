import { isDeepStrictEqual } from 'node:util';
import type { CheckResult } from '../../lab/kit/runRecord.js';
import { counted, listed } from '../../src/util/format.js';
import type { Replica, RunFacts } from './facts.js';
import { duration } from '../format.js';

/** Whether all servers had the same applied state within 10 s of everything being healed. */
export function replicasEqual({ replicas: seen, unhealed, application, dialect }: RunFacts): CheckResult {
  const name = 'replicas are equal';
  if (seen === undefined)
    return { name, verdict: 'unknown', summary: 'The replicas were not compared.', details: unhealed };
  // A server that ends on its own, or does not come back when it is started or restored, has failed, whatever the cause.
  if (unhealed.length > 0) {
    const summary = `Not all servers stayed up or recovered: ${unhealed.join('; ')}.`;
    return { name, verdict: 'fail', summary, details: unhealed };
  }
  const details = seen.replicas.map((replica, server) =>
    replica === undefined ? `server ${server}: no answer` : replicaText(replica, dialect),
  );
  const silent = seen.replicas.flatMap((replica, server) => (replica === undefined ? [server] : []));
  if (silent.length > 0 && areEqual(seen.replicas.filter((replica) => replica !== undefined))) {
    const who = `${silent.length === 1 ? 'Server' : 'Servers'} ${listed(silent)}`;
    const others = seen.replicas.length - silent.length > 1 ? ' The others have the same state.' : '';
    const summary = `${who} still gave no answer ${duration(seen.afterMs)} after all faults were healed.${others}`;
    return { name, verdict: 'fail', summary, details };
  }
  if (!areEqual(seen.replicas)) {
    const differing = differingLists(seen.replicas);
    const summary = `The replicas still differ ${duration(seen.afterMs)} after all faults were healed: ${[...details, ...differing.slice(0, 2)].join('; ')}.`;
    return { name, verdict: 'fail', summary, details: [...details, ...differing] };
  }
  const [first] = seen.replicas;
  const hasSomething = [...Object.values(first?.versions ?? {}), ...Object.values(first?.lists ?? {})].some(
    (value) => value !== 0 && value !== null,
  );
  const hasState = seen.replicas.some((replica) => (replica?.stateBytes ?? 0) > 0);
  if (!hasSomething && (hasState || (application?.writes ?? 0) > 0))
    return { name, ...compareSizes(seen.replicas), details };
  if (!hasSomething)
    return {
      name,
      verdict: 'unknown',
      ...(application && { exercised: false }),
      summary: 'Nothing was written, so there is nothing to compare.',
      details,
    };
  const files = counted(Object.keys(first?.versions ?? {}).length, 'file');
  const state =
    dialect === 'own'
      ? `commit index ${first?.commitIndex ?? 0}, ${files}, ${counted(Object.keys(first?.lists ?? {}).length, 'key')}`
      : `the versions of ${files}`;
  const summary = `${counted(seen.replicas.length, 'server')} had the same state ${duration(seen.afterMs)} after all faults were healed: ${state}.`;
  return { name, verdict: 'pass', summary, details };
}

/** The monkey does not know which names other clients have written, so it compares the size of the whole state. */
function compareSizes(replicas: readonly (Replica | undefined)[]): Pick<CheckResult, 'verdict' | 'summary'> {
  const sizes = [...new Set(replicas.map((replica) => replica?.stateBytes ?? 0))];
  const isSame = sizes.length === 1;
  return {
    verdict: isSame ? 'pass' : 'fail',
    summary:
      `${counted(replicas.length, 'server')} had applied the log up to index ${replicas[0]?.commitIndex ?? 0}, ` +
      `with states of ${isSame ? 'the same size' : 'different sizes'}: ${listed(sizes)} bytes.`,
  };
}

/** Whether all of them answered, and have the same state. */
export function areEqual(replicas: readonly (Replica | undefined)[]): boolean {
  const [first] = replicas;
  return replicas.every(
    (replica) =>
      replica !== undefined &&
      replica.commitIndex === first?.commitIndex &&
      replica.lastApplied === first.lastApplied &&
      replica.lastApplied === replica.commitIndex &&
      isDeepStrictEqual(replica.versions, first.versions) &&
      isDeepStrictEqual(replica.lists, first.lists),
  );
}

/** For each key on which the replicas differ, the list of each replica. */
function differingLists(replicas: readonly (Replica | undefined)[]): string[] {
  const there = replicas.filter((replica) => replica !== undefined);
  const keys = new Set(there.flatMap(({ lists }) => Object.keys(lists)));
  return [...keys].flatMap((key) => {
    const lists = there.map(({ lists }) => JSON.stringify(lists[key]));
    if (new Set(lists).size === 1) return [];
    return there.map(({ server }, index) => `server ${server}: "${key}" is ${lists[index] ?? 'not there'}`);
  });
}

/** A server of the assignment reveals no indexes. */
function replicaText(
  { server, commitIndex, lastApplied, versions }: Replica,
  dialect: RunFacts['dialect'],
): string {
  const files = Object.entries(versions).map(([file, version]) => `${file} ${version}`);
  const indexes = dialect === 'own' ? [`commit index ${commitIndex}`, `applied ${lastApplied}`] : [];
  return `server ${server}: ${[...indexes, ...files].join(', ')}`;
}
