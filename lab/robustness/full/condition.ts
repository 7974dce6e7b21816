// The condition `full`: a small heap, a store at its limit, and a history whose budget does not fit into that heap.
import { MetadataClient } from '../../../src/client/index.js';
import type { Prng } from '../../kit/prng.js';
import type { Operator } from '../operator.js';
import type { Plan } from '../plan.js';
import type { Testbed } from '../testbed.js';
import { clientOf } from '../workloads/libraryClients.js';
import type { Load } from '../workloads/workload.js';
import { Ballast } from './ballast.js';
import { dataKinds, listedBlocks } from './dataKinds.js';
import { startBackups, startHealthChecks } from './routines.js';

const UNSUITABLE: Readonly<Record<string, string>> = {
  etcd: "etcd's clients do not retry a refused write",
  mutexes: "etcd's clients do not retry a refused write",
  undo: 'it needs its whole history',
  authors: 'it needs the history',
  upgrade: 'older releases do not survive a full store',
  'mixed-releases': 'older releases do not survive a full store',
};

/** The reason if a workload or a fault of the plan does not apply to a full store. */
export function whyNotFull({ workloads, faults }: Plan): string | undefined {
  const found = Object.entries(UNSUITABLE).find(([name]) => [...workloads, ...faults].includes(name));
  return found && `it excludes ${found[0]}, because ${found[1]}`;
}

interface FillContext {
  readonly bed: Testbed;
  readonly operator: Operator;
  readonly prng: Prng;
  /** The loads of the run, to which those of the condition are added. */
  readonly started: Map<string, Load>;
  readonly say: (line: string) => void;
}

/** Starts the loads that keep the store full, and waits until the state and the history are at their limits. */
export async function fillStore(
  name: keyof typeof dataKinds,
  { bed, operator, prng, started, say }: FillContext,
): Promise<void> {
  const { without, history } = bed.plan;
  const kind = dataKinds[name];
  const client = clientOf(bed, MetadataClient)();
  const budget = history === 0 ? ['0'] : [`${history}MiB`, `--${kind.of}-for`, '7d'];
  await operator.run('history keep', `--${kind.of}`, ...budget);
  if (kind.of === 'files')
    for (const block of listedBlocks) await operator.withClient((uploader) => uploader.putBlock(0, block));
  const { revision } = await client.getHistory();

  say(`filling the store with ${name}`);
  const ballast = new Ballast(bed, prng.fork(0), kind);
  started.set('ballast', ballast);
  if (!without.includes('health')) started.set('health', startHealthChecks(bed, prng.fork(1)));
  if (!without.includes('backup')) started.set('backup', startBackups(bed, prng.fork(2)));
  await ballast.runner.until('the store refuses a write', () => ballast.counts.refused > 0);
  const stateBytes = await operator.metric(0, 'server_state_bytes');
  say(`a write is refused at a state of ${Math.round(stateBytes / 2 ** 20)} MiB; overwriting`);

  if (history > 0) {
    const hasDropped = async (): Promise<boolean> =>
      (await client.getHistory())[kind.of].oldest > revision + 1;
    await ballast.runner.until('the history drops its oldest versions', hasDropped);
    say('the history has dropped its oldest versions');
  }
  ballast.isPaced = true;
}
