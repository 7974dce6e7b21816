import type { Cluster } from '../../../lab/cluster/cluster.js';
import type { AckedUpdates } from '../../support/ackedUpdates.js';

/** The target of attacks, and the client that proves afterwards that it still works. */
export interface Target {
  readonly cluster: Cluster;
  readonly acked: AckedUpdates;
}

/**
 * Makes tests that do something to every server, one after another, and then verify that the cluster works and has lost
 * no update.
 */
export function toEveryServer(
  target: Target,
): (title: string, attack: (port: number) => Promise<void>) => void {
  return (title, attack) => {
    it(title, async () => {
      for (const port of target.cluster.ports) await attack(port);
      await target.acked.verify();
    });
  };
}
