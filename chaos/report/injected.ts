import type { FaultKind, FaultSpan, RunRecord } from '../../lab/kit/runRecord.js';
import { counted } from '../../src/util/format.js';

/** What the run set out to show. The sentence of a random run lists the faults that were enabled, so it is replaced. */
export function purposeOf({ scenario, shows }: RunRecord): string {
  return scenario === 'random' ? 'One random fault after another.' : shows;
}

/** The faults that occurred, as in `Faults: 3 crashes (2 of the leader), 1 network partition.` */
export function injectedFaults({ faults, samples, application }: RunRecord): string {
  const of = (wanted: FaultKind): FaultSpan[] => faults.filter(({ kind }) => kind === wanted);
  const hitLeader = ({ server, startedAt }: FaultSpan): boolean => {
    const before = samples.findLast((sample) => sample.server === server && sample.at <= startedAt);
    return before?.role === 'leader' && !before.crashed;
  };
  const ofServers = (kind: FaultKind, plural: string): string[] => {
    const spans = of(kind);
    const leaders = spans.filter(hitLeader).length;
    const remark = leaders === 0 ? '' : ` (${leaders} of the leader)`;
    return spans.length === 0 ? [] : [counted(spans.length, kind, plural) + remark];
  };
  const partitions = periodsOf(of('unreachable'));
  const ofClient = application?.faults.length ?? 0;
  const parts = [
    ...ofServers('crash', 'crashes'),
    ...ofServers('kill', 'kills'),
    ...ofServers('pause', 'pauses'),
    ...(partitions === 0 ? [] : [counted(partitions, 'network partition')]),
    ...(ofClient === 0 ? [] : [`${counted(ofClient, 'fault')} of the command's connections`]),
  ];
  return parts.length === 0 ? 'No fault was injected.' : `Faults: ${parts.join(', ')}.`;
}

/** A partition has a span for each server that it affects, so overlapping spans count once. */
function periodsOf(spans: readonly FaultSpan[]): number {
  let periods = 0;
  let until = -Infinity;
  for (const { startedAt, endedAt } of spans.toSorted((one, other) => one.startedAt - other.startedAt)) {
    if (startedAt > until) periods += 1;
    until = Math.max(until, endedAt ?? Infinity);
  }
  return periods;
}
