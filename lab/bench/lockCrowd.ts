// How long the tasks of one client need to take one lock, when they ask all at once and when they ask in turn.
import { join } from 'node:path';
import { Command } from 'commander';
import { connect } from '../../src/client/index.js';
import { atEnd } from '../cluster/cluster.js';
import { runAndCleanUp } from '../cluster/interrupts.js';
import { Program } from '../cluster/program.js';
import { PYTHON_ENV } from '../cluster/python.js';
import { timed } from '../cluster/waiting.js';
import { wholeNumber } from '../kit/flagValues.js';
import { BenchCluster } from './cluster.js';
import { median } from './results.js';
import { labelledTable } from './tables.js';

const flags = new Command('lock-crowd')
  .option('--tasks <n>', 'the number of tasks', wholeNumber, 1_000)
  .option('--rounds <n>', 'repetitions of each measurement', wholeNumber, 3)
  .parse()
  .opts<{ tasks: number; rounds: number }>();

interface Sample {
  readonly seconds: number;
  readonly threads?: number;
}

type Measure = (addresses: readonly string[], isCrowd: boolean) => Promise<Sample>;

const inTypeScript: Measure = async (addresses, isCrowd) => {
  const client = connect(addresses);
  atEnd(() => client.close());
  const take = async (): Promise<unknown> => (await client.lock('typescript')).release();
  const { tookMs } = await timed(async () => {
    if (isCrowd) await Promise.all(Array.from({ length: flags.tasks }, take));
    else for (let task = 0; task < flags.tasks; task += 1) await take();
  });
  return { seconds: tookMs / 1_000 };
};

const inPython: Measure = async (addresses, isCrowd) => {
  const args = [join(import.meta.dirname, 'lockCrowd.py'), addresses.join(), `${flags.tasks}`, `${isCrowd}`];
  const output = await new Program(['python3', ...args], { env: PYTHON_ENV }).output();
  const [seconds = NaN, threads = NaN] = output.split(' ').map(Number);
  return { seconds, threads };
};

await runAndCleanUp(async () => {
  const cluster = await BenchCluster.open(3, { durable: true });
  await cluster.roles();
  const clients = Object.entries({ TypeScript: inTypeScript, asyncio: inPython }).map(([name, measure]) => ({
    name,
    measure,
    crowds: [] as Sample[],
    inTurn: [] as Sample[],
  }));
  for (let round = 0; round < flags.rounds; round += 1)
    for (const { measure, crowds, inTurn } of clients) {
      crowds.push(await measure(cluster.addresses, true));
      inTurn.push(await measure(cluster.addresses, false));
    }
  const rows = clients.map(({ name, crowds, inTurn }) => {
    const [atOnce = NaN, alone = NaN] = [crowds, inTurn].map((all) =>
      median(all.map(({ seconds }) => seconds)),
    );
    const threads = Math.max(...crowds.map((sample) => sample.threads ?? 0));
    return [name, atOnce.toFixed(1), alone.toFixed(1), (atOnce / alone).toFixed(2), `${threads || ''}`];
  });
  const heads = ['client', 'all at once, s', 'in turn, s', 'ratio', 'threads'];
  console.log(`${flags.tasks} tasks; medians of ${flags.rounds}.\n\n${labelledTable(heads, rows)}`);
});
