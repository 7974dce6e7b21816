// What three durable servers need in order to hold data like that of Kubernetes, and to maintain it under overwrites.
//
// npm run check -- capacity --size 2048 --heap 6656 --memory 8192

import { resolve } from 'node:path';
import { Command, Option } from 'commander';
import { messageOf } from '../../../src/util/errors.js';
import { readPod } from '../../cluster/pod.js';
import { provide } from '../../etcd/installation.js';
import { exitOnBadUsage, wholeNumber } from '../../kit/flagValues.js';
import { runAndCleanUp } from '../../cluster/interrupts.js';
import { figure, labelledTable } from '../tables.js';
import { prepareEtcd, prepareSurfStore } from './contenders.js';
import { Trial, type Sizes, type StepFigures } from './trial.js';

interface Flags extends Sizes {
  readonly heap: number;
  readonly memory: number;
  readonly main?: string;
  readonly etcd?: boolean;
}

const HEADS = ['step', 'seconds', 'longest write ms', 'peak memory MiB', 'peak disk MiB', 'elections'];

const pod = readPod();
const flags = new Command('capacity')
  .description('fills three servers through the etcd API, then restarts, refills, checks and saves them')
  .option('--size <MiB>', 'random binary values of 2 to 5 KB', wholeNumber, 200)
  .option('--history <MiB>', 'old versions that are kept', wholeNumber, 64)
  .option(
    '--heap <MiB>',
    'of each server; by default as in the Kubernetes manifests',
    wholeNumber,
    pod.heapMib,
  )
  .option('--memory <MiB>', 'the limit of its resident memory; likewise', wholeNumber, pod.memoryMib)
  .option('--main <file>', 'the main.js of another build', (path) => resolve(path))
  .addOption(
    new Option('--etcd', 'measure etcd, without a memory limit').conflicts(['heap', 'memory', 'main']),
  )
  .exitOverride(exitOnBadUsage)
  .parse()
  .opts<Flags>();
const { size, history, heap, memory, main, etcd = false } = flags;

if (etcd && !provide('capacity', ['etcd-server', 'etcd-client'])) process.exit();

await runAndCleanUp(measure).catch((error: unknown) => {
  console.log(`FAILED ${messageOf(error)}`);
  process.exitCode = 1;
});
// The clients of a failed run may still be waiting for their servers.
process.stdout.write('', () => process.exit());

async function measure(): Promise<void> {
  const contender = await (etcd ? prepareEtcd() : prepareSurfStore({ ...pod, heapMib: heap }, main));
  const system = etcd ? 'etcd' : `SurfStore with a heap of ${heap} MiB`;
  console.log(
    `${system}: ${size} MiB of values, ${history} MiB of history; peaks of one server, and elections, so far\n`,
  );
  console.log(labelledTable(HEADS, []));
  let last = { memoryMib: 0, elections: 0 };
  await new Trial(contender, flags, (figures) => {
    last = figures;
    printRow(figures);
  }).run();
  const problems = [
    ...(!etcd && last.memoryMib > memory
      ? [`a server took ${last.memoryMib} MiB, and ${memory} are allowed`]
      : []),
    ...(last.elections > 0 ? [`unplanned elections: ${last.elections}`] : []),
  ];
  if (problems.length > 0) throw new Error(problems.join('; '));
}

function printRow({ name, seconds, longestWriteMs, memoryMib, diskMib, elections }: StepFigures): void {
  const counts = [longestWriteMs, memoryMib, diskMib, elections].map((value) => figure(value, 0));
  console.log(`| ${[name, figure(seconds, 1), ...counts].join(' | ')} |`);
}
