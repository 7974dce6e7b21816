// What three durable servers need in order to hold data like that of Kubernetes, and to maintain it under overwrites.
import { readPod } from '../../../cluster/pod.js';
import { killPrograms } from '../../../cluster/program.js';
import { buildsOf } from '../../contenders.js';
import type { Settings } from '../../flags.js';
import { figure, labelledTable, tableRow } from '../../tables.js';
import { prepareEtcd, prepareSurfStore, type Contender } from './contenders.js';
import { Trial, type StepFigures } from './trial.js';

const HEADS = ['step', 'seconds', 'longest write ms', 'peak memory MiB', 'peak disk MiB', 'elections'];

export async function measureCapacity(
  settings: Settings<'size' | 'history' | 'heap' | 'memory', 'against' | 'etcd'>,
): Promise<void> {
  const { heap, against, etcd = false } = settings;
  if (etcd && against !== undefined) throw new Error('--etcd and --against exclude each other');
  if (etcd) return runTrial('etcd', await prepareEtcd(), { ...settings, memory: Infinity });
  for (const { main } of buildsOf(settings)) {
    const contender = await prepareSurfStore({ ...readPod(), heapMib: heap }, main);
    await runTrial(`${main ?? 'SurfStore'} with a heap of ${heap} MiB`, contender, settings);
    await killPrograms();
  }
}

/** @throws Error if the trial fails, a server exceeds the memory, or there is an election */
async function runTrial(
  system: string,
  contender: Contender,
  { size, history, memory }: Settings<'size' | 'history' | 'memory'>,
): Promise<void> {
  console.log(
    `${system}: ${size} MiB of values, ${history} MiB of history; peaks of one server, and elections, so far\n`,
  );
  console.log(labelledTable(HEADS, []));
  let last = { memoryMib: 0, elections: 0 };
  await new Trial(contender, { size, history }, (figures) => {
    last = figures;
    printRow(figures);
  }).run();
  const problems = [
    ...(last.memoryMib > memory ? [`a server took ${last.memoryMib} MiB, and ${memory} are allowed`] : []),
    ...(last.elections > 0 ? [`unplanned elections: ${last.elections}`] : []),
  ];
  if (problems.length > 0) throw new Error(problems.join('; '));
}

function printRow({ name, seconds, longestWriteMs, memoryMib, diskMib, elections }: StepFigures): void {
  const counts = [longestWriteMs, memoryMib, diskMib, elections].map((value) => figure(value, 0));
  console.log(tableRow([name, figure(seconds, 1), ...counts]));
}
