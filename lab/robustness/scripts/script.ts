// A scripted fault has clients and checks of its own, and gets a cluster to itself.
import { defaultOptions } from '../../../src/config/options.js';
import type { Fault } from '../faults/fault.js';

/** The script may leave its cluster in any state. It is played once, and takes its size from the plan. */
export function scriptedFault(fault: Fault): Fault {
  return {
    ...fault,
    isScripted: true,
    planNeeds: { workloads: [], snapshotEntries: defaultOptions.snapshotEntries, ...fault.planNeeds },
    prepare(bed) {
      bed.hasHostFaults = false;
      const { workloads, faults, during, full } = bed.plan;
      const isAlone = workloads.length + faults.length + during.length === 1 && full === undefined;
      return isAlone ? fault.prepare?.(bed) : 'a scripted fault excludes --workloads, --during and --full';
    },
  };
}

/** A script that loads the servers to their limits, through the etcd API too, and so needs an idle machine. */
export function loadScript(planNeeds: NonNullable<Fault['planNeeds']>, inject: Fault['inject']): Fault {
  return scriptedFault({
    isTimed: true,
    planNeeds,
    prepare: ({ flags }) => void flags.push('--etcd'),
    inject,
  });
}
